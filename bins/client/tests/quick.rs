//! Each main capability of the client once. `client/` has the other cases.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "client/harness.rs"]
mod harness;
#[path = "quick/invitation.rs"]
mod invitation;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "client/program.rs"]
mod program;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use serde_json::Value;
use telegraph_page::{Event, Settings};
use telegraph_test_support::comes_true;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::harness::{Site, TIMEOUT, contains, name, password};
use crate::program::{code, contacts, json, person, registered};

#[tokio::test(flavor = "multi_thread")]
async fn two_people_chat_in_two_terminals_while_other_commands_go_through_the_socket() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (person(&site, "alice"), person(&site, "bob"));
    let enrolled = alice.register("alice");
    assert_eq!(enrolled["kind"], "enrolled");
    assert_eq!(enrolled["recovery_code"].as_str().unwrap().len(), 39);
    bob.register("bob");
    let (mut at_alice, mut at_bob) = (alice.run(), bob.run());
    let socket = fs::metadata(alice.profile.join("control.sock")).unwrap();
    assert_eq!(socket.permissions().mode() & 0o777, 0o600);

    at_alice.types("@bob hello from the keyboard");
    let came = at_bob.until("message");
    assert_eq!(
        (&came["with"], &came["text"]),
        (&"alice".into(), &"hello from the keyboard".into())
    );
    let sent = alice.does(&["send", "bob", "hello", "again", "--wait", "read", "--json"]);
    assert_eq!(code(&sent), 0, "{sent:?}");
    let sent = json(&sent);
    assert_eq!((&sent["kind"], &sent["stage"]), (&"sent".into(), &"read".into()));
    assert_eq!(at_bob.until("message")["text"], "hello again");

    let who = json(&bob.does(&["whoami", "--json"]));
    assert_eq!((&who["username"], &who["logged_in"]), (&"bob".into(), &true.into()));
    assert!(who["address"].is_string());
    let history = json(&bob.does(&["read", "alice", "--json"]));
    assert_eq!(history["messages"].as_array().unwrap().len(), 2);
    // On a busy machine, a lease may run out before it is renewed.
    let peers = || json(&alice.does(&["peers", "--json"]));
    assert!(comes_true(|| peers()["peers"].as_array().unwrap().len() == 2), "{}", peers());
    assert_eq!(code(&alice.does(&["login"])), 5, "the profile is in use");
    assert_eq!(code(&alice.does(&["send", "nobody", "x"])), 4);

    at_alice.types("/to bob");
    at_alice.types("how are you");
    assert_eq!(at_bob.until("message")["text"], "how are you");
    at_bob.types("@alice fine, thanks");
    assert_eq!(at_alice.until("message")["text"], "fine, thanks");
    let stage = at_bob.until("stage");
    assert_eq!(stage["to"], "alice", "{stage}");

    at_alice.types("/quit");
    assert_eq!(at_alice.ends(), Some(0));
    assert!(!alice.profile.join("control.sock").exists());
    at_bob.signal("TERM");
    assert_eq!(at_bob.ends(), Some(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_to_somebody_away_is_pending_and_goes_out_later() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = (registered(&site, "alice"), registered(&site, "bob"));
    // The timeout also applies to the managers at first contact, so this may take several
    // attempts.
    let send = || alice.does(&["send", "bob", "later", "--timeout", "1"]);
    let pending = std::iter::repeat_with(send).find(|sent| code(sent) != 69).unwrap();
    assert_eq!(code(&pending), 75, "{pending:?}");
    assert!(String::from_utf8_lossy(&pending.stdout).starts_with("pending"), "{pending:?}");
    let at_bob = bob.run();
    let sent = alice.does(&["send", "bob", "now", "--json"]);
    assert_eq!(code(&sent), 0, "{sent:?}");
    let texts = [at_bob.until("message"), at_bob.until("message")].map(|m| m["text"].clone());
    assert_eq!(texts, ["later", "now"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn files_and_trust_move_to_another_machine_by_export_and_by_backup() {
    let (site, _manager) = Site::running().await;
    let [alice, bob] = contacts(&site);
    let (_at_alice, mut at_bob) = (alice.run(), bob.run());
    site.file(".canary$.txt", b"canary content");
    site.file("phrase", b"a long passphrase");
    alice.ok("files send bob .canary$.txt --caption <b>canary</b>");
    assert_eq!(bob.error("files save 1 ."), "error-not-stored");
    bob.ok("files accept 1");
    alice.ok("files wait 1");
    assert_eq!(bob.error("files save 1 phrase"), "error-exists");
    let digits = alice.ok("verify bob")["digits"].as_str().unwrap().replace(' ', "");
    assert_eq!(bob.error("verify alice --number 12345"), "error-numbers-differ");
    bob.ok(&format!("verify alice --number {digits}"));
    let written = |file: &str| fs::read_to_string(site.profile(file)).unwrap();
    bob.ok("export all.html");
    assert_eq!(bob.error("export all.jsonl --passphrase-file phrase"), "error-plain-format");
    bob.ok("export all.jsonl");
    assert!(written("all.html").contains("&lt;b&gt;canary"));
    assert_eq!(
        serde_json::from_str::<Value>(&written("all.jsonl")).unwrap()["text"],
        "<b>canary</b>"
    );
    bob.ok("export export --passphrase-file phrase");
    bob.ok("backup backup --passphrase-file phrase");
    let whole = fs::read(site.profile("backup")).unwrap();
    site.file("cut", &whole[..whole.len() - 1]);

    let (imported, restored) = (person(&site, "imported"), person(&site, "restored"));
    assert_eq!(restored.error("restore cut --passphrase-file phrase"), "error-not-an-archive");
    assert_eq!(
        restored.error("restore backup --passphrase-file password"),
        "error-wrong-passphrase"
    );
    assert_eq!(alice.error("restore backup --passphrase-file phrase"), "error-profile-taken");
    assert_eq!(alice.error("import export --passphrase-file phrase"), "error-other-account");
    restored.ok("restore backup --passphrase-file phrase");
    restored.ok("login");
    assert_eq!(at_bob.ends(), Some(6));
    imported.ok("login bob");
    assert_eq!(imported.ok("import export --passphrase-file phrase")["files"], 1);
    for new in [&imported, &restored] {
        new.ok("login");
        new.ok("files save 1 .");
        assert_eq!(written("canary_.txt"), "canary content");
        fs::remove_file(site.profile("canary_.txt")).unwrap();
        assert_eq!(new.ok("verify alice")["verified"], true);
        new.ok("send alice --forward 1");
        assert_eq!(contains(&new.profile, b"canary"), None);
    }
    assert_eq!(alice.ok("files")["messages"].as_array().unwrap().len(), 3);
    assert_eq!(restored.ok("devices")["devices"].as_array().unwrap().len(), 3);
    restored.ok("sessions revoke-others");
    assert_eq!(restored.ok("sessions")["sessions"].as_array().unwrap().len(), 1);
    assert!(comes_true(|| alice.ok("seen bob")["code"] == "seen-at"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_recovery_code_replaces_the_password_once_and_ends_other_sessions() {
    let (site, _manager) = Site::running().await;
    let ([alice, _], new) = (contacts(&site), person(&site, "new"));
    alice.ok("send alice remembered");
    let mut running = alice.run();
    // A first attempt ends before it shows the new code.
    let old = fs::read_to_string(site.profile("alice.code")).unwrap().parse().unwrap();
    let unseen = site
        .client("new")
        .recover(Some(&name("alice")), &old, &password("forgotten again"))
        .await
        .unwrap();
    assert_eq!(running.ends(), Some(6));

    site.file("password", b"the new password");
    let recover = |code| format!("recover alice --new-password-file password --code-file {code}");
    assert_eq!(new.error(&recover("bob.code")), "error-wrong-code");
    assert_eq!(new.ok(&recover("alice.code"))["recovery_code"], *unseen.recovery_code);
    for profile in [&new, &alice] {
        assert_eq!(profile.error(&recover("alice.code")), "error-wrong-code");
    }
    new.ok("passwd --new-password-file password");
    site.file("second.code", unseen.recovery_code.as_bytes());
    site.file("password", b"a password for the next key");
    assert_ne!(alice.ok(&recover("second.code"))["recovery_code"], *unseen.recovery_code);
    assert_eq!(alice.history()[0]["text"], "remembered");
}

#[tokio::test]
async fn the_page_hands_over_its_link_and_its_connections_end_with_it() {
    let (site, mut settings, mut browser) = (Site::new(), Settings::default(), None);
    settings.opens_browser = false;
    let (sender, mut events) = tokio::sync::mpsc::unbounded_channel();
    let visit = async {
        assert_eq!(events.recv().await, Some(Event::Serving));
        let Some(Event::Link(link)) = events.recv().await else { panic!("no link") };
        let host = link.split('/').nth(2).unwrap();
        let stream = browser.insert(tokio::net::TcpStream::connect(host).await.unwrap());
        let request = format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.peek(&mut [0]).await.unwrap();
    };
    let report = |event| sender.send(event).unwrap();
    telegraph_page::run(site.options("new"), settings, report, visit).await.unwrap();
    let (mut stream, mut answer) = (browser.unwrap(), String::new());
    tokio::time::timeout(TIMEOUT, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
}
