//! Membership of a cluster as recorded in its log, and changes to it.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::position::Position;
use raft_core_wire::stop_reason::StopReason;
use telegraph_proto::raft as proto;
use thiserror::Error;

use crate::types::level::Level;

/// Membership record of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberRecord {
    /// Id, addresses and name.
    pub member: Member,
    /// Incarnation of the member's data directory; `None` until it has contacted the cluster.
    pub incarnation: Option<[u8; 16]>,
    /// Ed25519 public key with which the member signs; `None` until it has registered one.
    pub signing_key: Option<[u8; 32]>,
    /// Newest command version that the member can read; 0 until it has reported one.
    pub readable_version: u32,
    /// Highest level of entries that the member can apply; the first until it has reported one.
    pub(crate) level: Level,
}

impl From<&Member> for MemberRecord {
    fn from(member: &Member) -> MemberRecord {
        MemberRecord { member: member.clone(), ..MemberRecord::default() }
    }
}

impl From<&MemberRecord> for proto::Member {
    fn from(record: &MemberRecord) -> proto::Member {
        let bytes = |of: Option<&[u8]>| of.map(Bytes::copy_from_slice).unwrap_or_default();
        proto::Member {
            node_id: record.member.id,
            address: record.member.address.clone(),
            name: record.member.name.clone(),
            incarnation: bytes(record.incarnation.as_ref().map(|id| id.as_slice())),
            signing_key: bytes(record.signing_key.as_ref().map(|key| key.as_slice())),
            service_address: record.member.service_address.clone(),
            readable_version: record.readable_version,
            level: record.level.0,
        }
    }
}

/// Converts a member from its wire format. An incarnation or key of the wrong length becomes
/// `None`.
impl From<proto::Member> for MemberRecord {
    fn from(wire: proto::Member) -> MemberRecord {
        MemberRecord {
            member: Member {
                id: wire.node_id,
                address: wire.address,
                service_address: wire.service_address,
                name: wire.name,
            },
            incarnation: wire.incarnation.as_ref().try_into().ok(),
            signing_key: wire.signing_key.as_ref().try_into().ok(),
            readable_version: wire.readable_version,
            level: Level(wire.level),
        }
    }
}

/// Membership of a cluster as this node knows it. Other members may have a newer view.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Members {
    /// All voters, sorted by id. During a joint change, the voters of both configurations.
    pub voters: Vec<MemberRecord>,
    /// All learners, sorted by id.
    pub learners: Vec<MemberRecord>,
    /// Ids of removed members, sorted. They are rejected permanently.
    pub removed: Vec<NodeId>,
    /// Whether a membership change is in progress: not committed yet, or between the two steps of a
    /// joint change (Raft paper §6).
    pub changing: bool,
    /// Position of the entry that set this membership; T0-I0 before the first.
    pub position: Position,
}

impl Members {
    /// Returns all voters and learners.
    pub fn iter(&self) -> impl Iterator<Item = &MemberRecord> {
        self.voters.iter().chain(&self.learners)
    }

    /// Returns the record of a member, or `None` if `id` is not a member.
    #[must_use]
    pub fn get(&self, id: NodeId) -> Option<&MemberRecord> {
        self.iter().find(|record| record.member.id == id)
    }

    /// Returns whether `id` is a voter.
    #[must_use]
    pub fn is_voter(&self, id: NodeId) -> bool {
        self.voters.iter().any(|record| record.member.id == id)
    }
}

/// Voters of a cluster, and how many of them answer its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QuorumHealth {
    /// Number of voters, including the leader.
    pub voters: usize,
    /// Number of those that have answered the leader recently, including itself.
    pub answering: usize,
}

impl QuorumHealth {
    /// Returns the number of voters that must agree on a command.
    #[must_use]
    pub fn majority(self) -> usize {
        self.voters / 2 + 1
    }

    /// Returns how many of the answering voters may fail before no command is accepted any more, or
    /// `None` if that is the case already.
    #[must_use]
    pub fn spare(self) -> Option<usize> {
        self.answering.checked_sub(self.majority())
    }
}

/// Change to the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MembershipChange {
    /// Adds a node as a learner.
    AddLearner(MemberRecord),
    /// Adds a node as a learner that will replace the given member, whose name or address it has.
    AddSuccessor(MemberRecord, NodeId),
    /// Promotes a learner to voter.
    Promote(NodeId),
    /// Replaces `old` with the learner `new`, in a single change.
    Replace {
        /// Member that leaves.
        old: NodeId,
        /// Learner that replaces it.
        new: NodeId,
    },
    /// Makes the learner `to` a voter in the place of `from`, which becomes a learner, in a single
    /// change.
    PassVote {
        /// Voter that becomes a learner.
        from: NodeId,
        /// Learner that becomes a voter.
        to: NodeId,
    },
    /// Removes a member.
    Remove(NodeId),
    /// Updates the records of members without changing their roles.
    Update(Vec<MemberRecord>),
}

/// Field of a member that no two members share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum UniqueField {
    /// Id of the node.
    Id,
    /// Name that survives the node.
    Name,
    /// Address for the other members.
    Address,
}

impl fmt::Display for UniqueField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            UniqueField::Id => "id",
            UniqueField::Name => "name",
            UniqueField::Address => "address",
        })
    }
}

