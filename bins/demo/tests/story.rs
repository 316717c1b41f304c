//! Tests of the demo as a user runs it: the program, its output and its exit code.

use std::io::{BufRead, BufReader};
use std::process::{Output, Stdio};

use serde_json::Value;
use telegraph_service::testing::Child;
use telegraph_test_support::clean_command;

/// Path of the demo program.
const DEMO: &str = env!("CARGO_BIN_EXE_telegraph-demo");

#[test]
fn the_story_holds_and_says_so_as_json() {
    for (arguments, managers, stopped) in [(&[][..], 3, 1), (&["--managers", "5"], 5, 2)] {
        let told = clean_command(DEMO).arg("--json").args(arguments).output();
        let result = check(&told.expect("the demo runs"));
        assert_eq!(
            (&result["managers"], &result["managers_stopped"]),
            (&managers.into(), &stopped.into())
        );
    }
    for even in ["4", "1", "x"] {
        let refused = clean_command(DEMO).args(["--managers", even]).output().expect("it runs");
        assert_eq!(refused.status.code(), Some(2), "{even}");
    }
}

/// Checks the output of a story that held, and returns its result.
fn check(told: &Output) -> Value {
    let story = String::from_utf8_lossy(&told.stderr);
    assert!(told.status.success(), "{}: {story}", told.status);
    let result: Value = serde_json::from_slice(&told.stdout).expect("one JSON object");
    assert_ne!(result["leader_before"], result["leader_after"]);
    assert!(result["failover_ms"].as_u64().is_some_and(|time| time > 0));
    assert!(result["messages_sent"].as_u64().is_some_and(|count| count > 0));
    assert_eq!(result["messages_delivered"], result["messages_sent"]);
    assert_eq!(result["messages_lost"], 0);
    assert_eq!(result["messages_duplicated"], 0);
    assert_eq!(result["receipts"], result["messages_sent"]);
    assert_eq!(result["digests_equal"], true);
    assert!(result["elapsed_ms"].as_u64().is_some_and(|time| time > 0));
    result
}

#[test]
fn kept_managers_say_how_to_reach_them_and_stop_at_an_interrupt() {
    let demo =
        clean_command(DEMO).arg("--keep").stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
    let mut demo = Child(demo.expect("the demo starts"));
    let mut lines = BufReader::new(demo.stdout.take().expect("a pipe")).lines();
    let register = lines
        .by_ref()
        .map_while(Result::ok)
        .find(|line| line.contains(" register NAME"))
        .filter(|line| line.contains("--manager 127.0.0.1:") && line.contains("--ca "));
    let hint = register.expect("a line that can be typed elsewhere");
    let address = hint.split("--manager ").nth(1).and_then(|rest| rest.split(' ').next());
    let address = address.expect("an address");
    std::net::TcpStream::connect(address).expect("the manager still listens");
    demo.signal("INT");
    while lines.next().is_some() {}
    let ended = demo.wait().expect("the demo ends");
    assert!(ended.success(), "an interrupt is a clean end: {ended}");
}
