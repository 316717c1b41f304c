//! Two users at work: bob with `web`, and alice with `run` and commands beside it.
//!
//! Only the outer keys of replies are noted. The inner ones vary with time, and are in the schema.

use std::collections::BTreeSet;
use std::io::Write as _;

use serde_json::Value;
use telegraph_service::testing::Process;

use crate::surface::command_line;
use crate::surface::facts::Facts;
use crate::surface::http::Http;
use crate::surface::scenario::Scenario;

/// Commands of alice once bob has accepted her.
const COMMANDS: [&str; 25] = [
    "whoami",
    "status",
    "peers",
    "contacts",
    "requests",
    "conversations",
    "conversation bob --pin on",
    "read bob",
    "search hello",
    "edit 1 changed",
    "react 1 👍",
    "delete 1",
    "timer bob 1d",
    "verify bob",
    "link",
    "name Alice",
    "files",
    "retention",
    "devices",
    "sessions",
    "sessions revoke-others",
    "export all.jsonl",
    "block bob",
    "unblock bob",
    "config print",
];

/// Slash commands that the command line does not have.
const PROMPT_ONLY: [&str; 6] = ["?", "h", "q", "quit", "reply", "to"];

pub(super) fn observe(
    scenario: &mut Scenario,
    manager: &str,
    page_paths: &BTreeSet<String>,
    released: &Facts,
) {
    scenario.write("password", "a long enough password");
    scenario.write("wrong", "a long but wrong password");
    for name in ["alice", "bob"] {
        let settings = format!(
            "manager = '{manager}'
            ca = '~/ca.pem'
            password-file = '~/password'
            listen = '127.0.0.1:0'
            timeout = 180"
        );
        scenario.write(&format!("{name}/config.toml"), &settings);
        step(scenario, name, &format!("register {name}"));
    }
    scenario.attempt(&line("alice", "read --password-file wrong"));
    let mut alice = scenario.start("alice", &line("~/alice", "run"));
    note_event(scenario, &mut alice, "online");
    // The lookup comes first, so that the short timeout is for the absent recipient alone.
    step(scenario, "alice", "conversation bob --mute off");
    note_exit(scenario, "send bob hello --timeout 1");
    let mut bob = scenario.start("bob", &line("~/bob", "web --no-open --page-port 0"));
    let link = scenario.await_line(&mut bob, "bob.out", "http://");
    scenario.note_lines("telegraph web", &link, 1);
    let link: Value = serde_json::from_str(&link).unwrap();
    Http::new(None).add_page(
        &mut scenario.facts,
        "page",
        link["link"].as_str().unwrap(),
        page_paths,
    );

    note_exit(scenario, "send bob hello --wait read");
    step(scenario, "bob", "accept alice");
    step(scenario, "bob", "send alice hello");
    note_event(scenario, &mut alice, "message");
    for command in COMMANDS {
        step(scenario, "alice", command);
    }
    for mistake in
        ["nonsense", "status 999", "export all.jsonl --format jsonl", "files send bob missing"]
    {
        scenario.attempt(&line("alice", mistake));
    }
    observe_slash_commands(scenario, &mut alice, released);
    step(scenario, "bob", "logout");
}

/// Notes a registration at the address of a manager that has stopped.
pub(super) fn observe_without_managers(scenario: &mut Scenario) {
    scenario.write("carol/config.toml", &scenario.read("alice/config.toml"));
    scenario.attempt(&line("carol", "register carol --timeout 1"));
}

fn line(profile: &str, command: &str) -> String {
    format!("telegraph --json --profile {profile} {command}")
}

fn step(scenario: &mut Scenario, profile: &str, command: &str) {
    let depth = if command == "config print" { 2 } else { 1 };
    scenario.note(
        &format!("telegraph {command}"),
        &scenario.insist(&line(profile, command)),
        depth,
    );
}

fn note_exit(scenario: &mut Scenario, command: &str) {
    let status = scenario.run(&line("alice", command)).status;
    scenario.facts.add(&format!("exit telegraph {command}"), status.code());
}

fn note_event(scenario: &mut Scenario, alice: &mut Process, name: &str) {
    let event = scenario.await_line(alice, "alice.out", &format!(r#""event":"{name}""#));
    scenario.note_lines("telegraph run", &event, 1);
}

/// Asks for help on each candidate. A command exists unless it is answered like `/nonsense`.
fn observe_slash_commands(scenario: &mut Scenario, alice: &mut Process, released: &Facts) {
    let mut names = released.items("command /");
    names.extend(command_line::commands(&scenario.programs, "telegraph"));
    names.extend(PROMPT_ONLY.map(String::from));
    let input = alice.child.as_mut().unwrap().stdin.as_mut().unwrap();
    for name in names.iter().map(String::as_str).chain(["nonsense"]) {
        writeln!(input, "/{name} --help").unwrap();
    }
    let refusal = scenario.await_line(alice, "alice.log", "nonsense");
    let answers = scenario.read("alice.log");
    names.retain(|name| !answers.contains(&refusal.replace("nonsense", name)));
    assert!(!names.contains("completions"), "a missing slash command goes unnoticed: {answers}");
    scenario.facts.add("command /", names);
}
