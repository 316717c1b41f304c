//! Reads, follows and changes the cluster membership through consensus.

pub(crate) mod change;
mod checks;
mod formation;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft::errors::{InitializeError, RaftError};
use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::consensus::Engine;
use crate::consensus::adapter::types::{LogId, MemberInfo, node_of};
use crate::consensus::adapter::wire;
use crate::consensus::admission::refusal::FormError;
use crate::types::level::Level;
use crate::types::membership::{ChangeError, MemberRecord, Members, MembershipChange};

impl Engine {
    /// Forms a cluster of these voters, if this node does not belong to a cluster. All nodes that
    /// form the cluster must use identical records.
    pub(crate) async fn initialize(
        &self,
        members: impl IntoIterator<Item = MemberRecord>,
    ) -> Result<(), FormError> {
        let members: BTreeMap<NodeId, MemberInfo> =
            members.into_iter().map(|record| node_of(&record)).collect();
        if self.guards.terms_from_clock {
            return self.initialize_at_clock(members).await;
        }
        match self.log_scope.wrap(self.raft.initialize(members)).await {
            Ok(()) => Ok(()),
            Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Err(FormError::Exists),
            // This cannot happen: the configuration was checked to contain this node.
            Err(RaftError::APIError(
                InitializeError::NotInMembers(_) | InitializeError::InvalidMembership(_),
            )) => Err(FormError::Exists),
            Err(RaftError::Fatal(_)) => Err(FormError::Stopped),
        }
    }

    /// Returns the members of the cluster, as known to this node.
    pub(crate) fn members(&self) -> Members {
        change::members(&self.view.seen())
    }

    /// Returns whether the last committed membership contains a node. This membership remains in
    /// force if the newest one is never committed.
    pub(crate) fn is_committed_member(&self, id: NodeId) -> bool {
        let committed = self.view.seen().committed_membership;
        committed.membership().get_node(&id).is_some()
    }

    /// Returns the ids of [`Engine::all_members`] without this node's.
    pub(crate) fn other_members(&self) -> Vec<NodeId> {
        let ids = self.all_members().0.into_iter().map(|record| record.member.id);
        ids.filter(|id| *id != self.view.us()).collect()
    }

    /// Returns the members of the newest membership and of the last committed one, and the ids of
    /// removed members.
    pub(crate) fn all_members(&self) -> (Vec<MemberRecord>, Arc<BTreeSet<NodeId>>) {
        change::all_members(self.view.seen())
    }

    /// Encodes the newest membership in this node's log.
    pub(crate) fn stored_membership(&self) -> proto::StoredMembership {
        let seen = self.view.seen();
        wire::wire_stored(&seen.membership, &seen.removed)
    }

    /// Returns a receiver that is notified of every change of the membership on this node.
    pub(crate) fn members_changed(&self) -> watch::Receiver<[Option<LogId>; 3]> {
        self.members_stamp.subscribe()
    }

    /// Changes the membership on this node as leader, and returns the position of the entry that
    /// did so.
    pub(crate) async fn change(
        &self,
        change: MembershipChange,
        deadline: Instant,
    ) -> Result<Position, ChangeError> {
        let change = change::change(&self.raft, &self.view, &self.change_lock, change, deadline);
        self.log_scope.wrap(change).await
    }

    /// Returns `true` if a member has told this leader that it must stay a learner.
    pub(crate) fn never_votes(&self, id: NodeId) -> bool {
        self.follower(id).report().never_votes
    }

    /// Returns the highest command version that was applied on this node.
    pub(crate) fn version_in_use(&self) -> u32 {
        self.progress.version()
    }

    /// Returns the highest level that has begun in the entries that this node has applied.
    pub(crate) fn level_in_use(&self) -> Level {
        self.progress.level()
    }

    /// Returns the members, learners too, that keep entries of a level out of the log. If there are
    /// none, all can apply them. The answer comes from the membership, so it is the same while a
    /// member is down, and after any restart.
    pub(crate) fn unable_to_apply(&self, level: Level) -> Vec<NodeId> {
        // Whoever lacks a level that has begun is refused, and holds nothing back.
        if level <= self.level_in_use() {
            return Vec::new();
        }

        let is_unable = |record: &MemberRecord| {
            // A member tells of its rollback before the leader has corrected its record.
            let reported = self.registry.reported_level(record.member.id);
            record.level < level || reported.is_some_and(|reported| reported < level)
        };
        self.all_members().0.into_iter().filter(is_unable).map(|it| it.member.id).collect()
    }

    /// Completes a membership change of which only the first step was done. Returns false if there
    /// is none, or if this node cannot complete it.
    pub(crate) async fn finish_change(&self) -> bool {
        self.log_scope.wrap(change::finish(&self.raft, &self.view, &self.change_lock)).await
    }

    /// Returns the number of entries in this leader's log that a member lacks, or `None` if it is
    /// unknown.
    pub(crate) fn lag(&self, id: NodeId) -> Option<u64> {
        self.view.lag(id)
    }

    /// Returns the voters, as known to this node.
    pub(crate) fn voters(&self) -> Vec<Member> {
        self.view.seen().voters()
    }

    /// Returns the last entry that each member is known to have. Empty unless this node leads.
    pub(crate) fn replicated(&self) -> Vec<(NodeId, Option<Position>)> {
        self.view.replicated()
    }
}
