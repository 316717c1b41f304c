//! Known bugs, planted one at a time to show that the simulation finds them.
//!
//! They stand for what has happened to other projects. Each removes a safeguard of a node, or
//! breaks a promise of its disk, its log, its state machine, its callers, or its operator.

use std::io::Read;

use bytes::Bytes;
use clap::ValueEnum;
use raft_core::error::MachineError;
use raft_core::internal::testing::PlantedBug;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::testing::Flaw;

use crate::ledger::Ledger;
use crate::plan::{Disaster, Plan};
use crate::witness::LogBug;

/// A kind of bug, with a project that had it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Bug {
    /// Files are written and not synced (nats-server#7564).
    IgnoredSyncs,
    /// Files get their names without a sync of the directory (ClickHouse#111339).
    IgnoredDirectorySyncs,
    /// A sync that failed is taken for a success (Rebello et al., USENIX ATC 2020).
    HiddenSyncErrors,
    /// Files are replaced in place (spur#635).
    CopiedRenames,
    /// Entries are acknowledged before they are durable (etcd#14370).
    EarlyEntries,
    /// Votes are given before they are durable (cornerstone#65).
    EarlyVotes,
    /// The log is cut without regard to the snapshot.
    GreedyPurge,
    /// A restart loses the last command, which counts as applied (etcd#13766).
    LostCommand,
    /// A restart applies the last command again (etcd#13766).
    RepeatedCommand,
    /// The state depends on the replica that applies a command (nomad#13725).
    ReplicaDependentState,
    /// A snapshot contains commands that were applied after it was begun (canonical/raft#183).
    MovingSnapshot,
    /// A snapshot lacks the last command that it claims to contain (ArcadeDB#6760).
    ShortSnapshot,
    /// A snapshot is added to the state that was there before.
    DirtyRestore,
    /// A member forgets the sessions when it restarts, and applies repeated writes again.
    ForgottenSessions,
    /// A member answers reads from its own state (dqlite#258).
    LocalReads,
    /// A leader answers reads without asking whether it still is one (etcd 0.4.1).
    LeaderReads,
    /// Callers repeat writes without a session (jetcd#1444).
    CarelessRetries,
    /// Callers repeat writes under new keys (TiDB 2.1.7).
    FreshKeys,
    /// Callers take a timeout for a failure.
    RashFailures,
    /// A directory is restored from a copy, and the node keeps no record of its starts
    /// (KAFKA-14077).
    UnnoticedRestore,
    /// A write that a full disk cuts short is taken for a success (dqlite#283).
    HiddenShortWrites,
    /// A torn write at the end of the log is taken for damage (Alagappan et al., FAST 2018).
    RefusedTornTail,
    /// A snapshot is used without its checksum (Jepsen on NATS 2.12.1).
    UncheckedSnapshots,
    /// Readers share a confirmation that began before they came (etcd#20418).
    LateReaders,
    /// A leader's lease for reads outlasts its leadership (openraft#1747).
    LeaseReads,
    /// A leader that restarts serves a state that is not complete yet (openraft#1511).
    RestoredLeader,
    /// A member that cannot be called counts towards a quorum (openraft#1802).
    FalseQuorum,
    /// A wiped member returns under its id (cockroach#756).
    UnnoticedWipe,
    /// The id of a removed member is given out again (openraft#2002).
    ReusedIds,
    /// A copy of a member is accepted while the original runs (consul#13037).
    UnnoticedTwin,
    /// Wiped members form their cluster again (seaweedfs#10880).
    SecondBootstrap,
    /// The accounts depend on a cache of the member that applies a command (etcd#11651).
    CachedSessions,
    /// Writes without a session pass through something that repeats calls (jetcd#1444).
    ReplayedWrites,
    /// A restored directory is accepted once it was started often enough (once here).
    CountedStarts,
    /// A restored directory is accepted after one of its starts was interrupted (once here).
    ForgottenStarts,
    /// A member follows a leader that lacks what it has applied (once here).
    UnguardedCommits,
    /// Sound members end when they meet a wiped one (once here).
    FatalRefusals,
    /// A linearizable query is answered from any state.
    LocalQueries,
    /// A stale query is answered however old the state is.
    AgelessQueries,
    /// A task on the leader writes without its token.
    UnfencedTasks,
    /// Timers that have not fired are lost with a snapshot.
    ForgottenTimers,
    /// Only one member wakes up for timers.
    MissedWakeUps,
    /// Priorities do not reach the nodes.
    IgnoredPriorities,
    /// The simulation announces a partition, and cuts no link.
    IdlePartitions,
    /// The simulation announces a reset, and breaks no connection.
    IdleResets,
    /// The simulation announces a delay, and delays no packet.
    IdleDelays,
    /// The simulation announces a loss, and loses no packet.
    IdleLosses,
    /// Keys age while no retry can succeed (once here).
    AgeingOutages,
    /// Another request under a used key gets the first one's reply (once here).
    UncheckedRequests,
    /// A restart loses what the feed needs beside the log (once here).
    ForgottenReplies,
    /// A new installation gives out the positions of an earlier one (consul#2621).
    ReusedTerms,
}

