//! Tests that exactly the shown messages are marked as read, even if the reader or the program ends
//! early.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::process::{ChildStdout, Command, Stdio};

use futures_util::future::join_all;
use serde_json::Value;
use telegraph_sdk::client::Client;
use telegraph_sdk::messaging::{DeliveryStage, Direction, MessageId};
use telegraph_service::testing::Child;

use crate::harness::{Site, TIMEOUT, anywhere, name};
use crate::messaging::reaches;
use crate::program::{Person, code, json, person, registered};

/// Maximum number of messages marked with one durable write. As many may be shown again after a
/// kill.
const PAGE: usize = 100;

/// Running `telegraph run --json`, of whose output only the requested lines are read.
struct Stream {
    child: Child,
    lines: BufReader<ChildStdout>,
}

impl Stream {
    fn of(person: &Person) -> Self {
        Self::with(person, &[])
    }

    fn with(person: &Person, flags: &[&str]) -> Self {
        let mut command = person.command(&["run", "--json", "--listen", "127.0.0.1:0"]);
        command.args(flags);
        let mut child =
            Child(command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
        let out = child.stdout.take().unwrap();
        let mut stream = Self { child, lines: BufReader::with_capacity(1, out) };
        assert_eq!(stream.event()["event"], "online");
        stream
    }

    fn event(&mut self) -> Value {
        let mut line = String::new();
        self.lines.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error}: {line:?}"))
    }

    /// Returns the texts of the next `count` messages.
    fn messages(&mut self, count: usize) -> Vec<String> {
        let mut texts = Vec::new();
        while texts.len() < count {
            let event = self.event();
            if event["event"] == "message" {
                texts.push(event["text"].as_str().unwrap().to_owned());
            }
        }
        texts
    }
}

fn bob_who_knows_alice(site: &Site) -> Person {
    let bob = registered(site, "bob");
    assert_eq!(code(&bob.does(&["send", "alice", "write to me"])), 0);
    bob
}

/// Sends `many` messages that begin with `what`, and waits until they are delivered.
async fn send(alice: &Client, what: &str, many: usize) -> (BTreeSet<String>, Vec<MessageId>) {
    let texts: Vec<String> = (0..many).map(|n| format!("{what} {n}")).collect();
    let mut ids = Vec::new();
    for some in texts.chunks(PAGE) {
        let bob = &name("bob");
        let sent = join_all(some.iter().map(|text| alice.send(bob, text))).await;
        ids.extend(sent.into_iter().map(Result::unwrap));
    }
    for id in &ids {
        reaches(alice, *id, DeliveryStage::Delivered).await;
    }
    (texts.into_iter().collect(), ids)
}

/// Returns how many of these messages are read, as far as Alice knows.
async fn told_read(alice: &Client, ids: &[MessageId]) -> usize {
    let history = alice.history(Some(&name("bob")), 10_000).await.unwrap();
    let read = history.iter().filter(|m| m.stage == DeliveryStage::Read && ids.contains(&m.id));
    read.filter(|m| m.direction == Direction::Outgoing).count()
}

async fn all_are_read(alice: &Client, ids: &[MessageId]) {
    for id in ids {
        assert_eq!(
            alice.wait_for(*id, DeliveryStage::Read, TIMEOUT).await.unwrap(),
            DeliveryStage::Read
        );
    }
}

