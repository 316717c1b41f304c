//! Status of a node, as the node itself sees it.

use raft_core_wire::member::{ClusterId, Member, NodeId};
use raft_core_wire::position::Position;

/// Role of a node in its cluster (Raft paper §5.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Role {
    /// Accepts commands and replicates the log to the other members.
    Leader,
    /// Follows a leader, or waits for one.
    Follower,
    /// Requests votes to become leader.
    Candidate,
    /// Follows a leader without a vote, or does not belong to a cluster yet.
    #[default]
    Learner,
    /// No longer takes part.
    Stopped,
}

/// Status of a node and its cluster, as this node sees it. Other members may have a newer view.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// Id of this node.
    pub node_id: NodeId,
    /// Id of the cluster; all zeros while the node does not belong to one.
    pub cluster_id: ClusterId,
    /// Current role of this node.
    pub role: Role,
    /// Current term; 0 before the first election.
    pub term: u64,
    /// Id of the known leader, which may be this node.
    pub leader: Option<NodeId>,
    /// Last entry known to be committed; never before `applied`.
    pub committed: Position,
    /// Last entry applied to the state machine.
    pub applied: Position,
    /// Last entry in the log.
    pub last_log: Position,
    /// Last entry contained in the newest snapshot.
    pub snapshot: Option<Position>,
    /// All voters, sorted by id; empty before bootstrap.
    pub voters: Vec<Member>,
    /// Number of times this process had to rebuild the state machine from snapshot and log.
    pub rebuilds: u64,
}

/// Part of the status that does not change with every command, so that tasks can wait for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatusSummary {
    /// Current role of this node.
    pub(crate) role: Role,
    /// Current term.
    pub(crate) term: u64,
    /// Id of the known leader.
    pub(crate) leader: Option<NodeId>,
    /// Last entry contained in the newest snapshot.
    pub(crate) snapshot: Option<Position>,
}

impl From<&Status> for StatusSummary {
    fn from(status: &Status) -> StatusSummary {
        let Status { role, term, leader, snapshot, .. } = *status;
        StatusSummary { role, term, leader, snapshot }
    }
}
