//! Replies to heartbeats, for user interfaces, which then need not poll.

use std::time::Duration;

use telegraph_proto::rest;

/// Maximum number of names that a heartbeat watches (`rest.rs`).
pub(crate) const MAX_WATCHED: usize = 100;
/// Longest interval that managers may request.
pub(crate) const MAX_INTERVAL: Duration = Duration::from_secs(60);

/// Reply to a heartbeat from a manager that reaches a leader.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Pulse {
    /// While it stays the same, so does the presence of all users.
    pub revision: u64,
    /// Time until the next heartbeat.
    pub interval: Duration,
    /// The watched users, unverified.
    pub watched: Vec<rest::Peer>,
}
