//! Messages from one real client to the other, sent through its local interface.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::supervisor::RECOVERY;

/// Local interface of a client that may be killed at any time.
pub(crate) struct Interface {
    socket: PathBuf,
    connection: Option<BufReader<UnixStream>>,
}

impl Interface {
    pub(crate) fn new(profile: &Path) -> Interface {
        Interface { socket: profile.join("control.sock"), connection: None }
    }

    /// Repeats a request until it is answered, which must be with success.
    pub(crate) fn ask(&mut self, request: &Value) -> Value {
        let deadline = Instant::now() + RECOVERY;
        loop {
            if let Some(mut reply) = self.try_to_ask(request) {
                assert!(reply["ok"].is_object(), "{request} is answered with {reply}");
                return reply["ok"].take();
            }
            assert!(Instant::now() < deadline, "{} does not answer", self.socket.display());
            thread::sleep(Duration::from_millis(20));
        }
    }

    fn try_to_ask(&mut self, request: &Value) -> Option<Value> {
        let connect = || UnixStream::connect(&self.socket).ok().map(BufReader::new);
        let (mut connection, mut line) = (self.connection.take().or_else(connect)?, String::new());
        connection.get_ref().set_read_timeout(Some(RECOVERY)).ok()?;
        connection.get_mut().write_all(format!("{request}\n").as_bytes()).ok()?;
        connection.read_line(&mut line).ok()?;
        let reply = serde_json::from_str(&line).ok()?;
        self.connection = Some(connection);
        Some(reply)
    }

    /// Returns the texts and stages of all messages in one direction, oldest first.
    pub(crate) fn history(&mut self, direction: &str) -> Vec<(String, String)> {
        let (mut all, mut from) = (Vec::new(), 0);
        loop {
            let page = self.ask(&json!({"command": "read", "page": {"from": from}, "limit": 1000}));
            let page = page["messages"].as_array().unwrap();
            let Some(last) = page.last() else { return all };
            from = last["number"].as_u64().unwrap() + 1;
            let field = |message: &Value, name| message[name].as_str().unwrap().to_owned();
            let chosen = page.iter().filter(|it| it["direction"] == direction);
            all.extend(chosen.map(|it| (field(it, "text"), field(it, "stage"))));
        }
    }
}

/// Sends the texts 0, 1, 2 and so on. A message whose acceptance is unknown is sent again under its
/// id, so each must exist exactly once.
pub(crate) struct Sender {
    /// Returns the number of accepted messages.
    pub(crate) thread: JoinHandle<u64>,
    accepted: Arc<AtomicU64>,
    profile: PathBuf,
    to: &'static str,
}

impl Sender {
    pub(crate) fn start(
        profile: PathBuf,
        to: &'static str,
        pause: Duration,
        stop: Arc<AtomicBool>,
    ) -> Sender {
        let (mut interface, accepted) = (Interface::new(&profile), Arc::new(AtomicU64::new(0)));
        let count = accepted.clone();
        let thread = thread::spawn(move || {
            while !stop.load(Ordering::Relaxed) {
                interface.ask(&message(to, count.load(Ordering::Relaxed), "pending"));
                count.fetch_add(1, Ordering::Relaxed);
                thread::sleep(pause);
            }
            count.load(Ordering::Relaxed)
        });
        Sender { thread, accepted, profile, to }
    }

    /// Returns the number of the next message.
    pub(crate) fn accepted(&self) -> u64 {
        self.accepted.load(Ordering::Relaxed)
    }

    pub(crate) fn has_delivered(&self, number: u64) -> bool {
        let again = message(self.to, number, "delivered");
        number < self.accepted() && Interface::new(&self.profile).ask(&again)["done"] == true
    }
}

fn message(to: &str, number: u64, stage: &str) -> Value {
    let id = format!("01900000-0000-7000-80{:02x}-{number:012x}", to.as_bytes()[0]);
    let text = number.to_string();
    json!({"command": "send", "id": id, "to": to, "text": text, "wait": stage, "timeout_ms": 100})
}

/// Checks that a history has the first `count` texts, each once and in order.
pub(crate) fn check(history: &[(String, String)], count: u64, owner: &str) {
    for (number, (text, _)) in history.iter().enumerate() {
        assert_eq!(*text, number.to_string(), "a message is missing or repeated at {owner}");
    }
    assert_eq!(history.len() as u64, count, "the number of messages at {owner}");
}
