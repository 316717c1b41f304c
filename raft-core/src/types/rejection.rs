//! Reasons for which one node refuses another.

use raft_core_wire::member::NodeId;
use raft_core_wire::schema::SchemaChange;
use thiserror::Error;

/// Reason why this node rejects a call, or the answer to a call, from another node.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub(crate) enum CallerRejected {
    /// The other node belongs to another cluster.
    #[error("the caller belongs to another cluster; check the member addresses on both nodes")]
    Cluster,
    /// This node does not belong to a cluster yet.
    #[error(
        "this node belongs to no cluster yet, so it refuses calls from members until it has \
         joined; if this persists, check that it can reach the other members"
    )]
    Homeless,
    /// The call is addressed to another node id.
    #[error("the call is for node {wanted}, this is node {here}; check the member addresses")]
    Addressee {
        /// Id to which the call is addressed.
        wanted: NodeId,
        /// Id of this node.
        here: NodeId,
    },
    /// This node has called itself.
    #[error(
        "node {here} has called itself: the address under which it knows node {wanted} leads back \
         to it; correct that address"
    )]
    Itself {
        /// Id to which the call is addressed.
        wanted: NodeId,
        /// Id of this node, which is both caller and recipient.
        here: NodeId,
    },
    /// The caller uses the id of this node.
    #[error(
        "the caller uses this node's id; each node needs its own, so check the node ids in both \
         configurations"
    )]
    Myself,
    /// The id belongs to a member that was removed.
    #[error(
        "node {0} was removed from the cluster, and is refused for ever; stop it, and add a new \
         node with an empty data directory if you need one"
    )]
    Removed(NodeId),
    /// The id does not belong to a member.
    #[error("node {0} is not a member; if this persists, add it or stop it")]
    Unknown(NodeId),
    /// The id belongs to a member, but the incarnation of the data directory differs.
    #[error(
        "node {0} has another incarnation than before: its data was wiped or cloned, so it is \
         refused; stop it, and replace it with a new node unless the original still runs"
    )]
    Incarnation(NodeId),
    /// The member does not remember a start of its data directory that this node has recorded.
    #[error(
        "node {id} runs from a copy of its data directory, or from one that was put back: its \
         start number {start} does not follow {last}, the last one seen. It is refused; stop it, \
         and replace it with a new node unless the original still runs"
    )]
    Copy {
        /// Id of the member.
        id: NodeId,
        /// Number of the start that called or answered.
        start: u64,
        /// Number of the last start that was recorded.
        last: u64,
    },
    /// The caller uses a copy of a member's data directory while that member is running.
    #[error(
        "node {id} runs already: the caller's data directory is a copy of that node's; stop the \
         copy"
    )]
    Beside {
        /// Id of the member.
        id: NodeId,
        /// Number of the start that is running.
        number: u64,
        /// Nonce of the start that is running.
        nonce: [u8; 16],
    },
    /// The other node has recorded a start of this data directory that this node does not remember.
    #[error(
        "this node runs from a copy of its data directory, or from one that was put back, so it \
         stops permanently; replace it with a new node unless the original still runs"
    )]
    MyCopy,
    /// The other node knows this node under a different incarnation.
    #[error(
        "the caller knows this node under another incarnation: data was wiped or cloned; stop the \
         node with that data, and replace it with a new node unless the original still runs"
    )]
    MyIncarnation,
    /// The other node cannot read the format in which this node would send.
    #[error(
        "the other node reads entries and snapshots of formats {oldest} to {newest}, this one \
         sends format {sent}: one of the two runs a program too old or too new for the other; \
         upgrade the older one"
    )]
    Formats {
        /// Oldest format that the other node can read.
        oldest: u32,
        /// Newest format that the other node can read.
        newest: u32,
        /// Format in which this node sends.
        sent: u32,
    },
    /// The member runs a release beside which this one does not work.
    #[error(
        "node {0} runs a raft-core before 0.2.0, which cannot work beside this release; upgrade \
         all members to 0.2.0 first, or stop them all and start this release on their data"
    )]
    TooOld(NodeId),
    /// One of the two nodes would read the data of the other wrong.
    #[error(
        "the call is refused, because the command, reply or state types of the two members differ: \
         {0}"
    )]
    Types(#[from] SchemaChange),
    /// The caller's incarnation could not be stored durably.
    #[error(
        "failed to persist the peer's incarnation (the id of its data directory); check the disk \
         of the refusing node"
    )]
    Unremembered,
    /// The caller's identity is incomplete or malformed.
    #[error(
        "the caller's identity is missing or invalid: {0}; check that the caller is a node of a \
         compatible release"
    )]
    Anonymous(&'static str),
    /// The caller has the certificate of a client, and has asked for what only members may do.
    #[error(
        "only members may do this, and the caller's certificate lacks their common DNS name; give \
         a node the members' certificate, and let a client send only commands and queries"
    )]
    ClientCertificate,
    /// The caller has the certificate of a client, and this node serves only members.
    #[error(
        "this port serves only members, and the caller's certificate lacks their common DNS name; \
         call the service's own API instead"
    )]
    MembersOnly,
}

