//! Random faults of all kinds, derived from the seed.

mod data;
mod network;

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::membership::NodeId;
use raft_core::testing::{Crash, Fault, Random};
use tokio::time::{Instant, sleep, timeout};

use crate::load::Load;
use crate::world::{Stop, WRITE_TIME, World};

/// Minimum number of faults and repairs. They continue until [`ENOUGH`] writes are acknowledged.
const STRIKES: u64 = 24;

/// Minimum number of writes acknowledged during the faults.
const ENOUGH: u64 = 50;

/// Maximum error of a wrong clock, in milliseconds.
const WRONG_MS: u64 = 3 * 60 * 60 * 1000;

/// Time for which votes are interrupted: several elections.
const VOTING: Duration = Duration::from_secs(2);

/// Longest time that a call of a node's operator may take here.
const OPERATION: Duration = Duration::from_secs(60);

/// Number of changes that a start makes to a disk, roughly.
const START_CHANGES: u64 = 20;

/// A kind of fault, or the end of some.
#[derive(Clone, Copy, Debug)]
enum Strike {
    Partition,
    OneWay,
    LoneLeader,
    Reset,
    BadLinks,
    Duplicates,
    Reboot,
    Crash,
    PowerLoss,
    VotersPowerLoss,
    Blackout,
    Shutdown,
    Start,
    Healing,
    Snapshot,
    Transfer,
    DiskError,
    FullDisk,
    SlowDisk,
    HangingDisk,
    SlowMachine,
    WrongClock,
    LostDirectory,
    RestoredDirectory,
}

/// Frequency of each kind, relative to the others.
const WEIGHTS: [(Strike, u64); 24] = [
    (Strike::Partition, 3),
    (Strike::OneWay, 3),
    (Strike::LoneLeader, 3),
    (Strike::Reset, 3),
    (Strike::BadLinks, 3),
    (Strike::Duplicates, 3),
    (Strike::Reboot, 2),
    (Strike::Crash, 2),
    (Strike::PowerLoss, 4),
    (Strike::VotersPowerLoss, 2),
    (Strike::Blackout, 1),
    (Strike::Shutdown, 1),
    (Strike::Start, 12),
    (Strike::Healing, 8),
    (Strike::Snapshot, 2),
    (Strike::Transfer, 3),
    (Strike::DiskError, 2),
    (Strike::FullDisk, 2),
    (Strike::SlowDisk, 1),
    (Strike::HangingDisk, 1),
    (Strike::SlowMachine, 2),
    (Strike::WrongClock, 2),
    (Strike::LostDirectory, 2),
    (Strike::RestoredDirectory, 2),
];

/// Source of the faults of a run.
pub(crate) struct Faults {
    world: World,
    random: Random,
    /// Numbers of the faults that are left out, to find out which of them matter.
    without: BTreeSet<u64>,
    number: u64,
    wrong_clocks: BTreeSet<NodeId>,
    /// Links that the last fault has cut.
    cuts: Vec<(NodeId, NodeId)>,
}

impl Faults {
    pub(crate) fn new(world: World, without: BTreeSet<u64>) -> Faults {
        let random = Random::new(world.cluster.seed());
        Faults {
            world,
            random,
            without,
            number: 0,
            wrong_clocks: BTreeSet::new(),
            cuts: Vec::new(),
        }
    }

    /// Injects faults until enough writes are acknowledged; a run with hardly any writes would
    /// prove hardly anything.
    pub(crate) async fn rage(&mut self, load: &Load) {
        let end = Instant::now() + self.world.cluster.timeout();
        while self.number < STRIKES || load.count() < ENOUGH {
            assert!(Instant::now() < end, "hardly anything is done");
            self.world.supervise().await;
            self.number += 1;
            // Each fault has choices of its own, so that the others stay the same without it.
            let choices = Random::new(self.random.number());
            let common = std::mem::replace(&mut self.random, choices);
            let strike = self.draw();
            if !self.without.contains(&self.number) {
                self.strike(strike).await;
            }
            self.random = common;
            let pause = Duration::from_millis(50 + self.random.below(500));
            self.probe_cuts(self.world.plan.stretch(pause)).await;
        }
    }