fn set(texts: &[String]) -> BTreeSet<String> {
    texts.iter().cloned().collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn of_several_pages_of_messages_each_is_shown_once_or_still_unread() {
    interrupt_the_reader(3 * PAGE).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "a large count: .ci/run large-counts"]
async fn of_ten_thousand_messages_each_is_shown_once_or_still_unread() {
    interrupt_the_reader(2500).await;
}

/// Interrupts a reader in four ways, each time amid `many` messages.
async fn interrupt_the_reader(many: usize) {
    let (site, _manager) = Site::running().await;
    let alice = site.online("alice").await;
    let bob = bob_who_knows_alice(&site);

    // The reader pauses.
    let mut stream = Stream::of(&bob);
    let (texts, ids) = send(&alice, "paused", many).await;
    assert_eq!(told_read(&alice, &ids).await, 0, "nobody has seen one of them");
    assert_eq!(set(&stream.messages(many)), texts);
    all_are_read(&alice, &ids).await;

    // The program is suspended for a while.
    stream.child.signal("STOP");
    let sent = tokio::spawn({
        let alice = alice.clone();
        async move { send(&alice, "stopped", many).await }
    });
    stream.child.signal("CONT");
    let shown = tokio::task::block_in_place(|| stream.messages(many));
    let (texts, ids) = sent.await.unwrap();
    assert_eq!(set(&shown), texts);
    all_are_read(&alice, &ids).await;

    // The reader closes the pipe early, as `head` does.
    let (texts, ids) = send(&alice, "enough", many).await;
    let first = stream.messages(many / 5);
    let Stream { child, lines } = &mut stream;
    drop(std::mem::replace(lines, BufReader::with_capacity(1, nothing())));
    let status = tokio::task::block_in_place(|| child.wait_for_exit());
    assert_eq!(status.code(), Some(1));
    let mut stream = Stream::of(&bob);
    let rest = stream.messages(many - many / 5);
    assert!(set(&first).is_disjoint(&set(&rest)), "shown twice");
    assert_eq!(set(&[first, rest].concat()), texts);
    all_are_read(&alice, &ids).await;

    // The program is killed.
    let (texts, ids) = send(&alice, "killed", many).await;
    let first = stream.messages(many * 7 / 25);
    drop(stream);
    assert!(told_read(&alice, &ids).await <= many * 7 / 25);
    let mut stream = Stream::of(&bob);
    let mut all = set(&first);
    let mut again = 0;
    while all.len() < many {
        again += usize::from(!all.insert(stream.messages(1).remove(0)));
    }
    assert_eq!(all, texts);
    assert!(again <= PAGE, "{again} were shown twice");
    all_are_read(&alice, &ids).await;
}

/// Returns a stream that ends at once.
fn nothing() -> ChildStdout {
    let mut child = Command::new("true").stdout(Stdio::piped()).spawn().unwrap();
    let out = child.stdout.take().unwrap();
    child.wait().unwrap();
    out
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_marks_what_it_printed_and_reaches_back_to_the_first_message() {
    let (site, _manager) = Site::running().await;
    let alice = site.online("alice").await;
    let bob = bob_who_knows_alice(&site);
    for n in 1..=30 {
        alice.send(&name("bob"), &format!("m{n}")).await.unwrap();
    }
    let mut running = Stream::with(&bob, &["--peek"]);
    assert_eq!(running.messages(30).last().unwrap(), "m30");
    drop(running);
    let page = |arguments: &[&str]| {
        let page = json(&bob.does(&[&["read", "alice", "--json"], arguments].concat()));
        let messages = page["messages"].as_array().unwrap().clone();
        let texts = messages.iter().map(|m| m["text"].as_str().unwrap().to_owned());
        let first = messages[0]["number"].to_string();
        (texts.collect::<Vec<String>>(), first, page["more_unread"].as_u64().unwrap())
    };
    let named = |numbers: std::ops::RangeInclusive<usize>| {
        numbers.map(|n| format!("m{n}")).collect::<Vec<String>>()
    };
    let (texts, first, more) = page(&["--limit", "10"]);
    assert_eq!((texts, more), (named(1..=10), 20), "the first that were not seen");
    // Messages that could not be printed stay unread.
    let full = std::fs::File::create("/dev/full").unwrap();
    let failed = bob.command(&["read", "alice"]).stdout(full).output().unwrap();
    assert_eq!(code(&failed), 1, "{failed:?}");
    let printed = bob.does(&["read", "alice", "--limit", "10"]);
    let lines = String::from_utf8(printed.stdout).unwrap();
    assert!(lines.lines().next().unwrap().contains(": m11"), "{lines}");
    assert!(String::from_utf8(printed.stderr).unwrap().contains("10 more are new"));
    assert_eq!(page(&["--peek", "--limit", "10"]).0, named(21..=30));
    assert_eq!(page(&["--limit", "5"]).0, named(21..=25));
    assert_eq!(page(&["--limit", "5"]).2, 0);
    // All messages are read, so this shows the newest. `--before` leads back to the first
    // message.
    assert_eq!(page(&["--limit", "5"]).0, named(26..=30));
    assert_eq!(page(&["--before", &first]).0, ["write to me"]);
    let all = bob.does(&["read", "alice", "--all", "--limit", "7"]);
    assert_eq!(String::from_utf8(all.stdout).unwrap().lines().count(), 31);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_is_sent_again_under_its_id_is_sent_once() {
    let (site, _manager) = Site::running().await;
    let bob = site.online("bob").await;
    let alice = person(&site, "alice");
    let id = MessageId::generate().to_string();
    alice.register("alice");
    let send = || alice.does(&["send", "bob", "pay 10", "--id", &id, "--json"]);
    for _ in 0..2 {
        let sent = send();
        assert_eq!((code(&sent), &json(&sent)["message_id"]), (0, &id.as_str().into()));
    }
    assert_eq!(code(&send()), 0);
    let status = alice.does(&["status", &id]);
    assert!(String::from_utf8(status.stdout).unwrap().contains("pay 10  [delivered]"));
    let other = alice.does(&["send", "bob", "pay 20", "--id", &id]);
    assert_eq!(code(&other), 1, "{other:?}");
    assert_eq!(code(&alice.does(&["status", &MessageId::generate().to_string()])), 4);
    let received = bob.history(Some(&name("alice")), 100).await.unwrap();
    assert_eq!(received.len(), 1, "{received:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_sent_once_when_the_process_that_was_asked_is_killed() {
    let (site, _manager) = Site::running().await;
    let bob = site.online("bob").await;
    let alice = registered(&site, "alice");
    assert_eq!(code(&alice.does(&["send", "bob", "hello"])), 0);
    bob.go_offline().await.unwrap();
    let sent = tokio::task::block_in_place(|| {
        let running = Stream::of(&alice);
        let mut send = alice.command(&["send", "bob", "pay 10"]);
        let send = send.stdout(Stdio::piped()).spawn().unwrap();
        let pending = || json(&alice.does(&["whoami", "--json"]))["pending"].as_u64();
        while pending() != Some(1) {}
        drop(running);
        send
    });
    bob.go_online(anywhere(), None).await.unwrap();
    let sent = tokio::task::block_in_place(|| sent.wait_with_output().unwrap());
    assert_eq!(code(&sent), 0, "{sent:?}");
    let received = bob.history(Some(&name("alice")), 100).await.unwrap();
    assert_eq!(received.iter().filter(|message| message.text == "pay 10").count(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_reader_has_not_looked_at_when_it_ends_is_unread() {
    let (site, _manager) = Site::running().await;
    let alice = site.online("alice").await;
    let bob = bob_who_knows_alice(&site);
    let stream = Stream::with(&bob, &["--peek"]);
    let mut last = None;
    for n in 0..60 {
        last = Some(alice.send(&name("bob"), &format!("m{n}")).await.unwrap());
    }
    reaches(&alice, last.unwrap(), DeliveryStage::Delivered).await;
    drop(stream);
    let unread = || {
        let page = json(&bob.does(&["read", "alice", "--peek", "--json"]));
        let rows = page["messages"].as_array().unwrap().clone();
        rows.iter().filter(|row| row["stage"] == "unread").count()
    };
    let into_head = |arguments: &[&str], lines: &str| {
        let mut command = bob.command(arguments);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        // This process closes its end of the pipe at the end of this statement.
        let head =
            Command::new("head").args(["-n", lines]).stdin(child.stdout.take().unwrap()).output();
        let printed = head.unwrap().stdout;
        (printed.split(|byte| *byte == b'\n').count() - 1, child.wait().unwrap().code())
    };
    assert_eq!(unread(), 60);
    assert_eq!(into_head(&["read", "alice", "--limit", "40"], "3"), (3, Some(0)));
    assert_eq!(unread(), 57);
    assert_eq!(into_head(&["run", "--listen", "127.0.0.1:0"], "5"), (5, Some(1)));
    assert_eq!(unread(), 52);
}
