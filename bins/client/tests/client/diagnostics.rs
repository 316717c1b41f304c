//! Tests of the program's output after wrong calls or settings.

use std::io::Write;
use std::process::{Output, Stdio};

use telegraph_test_support::clean_command;

use crate::harness::Site;
use crate::program::{code, json, person, registered};

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_port_is_called_by_its_name() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (person(&site, "alice"), person(&site, "bob"));
    alice.register("alice");
    let _running = alice.run();
    let of_alice = json(&alice.does(&["whoami", "--json"]))["address"].clone();
    let ca = bob.ca.to_str().unwrap();
    for (address, what) in [
        (site.raft_address(), "is the managers' own (Raft) port"),
        (of_alice.as_str().unwrap(), "answers like a person's client"),
    ] {
        let login = ["login", "bob", "--timeout", "3600", "--manager", address, "--ca", ca];
        let told = bob.does(&login);
        assert_eq!(code(&told), 6, "{told:?}");
        let told = said(&told);
        assert!(told.contains(&format!("{address} {what}")), "{told}");
        assert_eq!((told.lines().count(), told.contains("https://")), (1, false), "{told}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_state_has_the_same_code_whatever_is_asked() {
    let (site, _manager) = Site::running().await;
    let alice = person(&site, "alice");
    for asked in [&["whoami"][..], &["read"], &["run"], &["peers"], &["send", "bob", "x"]] {
        let nobody = alice.does(asked);
        assert_eq!(code(&nobody), 4, "{asked:?}: {nobody:?}");
        assert!(said(&nobody).contains("no account here"), "{asked:?}: {nobody:?}");
    }
    assert!(!alice.profile.exists(), "asking makes nothing");
    alice.register("alice");
    let check = || {
        let malformed = alice.does(&["sessions", "revoke", "abc"]);
        assert_eq!(code(&malformed), 2, "{malformed:?}");
        let unknown = alice.does(&["sessions", "revoke", &"ab".repeat(16)]);
        assert_eq!(code(&unknown), 4, "{unknown:?}");
        assert_eq!(code(&alice.does(&["read", "nobodyhere"])), 4);
        let nothing = alice.does(&["read", "alice"]);
        assert_eq!(code(&nothing), 0, "somebody who has not written: {nothing:?}");
    };
    check();
    // The results are the same through the running program that holds the profile.
    let _running = alice.run();
    check();
}

#[test]
fn switches_and_help_are_read_as_people_write_them() {
    let site = Site::new();
    let alice = person(&site, "alice");
    for (value, json) in [("1", true), ("yes", true), ("0", false), ("no", false)] {
        let mut command = alice.command(&["whoami"]);
        let output = command.env("TELEGRAPH_JSON", value).output().unwrap();
        assert_eq!((code(&output), !output.stdout.is_empty()), (4, json), "{value}: {output:?}");
    }
    for asked in [&["--help"][..], &["help"], &["help", "--help"], &["help", "-h"]] {
        let help = clean_command(env!("CARGO_BIN_EXE_telegraph")).args(asked).output().unwrap();
        let text = String::from_utf8_lossy(&help.stdout).into_owned();
        assert_eq!((code(&help), text.contains("69  no server available")), (0, true), "{help:?}");
    }
    let no_pem = site.file("no.pem", b"correct horse");
    let told =
        alice.does(&["login", "alice", "--manager", "a:1", "--ca", no_pem.to_str().unwrap()]);
    assert_eq!(code(&told), 2, "{told:?}");
    assert!(said(&told).contains("BEGIN CERTIFICATE"), "{told:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_may_come_by_stdin() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    person(&site, "bob").register("bob");
    let send = |bytes: &[u8]| {
        let mut command = alice.command(&["send", "bob", "-", "--wait", "pending"]);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(bytes).unwrap();
        child.wait_with_output().unwrap()
    };

    let windows = "\u{feff}two\r\nlines\r\n";
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (index, bytes) in [b"two\nlines\n", windows.as_bytes(), &utf16].into_iter().enumerate() {
        assert_eq!(code(&send(bytes)), 0);
        let kept = json(&alice.does(&["read", "bob", "--json"]));
        assert_eq!(kept["messages"][index]["text"], "two\nlines");
    }

    let refused = send(b"a\xf1o");
    assert_eq!(code(&refused), 2);
    assert!(said(&refused).contains("as UTF-8"), "{refused:?}");
}
