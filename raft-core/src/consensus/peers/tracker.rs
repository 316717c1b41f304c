//! What a leader knows of each follower, beside the matched index that openraft keeps.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use telegraph_proto::raft::{AppendReply, Room};
use tokio::sync::Notify;

use crate::telemetry::reachability::ReachabilityReports;

/// Progress of the other members. It outlasts a term, and each reply renews it.
#[derive(Debug, Default)]
pub(crate) struct ProgressTracker(Mutex<BTreeMap<NodeId, Arc<FollowerProgress>>>);

impl ProgressTracker {
    /// Returns the progress of a member, which is created on first use.
    pub(crate) fn of(&self, id: NodeId) -> Arc<FollowerProgress> {
        Arc::clone(lock(&self.0).entry(id).or_default())
    }
}

/// Progress of one member.
#[derive(Debug, Default)]
pub(crate) struct FollowerProgress {
    report: Mutex<FollowerReport>,
    /// Reachability of the member.
    pub(crate) contacts: ReachabilityReports,
    /// True if the member last reported that nobody reads there.
    has_no_readers: AtomicBool,
    /// Notified when somebody there is about to wait for the last commit.
    pub(crate) awaits_commit: Notify,
    /// Index of the last command when the member was first found empty and of another build.
    pub(crate) seed_upto: OnceLock<u64>,
    /// Held by a stream of entries, so that a later one can wait for its end.
    pub(crate) sending: tokio::sync::Mutex<()>,
    /// Term and position of the last entry that the member acknowledged to this node.
    acknowledged: Mutex<Option<(u64, Position)>>,
}

/// What a member has said about itself in its last reply.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FollowerReport {
    /// Index of the last entry that it has applied.
    pub(crate) applied: u64,
    /// Whether it has fallen behind by seconds.
    pub(crate) has_fallen_behind: bool,
    pub(crate) has_low_disk: bool,
    /// Whether its disk is low, and has no room for commands that free space either.
    pub(crate) is_exhausted: bool,
    pub(crate) is_fenced: bool,
    /// Whether its calls reach a quorum but not this node.
    pub(crate) misses_us: bool,
    pub(crate) leader_priority: u32,
    /// Whether it has made a transfer that priorities must not undo.
    pub(crate) has_handed_over: bool,
    /// Whether it must stay a learner.
    pub(crate) never_votes: bool,
    /// Its build; 0 if that is unknown.
    pub(crate) build: u32,
    /// Index after which it has compared no reply.
    pub(crate) compared_index: u64,
    /// What its store can spare for a command, if that takes turns.
    pub(crate) room: Option<Room>,
    /// Time for which its state machine has worked since its start; 0 if that is unknown.
    pub(crate) busy_micros: u64,
}

impl FollowerProgress {
    /// Returns the last report, or the default one if the member has never replied.
    pub(crate) fn report(&self) -> FollowerReport {
        *lock(&self.report)
    }

    /// Records what a reply says about the member, and returns the report before it.
    pub(crate) fn record(&self, reply: &AppendReply) -> FollowerReport {
        self.set_has_readers(!reply.has_no_readers);
        let report = FollowerReport {
            applied: reply.applied_index,
            has_fallen_behind: reply.has_fallen_behind,
            has_low_disk: reply.low_disk,
            is_exhausted: reply.low_disk && !reply.has_room_to_free,
            is_fenced: reply.is_fenced,
            misses_us: reply.leader_unreachable,
            leader_priority: reply.leader_priority,
            has_handed_over: reply.has_handed_over,
            never_votes: reply.never_votes,
            build: reply.build,
            compared_index: reply.compared_index,
            room: reply.room,
            busy_micros: reply.busy_micros,
        };
        std::mem::replace(&mut lock(&self.report), report)
    }

    pub(crate) fn has_readers(&self) -> bool {
        !self.has_no_readers.load(Ordering::Relaxed)
    }

    pub(crate) fn set_has_readers(&self, has_readers: bool) {
        let had_none = self.has_no_readers.swap(!has_readers, Ordering::Relaxed);
        if has_readers && had_none {
            self.awaits_commit.notify_one();
        }
    }

    /// Notes that the member has got the replies to all its proposals. Its callers may now read
    /// what they have written, and none of its entries is under way to bring the commit along.
    pub(crate) fn note_all_answered(&self) {
        if self.has_readers() {
            self.awaits_commit.notify_one();
        }
    }

    /// Returns the last entry that the member acknowledged while this node led `term`.
    pub(crate) fn acknowledged(&self, term: u64) -> Option<Position> {
        lock(&self.acknowledged).filter(|(of, _)| *of == term).map(|(_, at)| at)
    }

    /// Records an entry that the member acknowledged while this node led `term`.
    pub(crate) fn record_acknowledged(&self, term: u64, at: Position) {
        let mut last = lock(&self.acknowledged);
        *last = (*last).max(Some((term, at)));
    }
}

fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}
