//! What members of different releases tell each other, and the switch to the rules of 0.1.2.

use raft_core_wire::error::ProposeError;
use thiserror::Error;

/// Number of the rules by which this release can apply entries (`Session.enables_rules`).
pub(crate) const RULES: u32 = 2;

/// Number by which members know this release (`HelloReply.release`).
pub(crate) const RELEASE: u32 = 1;

/// Error of [`Node::finish_upgrade`](crate::Node::finish_upgrade). The call can be repeated safely.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum UpgradeError {
    /// The entry was not proposed, or the outcome is unknown.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}