    /// Cuts the power of all members amid the writes, and ends all faults.
    pub(crate) async fn end(&mut self) {
        self.black_out(Crash::PowerTorn).await;
        self.heal();
        for id in std::mem::take(&mut self.wrong_clocks) {
            self.world.cluster.clock(id).shift_ms(0);
        }
    }

    /// Cuts the power of all members at once.
    pub(crate) async fn black_out(&self, crash: Crash) {
        self.log("blackout", &format!("all go down: {crash:?}"));
        for id in self.world.up() {
            self.world.stop(id, Stop::PowerLoss(crash)).await;
        }
    }

    fn draw(&mut self) -> Strike {
        let mut left = self.random.below(WEIGHTS.iter().map(|(_, weight)| weight).sum());
        for (strike, weight) in WEIGHTS {
            match left.checked_sub(weight) {
                Some(rest) => left = rest,
                None => return strike,
            }
        }
        Strike::Healing
    }

    async fn strike(&mut self, strike: Strike) {
        let on_duty: Vec<NodeId> = self.world.on_duty().into_keys().collect();
        let up = self.world.up();
        // The cluster may drop below a majority occasionally, but not for long.
        let may_fall = up.len() * 2 >= on_duty.len();
        let Some(one) = self.any(&up) else { return self.start(&on_duty).await };
        match strike {
            Strike::Partition
            | Strike::OneWay
            | Strike::LoneLeader
            | Strike::Reset
            | Strike::Duplicates
            | Strike::BadLinks => self.disturb_network(strike, &on_duty),
            Strike::DiskError | Strike::FullDisk | Strike::SlowDisk | Strike::HangingDisk => {
                self.disturb_disk(strike, one);
            }
            Strike::SlowMachine => self.slow_down(one),
            Strike::Crash if may_fall => {
                self.log("crash", &format!("{one} is killed"));
                self.world.stop(one, Stop::Kill).await;
            }
            Strike::PowerLoss if may_fall => {
                let crash = self.power_loss();
                self.log("power loss", &format!("{one} goes down: {crash:?}"));
                match crash {
                    Crash::PowerTorn => self.world.interrupt(one, self.random.below(30)).await,
                    _ => self.world.stop(one, Stop::PowerLoss(crash)).await,
                }
            }
            Strike::Reboot => {
                let id = self.leader().unwrap_or(one);
                self.log("reboot", &format!("{id} loses power and is back at once"));
                self.world.stop(id, Stop::PowerLoss(Crash::PowerNothing)).await;
                self.world.start(id).await;
            }
            Strike::Shutdown if may_fall => {
                self.log("shutdown", &format!("{one} shuts down"));
                let ended = timeout(OPERATION, self.world.stop(one, Stop::Shutdown)).await;
                assert!(ended.is_ok(), "{one} does not shut down");
            }
            Strike::Blackout => {
                let crash = self.power_loss();
                self.black_out(crash).await;
                self.world.start_all().await;
            }
            Strike::VotersPowerLoss => self.interrupt_votes().await,
            Strike::Start | Strike::Crash | Strike::PowerLoss | Strike::Shutdown => {
                self.start(&on_duty).await;
            }
            Strike::Healing => {
                self.log("healing", "network, disks and state machines work");
                self.heal();
            }
            Strike::Snapshot | Strike::Transfer => self.operate(strike, one).await,
            Strike::WrongClock => self.set_clock(one, on_duty.len()),
            // The operator of listed members loses their directories.
            _ if !self.world.plan.assembled => {}
            Strike::LostDirectory => self.lose_directory(one).await,
            Strike::RestoredDirectory => self.restore_directory(one, &on_duty).await,
        }
    }

    /// Makes the state machine of a member slow, until the next healing or its next start.
    fn slow_down(&mut self, id: NodeId) {
        let time = Duration::from_millis(5 << self.random.below(7));
        self.log("slow machine", &format!("{id} applies an entry in {time:?}"));
        self.world.cluster.set_apply_time(id, time);
    }

