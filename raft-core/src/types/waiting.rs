//! Reasons why a node does not belong to a cluster yet.

use std::fmt;

use raft_core_wire::member::{ClusterId, Member};

/// Condition that a node without a cluster waits for ([`Event::Waiting`](crate::Event::Waiting)).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WaitReason {
    /// More nodes have to appear.
    More {
        /// Names of the nodes seen so far, including this one, sorted.
        seen: Vec<String>,
        /// Number of nodes required.
        expect: u32,
    },
    /// The cluster has to elect a leader again.
    Leader(ClusterId),
    /// Any member of this cluster, which was seen earlier, has to answer again.
    Return(ClusterId),
    /// The cluster that other nodes have seen has to answer.
    Sighted {
        /// Id of the cluster.
        cluster: ClusterId,
        /// Names of the nodes without a cluster that have seen it.
        by: Vec<String>,
    },
    /// These nodes have to find the same nodes as this one.
    Agreement(Vec<String>),
    /// The node with this name has to ask for promises.
    Initiator(String),
    /// These nodes have to return. As far as known, they have not promised yet.
    Promises(Vec<String>),
    /// These nodes have promised to form a cluster without this node, which can join it afterwards.
    Others(Vec<String>),
    /// The cluster does not admit this node now, for this reason.
    Admission(String),
}

/// Problem that an operator has to resolve before a node can belong to a cluster
/// ([`Event::Blocked`](crate::Event::Blocked)).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BlockReason {
    /// Nodes of more than one cluster answer.
    TwoClusters(Vec<ClusterId>),
    /// A cluster exists that is not the promised one.
    Foreign {
        /// Cluster that exists.
        cluster: ClusterId,
        /// Cluster that this node has promised to form.
        promised: ClusterId,
    },
    /// The cluster that answers is not the one seen earlier.
    Other {
        /// Cluster that answers.
        cluster: ClusterId,
        /// Cluster seen earlier.
        seen: ClusterId,
    },
    /// Another node has this node's id, or runs from a copy of its data directory.
    Clone(Member),
    /// Two nodes have the same name.
    Namesakes(String),
    /// Another node expects a different number of nodes.
    Expect {
        /// Name of the other node.
        who: String,
        /// Number that the other node expects.
        theirs: u32,
        /// Number that this node expects.
        ours: u32,
    },
    /// A member of the promised formation has promised another one, or lost its data before it
    /// promised. The promised cluster can never be formed.
    Lost(Vec<String>),
    /// The cluster does not admit this node.
    Refused {
        /// Reason for the rejection.
        reason: JoinRejection,
        /// Detail for a human.
        detail: String,
    },
    /// The node cannot store its promise or its cluster, for this reason.
    Storage(String),
    /// No cluster answers, and a node [vetoes](crate::NodeBuilder::veto_formation) a new one for
    /// this reason.
    Vetoed(String),
}

/// Reason why a cluster does not admit a node that asks to join. Waiting resolves none of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum JoinRejection {
    /// The node was removed from the cluster. It needs an empty data directory, and with it a new
    /// id.
    Removed,
    /// A member that still answers has the same name.
    NameTaken,
    /// A member has the same id and another data directory.
    IdTaken,
    /// The node cannot read commands that the log may contain. It needs a newer build.
    Outdated,
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WaitReason::More { seen, expect } => {
                write!(f, "{}/{expect} nodes seen: {}", seen.len(), seen.join(", "))
            }
            WaitReason::Leader(cluster) => {
                write!(f, "cluster {cluster} has no quorum")
            }
            WaitReason::Return(cluster) => {
                write!(f, "cluster {cluster} was seen before, and none of its members answers now")
            }
            WaitReason::Sighted { cluster, by } => write!(
                f,
                "cluster {cluster} was seen by {}, and none of its members answers now",
                by.join(", ")
            ),
            WaitReason::Agreement(with) => {
                write!(f, "these nodes have not discovered the same peers yet: {}", with.join(", "))
            }
            WaitReason::Initiator(name) => {
                write!(f, "waiting for {name} to start forming the cluster")
            }
            WaitReason::Promises(of) => write!(
                f,
                "these nodes have not promised to form the cluster yet: {}",
                of.join(", ")
            ),
            WaitReason::Others(names) => {
                write!(f, "a cluster is being formed by others: {}", names.join(", "))
            }
            WaitReason::Admission(why) => f.write_str(why),
        }
    }
}

impl fmt::Display for BlockReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BlockReason::TwoClusters(clusters) => {
                let clusters: Vec<String> = clusters.iter().map(ClusterId::to_string).collect();
                write!(
                    f,
                    "nodes of several clusters answer: {}; stop the nodes of the wrong cluster, \
                     such as those with data from before a restore or recovery",
                    clusters.join(", ")
                )
            }
            BlockReason::Foreign { cluster, promised } => write!(
                f,
                "cluster {cluster} was seen, but this node has promised to form {promised}: an \
                 operator must release that promise"
            ),
            BlockReason::Other { cluster, seen } => write!(
                f,
                "cluster {cluster} answers, but this node has seen {seen} before: if that cluster \
                 no longer exists, stop this node, empty its data directory and start it again"
            ),
            BlockReason::Clone(Member { id, name, address, .. }) => write!(
                f,
                "another node runs from a copy of this node's data directory, or has the same node \
                 id: {name} (node {id} at {address}); start one of them from an empty directory"
            ),
            BlockReason::Namesakes(name) => {
                write!(f, "two nodes are called {name}; rename one of them")
            }
            BlockReason::Expect { who, theirs, ours } => {
                write!(
                    f,
                    "{who} expects {theirs} nodes, this node expects {ours}; configure the same \
                     number of initial members on all nodes"
                )
            }
            BlockReason::Lost(names) => write!(
                f,
                "the promised cluster can never be formed, so an operator must release the \
                 promise: {} came back as another node or has promised to form another cluster",
                names.join(", ")
            ),
            BlockReason::Refused { detail: why, .. }
            | BlockReason::Storage(why)
            | BlockReason::Vetoed(why) => f.write_str(why),
        }
    }
}