/// Reason why a node does not fit a change of the membership ([`ChangeError::Unsuitable`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Unsuitable {
    /// The id is 0, which no node has.
    #[error("is invalid: a node id must not be 0")]
    ZeroId,
    /// The node has no address at which the members could reach it.
    #[error("has no address, so it cannot be added; give its host:port")]
    NoAddress,
    /// The node is not a member.
    #[error("is not a member of the cluster; check the id against the member list")]
    NotMember,
    /// The node is a voter, not a learner.
    #[error("has a vote already; this membership change needs a learner, so check the id")]
    IsVoter,
    /// The node is a learner, not a voter.
    #[error("has no vote; this membership change needs a voter, so check the id")]
    IsLearner,
    /// The node would take its own place.
    #[error("cannot replace itself; give the id of another node as the replacement")]
    ReplacesItself,
    /// The node was started with [`never_votes`](crate::NodeBuilder::never_votes).
    #[error(
        "is set never to vote, so it cannot be promoted; choose another learner, or restart it \
         without that setting. A fenced learner is refused too, and has to be rebuilt"
    )]
    NeverVotes,
}

/// Error of a membership change.
///
/// Use [`may_have_happened`](ChangeError::may_have_happened) to find out whether the change may
/// still take effect.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// This node is not the leader. Nothing was changed; ask the leader.
    #[error(
        "not the leader; the leader is {}. Retry at the leader",
        leader.as_ref().map_or("unknown".into(), name)
    )]
    NotLeader {
        /// Current leader, if known.
        leader: Option<Member>,
    },
    /// This node is the leader, but could not reach a majority before the deadline, or was
    /// transferring leadership. Nothing was changed; try again later.
    #[error("membership unchanged: no quorum, or leadership transfer in progress; retry")]
    NotNow,
    /// Another change is in progress, and this one was not started. Check the membership again
    /// before retrying.
    #[error("another membership change is under way; retry when it has finished")]
    Busy,
    /// The id belongs to a removed member and can never be used again. Nothing was changed.
    #[error(
        "node {0} was removed from the cluster; its id is never used again, so add a new node \
         instead"
    )]
    Removed(NodeId),
    /// The node is not a member, or not of the required kind. Nothing was changed.
    #[error("node {id} {why}")]
    Unsuitable {
        /// Id of the node.
        id: NodeId,
        /// Problem with the node.
        why: Unsuitable,
    },
    /// Another member already has this id, name or address. Nothing was changed.
    #[error("membership unchanged: node {by} has that {what} already; choose a unique one")]
    Taken {
        /// Conflicting field.
        what: UniqueField,
        /// Id of the member that has it.
        by: NodeId,
    },
    /// The cluster already has the maximum number of members, including learners. Nothing was
    /// changed. Remove a member first. A node that replaces another one may exceed the maximum
    /// temporarily.
    #[error("the cluster has reached its limit of {most} members; remove one first")]
    Full {
        /// Maximum number of members.
        most: usize,
    },
    /// The change would leave the cluster without a voter. Nothing was changed.
    #[error("the last voter cannot leave the cluster; add another voter first")]
    LastVoter,
    /// After the change, fewer than a majority of the voters would answer, and the cluster could
    /// accept no command and no further change. Nothing was changed. First bring back a voter that
    /// is away, or remove it.
    #[error(
        "the change would lose the quorum: only {} of the {} voters would answer then, and {} are \
         needed; first restart or remove an unreachable voter",
        after.answering, after.voters, after.majority()
    )]
    QuorumLost {
        /// Voters after the change, and how many of them answer.
        after: QuorumHealth,
    },
    /// The learner did not stay close enough to the leader's log for long enough. Nothing was
    /// changed.
    #[error("node {id} {}", match lag {
        Some(lag) => format!(
            "lacks {lag} entries; it must lack at most {limit} for {stable:?} to become a voter, \
             so retry when it has caught up"
        ),
        None => "does not answer: start it, or add it again if its address is wrong, then retry \
                 promoting this learner to a voter".into(),
    })]
    Behind {
        /// Id of the learner.
        id: NodeId,
        /// Number of entries by which it last lagged behind the leader's log; `None` if it has not
        /// answered.
        lag: Option<u64>,
        /// Maximum lag, in entries.
        limit: u64,
        /// Time for which the lag must stay within the maximum.
        stable: Duration,
    },
    /// The node cannot read a command version that is in use. Nothing was changed. Start it with a
    /// newer build and try again once it has reported the version that it can read.
    #[error(
        "node {id} reads commands up to version {}, and {needed} is in use; upgrade that node",
        (*reads).max(1)
    )]
    Outdated {
        /// Id of the node.
        id: NodeId,
        /// Highest version that it has reported; 0 if it has not reported any.
        reads: u32,
        /// Highest version in use.
        needed: u32,
    },
    /// The deadline passed, leadership was lost or the node stopped while the change was in
    /// progress. The change may still take effect; check the membership.
    #[error("the outcome of the change is unknown; check the membership before retrying")]
    Unknown,
    /// The node stopped before the change was started.
    #[error(transparent)]
    Stopped(#[from] StopReason),
}

impl ChangeError {
    /// Returns `true` if the change may have taken effect or may still do so. If `false`, it was
    /// not started.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        matches!(self, ChangeError::Unknown)
    }
}

fn name(member: &Member) -> String {
    format!("node {}", member.id)
}