impl Bug {
    /// Returns `true` for the bugs that `retries.rs` plants and finds.
    pub(crate) fn concerns_retries(self) -> bool {
        use Bug::{AgeingOutages, ForgottenReplies, ReusedTerms, UncheckedRequests};
        matches!(self, AgeingOutages | UncheckedRequests | ForgottenReplies | ReusedTerms)
    }

    /// Returns words of the violation that the bug stands for. Other failures do not count.
    pub(crate) fn symptom(self) -> &'static str {
        match self {
            Bug::IgnoredSyncs
            | Bug::IgnoredDirectorySyncs
            | Bug::HiddenSyncErrors
            | Bug::HiddenShortWrites
            | Bug::CopiedRenames
            | Bug::GreedyPurge
            | Bug::RefusedTornTail => "does not start",
            Bug::EarlyEntries
            | Bug::FalseQuorum
            | Bug::UnnoticedRestore
            | Bug::CountedStarts
            | Bug::ForgottenStarts => "is committed, and only",
            // openraft asserts that no leader contradicts a committed entry, which ends the run
            // before the states can differ.
            Bug::UnguardedCommits if cfg!(debug_assertions) => "<= self.committed()",
            Bug::LostCommand
            | Bug::RepeatedCommand
            | Bug::ReplicaDependentState
            | Bug::MovingSnapshot
            | Bug::ShortSnapshot
            | Bug::DirtyRestore
            | Bug::UncheckedSnapshots
            | Bug::UnguardedCommits => "differ",
            Bug::LocalReads
            | Bug::LeaderReads
            | Bug::LocalQueries
            | Bug::LateReaders
            | Bug::LeaseReads
            | Bug::RestoredLeader => "stale",
            Bug::CarelessRetries | Bug::FreshKeys | Bug::ReplayedWrites => "doubled",
            Bug::UnnoticedWipe => "without acknowledged writes",
            Bug::SecondBootstrap => "differ in entry 0 ",
            Bug::EarlyVotes => "votes twice",
            Bug::ForgottenSessions => "is gone",
            Bug::RashFailures => "refused and yet applied",
            Bug::ReusedIds => "used again",
            Bug::UnnoticedTwin => "runs on",
            Bug::CachedSessions => "another reply",
            Bug::FatalRefusals => "is retired",
            Bug::AgelessQueries => "is too old",
            Bug::UnfencedTasks => "outside its term",
            Bug::ForgottenTimers => "other timers",
            Bug::MissedWakeUps => "does not fire",
            Bug::IgnoredPriorities => "no preferred member",
            Bug::IdlePartitions => "has no effect",
            Bug::IdleResets => "outlives its reset",
            Bug::IdleDelays => "no probe is late",
            Bug::IdleLosses => "no probe is lost",
            Bug::AgeingOutages => "a retry is applied again",
            Bug::UncheckedRequests => "another request is not refused",
            Bug::ForgottenReplies => "the feed",
            Bug::ReusedTerms => "another history",
        }
    }

    /// Returns `false` for runs that do not use the code in which the bug is.
    pub(crate) fn can_show_in(self, plan: Plan) -> bool {
        match self {
            _ if self.concerns_retries() => true,
            // Some bugs show only within moments, or with the timing of near members.
            _ if !plan.round_trip.is_zero() => false,
            Bug::CachedSessions => plan.accounts,
            // The bugs of state machines are in the ledger, and the others show faster with it.
            _ if plan.accounts => false,
            Bug::LocalQueries
            | Bug::AgelessQueries
            | Bug::UnfencedTasks
            | Bug::ForgottenTimers
            | Bug::MissedWakeUps => plan.services,
            Bug::IgnoredPriorities => plan.services && plan.priorities,
            // Their checks could come first, with another symptom.
            _ if plan.services => false,
            Bug::ForgottenSessions
            | Bug::CarelessRetries
            | Bug::FreshKeys
            | Bug::ReplayedWrites => plan.once,
            Bug::RashFailures => !plan.once,
            Bug::UnnoticedRestore | Bug::CountedStarts | Bug::ForgottenStarts => plan.assembled,
            Bug::ReusedIds | Bug::FatalRefusals => !plan.assembled,
            Bug::UnnoticedWipe | Bug::SecondBootstrap => {
                !plan.assembled && plan.disaster == Disaster::WipedMajority
            }
            Bug::UncheckedSnapshots => plan.disaster == Disaster::BitRot,
            Bug::UnnoticedTwin => plan.disaster == Disaster::Twin,
            Bug::UnguardedCommits => plan.disaster == Disaster::RolledBackMajority,
            _ => true,
        }
    }

    /// Returns the bug in the code of the nodes, if it is there.
    pub(crate) fn of_the_node(self) -> Option<PlantedBug> {
        match self {
            Bug::UncheckedSnapshots => Some(PlantedBug::UncheckedSnapshots),
            Bug::LateReaders => Some(PlantedBug::LateReaders),
            Bug::RestoredLeader => Some(PlantedBug::RestoredLeader),
            Bug::FalseQuorum => Some(PlantedBug::FalseQuorum),
            Bug::UnnoticedWipe => Some(PlantedBug::UnnoticedWipe),
            Bug::ReusedIds => Some(PlantedBug::ReusedIds),
            Bug::UnnoticedTwin => Some(PlantedBug::UnnoticedTwin),
            Bug::SecondBootstrap => Some(PlantedBug::SecondBootstrap),
            Bug::ForgottenStarts => Some(PlantedBug::ForgottenStarts),
            Bug::CountedStarts => Some(PlantedBug::CountedStarts),
            Bug::UnguardedCommits => Some(PlantedBug::UnguardedCommits),
            Bug::FatalRefusals => Some(PlantedBug::FatalRefusals),
            _ => None,
        }
    }

    /// Returns the flaw of the disks that the bug amounts to, if it is one of theirs.
    pub(crate) fn flaw(self) -> Option<Flaw> {
        match self {
            Bug::IgnoredSyncs => Some(Flaw::IgnoredSyncs),
            Bug::IgnoredDirectorySyncs => Some(Flaw::IgnoredDirectorySyncs),
            Bug::HiddenSyncErrors => Some(Flaw::HiddenSyncErrors),
            Bug::HiddenShortWrites => Some(Flaw::HiddenShortWrites),
            Bug::CopiedRenames => Some(Flaw::CopiedRenames),
            _ => None,
        }
    }

    /// Returns the bug of the logs, if it is one of theirs.
    pub(crate) fn of_the_log(self) -> Option<LogBug> {
        match self {
            Bug::EarlyEntries => Some(LogBug::EarlyEntries),
            Bug::EarlyVotes => Some(LogBug::EarlyVotes),
            Bug::RefusedTornTail => Some(LogBug::RefusedTornTail),
            Bug::GreedyPurge => Some(LogBug::GreedyPurge),
            _ => None,
        }
    }
}

