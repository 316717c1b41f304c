//! The programs together: the manual's commands, and a conversation in the TUI.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[path = "quick/walkthrough.rs"]
mod walkthrough;

use telegraph_service::testing::text;
use telegraph_system_tests::site::Site;
use telegraph_system_tests::terminal::Golden as _;
use telegraph_test_support::comes_true;
use vt100::MouseProtocolMode;

#[test]
fn a_request_becomes_a_conversation_with_replies_files_and_verification() {
    let site = Site::start(&["alice", "bob"]);
    // The first lookup leaves a warning on the screen if a manager is slow.
    site.ok("alice", &["verify", "bob"]);
    let (_bob, mut alice) = (site.online("bob"), site.chat("alice", &[]));
    alice.see("/to NAME");
    site.ok("bob", &["send", "alice", "Are we still on for Saturday?", "--wait=pending"]);
    alice.see("(1) bob").keys("\x1b[<0;5;1M").matches("request");
    alice.keys("/read\r").see("Saturday").keys("/accept\r").see("may write");
    alice
        .keys("\x12Yes!\x1b\rAt nein\r")
        .see("delivered")
        .keys("\x1be\x7f\x7f\x7fine\r")
        .see("edited");
    site.ok("bob", &["read"]);
    alice.keys("I will the map\x1b[1;5D\x1b[1;5D").see("I will the map");
    site.ok(
        "bob",
        &[
            "send",
            "alice",
            "--wait=read",
            "Good. The forecast says that it will be sunny all day long.",
        ],
    );
    alice
        .keys("bring ")
        .matches("chat")
        .resize(40, 14)
        .matches("narrow")
        .resize(80, 24)
        .matches("chat");
    alice
        .keys("\x06saturday\r")
        .matches("search")
        .keys("\r")
        .see("▶ Are we")
        .see("│I will bring the map");
    // Letters in the list of people choose, and reach no draft.
    alice.keys("\x0fnot\r").see("╭ Notes").keys(format!("top{}end", "\n".repeat(9))).see("│end");
    alice.keys("\x7f".repeat(11)).see("│top").keys("\x0fbo\r").see("│I will bring the map ");
    let number = site.ok("bob", &["verify", "alice"]);
    alice.keys("\x18verify\r").see("█▀▀▀▀▀█").see(&number["digits"].as_str().unwrap()[..5]);
    alice
        .keys("\x18verify --confirm\r")
        .see("✓ Verified")
        .see("bob is verified")
        .keys("\r/help\r")
        .matches("help");
    let file = site.file("the plan.txt", b"north");
    alice.keys(format!("/file {}\r", text(&file))).see("accepted");
    site.ok("bob", &["files", "accept", "5"]);
    alice.see("complete");
    site.ok("bob", &["send", "alice", "\x1b[2Jplain"]);
    alice.see("\\u{1b}[2Jplain").keys("\x1b[200~/quit\rnow\x1b[201~\r").see("▎ /quit").keys("\x03");
    assert!(alice.child.wait().unwrap().success());
    assert!(comes_true(|| !alice.screen().alternate_screen()
        && alice.screen().mouse_protocol_mode() == MouseProtocolMode::None));
}
