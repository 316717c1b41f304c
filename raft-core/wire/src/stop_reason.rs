//! The reason why a node has stopped.

use std::error::Error as StdError;
use std::sync::Arc;

use thiserror::Error;

/// Reason why a node has stopped.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum StopReason {
    /// The node was shut down on request.
    #[error("the node was shut down on request; start it again or use another member")]
    Shutdown,
    /// The node was halted without an orderly shutdown.
    #[error(
        "the node was halted without an orderly shutdown; start it again or use another member"
    )]
    Halted,
    /// The node was removed from the cluster permanently.
    #[error("the node was removed from the cluster permanently; use another member")]
    Removed,
    /// The node must not be started again. Either its data directory is a copy or was restored from
    /// one, as shown by a member that has seen a later start of the node; or its log contradicts
    /// entries that the cluster has committed. The reason is stored in the data directory, and the
    /// next start fails with `StartError::Retired`.
    #[error(
        "this node must not be started again: {0} (see Replacing a node in the operations guide)"
    )]
    Retired(String),
    /// A disk or the state machine failed. Acknowledged writes are safe on the other members.
    #[error("the node failed; correct the cause, then restart or replace it: {0}")]
    Failed(Arc<dyn StdError + Send + Sync>),
}

impl StopReason {
    /// Returns `true` if starting the node again cannot succeed. A supervisor should then not
    /// restart it.
    #[must_use]
    pub fn is_final(&self) -> bool {
        matches!(self, StopReason::Retired(_) | StopReason::Removed)
    }

    /// Says what has happened, without the advice to go on elsewhere.
    pub(crate) fn cause(&self) -> String {
        match self {
            StopReason::Shutdown => "the node was shut down".into(),
            StopReason::Halted => "the node was halted".into(),
            StopReason::Removed => "the node was removed from the cluster".into(),
            StopReason::Retired(why) => format!("the node has retired ({why})"),
            StopReason::Failed(error) => format!("the node failed ({error})"),
        }
    }
}
