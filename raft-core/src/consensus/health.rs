//! What the engine knows about its data.

use std::sync::atomic::Ordering;

use raft_core_wire::position::Position;
use telegraph_proto::raft::KeyLimits;
use tokio::sync::watch;

use crate::consensus::Engine;
use crate::consensus::adapter::log::id_of;
use crate::consensus::adapter::types::position;
use crate::consensus::divergence::rows::RowComparison;
use crate::consensus::peers::catch_up::{Report, Standing};
use crate::consensus::sessions::keys::growth::Usage;
use crate::consensus::start::kept_store::KeptStore;
use crate::identity::restore_point::RestorePoint;
use crate::types::build_id::BuildId;

impl Engine {
    /// Takes a step of the audit (`divergence/audit.rs`), as the leader.
    pub(crate) fn audit(&self) {
        let history = &self.progress.history;
        let fence = &self.guards.fence;
        self.progress.audit.step(self.view.us(), self.term(), &self.members(), history, fence);
    }

    pub(crate) fn row_comparison(&self) -> &RowComparison {
        &self.progress.rows
    }

    /// Returns the time for which the state machine has applied entries since the start.
    pub(crate) fn busy_micros(&self) -> u64 {
        self.progress.busy_micros.load(Ordering::Relaxed)
    }

    /// Returns the position of the last entry in this node's log.
    pub(crate) fn last_logged(&self) -> Position {
        let logged = self.log.store().state().last.map(|last| position(id_of(last)));
        logged.max(*self.progress.applied.borrow()).unwrap_or_default()
    }

    /// Returns whether this node keeps up with its cluster. A leader gets no reports, so each call
    /// compares it with the other voters.
    pub(crate) fn standing(&self) -> Standing {
        let own = self.progress.applied.borrow().unwrap_or_default();
        let seen = self.view.seen();
        if seen.leader == Some(self.view.us()) {
            let others = self.successors().into_iter();
            let applied = others.map(|id| self.follower(id).report().applied);
            let report = Report {
                term: seen.vote.leader_id.term,
                committed: seen.committed.map_or(0, |id| id.index),
                applied: applied.fold(own.index, u64::max),
            };
            self.inbound.catch_up.record(report, own);
        }
        self.inbound.catch_up.standing(own)
    }

    /// Returns the index below which this node has fallen behind its cluster.
    pub(crate) fn overdue_index(&self) -> u64 {
        self.inbound.catch_up.overdue_index()
    }

    /// Returns the store that waits for a leader with its history, if there is one.
    pub(crate) fn kept_store(&self) -> Option<KeptStore> {
        self.kept_store.borrow().clone()
    }

    /// Returns the state at which this cluster began, if it was restored on this node.
    pub(crate) fn restore_point(&self) -> Option<RestorePoint> {
        self.restore_point
    }

    /// Lets leaders replace the state of that store. Returns `false` if they already could.
    pub(crate) fn yield_kept_store(&self) -> bool {
        self.kept_store.send_replace(None).is_some()
    }

    /// Returns whether a snapshot by a build of this version would end a rollback.
    pub(crate) fn is_rollback_open(&self, version: u32) -> bool {
        self.progress.is_rollback_open(version, self.offers.newest().as_ref())
    }

    /// Records that the application reads or watches the state. Returns `true` if the leader
    /// may be holding back news of a commit, because nobody has done so before.
    pub(crate) fn note_reader(&self) -> bool {
        let has_readers = &self.progress.has_readers;
        if has_readers.load(Ordering::Relaxed) || has_readers.swap(true, Ordering::Relaxed) {
            return false;
        }
        let logged = self.log.store().state().last.map(|last| last.index);
        logged > self.progress.applied.borrow().map(|last| last.index)
    }

    /// Returns this node's build, unless its program is unknown.
    pub(crate) fn build(&self) -> Option<BuildId> {
        self.progress.history.build()
    }

    /// Returns whether the log lacks entries that it once had.
    pub(crate) fn has_lost_entries(&self) -> bool {
        self.lost.had().is_some()
    }

    /// Returns the log time until which there is no room for a new idempotency key.
    pub(crate) fn keys_full_until(&self) -> u64 {
        self.progress.keys_full_until.load(Ordering::Relaxed)
    }

    /// Returns the log time until which three quarters of the room for keys are taken.
    pub(crate) fn keys_scarce_until(&self) -> u64 {
        self.progress.keys_scarce_until.load(Ordering::Relaxed)
    }

    /// Returns the applied limits of the table of keys, if there is one.
    pub(crate) fn key_limits(&self) -> Option<KeyLimits> {
        *self.progress.key_limits.borrow()
    }

    /// Watches the table of keys. The value is present while its size may have to change.
    pub(crate) fn key_usage(&self) -> watch::Receiver<Option<Usage>> {
        self.progress.key_usage.subscribe()
    }

    /// Returns whether entries are applied by the rules of 0.1.2.
    pub(crate) fn has_new_rules(&self) -> bool {
        self.progress.has_new_rules.load(Ordering::Relaxed)
    }

    pub(crate) fn is_in_term_gap(&self, position: Position) -> bool {
        self.progress.is_in_term_gap(position)
    }

    /// Returns the highest version among the applied commands.
    pub(crate) fn applied_version(&self) -> u32 {
        self.progress.version()
    }
}
