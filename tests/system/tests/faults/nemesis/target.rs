//! What the faults need of a system under load, be it the managers or a hosted service.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, thread};

use raft_core_base::disk::sim::Random;
use telegraph_system_tests::history::History;

use super::clock::Clock;
use super::supervisor::{RECOVERY, Supervisor};
use super::volume::Volume;

/// Hosts of the voters.
pub(crate) const NODES: [u8; 5] = [1, 2, 3, 4, 5];

/// Entries between snapshots: few, so that faults hit snapshots and nodes that were away need
/// one.
pub(crate) const SNAPSHOT_AFTER: u64 = if cfg!(debug_assertions) { 50 } else { 500 };

pub(crate) trait Target: Sized {
    fn supervisor(&self) -> &Supervisor;
    fn supervisor_mut(&mut self) -> &mut Supervisor;
    fn random(&mut self) -> &mut Random;
    fn history(&self) -> &History;
    fn volume(&self, host: u8) -> &Volume;
    fn data(&self, host: u8) -> String;
    fn log(&self, host: u8) -> PathBuf;
    fn clock(&self, host: u8) -> Clock;

    /// Returns the seconds by which a node's clock is ahead of that of another one.
    fn clock_offset(&self, host: u8, witness: u8) -> Option<i64>;

    /// Returns a node that takes itself for the leader.
    fn leader(&self) -> Option<u8>;

    fn assert_load_runs(&mut self);

    /// Waits until the five have votes, in the cluster that they should be in.
    fn await_voters(&mut self);

    /// Waits until each client, if there are any, has delivered a message written from now on.
    fn await_messages(&mut self) -> Duration {
        Duration::ZERO
    }

    /// Lets a fault happen, and waits until all is well again. Returns the fault's time without
    /// writes.
    fn endure(&mut self, (_, fault): (&str, fn(&mut Self) -> Duration)) -> Duration {
        self.linger(0, 200);
        let wait = fault(self);
        self.await_recovery();
        self.supervisor_mut().expect_no_exits();
        wait
    }

    /// Supervises until a condition holds. Returns the time that this took.
    fn wait(&mut self, what: &str, mut holds: impl FnMut(&Self) -> bool) -> Duration {
        let begun = Instant::now();
        loop {
            self.supervisor_mut().look();
            self.assert_load_runs();
            if holds(self) {
                return begun.elapsed();
            }
            assert!(begun.elapsed() < RECOVERY, "not within {RECOVERY:?}: {what}");
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Lets the load go on for a drawn number of milliseconds.
    fn linger(&mut self, least: u64, most: u64) {
        let end = Instant::now() + Duration::from_millis(least + self.random().below(most - least));
        self.wait("time passes", |_| Instant::now() >= end);
    }

    /// Waits until three nodes acknowledge writes that begin from now on.
    fn await_majority(&mut self) -> Duration {
        let now = self.history().now();
        self.wait("writes at a majority", |site| site.history().writers_since(now).len() > 2)
    }

    /// Waits until all nodes acknowledge writes, and all clients deliver.
    fn await_recovery(&mut self) {
        let now = self.history().now();
        self.wait("writes at all", |site| site.history().writers_since(now) == NODES);
        self.await_messages();
    }

    /// Returns the nodes in a drawn order.
    fn shuffled(&mut self) -> [u8; 5] {
        let mut hosts = NODES;
        hosts.sort_by_cached_key(|_| self.random().number());
        hosts
    }

    /// Returns the leader, and then the other nodes in a drawn order.
    fn leader_first(&mut self) -> [u8; 5] {
        let mut leader = None;
        self.wait("a leader", |site| {
            leader = site.leader();
            leader.is_some()
        });
        let mut hosts = self.shuffled();
        hosts.sort_by_key(|host| Some(*host) != leader);
        hosts
    }
}

/// Fails if a log in the directory tells of a panic or of divergence.
pub(crate) fn assert_no_alarms(directory: &Path) {
    let files = fs::read_dir(directory).unwrap().map(|it| it.unwrap().path());
    for log in files.filter(|file| file.extension().is_some_and(|it| it == "log")) {
        let text = fs::read_to_string(&log).unwrap();
        for alarm in
            ["panicked", "this replica differs", "replica is fenced", "have replied differently"]
        {
            if let Some(at) = text.lines().position(|line| line.contains(alarm)) {
                let around: Vec<_> = text.lines().skip(at.saturating_sub(15)).take(18).collect();
                panic!("{log:?} says {alarm}:\n{}", around.join("\n"));
            }
        }
    }
}
