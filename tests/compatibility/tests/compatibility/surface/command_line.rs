//! Commands, arguments, flags, their values and variables, as `-h` lists them.
//!
//! A released one that is no longer listed is tried, so that a hidden alias counts.

use std::path::Path;
use std::process::Command;

use clap::arg;

use crate::surface::facts::Facts;

const PROGRAMS: [&str; 6] = [
    "telegraph",
    "telegraph-manager",
    "telegraph-relay",
    "raft-core",
    "telegraph-demo",
    "raft-core-sim",
];

/// Returns the help that a command line prints with `-h` at its end, or else the complaint.
type Help<'a> = &'a dyn Fn(&str) -> Result<String, String>;

pub(super) fn observe(programs: &Path, released: &Facts) -> Facts {
    let mut facts = Facts::default();
    for program in PROGRAMS {
        visit(&mut facts, program, &|line| help(programs, line), released);
    }
    facts
}

/// Returns the commands that a program lists.
pub(super) fn commands(programs: &Path, program: &str) -> Vec<String> {
    let mut facts = Facts::default();
    read(&mut facts, program, &help(programs, program).unwrap());
    facts.items(&format!("command {program}")).into_iter().collect()
}

fn help(programs: &Path, line: &str) -> Result<String, String> {
    let mut words = line.split(' ');
    let mut command = Command::new(programs.join(words.next().unwrap()));
    let output = command.args(words).arg("-h").env_clear().output();
    let output = output.unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

fn visit(facts: &mut Facts, command: &str, help: Help, released: &Facts) {
    read(facts, command, &help(command).unwrap());
    for kind in ["command", "flag", "value"] {
        let subject = format!("{kind} {command}");
        let unlisted = &released.items(&subject) - &facts.items(&subject);
        let is_accepted = |word: &&String| match word.ends_with('=') {
            true => help(&format!("{command} {word}1"))
                .err()
                .is_none_or(|why| why.contains("invalid value")),
            false => help(&format!("{command} {word}")).is_ok(),
        };
        facts.add(&subject, unlisted.iter().filter(is_accepted));
    }
    for inner in facts.items(&format!("command {command}")).iter().filter(|it| *it != "help") {
        visit(facts, &format!("{command} {inner}"), help, released);
    }
}

/// Reads one page of help. Arguments go by their position, and required flags by their number,
/// because a release may show either under another name.
fn read(facts: &mut Facts, command: &str, page: &str) {
    let mut add = |kind: &str, items: Vec<String>| facts.add(&format!("{kind} {command}"), items);
    // A description may begin on a line of its own.
    let page = page.replace("\n          ", "  ");
    let (mut heading, mut position) = ("", 0);
    for line in page.lines().skip_while(|line| !line.starts_with("Usage: ")) {
        if let Some(usage) = line.strip_prefix("Usage: ") {
            for (name, mark) in [("flag", " -"), ("word", " <")] {
                add(
                    "required",
                    (1..=usage.matches(mark).count()).map(|it| format!("{name}-{it}")).collect(),
                );
            }
        }
        let Some(entry) = line.strip_prefix("  ").map(str::trim) else {
            heading = line;
            continue;
        };
        let (names, description) = entry.split_once("  ").unwrap_or((entry, ""));
        let values = listed(description, "possible values");
        let aliases = [listed(description, "alias"), listed(description, "aliases")].concat();
        add("variable", listed(description, "env"));
        if heading == "Arguments:" {
            position += 1;
            add("argument", vec![position.to_string()]);
            add(
                "argument",
                Vec::from_iter(names.ends_with("...").then(|| format!("{position}..."))),
            );
            add("value", values);
        } else if names.starts_with('-') {
            let flags = names.split([' ', ',', '[', '=', '.']).filter(|it| it.starts_with('-'));
            for flag in flags.map(String::from).chain(aliases) {
                add("value", values.iter().map(|value| format!("{flag}={value}")).collect());
                if names.contains('<') {
                    add("flag", vec![format!("{flag}=")]);
                }
                if names.split('<').next().is_some_and(|it| it == names || it.contains('[')) {
                    add("flag", vec![flag]);
                }
            }
        } else if heading.starts_with("Commands") {
            add("command", [vec![names.to_owned()], aliases].concat());
        }
    }
}

/// Returns the words of a note such as `[possible values: a, b]` or `[env: A=]`.
fn listed(description: &str, label: &str) -> Vec<String> {
    let list = description.split_once(&format!("[{label}: "));
    let list = list.and_then(|(_, rest)| rest.split([']', '=']).next());
    list.into_iter().flat_map(|list| list.split(", ")).map(String::from).collect()
}

#[test]
fn removals_and_new_demands_fail_while_additions_and_hidden_aliases_pass() {
    let observe = |send: clap::Command, released: &Facts| {
        let (program, mut facts) = (clap::Command::new("p").subcommand(send), Facts::default());
        let help = |line: &str| {
            let end =
                program.clone().try_get_matches_from(line.split(' ').chain(["-h"])).unwrap_err();
            if end.use_stderr() { Err(end.to_string()) } else { Ok(end.to_string()) }
        };
        visit(&mut facts, "p", &help, released);
        facts
    };
    let wait = || arg!(-w --wait <STAGE>).env("P_WAIT").value_parser(["sent", "read"]);
    let with = |flag| clap::Command::new("send").arg(arg!([text])).arg(flag);
    let released = Facts::parse(&observe(with(wait()), &Facts::default()).to_string());
    for (send, expected) in [
        (with(wait()).arg(arg!(--new)).arg(arg!([more])), None),
        (with(wait().long("until").alias("wait")).name("post").alias("send"), None),
        (with(wait()).name("post"), Some("lost command p: send")),
        (with(wait().long("until")), Some("lost flag p send: --wait=")),
        (with(wait().short(None)), Some("lost flag p send: -w=")),
        (with(arg!(-w - -wait)), Some("lost flag p send: --wait= -w=")),
        (with(wait().value_parser(["sent"])), Some("lost value p send: --wait=read -w=read")),
        (with(wait().env("P_UNTIL")), Some("lost variable p send: P_WAIT")),
        (clap::Command::new("send").arg(wait()), Some("lost argument p send: 1")),
        (with(wait()).arg(arg!(--yes).required(true)), Some("newly required p send: flag-1")),
        (
            with(wait()).mut_arg("text", |it| it.required(true)),
            Some("newly required p send: word-1"),
        ),
    ] {
        let broken = released.broken_by(&observe(send, &released));
        assert!(
            expected.map_or(broken.is_empty(), |it| broken.contains(&it.into())),
            "{expected:?}: {broken:?}"
        );
    }
}
