//! The present log time, and the failure to move it.

use raft_core_wire::error::ProposeError;
use thiserror::Error;

/// Largest gap between the wall clocks and log time that closes by itself, in milliseconds.
pub(crate) const SLEWED_MAX_MS: u64 = 5 * 60 * 1000;

/// The present log time, as [`Node::log_time`](crate::Node::log_time) returns it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogTime {
    /// The time that a command would get now, in milliseconds since 1970.
    pub now_unix_ms: u64,
    /// Milliseconds by which this node's wall clock is ahead of that; negative if it is behind.
    pub gap_ms: i64,
}

impl LogTime {
    /// Returns `true` if the gap exceeds five minutes. It then does not close by itself.
    #[must_use]
    pub fn has_lasting_gap(&self) -> bool {
        self.gap_ms.unsigned_abs() > SLEWED_MAX_MS
    }
}

/// Error of [`Node::accept_clock`](crate::Node::accept_clock). The call can be repeated safely.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum AcceptClockError {
    /// The change was not proposed, or the outcome is unknown.
    #[error(transparent)]
    Propose(#[from] ProposeError),
}
