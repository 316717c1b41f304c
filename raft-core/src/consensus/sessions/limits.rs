//! Limits of the session table. They are part of the format: replicas with different limits would
//! make different decisions about the same entries.

use raft_core_wire::limits::{SESSION_REPLY_BYTES, SESSION_WINDOW};

/// Limits of a session table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Limits {
    /// Maximum number of open sessions.
    pub(crate) sessions: usize,
    /// Size of a session's window, which starts at its lowest unacknowledged sequence number. It
    /// limits the pending commands and the stored replies of the session.
    pub(crate) window: u64,
    /// Maximum number of stored replies in all sessions together.
    pub(crate) replies: usize,
    /// Maximum size of a stored reply in bytes. For a longer reply, only the fact that it was given
    /// is stored.
    pub(crate) reply_bytes: usize,
    /// Log time between the last command of a session and its expiry, in milliseconds.
    pub(crate) lifetime_ms: u64,
    /// Log time after the last command of a session, in milliseconds, from which on it may be
    /// closed to make room for a new session when the table is full.
    pub(crate) idle_ms: u64,
}

/// Limits of every session table.
///
/// Sessions expire after a day, so that neither a clock correction by several hours nor a night
/// without traffic ends a session in use. A single wrong clock does not affect log time
/// (`consensus/time/clocks.rs`). Sessions can be replaced only after five idle minutes, so
/// that a flood of new sessions never closes sessions whose clients are still retrying. Together,
/// the limits bound the table to about half a gigabyte in theory, and to a few dozen megabytes with
/// replies of usual size.
pub(crate) const LIMITS: Limits = Limits {
    sessions: 131_072,
    window: SESSION_WINDOW,
    replies: 262_144,
    reply_bytes: SESSION_REPLY_BYTES,
    lifetime_ms: 24 * 60 * 60 * 1000,
    idle_ms: 5 * 60 * 1000,
};