/// Kind of reason for which a caller is rejected ([`Event::CallerRejected`](crate::Event)), as
/// counted in the metric `raft_refused_callers_total`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RejectionReason {
    /// This node belongs to no cluster yet. Expected while it waits to join one.
    Joining,
    /// The caller was removed. Expected until it learns of that.
    Removed,
    /// The caller is no member. Expected for a moment if other members have just added it.
    Unknown,
    /// The caller belongs to another cluster.
    Cluster,
    /// The data of the caller or of this node was wiped or copied.
    Identity,
    /// The call was meant for another node: an address leads to the wrong one.
    Address,
    /// The protocols do not match, the call is malformed, or the caller cannot be recorded.
    Other,
    /// The caller's certificate is not a member's, and does not allow the call.
    Certificate,
}

impl RejectionReason {
    /// Labels of all reasons in the metric.
    pub(crate) const LABELS: [&str; 8] =
        ["joining", "removed", "unknown", "cluster", "identity", "address", "other", "certificate"];

    /// Label of the reason in the metric.
    pub(crate) fn label(self) -> &'static str {
        match self {
            RejectionReason::Joining => "joining",
            RejectionReason::Removed => "removed",
            RejectionReason::Unknown => "unknown",
            RejectionReason::Cluster => "cluster",
            RejectionReason::Identity => "identity",
            RejectionReason::Address => "address",
            RejectionReason::Other => "other",
            RejectionReason::Certificate => "certificate",
        }
    }
}

impl CallerRejected {
    /// Text for the gRPC status. Other nodes compare that of `Homeless` exactly.
    pub(crate) fn wire_text(&self) -> String {
        match self {
            CallerRejected::Homeless => "this node belongs to no cluster yet".to_owned(),
            _ => self.to_string(),
        }
    }

    /// Kind of the reason.
    pub(crate) fn reason(&self) -> RejectionReason {
        match self {
            CallerRejected::Homeless => RejectionReason::Joining,
            CallerRejected::Removed(_) => RejectionReason::Removed,
            CallerRejected::Unknown(_) => RejectionReason::Unknown,
            CallerRejected::Cluster => RejectionReason::Cluster,
            CallerRejected::Myself
            | CallerRejected::Incarnation(_)
            | CallerRejected::Copy { .. }
            | CallerRejected::Beside { .. }
            | CallerRejected::MyCopy
            | CallerRejected::MyIncarnation => RejectionReason::Identity,
            CallerRejected::Addressee { .. } | CallerRejected::Itself { .. } => {
                RejectionReason::Address
            }
            CallerRejected::Formats { .. }
            | CallerRejected::TooOld(_)
            | CallerRejected::Types(_)
            | CallerRejected::Unremembered
            | CallerRejected::Anonymous(_) => RejectionReason::Other,
            CallerRejected::ClientCertificate | CallerRejected::MembersOnly => {
                RejectionReason::Certificate
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joining_node_refuses_with_the_text_that_released_nodes_compare() {
        assert_eq!(CallerRejected::Homeless.wire_text(), "this node belongs to no cluster yet");
    }
}
