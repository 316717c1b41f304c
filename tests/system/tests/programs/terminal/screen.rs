//! `telegraph chat`.

use std::fs;

use telegraph_system_tests::site::Site;
use telegraph_test_support::comes_true;
use vt100::Color;

#[test]
fn what_the_composer_has_shown_survives_kills() {
    let (mut site, mut typed) = (Site::with_contacts(), String::from("│"));
    for word in ["one", " two", " three"] {
        site.chat("alice", &[]).see(&typed).keys(word).see(&format!("{typed}{word}"));
        typed += word;
    }
    let alice = site.chat("alice", &[]);
    alice.keys("\rfour").see("queued").see("bob is offline");
    site.system.managers.iter_mut().for_each(|it| it.kill());
    alice.see("0 of 3").see("status unknown").keys("\r").see("2 messages waiting");
    drop(alice);
    assert_eq!(site.history("alice", "bob", "text"), ["one two three", "four"]);
}

#[test]
fn scrolling_keys_themes_and_notifications_work() {
    let site = Site::start(&[]);
    site.fill(&[120]);
    fs::write(site.system.profile("alice").join("keys.toml"), "latest = ['f2']").unwrap();
    let dark = ("TELEGRAPH_THEME", "dark");
    let plain = site.chat("alice", &[dark, ("NO_COLOR", "1")]);
    assert!(!plain.has_written("8;5;"));
    drop(plain);
    let alice = site.chat("alice", &[dark, ("TELEGRAPH_NOTIFY", "desktop")]);
    assert_eq!(alice.screen().cell(10, 10).unwrap().bgcolor(), Color::Idx(234));
    alice.see("#120").keys("\x1b[<64;50;9M").see("f2 Latest");
    alice.keys("\x1b[5~".repeat(40)).see("#1\n").keys("away").see("away");
    site.ok("user0", &["send", "alice", "Hello"]);
    alice.see("↓ 1 new").see("#1\n");
    assert!(comes_true(|| alice.has_written("\x1b]9;Telegraph: message from user0\x1b\\\x07")));
    alice.keys("\x1bOQ").see("New messages").see("▎ Hello").see("› user0");
    // The answer comes after the report that the window has lost the focus.
    alice.keys("\x18name Alice\r\x1b[O").see("gets the name");
    for text in ["Unseen", "Still unseen"] {
        site.ok("user0", &["send", "alice", text]);
        alice.see(text);
    }
    alice.see("(2) user0").keys("\x1b[I").see("› user0");
    alice.keys("\x06hel\r").see("user0: Hello");
    site.ok("alice", &["delete", "121"]);
    alice.see("› deleted").keys("\r").see("› user0");
    for (columns, rows) in [(2, 2), (5, 6), (3, 20), (80, 24)] {
        alice.resize(columns, rows).keys("!");
        let draft = || site.ok("alice", &["conversations"])["conversations"][0]["draft"].clone();
        assert!(comes_true(|| draft() == "away!"));
        alice.keys("\x7f");
        assert!(comes_true(|| draft() == "away"));
    }
}
