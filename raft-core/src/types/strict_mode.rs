//! Failure to enable strict mode.

use raft_core_wire::error::ProposeError;
use raft_core_wire::member::NodeId;
use thiserror::Error;

/// Error of [`Node::enable_strict_mode`](crate::Node::enable_strict_mode). The call can be repeated
/// safely.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum StrictModeError {
    /// This member keeps no tables. Nothing was proposed.
    #[error("member {0} keeps no tables of raft-core-redb, so it has no strict mode")]
    NoTables(NodeId),
    /// This member did not answer. Nothing was proposed.
    #[error(
        "member {0} does not answer, and all members must confirm that they keep tables; retry \
         when it is back"
    )]
    Unreachable(NodeId),
    /// The stored rows do not suit strict mode. No member has changed anything.
    #[error("failed to enable strict mode: {0}")]
    Refused(String),
    /// The entry was not proposed, or the outcome is unknown.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}
