//! Messages from alice to bob, and what has become of them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::{Deserializer, Value};
use telegraph_service::testing::{RECOVERY, System, shown, wait_until};

/// Promises that the two programs have made so far.
#[derive(Default)]
pub(crate) struct Conversation {
    /// Messages that alice's program has accepted, in order.
    pub(crate) accepted: Vec<String>,
    /// Messages that bob's program has reported as read, and how often it had printed them by then.
    /// That is more than once if the power failed between printing a message and marking it.
    read: BTreeMap<String, usize>,
}

impl Conversation {
    /// Makes the two contacts of each other, so that no limit for strangers applies.
    pub(crate) fn begin(system: &System) -> Conversation {
        for (from, to) in [("bob", "alice"), ("alice", "bob")] {
            let sent = system.command(from, &["send", to, "hello"]);
            assert!(sent.status.success(), "{}", shown(&sent));
        }
        Conversation { accepted: vec!["hello".into()], ..Conversation::default() }
    }

    pub(crate) fn send(&mut self, system: &System, text: String) {
        if system.command("alice", &["send", "bob", &text, "--wait", "pending"]).status.success() {
            self.accepted.push(text);
        }
    }

    /// Checks the stores before the programs that have lost power start again: each opens twice
    /// with the same content, and has all that it has acknowledged.
    pub(crate) fn check_remains(&mut self, system: &System, stopped: &[&str]) {
        let [sent, received] = ["alice", "bob"].map(|name| {
            let first = history(system, name);
            if stopped.contains(&name) {
                let mut both = [first.clone(), history(system, name)];
                // Even `read` delivers what is pending, if the recipient runs.
                if !stopped.contains(&"bob") {
                    let rank =
                        |stage: &str| ["delivered", "read"].iter().position(|it| *it == stage);
                    for ((text, before), (_, after)) in both[0].iter().zip(&both[1]) {
                        assert!(rank(before) <= rank(after), "{text} was {before}, and is {after}");
                    }
                    both.iter_mut().flatten().for_each(|(_, stage)| stage.clear());
                }
                assert_eq!(both[0], both[1], "{name} has other messages at the second time");
            }
            BTreeMap::from_iter(first)
        });
        for text in &self.accepted {
            assert!(sent.contains_key(text), "alice has lost {text}, which was accepted");
        }
        let printed = printed(system);
        for (text, stage) in sent {
            let is_delivered = ["delivered", "read"].contains(&&*stage);
            assert!(!is_delivered || received.contains_key(&text), "bob has lost message {text}");
            if stage == "read" {
                assert_eq!(received[&text], "read", "bob has lost the mark of {text}");
                let times = printed[&text];
                self.read.entry(text).or_insert(times);
            }
        }
    }

    /// Waits until bob has read all messages. Checks that they are alice's, each once and in
    /// order, and that none was printed again after it was reported as read.
    pub(crate) fn check_delivery(&self, system: &System) {
        let mut sent = Vec::new();
        wait_until("all messages are read", RECOVERY, || {
            sent = history(system, "alice");
            sent.iter().all(|(_, stage)| stage == "read")
        });
        assert_eq!(history(system, "bob"), sent);
        let printed = printed(system);
        for (text, times) in &self.read {
            assert_eq!(printed[text], *times, "{text} was shown as new after it was read");
        }
    }
}

/// Returns the texts and stages of the messages from alice to bob in the store of one of them.
fn history(system: &System, name: &str) -> Vec<(String, String)> {
    let read = system.command(name, &["read", "--all", "--limit", "1000", "--peek"]);
    assert!(read.status.success(), "the store of {name} does not open: {}", shown(&read));
    let direction = if name == "alice" { "out" } else { "in" };
    objects(&read.stdout)
        .flat_map(|page| page["messages"].as_array().unwrap().clone())
        .filter(|message| message["direction"] == direction)
        .map(|message| (field(&message, "text"), field(&message, "stage")))
        .collect()
}

/// Returns how often bob's programs have printed each message as a new one. Checks that none of
/// them has printed one twice.
fn printed(system: &System) -> BTreeMap<String, usize> {
    let (mut times, mut by_this_program) = (BTreeMap::new(), BTreeSet::new());
    for event in objects(&fs::read(system.screen("bob")).unwrap()) {
        if event == "started" {
            by_this_program.clear();
        } else if event["event"] == "message" {
            assert!(by_this_program.insert(field(&event, "text")), "printed twice: {event}");
            *times.entry(field(&event, "text")).or_default() += 1;
        }
    }
    times
}

/// Reads lines of JSON, except for those that a program did not complete.
fn objects(lines: &[u8]) -> impl Iterator<Item = Value> {
    let lines = lines.split(|byte| *byte == b'\n');
    lines.flat_map(|line| Deserializer::from_slice(line).into_iter().map_while(Result::ok))
}

fn field(object: &Value, name: &str) -> String {
    object[name].as_str().unwrap().to_owned()
}