/// Length of a session's id, which is part of the keys of its records. Other keys are shorter.
const SESSION_ID_BYTES: usize = 16;

/// A ledger with the bugs of a state machine.
pub(crate) struct BuggyLedger {
    ledger: Ledger,
    bug: Option<Bug>,
    inline: bool,
}

impl BuggyLedger {
    /// Opens the ledger of a member that starts.
    pub(crate) fn open(ledger: Ledger, bug: Option<Bug>, inline: bool) -> BuggyLedger {
        ledger.tamper(|commands| match (bug, commands.last().cloned()) {
            (Some(Bug::LostCommand), _) => drop(commands.pop()),
            (Some(Bug::RepeatedCommand), Some(last)) => commands.push(last),
            _ => {}
        });
        BuggyLedger { ledger, bug, inline }
    }
}

impl OnDiskStateMachine for BuggyLedger {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        let mut records = self.ledger.records()?;
        if self.bug == Some(Bug::ForgottenSessions) {
            records.retain(|(key, _)| key.len() < SESSION_ID_BYTES);
        }
        Ok(records)
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        let replies = self.ledger.apply(entries, records)?;
        if self.bug == Some(Bug::ReplicaDependentState) {
            let id = self.ledger.id();
            self.ledger.tamper(|commands| {
                if let Some((_, last)) = commands.last_mut() {
                    *last = format!("{last:?} of {id}").into();
                }
            });
        }
        Ok(replies)
    }

    fn applies_inline(&self) -> bool {
        self.inline
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let mut later = self.ledger.clone();
        match self.bug {
            Some(Bug::MovingSnapshot) => Ok(Box::new(move |to| later.snapshot()?(to))),
            Some(Bug::ShortSnapshot) => {
                let mut last = None;
                self.ledger.tamper(|commands| last = commands.pop());
                let short = self.ledger.snapshot();
                self.ledger.tamper(|commands| commands.extend(last));
                short
            }
            _ => self.ledger.snapshot(),
        }
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut before = Vec::new();
        if self.bug == Some(Bug::DirtyRestore) {
            self.ledger.tamper(|commands| before = commands.clone());
        }
        self.ledger.restore(from, records)?;
        self.ledger.tamper(|commands| drop(commands.splice(..0, before)));
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        self.ledger.holds_data()
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.ledger.reset()
    }
}
