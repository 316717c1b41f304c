//! Leaf: sessions.

use telegraph_proto::account::{AccountId, DeviceId};

/// Maximum number of live sessions of an account.
pub(crate) const MAX_LIVE_SESSIONS: usize = 32;
/// Maximum number of stored sessions of an account, including ended ones. A new session replaces
/// the oldest ended one.
pub(crate) const MAX_STORED_SESSIONS: usize = 64;

/// A login, identified by the hash of its token.
///
/// - The token itself is not stored and cannot be recovered from the hash.
/// - The session is live from `created_unix_ms` until it is ended, or log time reaches
///   `expires_unix_ms`.
/// - Once ended, a session stays ended, with its first reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    /// Public identifier of the session. Does not grant access.
    pub session_id: [u8; 16],
    /// SHA-256 of the token.
    pub token_hash: [u8; 32],
    /// Owner of the session.
    pub account_id: AccountId,
    /// Device that logged in.
    pub device_id: DeviceId,
    /// Name that the user gave the device; at most 64 bytes without control characters.
    pub device_name: String,
    /// Version of the password that was used to log in.
    pub credential_version: u64,
    /// Log time of the login, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// Log time from which the session is no longer valid, in milliseconds since 1970.
    pub expires_unix_ms: u64,
    /// Reason of an early end. The session is kept until it expires, so that the reason can be
    /// reported.
    pub ended: Option<SessionEnd>,
}

impl Session {
    /// Returns `true` if the session is valid at that log time, in milliseconds since 1970.
    pub fn is_live(&self, now_unix_ms: u64) -> bool {
        self.ended.is_none() && now_unix_ms < self.expires_unix_ms
    }

    /// Ends the session. Keeps the first reason if it has ended before.
    pub(crate) fn end(&mut self, reason: SessionEnd) {
        self.ended.get_or_insert(reason);
    }
}

/// Reason why a session ended before it expired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionEnd {
    /// The session logged out.
    LoggedOut,
    /// Another session revoked it.
    Revoked,
    /// The user logged in on another device.
    ReplacedByNewerLogin,
    /// The user changed the password.
    PasswordChanged,
    /// An operator ended it, or disabled the account.
    EndedByOperator,
}
