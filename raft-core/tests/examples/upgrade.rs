//! Rolling upgrade: three processes are replaced by another build, one at a time and under load.

use std::collections::BTreeSet;
use std::fs;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use telegraph_test_support::{
    PATIENCE, Process, clean_command, eventually, free_address, wait_until,
};
use tempfile::TempDir;

use super::program;

/// Start of the ranges that the tests add. The load uses the numbers below, each once.
const RANGES_FROM: u64 = 1_000_000;

struct Service {
    directory: TempDir,
    addresses: Vec<String>,
    members: [Mutex<Option<Process>>; 3],
}

impl Service {
    fn prepare() -> Service {
        let addresses = (1..=3).map(|_| free_address().to_string()).collect();
        let directory = tempfile::tempdir().unwrap();
        Service { directory, addresses, members: Default::default() }
    }

    /// Starts a member with the given build.
    fn spawn(&self, id: usize, build: &str) -> Process {
        let log = self.directory.path().join(format!("{id}.log"));
        fs::write(&log, "").unwrap();
        let mut command = clean_command(program::path(build));
        command.arg(id.to_string()).arg(self.directory.path().join(id.to_string()));
        command.args(&self.addresses);
        Process::piped(command, Some(log))
    }

    fn start(&self, id: usize, build: &str) {
        let process = self.spawn(id, build);
        let ready = process.next_line();
        assert_eq!(ready.as_deref(), Some("ready"), "{}", self.complaint(id));
        *self.member(id) = Some(process);
    }

    fn member(&self, id: usize) -> std::sync::MutexGuard<'_, Option<Process>> {
        self.members[id - 1].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a line and returns the answer; `None` if the member has ended.
    fn ask(&self, id: usize, line: &str) -> Option<String> {
        let mut member = self.member(id);
        let process = member.as_mut()?;
        process.send(line).ok()?;
        process.next_line()
    }

    /// Repeats a line until the answer is `wanted`. Panics if the answer is `never`.
    fn insist(&self, id: usize, line: &str, wanted: &str, never: &str) {
        wait_until(&format!("node {id}, told to {line}, says {wanted}"), PATIENCE, || {
            let answer = self.ask(id, line).unwrap_or_else(|| panic!("{}", self.complaint(id)));
            assert_ne!(answer, never, "node {id}, told to {line}");
            answer == wanted
        });
    }

    /// Shuts a member down normally, as an operator would.
    fn stop(&self, id: usize) {
        let mut process = self.member(id).take().unwrap();
        // The end of standard input stops the process.
        process.close_input();
        assert!(process.wait_for_exit().success(), "{}", self.complaint(id));
    }

    /// Kills a member, as `kill -9` does.
    fn kill(&self, id: usize) {
        drop(self.member(id).take().unwrap());
    }

    /// Starts a build that cannot continue from the existing data, and returns its error message.
    fn start_in_vain(&self, id: usize, build: &str) -> String {
        let mut process = self.spawn(id, build);
        // Standard input stays open, because its end would also stop the process.
        assert!(!process.wait_for_exit().success(), "{build} runs");
        self.complaint(id)
    }

    fn numbers(&self, id: usize) -> BTreeSet<u64> {
        eventually("a read is answered", || {
            let answer = self.ask(id, "read").unwrap();
            let numbers = answer.strip_prefix("numbers ")?.split(',');
            Some(numbers.map(|number| number.parse().unwrap()).collect())
        })
    }

    fn complaint(&self, id: usize) -> String {
        let log = self.directory.path().join(format!("{id}.log"));
        fs::read_to_string(log).unwrap_or_default()
    }
}

/// Load of continuous writes, sent to any member that accepts them.
#[derive(Default)]
struct Load {
    next: AtomicU64,
    over: AtomicBool,
    acknowledged: Mutex<BTreeSet<u64>>,
}

impl Load {
    fn run(&self, service: &Service) {
        for id in (1..=3).cycle() {
            if self.over.load(Ordering::Acquire) {
                break;
            }
            let number = self.next.fetch_add(1, Ordering::Relaxed);
            if service.ask(id, &format!("add {number}")).as_deref() == Some("ok") {
                self.acknowledged.lock().unwrap().insert(number);
            }
            thread::sleep(Duration::from_millis(2));
        }
    }

