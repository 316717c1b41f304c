//! A store that has outlived its data directory, and may be the last copy of its data.
//!
//! It is given up only for a cluster that continues its history. A cluster id cannot show that: an
//! empty cluster with the same list of members has the same one. But an incarnation belongs to one
//! data directory, and so to one history, and the store's records have those of its last members.

use bytes::Bytes;
use raft_core_wire::member::NodeId;

use crate::consensus::records::engine_records::EngineRecords;
use crate::membership::registry::MemberRegistry;

/// Why a node with such a store forms no cluster.
pub(crate) const VETO: &str = "the state machine's store has data, but the data directory is \
    empty, so a new cluster would erase that data. Check the path and the volume of the data \
    directory. If it is lost, wait for a leader of the old cluster, or restore a backup. To begin \
    anew, move the store away";

/// Why it follows no leader, or does not start.
pub(crate) const UNRELATED: &str = "none of the members that wrote the store is known in this \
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
    /// Log time of its last command.
    time_unix_ms: u64,
}

/// The data directory in which a node starts.
#[derive(Clone, Copy)]
pub(crate) struct Directory<'a> {
    pub(crate) registry: &'a MemberRegistry,
    /// Whether no start is known to have succeeded in it.
    pub(crate) is_unstarted: bool,
}

impl KeptStore {
    /// Returns `None` if no command has reached the store, so that it has nothing to lose.
    pub(super) fn of(records: &EngineRecords) -> Option<KeptStore> {
        if records.applied.is_none() || records.history == Some(0) {
            return None;
        }
        Some(KeptStore { members: incarnations(records), time_unix_ms: records.time_unix_ms })
    }

    /// Returns whether this node's cluster, which has reached `term`, is known to continue the
    /// store's history. A later restore or recovery counts too, since the operator has chosen it.
    pub(crate) fn may_yield_to(&self, registry: &MemberRegistry, term: u64) -> bool {
        let is_known = |(id, incarnation): &(NodeId, Bytes)| {
            let met = registry.identity_of(*id);
            registry.identity().incarnation[..] == incarnation[..]
                || met.is_some_and(|met| met.incarnation[..] == incarnation[..])
                || registry.is_listed_as(*id, incarnation)
        };
        // The terms of a restored cluster begin at the time of the restore.
        let is_later = term.saturating_add(CLOCK_SLACK_MS) >= self.time_unix_ms;
        (is_restored(registry) && is_later) || self.members.iter().any(is_known)
    }

    /// Returns whether a directory whose log ends in `term` has another history.
    pub(super) fn is_foreign(
        &self,
        to: Directory<'_>,
        term: u64,
        snapshot: &EngineRecords,
    ) -> bool {
        if (to.is_unstarted && is_restored(to.registry)) || self.may_yield_to(to.registry, term) {
            return false;
        }
        // Its own store can be far behind the snapshot, which then lists or has removed each
        // member.
        let listed = incarnations(snapshot);
        !self.members.iter().any(|member| listed.contains(member))
            && !self.members.iter().all(|(id, _)| snapshot.removed.contains(id))
    }
}

fn is_restored(registry: &MemberRegistry) -> bool {
    let us = registry.identity();
    us.lineage_id() != us.cluster_id
}

fn incarnations(records: &EngineRecords) -> Vec<(NodeId, Bytes)> {
    let recorded =
        records.membership.membership().nodes().filter(|(_, it)| !it.incarnation.is_empty());
    recorded.map(|(id, it)| (*id, it.incarnation.clone())).collect()
}
