//! Reasons for which the managers refuse a session.

use serde::{Deserialize, Serialize};

/// Value of `reason` in a problem of the kind `session-ended` or `unauthenticated`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum EndReason {
    /// The session was not used for too long.
    Expired,
    /// The managers have no record of the session. They forget expired sessions and those of
    /// deleted accounts, and a restore loses the newer ones.
    Unknown,
    /// The user logged out.
    LoggedOut,
    /// Another session revoked it.
    Revoked,
    /// An operator ended it, or disabled the account.
    EndedByOperator,
    /// The password was changed or reset.
    PasswordChanged,
    /// The user logged in on another device.
    Replaced,
    /// The account has a newer login, password or key. The session's record is gone, so it may
    /// also have been revoked.
    Superseded,
    /// The account was deleted.
    AccountDeleted,
    /// Any other reason, including one that a later version adds.
    #[serde(other)]
    Other,
}

impl EndReason {
    /// Returns `true` if the session may have ended without anybody's decision, so that a client
    /// should try `POST /login/resume`.
    pub fn may_resume(self) -> bool {
        matches!(self, Self::Expired | Self::Unknown)
    }

    /// Returns `true` if the user has continued on another device.
    pub fn is_replaced(self) -> bool {
        matches!(self, Self::Replaced | Self::PasswordChanged | Self::Superseded)
    }
}
