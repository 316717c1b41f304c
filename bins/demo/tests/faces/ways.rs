//! Reports of page, screen and commands about the ways between people.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use serde_json::json;
use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_service::testing::{Process, free_address, run, shown, text};
use tokio::runtime::Runtime;

use super::browser::Browser;
use super::site::{Site, eventually, link};
use super::terminal::Terminal;

/// Starts a relay, and has the managers name it.
fn add_relay(site: &mut Site, runtime: &Runtime) -> Relay {
    let (_inside, key) = (runtime.enter(), site.system.authority().with_file_name("relay.key"));
    let config = RelayConfig::at(free_address());
    let relay = Relay::bind(config, &RelayKey::read(&key).unwrap()).unwrap();
    site.restart_managers(&["--relay", &relay.local_addr().to_string(), "--relay-key", text(&key)]);
    relay
}

/// Keeps bob online with an address at which no program listens.
fn walled_in(site: &Site) -> Process {
    let flags = ["web", "--no-open", "--advertise", &free_address().to_string()];
    let mut bob = site.launch("telegraph", "bob", site.arguments("bob", &flags));
    link(&mut bob);
    bob
}

/// Waits until a command beside alice's running program prints a text.
#[track_caller]
fn prints(site: &Site, command: &[&str], wanted: &str) {
    let profile = site.system.profile("alice");
    let printed = || shown(&run("telegraph", &[command, &["--profile", text(&profile)]].concat()));
    assert!(eventually(|| printed().contains(wanted)), "{}", printed());
}

/// Runs alice's prompt until it has printed a text.
#[track_caller]
fn prompt_says(site: &Site, flags: &[&str], wanted: &str) {
    let arguments = site.arguments("alice", &[&["run"], flags].concat());
    let prompt = site.launch("telegraph", "prompt", arguments);
    let files = [prompt.screen.clone(), site.system.log("prompt")];
    let printed = || files.each_ref().map(|it| fs::read_to_string(it).unwrap()).concat();
    assert!(eventually(|| printed().contains(wanted)), "{}", printed());
}

#[test]
fn screen_and_commands_name_the_obstacle_and_then_the_path() {
    let mut site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice", "bob"]);
    site.ok("alice", &["accept", "bob"]);
    let runtime = Runtime::new().unwrap();
    let relay = add_relay(&mut site, &runtime);
    site.ok("bob", &["accept", "alice"]);
    let _bob = walled_in(&site);
    let homes = json!([{ "address": relay.local_addr(), "connected": true }]);
    assert!(eventually(|| site.ok("bob", &["status"])["homes"] == homes));

    let alice = Terminal::start(&site, "alice", &[("TELEGRAPH_USE_RELAY", "off")]);
    alice.keys("Hello\r").see("bob shows as online");
    let status = site.ok("alice", &["status"]);
    assert!(status["relay"] == false && status["homes"] == json!([]), "{status}");
    prints(&site, &["send", "bob", "Again", "--timeout=1", "--language=en"], "you use no relay");
    prints(&site, &["status", "1", "--language=es"], "no usas repetidor");
    prints(&site, &["send", "bob", "Again", "--timeout=1"], "exit status: 75");
    drop(alice);
    prompt_says(&site, &["--relay=off", "--json"], "obstacle-no-relay");
    prompt_says(&site, &[], "to bob through the relay");

    let alice = Terminal::start(&site, "alice", &[]);
    alice.keys("Now\r").see("Not verified · through the relay");
    assert_eq!(site.ok("alice", &["contacts"])["contacts"][0]["path"], "relayed");
    prints(&site, &["contacts", "--language=es"], "por el repetidor");
    prints(&site, &["status", "--language=en"], &format!("{} (connected)", relay.local_addr()));
    prints(&site, &["send", "bob", "Secret", "--relay=off", "--json"], "error-less-private");
    runtime.block_on(relay.shutdown());
    alice.keys("Lost\r").see("bob cannot be reached");
    prints(&site, &["status", "--language=en"], "(not connected)");
    alice.keys("/invite\r").see("telegraph:invite/");
}

#[test]
#[ignore = "needs Chromium and a network namespace: faces.sh"]
fn who_cannot_be_reached_is_told_so_until_a_relay_helps() {
    if std::env::var_os("IN_NAMESPACE").is_none() {
        let script = "ip link set lo up && ip address add 10.9.9.1/24 dev lo && exec \"$0\" \"$@\"";
        let mut apart = Command::new("unshare");
        apart.args(["--net", "--map-root-user", "sh", "-c", script]).env("IN_NAMESPACE", "1");
        apart.arg(std::env::current_exe().unwrap()).args(["--ignored", "faces::ways::"]);
        let output = shown(&apart.output().unwrap());
        return assert!(output.contains("1 passed"), "{output}");
    }
    let mut site = Site::at(Ipv4Addr::new(10, 9, 9, 1), 1, &["alice", "bob"]);
    // As behind a router, the managers see another address than the announced one.
    site.listen = "--listen=10.9.9.2:0";
    site.ok("alice", &["accept", "bob"]);
    prompt_says(&site, &[], "operator for a relay, or try --port-mapping");
    let screen = Terminal::start(&site, "alice", &[]);
    screen.see("Others cannot reach you");
    prints(&site, &["status", "--language=es"], "Nadie puede conectar contigo");
    drop(screen);

    let (runtime, config) =
        (Runtime::new().unwrap(), site.system.profile("alice").join("config.toml"));
    let _relay = add_relay(&mut site, &runtime);
    fs::write(&config, "relay = false").unwrap();
    let (_bob, mut program) = (walled_in(&site), site.web("alice"));
    let page = Browser::open(&mut program);
    page.see("#warnings", "Turn on the relay").say("Hello").see("#delay", "you use no relay");
    page.check("unreachable").click("#warnings button", "Settings").click("[name=relay]", "");
    page.see("#reach", "not from outside").check("connection").press("Save");
    page.see(".message", "delivered").see("#path", "through the relay");
    page.until("!find('#warnings', 'cannot reach')").check("relayed");
    page.dialog("contact").see("dialog", "which cannot read them").keys("<esc>");
    page.dialog("settings").see("#reach", "(connected)");
    assert_eq!(fs::read_to_string(config).unwrap().trim(), "relay = true");
}
