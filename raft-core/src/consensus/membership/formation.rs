//! Provides the consensus functions that a node needs to form a cluster, and to manage its members
//! as leader.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::entry::RaftEntry as _;
use openraft::raft::AppendEntriesRequest;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;

use crate::consensus::Engine;
use crate::consensus::adapter::types::{LogEntry, MemberInfo, Membership, Payload, Vote, log_id};
use crate::consensus::admission::refusal::FormError;

/// Stands in for a leader while a cluster is formed at a term from the clock.
const NO_LEADER: NodeId = NodeId::MAX;

/// Its terms are multiples of this, so that the first elections of another founder do not use them.
const TERM_STEP: u64 = 64;

impl Engine {
    /// Forms a cluster whose terms begin at the Unix time in milliseconds. openraft begins only at
    /// term 1, so this node takes the usual first entry as if a leader of that time had sent it.
    pub(super) async fn initialize_at_clock(
        &self,
        members: BTreeMap<NodeId, MemberInfo>,
    ) -> Result<(), FormError> {
        // A crash may have left the vote for the stand-in without the entry.
        let voted = self.view.seen().vote.leader_id;
        if !self.is_fresh() || (voted.term > 0 && voted.voted_for != NO_LEADER) {
            return Err(FormError::Exists);
        }
        let term = voted.term.max(self.now_unix_ms() / TERM_STEP * TERM_STEP);
        let voters = members.keys().copied().collect();
        let membership = Membership::new(vec![voters], members).map_err(|_| FormError::Exists)?;
        let first = LogEntry::new(log_id(Position::default()), Payload::Membership(membership));
        let request = AppendEntriesRequest {
            vote: Vote::new_committed(term, NO_LEADER),
            prev_log_id: None,
            entries: vec![first],
            leader_commit: None,
        };
        let appended = self.log_scope.wrap(self.raft.append_entries(request)).await;
        if appended.map_err(|_| FormError::Stopped)?.is_err() {
            return Err(FormError::Exists);
        }
        self.log_scope.wrap(self.raft.trigger().elect(false)).await.map_err(|_| FormError::Stopped)
    }

    /// Returns the time since a member last answered this leader, or `None` if it is unknown.
    pub(crate) fn silence(&self, id: NodeId) -> Option<Duration> {
        self.view.silence(id)
    }

    /// Returns the term that this node leads, as long as a quorum confirms it.
    pub(crate) fn led_term(&self) -> Option<u64> {
        let seen = self.view.seen();
        (seen.leads && seen.leader.is_some()).then_some(seen.vote.leader_id.term)
    }
}
