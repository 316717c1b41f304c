//! `kill -9` of any one process at any time loses no acknowledged write and no accepted message.
//!
//! The test uses real programs, sockets and disks: three managers and two users. While the
//! processes are killed one after the other, accounts are registered and messages are sent.
//! Afterwards, every acknowledged registration exists on all three managers, every accepted message
//! is in the recipient's history exactly once, the managers have the same state, and no file
//! contains a password or a message in plain text.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use telegraph_service::testing::{CANARY_PASSWORD, System, files_below, shown};

/// Number of kills, in turn over all processes: managers 1 to 3, alice, bob. The variable `KILLS`
/// overrides it.
const KILLS: usize = 10;

/// Start of every message, so that one search finds all of them.
const CANARY_TEXT: &str = "canary-message-91c4";

/// Timeout of every wait. Longer than any retry delay that a minute of kills can cause, even on a
/// busy machine.
const TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Default)]
struct Accepted {
    accounts: Vec<String>,
    messages: Vec<String>,
}

#[test]
fn killing_any_process_at_any_time_loses_nothing_that_was_acknowledged() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let mut system = System::start(root.path(), &["alice", "bob"]);
    assert!(system.command("bob", &["accept", "alice"]).status.success());
    let mut accepted = Accepted::default();
    for kill in 0..std::env::var("KILLS").map_or(KILLS, |it| it.parse().unwrap()) {
        let round = work_while_killing(&mut system, kill);
        accepted.accounts.extend(round.accounts);
        accepted.messages.extend(round.messages);
    }

    let texts = await_messages(&system, &accepted.messages);
    for text in &accepted.messages {
        assert_eq!(texts.get(text), Some(&1), "{text} is shown once");
    }
    for person in &mut system.people {
        assert!(person.terminate().success(), "a person's program stops cleanly");
    }
    telegraph_system_tests::views::check(&mut system, &accepted.accounts);
    check_secrets(&system, root.path());
}

/// Runs one round: registers accounts and sends messages while one process is killed and restarted.
fn work_while_killing(system: &mut System, kill: usize) -> Accepted {
    let victim = kill % 5;
    let stop = AtomicBool::new(false);
    // The victim is removed from the system, so that the other processes can be used in the
    // meantime.
    let mut process = match victim {
        0..=2 => system.managers.remove(victim),
        _ => system.people.remove(victim - 3),
    };
    let shared: &System = system;
    let accepted = thread::scope(|scope| {
        let registering = scope.spawn(|| register_until(shared, kill, &stop));
        let sending = scope.spawn(|| send_until(shared, kill, &stop));
        // Kills at a different moment in each round.
        thread::park_timeout(Duration::from_millis(100 + 137 * (kill as u64 % 7)));
        process.kill();
        thread::park_timeout(Duration::from_millis(50 + 211 * (kill as u64 % 5)));
        process.start();
        stop.store(true, Ordering::Relaxed);
        let accounts = registering.join().expect("the registrar ends");
        let messages = sending.join().expect("the sender ends");
        Accepted { accounts, messages }
    });
    match victim {
        0..=2 => {
            system.managers.insert(victim, process);
            system.await_manager(victim);
        }
        _ => {
            system.people.insert(victim - 3, process);
            system.await_person(victim - 3);
        }
    }
    accepted
}

/// Returns true when the work is to stop and something was acknowledged, so that each round counts
/// even on a slow machine. Fails if nothing is acknowledged within the timeout.
fn is_over(stop: &AtomicBool, acknowledged: &[String], begun: Instant) -> bool {
    assert!(begun.elapsed() < TIMEOUT, "nothing is acknowledged any more");
    stop.load(Ordering::Relaxed) && !acknowledged.is_empty()
}

/// Registers users one after the other. Returns those whose registration was acknowledged.
fn register_until(system: &System, kill: usize, stop: &AtomicBool) -> Vec<String> {
    let (mut acknowledged, begun) = (Vec::new(), Instant::now());
    for number in 0.. {
        let name = format!("user-{kill}-{number}");
        if system.register(&name) {
            acknowledged.push(name);
        }
        if is_over(stop, &acknowledged, begun) {
            break;
        }
    }
    acknowledged
}

/// Sends messages one after the other. Returns those that were accepted.
fn send_until(system: &System, kill: usize, stop: &AtomicBool) -> Vec<String> {
    let (mut accepted, begun) = (Vec::new(), Instant::now());
    for number in 0.. {
        let text = format!("{CANARY_TEXT} {kill}-{number}");
        let sent = system.command("alice", &["send", "bob", &text, "--wait", "pending"]);
        if sent.status.success() {
            accepted.push(text);
        }
        if is_over(stop, &accepted, begun) {
            break;
        }
    }
    accepted
}

/// Waits until bob has been shown all accepted messages of alice.
fn await_messages(system: &System, accepted: &[String]) -> BTreeMap<String, usize> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let texts = received(system);
        let missing: Vec<&String> = accepted.iter().filter(|t| !texts.contains_key(*t)).collect();
        if missing.is_empty() {
            return texts;
        }
        if Instant::now() > deadline {
            let outbox = system.command("alice", &["read", "bob", "--limit", "1000", "--peek"]);
            panic!("not within {TIMEOUT:?}: {missing:?}; alice has {}", shown(&outbox));
        }
        thread::park_timeout(Duration::from_millis(100));
    }
}

/// Returns the messages shown to bob, with the number of copies.
fn received(system: &System) -> BTreeMap<String, usize> {
    let read = system.command("bob", &["read", "alice", "--limit", "1000", "--peek"]);
    assert!(read.status.success(), "bob's history: {}", shown(&read));
    let value: serde_json::Value =
        serde_json::from_slice(&read.stdout).expect("the history is JSON");
    let mut texts = BTreeMap::new();
    for message in value["messages"].as_array().expect("a list of messages") {
        let text = message["text"].as_str().expect("a message has a text");
        *texts.entry(text.to_owned()).or_insert(0) += 1;
    }
    texts
}

/// Searches all written files: the programs' output, the managers' logs, indexes and snapshots, and
/// the users' profiles. The search also looks for a username, which shows that it would find a
/// secret.
fn check_secrets(system: &System, root: &Path) {
    for number in 1..=3 {
        let data = system.data(number);
        let snapshots = fs::read_dir(data.join("snapshots")).expect("the directory lists");
        assert!(snapshots.count() > 0, "manager {number} wrote a snapshot");
        let named = files_with(&data, "user-0-0");
        assert!(!named.is_empty(), "the search finds what manager {number} does keep");
    }
    let leaks = [CANARY_PASSWORD, CANARY_TEXT].map(|secret| files_with(root, secret)).concat();
    assert!(leaks.is_empty(), "secrets in the clear: {leaks:?}");
}

/// Returns the files below `directory` that contain `secret`, except for the users' passwords and
/// screens.
fn files_with(directory: &Path, secret: &str) -> Vec<PathBuf> {
    let mut files = files_below(directory);
    files.retain(|file| !file.starts_with(directory.join("private")));
    files
        .retain(|it| fs::read(it).unwrap().windows(secret.len()).any(|it| it == secret.as_bytes()));
    files
}
