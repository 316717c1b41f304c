//! Failure to set the limits of idempotency keys.

use raft_core_wire::error::ProposeError;
use thiserror::Error;

/// Error of [`Node::set_key_limits`](crate::Node::set_key_limits). The call can be repeated safely.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum KeyLimitsError {
    /// A limit is outside its bounds. Nothing was proposed.
    #[error(
        "cannot set key limits: keys must be from 1 to 33,554,432, and keep_for from a second to a \
         year"
    )]
    OutOfBounds,
    /// The limits were not proposed, or the outcome is unknown.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}
