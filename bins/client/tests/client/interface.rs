//! Tests of the local interface, as a script uses it.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;

use serde_json::{Value, json};

use crate::harness::{Site, TIMEOUT};
use crate::program::{self, Person, code, registered};

pub(crate) struct Socket(BufReader<UnixStream>);

impl Socket {
    pub(crate) fn of(person: &Person) -> Self {
        let stream = UnixStream::connect(person.profile.join("control.sock")).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        Self(BufReader::new(stream))
    }

    pub(crate) fn ask(&mut self, request: impl std::fmt::Display) -> Value {
        self.0.get_mut().write_all(format!("{request}\n").as_bytes()).unwrap();
        self.next()
    }

    fn next(&mut self) -> Value {
        serde_json::from_str(&(&mut self.0).lines().next().unwrap().unwrap()).unwrap()
    }

    pub(crate) fn until(&mut self, event: &str) -> Value {
        std::iter::repeat_with(|| self.next()).find(|line| line["event"] == event).unwrap()
    }
}

/// Returns alice and bob. Bob has added the link of alice.
pub(crate) fn two(site: &Site) -> (Person, Person) {
    let (alice, bob) = (registered(site, "alice"), registered(site, "bob"));
    let shown = String::from_utf8(alice.does(&["link"]).stdout).unwrap();
    assert!(shown.contains("█▀▀▀▀▀█"), "{shown}");
    assert_eq!(code(&bob.does(&["add", shown.lines().last().unwrap()])), 0);
    (alice, bob)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_that_stalls_and_vanishes_resumes_at_its_cursor_and_nothing_counts_as_read() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = two(&site);
    let (_alice, running) = (alice.run_with(&[]), bob.run_with(&["--peek"]));
    let (mut sender, mut reader) = (Socket::of(&alice), Socket::of(&bob));
    reader.ask(json!({ "command": "subscribe" }));
    // More than the socket holds, while the reader takes nothing.
    let texts: Vec<String> = (0..40).map(|number| format!("{number:>10000}")).collect();
    for text in &texts {
        let mut send = json!({ "command": "send", "to": "bob", "text": text });
        (send["wait"], send["timeout_ms"]) = ("delivered".into(), 300_000.into());
        assert_eq!(sender.ask(send)["ok"]["stage"], "delivered");
    }
    let cursor = reader.until("added")["cursor"].clone();
    drop((reader, running));

    let _running = bob.run_with(&["--peek"]);
    let (mut reader, mut commands) = (Socket::of(&bob), Socket::of(&bob));
    assert_eq!(
        reader.ask(json!({ "command": "subscribe", "after": cursor }))["ok"]["cursor"],
        cursor
    );
    for text in &texts[1..] {
        assert_eq!(reader.until("added")["message"]["text"], *text);
    }
    assert_eq!(commands.ask(json!({ "command": "status" }))["ok"]["unread"], 40);

    let mut receipts = Socket::of(&alice);
    receipts.ask(json!({ "command": "subscribe" }));
    commands.ask(json!({ "command": "shown", "numbers": [7] }));
    assert_eq!(receipts.until("stage")["number"], 7);
    assert_eq!(program::json(&alice.does(&["status", "6", "--json"]))["stage"], "delivered");
    sender.ask(json!({ "command": "typing", "to": "bob" }));
    assert_eq!(reader.until("typing"), json!({ "event": "typing", "with": "alice" }));
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_requests_get_a_code_and_subscribers_leave_room_for_commands() {
    let (site, _manager) = Site::running().await;
    let alice = registered(&site, "alice");
    let _running = alice.run_with(&[]);
    let mut socket = Socket::of(&alice);
    assert_eq!(socket.ask(r#"{"command":"link","ignored":1}"#)["ok"]["kind"], "link");
    let peeked = socket.ask(json!({ "command": "read", "peek": false }));
    assert_eq!(peeked["err"]["code"], "error-request");
    assert!(peeked["err"]["message"].as_str().unwrap().contains("unknown field `peek`"));
    for (request, code) in [
        ("no JSON", "error-request"),
        (r#"{"command":"send","to":"alice","txet":"x"}"#, "error-request"),
        (r#"{"command":"send","to":"alice"}"#, "error-empty"),
        (r#"{"command":"cancel","message":9}"#, "error-unknown-message"),
        (r#"{"command":"subscribe","after":99}"#, "error-cursor-ahead"),
        (&"x".repeat((256 << 10) - 1), "error-request-too-long"),
    ] {
        assert_eq!(socket.ask(request)["err"]["code"], code);
    }
    let mut subscribers = Vec::new();
    for _ in 0..40 {
        let mut socket = Socket::of(&alice);
        subscribers.push((socket.ask(json!({ "command": "subscribe" })), socket));
    }
    assert_eq!(subscribers[39].0["err"]["code"], "error-subscribers");
    assert_eq!(code(&alice.does(&["status"])), 0);
    assert_eq!(code(&alice.does(&["read", "--receipts", "off"])), 5, "`run` would send them");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reply_to_send_has_the_key_reason_even_if_there_is_none() {
    let (site, _manager) = Site::running().await;
    let (alice, bob) = two(&site);
    let _running = bob.run_with(&["--peek"]);

    let sent = program::json(&alice.does(&["send", "bob", "hello", "--json"]));
    assert_eq!(sent.get("reason"), Some(&Value::Null), "{sent}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_examples_of_the_document_are_answered() {
    let (site, _manager) = Site::running().await;
    let (alice, _) = two(&site);
    let _running = alice.run_with(&[]);
    let mut socket = Socket::of(&alice);
    let lines = include_str!("../../../../docs/messenger/socket-api.md").lines();
    let replies: Vec<_> =
        lines.filter_map(|it| it.strip_prefix("→ ")).map(|it| socket.ask(it)).collect();
    assert!(replies.len() > 3 && replies.iter().all(|it| it["ok"].is_object()), "{replies:?}");
    let is_current =
        alice.does(&["schema"]).stdout == include_bytes!("../../../../docs/schema.json");
    assert!(is_current, "run `telegraph schema > docs/schema.json`");
}