    /// Makes the clock of a member wrong, and that of another one right again if more than a
    /// minority would be wrong.
    fn set_clock(&mut self, id: NodeId, members: usize) {
        if self.wrong_clocks.insert(id) && self.wrong_clocks.len() * 2 >= members {
            let right = self.wrong_clocks.iter().copied().find(|other| *other != id);
            if let Some(right) = right.filter(|other| self.wrong_clocks.remove(other)) {
                self.world.cluster.clock(right).shift_ms(0);
            }
        }
        let by = self.random.below(2 * WRONG_MS).cast_signed() - WRONG_MS.cast_signed();
        self.log("wrong clock", &format!("the clock of {id} is wrong by {by} ms"));
        self.world.cluster.clock(id).shift_ms(by);
    }

    async fn operate(&mut self, strike: Strike, id: NodeId) {
        let Some(node) = self.world.cluster.find(id) else { return };
        if let Strike::Snapshot = strike {
            self.log("snapshot", &format!("{id} takes a snapshot"));
            let _ = timeout(Duration::from_millis(500), node.take_snapshot()).await;
        } else if let Some(leader) = self.world.leader().await {
            self.log("transfer", &format!("{id} is to lead"));
            let moved = timeout(OPERATION, leader.transfer_leadership(Some(node.status().node_id)));
            assert!(moved.await.is_ok(), "the transfer does not end");
        }
    }

    /// Causes elections, and cuts the power of members while they write their votes.
    async fn interrupt_votes(&mut self) {
        self.isolate_leader();
        let end = Instant::now() + self.world.plan.stretch(VOTING);
        let mut left = 1 + self.random.below(8);
        while Instant::now() < end && left > 0 {
            if let Some(id) = self.world.witness.voting()
                && self.world.cluster.find(id).is_some()
            {
                left -= 1;
                self.log("interrupted vote", &format!("{id} goes down and comes back"));
                self.world.stop(id, Stop::PowerLoss(Crash::PowerNothing)).await;
                self.world.start(id).await;
            }
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Returns a member that takes itself for the leader.
    fn leader(&self) -> Option<NodeId> {
        self.world.up().into_iter().find(|id| {
            let status = self.world.cluster.find(*id).map(|node| node.status());
            status.is_some_and(|status| status.leader == Some(status.node_id))
        })
    }

    async fn start(&mut self, on_duty: &[NodeId]) {
        let mut down = self.shuffled(on_duty);
        down.retain(|id| self.world.cluster.find(*id).is_none());
        if let Some(id) = down.first() {
            self.log("start", &format!("{id} comes up"));
            if self.random.below(4) == 0 {
                self.world.interrupt(*id, self.random.below(START_CHANGES)).await;
            }
            if self.random.below(8) == 0 {
                let skip = self.random.below(START_CHANGES);
                self.log("disk error", &format!("the disk of {id} fails after {skip} changes"));
                self.world.disk(*id).fail_after(skip, Fault::Io);
            }
            self.world.start(*id).await;
        }
    }

    fn heal(&self) {
        self.world.cluster.heal();
        for id in self.world.on_duty().into_keys() {
            self.world.disk(id).repair();
            self.world.cluster.set_write_time(id, Some(WRITE_TIME));
            self.world.cluster.set_apply_time(id, Duration::ZERO);
        }
    }

    fn power_loss(&mut self) -> Crash {
        if self.random.coin() { Crash::PowerNothing } else { Crash::PowerTorn }
    }

    fn any(&mut self, ids: &[NodeId]) -> Option<NodeId> {
        ids.get(self.random.below(ids.len() as u64) as usize).copied()
    }

    fn shuffled(&mut self, ids: &[NodeId]) -> Vec<NodeId> {
        let mut ids = ids.to_vec();
        ids.sort_by_cached_key(|_| self.random.number());
        ids
    }

    fn log(&self, kind: &str, what: &str) {
        self.world.journal.fault(kind, &format!("#{} {what}", self.number));
    }
}
