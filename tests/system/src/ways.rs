//! Steps for tests of what people are told about direct and relayed connections.

use std::fs;

use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_service::testing::{Process, free_address, run, shown, text};
use telegraph_test_support::comes_true;
use tokio::runtime::Runtime;

use crate::site::{Site, link};

/// Starts a relay, and has the managers name it.
pub fn add_relay(site: &mut Site, runtime: &Runtime) -> Relay {
    let (_inside, key) = (runtime.enter(), site.system.authority().with_file_name("relay.key"));
    let config = RelayConfig::at(free_address());
    let relay = Relay::bind(config, &RelayKey::read(&key).unwrap()).unwrap();
    site.restart_managers(&["--relay", &relay.local_addr().to_string(), "--relay-key", text(&key)]);
    relay
}

/// Keeps bob online with an address at which no program listens.
pub fn walled_in(site: &Site) -> Process {
    let flags = ["web", "--no-open", "--advertise", &free_address().to_string()];
    let mut bob = site.launch("telegraph", "bob", site.arguments("bob", &flags));
    link(&mut bob);
    bob
}

/// Waits until a command beside alice's running program prints a text.
#[track_caller]
pub fn prints(site: &Site, command: &[&str], wanted: &str) {
    let profile = site.system.profile("alice");
    let printed = || shown(&run("telegraph", &[command, &["--profile", text(&profile)]].concat()));
    assert!(comes_true(|| printed().contains(wanted)), "{}", printed());
}

/// Runs alice's prompt until it has printed a text.
#[track_caller]
pub fn prompt_says(site: &Site, flags: &[&str], wanted: &str) {
    let arguments = site.arguments("alice", &[&["run"], flags].concat());
    let prompt = site.launch("telegraph", "prompt", arguments);
    let files = [prompt.screen.clone(), site.system.log("prompt")];
    let printed = || files.each_ref().map(|it| fs::read_to_string(it).unwrap()).concat();
    assert!(comes_true(|| printed().contains(wanted)), "{}", printed());
}
