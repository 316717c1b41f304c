//! Reports of the TUI and the commands about the paths between people.

use std::net::Ipv4Addr;

use serde_json::json;
use telegraph_system_tests::site::Site;
use telegraph_system_tests::ways::{add_relay, prints, prompt_says, walled_in};
use telegraph_test_support::comes_true;
use tokio::runtime::Runtime;

#[test]
fn screen_and_commands_name_the_obstacle_and_then_the_path() {
    let mut site = Site::at(Ipv4Addr::LOCALHOST, 1, &["alice", "bob"]);
    site.ok("alice", &["accept", "bob"]);
    let runtime = Runtime::new().unwrap();
    let relay = add_relay(&mut site, &runtime);
    site.ok("bob", &["accept", "alice"]);
    let _bob = walled_in(&site);
    let homes = json!([{ "address": relay.local_addr(), "connected": true }]);
    assert!(comes_true(|| site.ok("bob", &["status"])["homes"] == homes));

    let alice = site.chat("alice", &[("TELEGRAPH_USE_RELAY", "off")]);
    alice.keys("Hello\r").see("bob shows as online");
    let status = site.ok("alice", &["status"]);
    assert!(status["relay"] == false && status["homes"] == json!([]), "{status}");
    prints(&site, &["send", "bob", "Again", "--timeout=1", "--language=en"], "you use no relay");
    prints(&site, &["status", "1", "--language=es"], "no usas repetidor");
    prints(&site, &["send", "bob", "Again", "--timeout=1"], "exit status: 75");
    drop(alice);
    prompt_says(&site, &["--relay=off", "--json"], "obstacle-no-relay");
    prompt_says(&site, &[], "to bob through the relay");

    let alice = site.chat("alice", &[]);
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
