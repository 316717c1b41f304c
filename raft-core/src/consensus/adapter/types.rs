//! openraft's types as configured by this crate.
//!
//! The configuration is standard Raft: a term has at most one leader, so term and index identify an
//! entry. The leader encodes an entry once; every log and every append request contains the same
//! bytes.

use std::fmt;

use bytes::Bytes;
use openraft::entry::{RaftEntry, RaftPayload};
use openraft::impls::leader_id_std;
use openraft::type_config::alias::{
    CommittedLeaderIdOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft::{OptionalSend, RaftTypeConfig};
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::responder::Timed;
use crate::consensus::adapter::runtime::Runtime;
use crate::consensus::admission::outcome::ProposalOutcome;
use crate::storage::snapshot::file::SnapshotFile;
use crate::types::membership::MemberRecord;

/// The only openraft configuration of this crate. It is written out because openraft's macro
/// supports only its own responder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeConfig;

impl RaftTypeConfig for TypeConfig {
    type D = Proposal;
    type R = ProposalOutcome;
    type NodeId = u64;
    type Node = MemberInfo;
    type Term = u64;
    type LeaderId = leader_id_std::LeaderId<u64, u64>;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<NodeId, MemberInfo>;
    type Payload = Payload;
    type Entry = LogEntry;
    type AsyncRuntime = Runtime;
    type Responder<T>
        = Timed<T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

/// Term of the leader that created an entry.
pub(crate) type CommittedLeader = CommittedLeaderIdOf<TypeConfig>;
/// Position of an entry in the log.
pub(crate) type LogId = LogIdOf<TypeConfig>;
/// Vote of a node.
pub(crate) type Vote = VoteOf<TypeConfig>;
/// Members of the cluster, and which of them vote.
pub(crate) type Membership = openraft::Membership<NodeId, MemberInfo>;
/// Membership with the position of the entry that set it.
pub(crate) type StoredMembership = StoredMembershipOf<TypeConfig>;
/// Last log id and membership that a snapshot contains.
pub(crate) type SnapshotMeta = SnapshotMetaOf<TypeConfig>;
/// Snapshot as openraft handles it: metadata and file.
pub(crate) type Snapshot = SnapshotOf<TypeConfig, SnapshotFile>;
/// Payload of an entry.
pub(crate) type Payload = openraft::EntryPayload<Proposal, Membership>;

/// Description of a member in the membership. Its `node_id` is 0, because openraft stores the id
/// separately.
pub(crate) type MemberInfo = proto::Member;

/// Splits a record into the id and the description that openraft stores.
pub(crate) fn node_of(record: &MemberRecord) -> (NodeId, MemberInfo) {
    (record.member.id, MemberInfo { node_id: 0, ..record.into() })
}

/// Returns the record of a member, which is the inverse of [`node_of`].
pub(crate) fn record_of(id: NodeId, info: &MemberInfo) -> MemberRecord {
    MemberInfo { node_id: id, ..info.clone() }.into()
}

/// Encoded command with its envelope. The proposer encodes it once, and each member decodes it
/// once, when it applies the command. The log treats it as opaque bytes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Proposal(pub(crate) Bytes);

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}

/// Log entry, together with its encoding.
///
/// Invariant: `encoded` is empty or decodes to `id` and `payload`.
#[derive(Clone, Debug)]
pub(crate) struct LogEntry {
    /// Position in the log.
    pub(crate) id: LogId,
    /// Payload of the entry.
    pub(crate) payload: Payload,
    /// Encoded entry; empty until it is encoded for the first time.
    pub(crate) encoded: Bytes,
}

impl PartialEq for LogEntry {
    fn eq(&self, other: &LogEntry) -> bool {
        self.id == other.id && self.payload == other.payload
    }
}

impl fmt::Display for LogEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.id, self.payload)
    }
}

impl RaftEntry for LogEntry {
    type CommittedLeaderId = CommittedLeader;
    type Payload = Payload;

    fn new(id: LogId, payload: Payload) -> LogEntry {
        LogEntry { id, payload, encoded: Bytes::new() }
    }

    fn log_id_parts(&self) -> (&CommittedLeader, u64) {
        (&self.id.leader_id, self.id.index)
    }

    fn get_membership(&self) -> Option<Membership> {
        self.payload.get_membership()
    }
}

/// Converts openraft's log id to a public position.
pub(crate) fn position(id: LogId) -> Position {
    Position { term: id.leader_id.term, index: id.index }
}

/// Converts a public position to openraft's log id.
pub(crate) fn log_id(position: Position) -> LogId {
    LogId::new(CommittedLeader::from(position.term), position.index)
}
