//! Reasons why the engine rejects a request.

use std::fmt;

use raft_core_wire::member::NodeId;

/// Reason why this node did not perform an operation that only a leader can perform. No entry was
/// proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotLeading {
    /// Another node leads, or no leader is known.
    NotLeader(Option<NodeId>),
    /// This node considers itself the leader but cannot act as one now: it has not heard from a
    /// quorum recently, or a leadership transfer is in progress.
    NotNow,
    /// The engine has stopped.
    Stopped,
}

impl fmt::Display for NotLeading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            NotLeading::NotLeader(_) => "it is not the leader",
            NotLeading::NotNow => "it is the leader, but a quorum has not confirmed it recently",
            NotLeading::Stopped => "it has stopped",
        })
    }
}

/// Reason why a cluster was not formed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FormError {
    /// A cluster already exists, or is being formed.
    Exists,
    /// The engine has stopped.
    Stopped,
}
