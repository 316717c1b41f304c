//! Errors of actions, grouped by what the caller can do about them. Independent of HTTP.

use std::time::Duration;

use identity_store::{Rejection, RejectionReason, StoreError};
use raft_core::error::{ProposeError, ReadError};
use telegraph_proto::account::AccountError;
use telegraph_proto::rest::EndReason;
use telegraph_proto::statement::StatementError;

use crate::api::passwords::{HashError, PasswordError};
use crate::api::token::RandomnessError;
use crate::presence::handle::Undeliverable;

/// Error of an action.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApiError {
    /// Part of the request is malformed.
    #[error("{0}")]
    Malformed(String),
    /// The signed statement is invalid, or does not match the request.
    #[error("{0}")]
    BadStatement(String),
    /// The password is wrong or the user is unknown. The message does not reveal which.
    #[error("the username or the password is wrong: check both and try again")]
    WrongCredentials,
    /// The request contains no session token.
    #[error("this needs the token of a session: log in first")]
    Unauthenticated,
    /// The session token is unknown. Expired sessions are deleted after some time.
    #[error("the session has expired, or its account was deleted: log in again")]
    UnknownSession,
    /// The session has ended. Released clients match the text, so it must not change.
    #[error("the session is over, {0}: log in again")]
    SessionEnded(String, EndReason),
    /// The resource belongs to another user, or registration is closed.
    #[error("{0}")]
    Forbidden(&'static str),
    /// An operator has disabled the account.
    #[error("an operator has disabled this account: ask them to enable it")]
    AccountDisabled,
    /// Registration is by invitation, and the request has no valid one.
    #[error(
        "registration is by invitation, and this one is missing, used, revoked or expired: ask \
         the operator for a new invitation"
    )]
    InvitationNeeded,
    /// No user has this name or account id.
    #[error("nobody has that name here: check the spelling of the username")]
    UnknownUser,
    /// Another user has this name.
    #[error("the username is taken: choose another")]
    UsernameTaken,
    /// The name belonged to an account that was deleted. It is not given out again.
    #[error(
        "the username belonged to an account that was deleted; it is not given out again, so \
         choose another"
    )]
    UsernameRetired,
    /// The key belongs, or belonged, to another username.
    #[error("this key belongs to another account already: use a new identity key")]
    KeyInUse,
    /// The sequence number of the statement is not above the last one.
    #[error(
        "the statement's sequence number is not above the last one, so the request is refused: \
         sign it again with a higher number"
    )]
    StaleSequence,
    /// The password was changed meanwhile.
    #[error("the password was changed meanwhile; log in with the new one")]
    StaleCredential,
    /// The account has the maximum number of sessions.
    #[error("too many sessions: end one first")]
    TooManySessions,
    /// The caller made too many attempts.
    #[error("too many attempts; try again in {} s", wait.as_secs().max(1))]
    TooManyAttempts {
        /// Time until the next attempt is possible.
        wait: Duration,
    },
    /// The caller has no such resource.
    #[error("{0}")]
    NotFound(&'static str),
    /// There was no leader in time; nothing was done.
    #[error("the servers have no leader just now; nothing was done, try again")]
    NoLeader,
    /// A session that is to be resumed was opened before the managers lost all their data. Clients
    /// recognise the first clause.
    #[error(
        "the server was set up anew, and has none of its former accounts; you are back once its \
         operator has restored a backup"
    )]
    OtherInstallation,
    /// The action may have been carried out, or may still be.
    #[error(
        "no answer in time: the request timed out, but may still take effect; check before trying \
         again"
    )]
    OutcomeUnknown,
    /// The manager is overloaded; nothing was done.
    #[error("the server is overloaded; nothing was done, try again")]
    Overloaded,
    /// The managers' disks are nearly full; nothing was done.
    #[error("the servers are low on disk space; nothing was done, try again later")]
    LowDisk,
    /// Some managers do not support this command yet; nothing was done.
    #[error(
        "the servers are being updated to a version that can do this; nothing was done, try again \
         after the update"
    )]
    Updating,
    /// The key log has not begun, or lacks older accounts; nothing was done.
    #[error(
        "the server is still adding its accounts to the key log; nothing was done, so try again \
         in a few minutes"
    )]
    Unfinished,
    /// The view is closed or has failed, and the manager is about to stop. Of all actions, only a
    /// login reads the view after its change, and a login may be repeated.
    #[error("the server failed to read its account database; try again later")]
    Unreadable(#[source] StoreError),
    /// Internal error. The source is logged, but not sent to the caller.
    #[error("internal error on the server: the request may have taken effect; tell its operator")]
    Internal(#[source] Box<dyn std::error::Error + Send + Sync>),
}

impl ApiError {
    /// Wraps an internal error.
    pub(crate) fn internal(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Internal(source.into())
    }
}

impl From<ProposeError> for ApiError {
    fn from(error: ProposeError) -> Self {
        match error {
            error if error.may_have_happened() => Self::OutcomeUnknown,
            ProposeError::Overloaded => Self::Overloaded,
            ProposeError::LowDisk => Self::LowDisk,
            ProposeError::VersionNotReadable { .. } => Self::Updating,
            ProposeError::TooLarge { .. } => Self::Malformed(error.to_string()),
            // Not proposed. The next leader, or another manager, can accept it.
            ProposeError::NotLeader { .. }
            | ProposeError::NoLeader { .. }
            | ProposeError::Stopped { proposed: false, .. } => Self::NoLeader,
            // Managers do not propose in Raft client sessions, and unknown outcomes are handled
            // above.
            _ => Self::internal(error),
        }
    }
}

impl From<ReadError> for ApiError {
    fn from(_: ReadError) -> Self {
        // A read has no effects, so a failed one has no unknown outcome.
        Self::NoLeader
    }
}

impl From<Undeliverable> for ApiError {
    fn from(why: Undeliverable) -> Self {
        match why {
            Undeliverable::CutOff => Self::NoLeader,
            Undeliverable::InboxFull => Self::Overloaded,
        }
    }
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        Self::Unreadable(error)
    }
}