    /// Waits until another write is acknowledged.
    fn goes_on(&self) {
        let count = || self.acknowledged.lock().unwrap().len();
        let before = count();
        wait_until("writes are acknowledged", PATIENCE, || count() >= before + 20);
    }
}

/// Stops the load even if the test fails. Otherwise the test would wait for its threads forever.
struct Ending<'a>(&'a Load);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.over.store(true, Ordering::Release);
    }
}

const OLD: &str = "upgrade-build-1";
const NEW: &str = "upgrade-build-2";

#[test]
fn a_cluster_is_upgraded_member_by_member_and_what_is_new_waits_for_the_last_one() {
    let service = Service::prepare();
    (1..=3).for_each(|id| service.start(id, OLD));
    service.insist(1, "form", "formed", "");
    service.insist(2, "add 999999", "ok", "");
    // The new build starts from a snapshot of the old one and the log after it.
    assert!(service.ask(1, "snapshot").unwrap().starts_with("written"));
    assert_eq!(service.ask(1, "range 1000000 1000010").unwrap(), "unknown");

    let load = Load::default();
    thread::scope(|threads| {
        let _ending = Ending(&load);
        for _ in 0..2 {
            threads.spawn(|| load.run(&service));
        }
        upgrade(&service, &load);
    });

    let held = service.numbers(1);
    let acknowledged = load.acknowledged.lock().unwrap();
    assert!(acknowledged.is_subset(&held), "lost: {:?}", acknowledged.difference(&held));
    assert!(held.contains(&(RANGES_FROM - 1)));
    let ranges: Vec<u64> = held.range(RANGES_FROM..).copied().collect();
    assert_eq!(ranges, (RANGES_FROM..RANGES_FROM + 10).collect::<Vec<u64>>());
    assert!((2..=3).all(|id| service.numbers(id) == held));
}

/// Replaces the members one after the other; the last one is killed.
fn upgrade(service: &Service, load: &Load) {
    let range = format!("range {RANGES_FROM} {}", RANGES_FROM + 10);
    for (id, behind) in [(1, "[2, 3]"), (2, "[3]")] {
        load.goes_on();
        service.stop(id);
        load.goes_on();
        service.start(id, NEW);
        for new in 1..=id {
            service.insist(new, &range, &format!("held by {behind}"), "ok");
        }
    }
    service.kill(3);
    load.goes_on();
    // The member is down, but still holds the new command back: it may return with the old build.
    service.insist(1, &range, "held by [3]", "ok");
    service.start(3, NEW);
    service.insist(2, &range, "ok", "");
    load.goes_on();
}

#[test]
fn an_old_build_stops_at_what_it_cannot_read_and_says_so() {
    let service = Service::prepare();
    (1..=3).for_each(|id| service.start(id, NEW));
    service.insist(1, "form", "formed", "");
    service.insist(2, "add 7", "ok", "");
    service.insist(1, "range 10 12", "ok", "");
    service.insist(3, "add 8", "ok", "");

    // The old build finds the command in its log.
    service.stop(3);
    let why = service.start_in_vain(3, OLD);
    assert!(why.starts_with("error: the command at "), "{why}");
    let versions = "has version 2, and this node reads versions up to 1: start it with a newer";
    assert!(why.contains(versions), "{why}");
    service.insist(1, "add 9", "ok", "");
    service.start(3, NEW);
    service.insist(3, "range 12 14", "ok", "");
    let all = BTreeSet::from_iter([7, 8, 9, 10, 11, 12, 13]);
    assert!((1..=3).all(|id| service.numbers(id) == all));

    // The old build finds a snapshot of the state to which the command was applied.
    assert!(service.ask(3, "snapshot").unwrap().starts_with("written"));
    service.stop(3);
    let why = service.start_in_vain(3, OLD);
    assert!(why.starts_with("error: the state at ") && why.contains(versions), "{why}");
    service.start(3, NEW);
    service.insist(3, "add 20", "ok", "");
    assert_eq!(service.numbers(3).len(), all.len() + 1);
}
