//! A store that has outlived its data directory, and may be the last copy of its data.
//!
//! It is given up only for a cluster that continues its history. A cluster id cannot show that: an
//! empty cluster with the same list of members has the same one. But an incarnation belongs to one
//! data directory, and so to one history, and the store's records have those of its last members.
//! A restored cluster has new members, so its [`RestorePoint`] decides.

use bytes::Bytes;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;

use crate::consensus::adapter::types::position;
use crate::consensus::records::engine_records::EngineRecords;
use crate::identity::restore_point::RestorePoint;
use crate::membership::registry::MemberRegistry;

/// Why a node with such a store forms no cluster.
pub(crate) const VETO: &str = "the state machine's store has data, but the data directory is \
    empty, so a new cluster would erase that data. Check the path and the volume of the data \
    directory. If it is lost, wait for a leader of the old cluster. If all directories are lost, \
    `import` the newest store, which keeps all its rows, and restore the file that this makes. To \
    begin anew or from an older backup, move the store away";

/// Why the only voter does not start.
pub(super) const AHEAD_OF_LOG: &str = "it has applied entries that the log of the data directory \
    lacks, and no other voter can return them. Check the path of that directory. If it was set \
    back or damaged, keep all rows: `import` the store, and restore the file that this makes into \
    an empty directory. To go on without those writes, move the store away, and start again";

/// Why a node keeps its store from a restored cluster.
const NEWER: &str = "it is ahead of the state that was restored, and may have later \
    writes. To keep all its rows, stop all nodes, `import` the newest store, and restore the file \
    that this makes into an empty directory. To go on without those writes, move the store away, \
    and start again";

/// Why it follows no leader, or does not start.
const UNRELATED: &str = "none of the members that wrote the store is known in this \
    cluster, which may therefore lack its data. Check the paths of the data directory and the \
    store. If this is the right cluster, move the store away, and start again";

/// Why a store without records is refused at a first start.
pub(super) const UNREPLICATED: &str = "it has data that this empty data directory does not account \
    for, and which other members and backups would lack. Check the path of the data directory. \
    To keep the data, make a backup of it with `raft_core::import`, empty the directory, and \
    restore there. If the cluster has it already, move the store away";

/// Difference between log time and a clock that does not hide the order of a write and a restore.
const CLOCK_SLACK_MS: u64 = 24 * 3600 * 1000;

/// What the records of such a store tell of its history.
#[derive(Clone, Debug)]
pub(crate) struct KeptStore {
    /// Its last members, as far as their incarnations were recorded.
    members: Vec<(NodeId, Bytes)>,
    applied: Position,
    /// Log time of its last command.
    time_unix_ms: u64,
    /// Sum of its commands, if that is known.
    history: Option<u64>,
}

/// The data directory in which a node starts.
#[derive(Clone, Copy)]
pub(crate) struct Directory<'a> {
    pub(crate) registry: &'a MemberRegistry,
    /// Whether no start is known to have succeeded in it.
    pub(crate) is_unstarted: bool,
    pub(crate) restore_point: Option<RestorePoint>,
}

impl KeptStore {
    /// Returns `None` if no command has reached the store, so that it has nothing to lose.
    pub(super) fn of(records: &EngineRecords) -> Option<KeptStore> {
        let applied = records.applied.filter(|_| records.history != Some(0))?;
        Some(KeptStore {
            members: incarnations(records),
            applied: position(applied),
            time_unix_ms: records.time_unix_ms,
            history: records.history,
        })
    }

    /// Logs how far the store has got, so that the operator can find the newest of several.
    pub(super) fn log(&self) {
        tracing::warn!(
            position = %self.applied,
            time_unix_ms = self.time_unix_ms,
            "the state machine's store is kept, because the data directory cannot rebuild it. If \
             you have to import a store, choose the one with the highest position"
        );
    }

    /// Returns why this node's cluster, which has reached `term`, must not replace the store.
    pub(crate) fn refusal(
        &self,
        registry: &MemberRegistry,
        term: u64,
        restore_point: Option<RestorePoint>,
    ) -> Option<&'static str> {
        let is_known = |(id, incarnation): &(NodeId, Bytes)| {
            let met = registry.identity_of(*id);
            registry.identity().incarnation[..] == incarnation[..]
                || met.is_some_and(|met| met.incarnation[..] == incarnation[..])
                || registry.is_listed_as(*id, incarnation)
        };
        if self.members.iter().any(is_known) {
            return None;
        }

        match restore_point {
            None => Some(UNRELATED),
            // An election moves the position of a store, and changes none of its rows.
            Some(RestorePoint::Newest { history: sum @ Some(_), .. }) if sum == self.history => {
                None
            }
            // A cluster that began empty after a loss has low positions, but later times.
            Some(RestorePoint::Newest { last, time_unix_ms, .. }) => {
                (self.applied > last || self.time_unix_ms > time_unix_ms).then_some(NEWER)
            }
            // The terms of a restored cluster begin at the time of the restore.
            Some(RestorePoint::Chosen) => {
                (term.saturating_add(CLOCK_SLACK_MS) < self.time_unix_ms).then_some(UNRELATED)
            }
        }
    }

    /// Returns why a directory whose log ends in `term` must not rebuild the store.
    /// `has_same_members` tells whether that log has the store's membership.
    pub(super) fn refusal_at_start(
        &self,
        to: Directory<'_>,
        term: u64,
        snapshot: &EngineRecords,
        has_same_members: bool,
    ) -> Option<&'static str> {
        let refusal = self.refusal(to.registry, term, to.restore_point)?;
        if let Some(point) = to.restore_point.filter(|_| to.is_unstarted) {
            return (point != RestorePoint::Chosen).then_some(refusal);
        }

        // Its own store can be far behind the snapshot, which then lists or has removed each
        // member.
        let listed = incarnations(snapshot);
        let is_own = has_same_members
            || self.members.iter().any(|member| listed.contains(member))
            || self.members.iter().all(|(id, _)| snapshot.removed.contains(id));
        (!is_own).then_some(refusal)
    }
}

/// Returns whether this node has applied entries after `log_end` as the only voter. It applies only
/// what its log holds, so its directory was set back, and no member can return those entries.
pub(super) fn is_last_copy(store: &EngineRecords, to: Directory<'_>, log_end: u64) -> bool {
    let us = to.registry.identity();
    store.applied.is_some_and(|applied| applied.index > log_end)
        && store.membership.membership().voter_ids().eq([us.node_id])
        && incarnations(store).iter().any(|(_, incarnation)| incarnation[..] == us.incarnation)
}

fn incarnations(records: &EngineRecords) -> Vec<(NodeId, Bytes)> {
    let recorded =
        records.membership.membership().nodes().filter(|(_, it)| !it.incarnation.is_empty());
    recorded.map(|(id, it)| (*id, it.incarnation.clone())).collect()
}