impl From<StatementError> for ApiError {
    fn from(error: StatementError) -> Self {
        Self::BadStatement(error.to_string())
    }
}

impl From<AccountError> for ApiError {
    fn from(error: AccountError) -> Self {
        Self::Malformed(error.to_string())
    }
}

impl From<PasswordError> for ApiError {
    fn from(error: PasswordError) -> Self {
        Self::Malformed(error.to_string())
    }
}

impl From<HashError> for ApiError {
    fn from(error: HashError) -> Self {
        match error {
            HashError::Overloaded(_) => Self::Overloaded,
            HashError::Bcrypt(_) | HashError::Thread => Self::internal(error),
        }
    }
}

impl From<RandomnessError> for ApiError {
    fn from(error: RandomnessError) -> Self {
        Self::internal(error)
    }
}

impl From<Rejection> for ApiError {
    fn from(rejection: Rejection) -> Self {
        match rejection.reason {
            RejectionReason::UsernameTaken => Self::UsernameTaken,
            RejectionReason::UsernameRetired => Self::UsernameRetired,
            RejectionReason::KeyInUse => Self::KeyInUse,
            RejectionReason::UnknownAccount => Self::UnknownUser,
            RejectionReason::StaleCredential => Self::StaleCredential,
            RejectionReason::UnknownSession => Self::UnknownSession,
            RejectionReason::StaleSequence => Self::StaleSequence,
            RejectionReason::BadStatement => Self::BadStatement(rejection.detail),
            RejectionReason::TooManySessions => Self::TooManySessions,
            RejectionReason::Malformed => Self::Malformed(rejection.detail),
            RejectionReason::AccountDisabled => Self::AccountDisabled,
            RejectionReason::UnknownInvitation => Self::InvitationNeeded,
            RejectionReason::StaleTerm => Self::NoLeader,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core::error::StopReason;

    fn kind(error: ProposeError) -> String {
        format!("{:?}", ApiError::from(error))
    }

    #[test]
    fn what_was_not_proposed_says_so_and_why_and_what_may_have_been_does_not() {
        assert_eq!(kind(ProposeError::LowDisk), "LowDisk");
        assert_eq!(kind(ProposeError::Overloaded), "Overloaded");
        assert_eq!(kind(ProposeError::VersionNotReadable { version: 2, by: vec![3] }), "Updating");
        assert_eq!(kind(ProposeError::NoLeader { detail: String::new() }), "NoLeader");
        assert_eq!(kind(ProposeError::NotLeader { leader: None }), "NoLeader");
        let stopped = |proposed| ProposeError::Stopped { reason: StopReason::Shutdown, proposed };
        assert_eq!(kind(stopped(false)), "NoLeader");
        assert_eq!(kind(stopped(true)), "OutcomeUnknown");
        assert_eq!(kind(ProposeError::Timeout { detail: String::new() }), "OutcomeUnknown");
        assert_eq!(kind(ProposeError::ReplyForgotten), "OutcomeUnknown");
    }
}
