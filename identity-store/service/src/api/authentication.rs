//! Authentication of callers by the tokens of their sessions.

use identity_store::{Account, Command, Session, SessionEnd, SessionOwner};
use telegraph_proto::rest::EndReason;

use crate::api::Api;
use crate::api::error::ApiError;
use crate::api::token::{PresentedToken, TokenHash};
use crate::clock;
use crate::log_target::LOG;

/// Owner of a live session.
#[derive(Debug, Clone)]
pub(crate) struct AuthenticatedUser {
    pub(crate) token_hash: TokenHash,
    pub(crate) owner: SessionOwner,
}

impl Api {
    /// Returns the caller with this token, as far as this manager knows. An unknown token may be
    /// newer than this manager's state, which is then updated once. One that is invented or older
    /// is refused without asking another manager.
    pub(crate) async fn authenticate(
        &self,
        token: Option<PresentedToken>,
    ) -> Result<AuthenticatedUser, ApiError> {
        let token = token.ok_or(ApiError::Unauthenticated)?;
        let (token_hash, log_time) = (token.hash, self.node.log_time());
        let now = log_time.map_or_else(clock::unix_ms, |time| time.now_unix_ms);
        if let Some(owner) = self.reader.session_owner(&token_hash)?
            && now.max(self.reader.log_time_unix_ms()) < owner.expires_unix_ms
        {
            return Ok(AuthenticatedUser { token_hash, owner });
        }
        // Read first, so that the state in which the session is missing is at least as new.
        let (key, log_time) = (self.reader.token_key()?, self.reader.log_time_unix_ms());
        let session = match self.reader.session(&token_hash)? {
            Some(session) => {
                if session.is_live(log_time) {
                    // Boxed because it is large and rare, and every request contains this future.
                    Box::pin(self.confirm_expiry()).await;
                }
                session
            }
            None if key.is_some_and(|key| !token.is_made_since(&key, log_time)) => {
                return Err(ApiError::UnknownSession);
            }
            None => {
                Box::pin(self.barrier()).await?;
                self.reader.session(&token_hash)?.ok_or(ApiError::UnknownSession)?
            }
        };
        let owner = SessionOwner::of(&session, &self.account_of(&session)?);
        Ok(AuthenticatedUser { token_hash, owner })
    }

    /// Returns the caller's session and account, including all acknowledged changes. Fails if the
    /// session has ended by one of them.
    pub(super) async fn recheck(
        &self,
        user: &AuthenticatedUser,
    ) -> Result<(Session, Account), ApiError> {
        self.barrier().await?;
        self.session_and_account(user)
    }

    /// Returns the caller's live session and account, as far as this manager knows.
    pub(super) fn session_and_account(
        &self,
        user: &AuthenticatedUser,
    ) -> Result<(Session, Account), ApiError> {
        let session = self.reader.session(&user.token_hash)?.ok_or(ApiError::UnknownSession)?;
        let account = self.account_of(&session)?;
        Ok((session, account))
    }

    /// Returns the account of a session, which must be live.
    fn account_of(&self, session: &Session) -> Result<Account, ApiError> {
        let account = self.reader.account(&session.account_id)?;
        let deleted =
            || ApiError::SessionEnded("the account was deleted".into(), EndReason::AccountDeleted);
        let account = account.ok_or_else(deleted)?;
        if let Some(end) = session.ended {
            return Err(ended(end, &account));
        }
        if !session.is_live(self.current_log_time_unix_ms()) {
            let when = clock::rfc3339(session.expires_unix_ms);
            return Err(ApiError::SessionEnded(
                format!("it expired at {when}"),
                EndReason::Expired,
            ));
        }
        Ok(account)
    }

    /// Waits for a command without effect, so that the leader's time ends a session for good, and
    /// not this manager's clock. If that fails, the last time known from a leader decides.
    async fn confirm_expiry(&self) {
        // Always rejected, because no leader has term 0.
        let tick = Command::ChangePresence { term: 0, transitions: Vec::new() }.encode();
        if self.node.propose(tick, self.deadline).await.is_err() || self.barrier().await.is_err() {
            tracing::debug!(
                target: LOG, "failed to advance log time; an expired session may still be accepted"
            );
        }
    }

    /// Returns the present log time, or that of the last command until a leader has been heard.
    pub(super) fn current_log_time_unix_ms(&self) -> u64 {
        self.node.log_time().map_or_else(|| self.reader.log_time_unix_ms(), |it| it.now_unix_ms)
    }
}

/// Returns the error for a session that was ended on purpose.
pub(super) fn ended(end: SessionEnd, account: &Account) -> ApiError {
    let reason = match end {
        SessionEnd::LoggedOut => EndReason::LoggedOut,
        SessionEnd::Revoked => EndReason::Revoked,
        SessionEnd::EndedByOperator => EndReason::EndedByOperator,
        SessionEnd::PasswordChanged => EndReason::PasswordChanged,
        SessionEnd::ReplacedByNewerLogin => EndReason::Replaced,
    };
    ApiError::SessionEnded(describe_end(end, account), reason)
}

/// Describes to the user why a session was ended.
fn describe_end(end: SessionEnd, account: &Account) -> String {
    match end {
        SessionEnd::LoggedOut => "you logged out".into(),
        SessionEnd::Revoked => "it was revoked from another session".into(),
        SessionEnd::EndedByOperator => "an operator ended it".into(),
        SessionEnd::PasswordChanged => "the password was changed".into(),
        SessionEnd::ReplacedByNewerLogin => {
            let mut devices = account.devices.iter();
            let newer = devices.find(|device| Some(device.device_id) == account.active_device_id);
            let name = newer.map(|device| device.name.as_str()).filter(|name| !name.is_empty());
            let name = name.map_or_else(String::new, |name| format!(", {name}"));
            format!("it was replaced by a newer login on another device{name}")
        }
    }
}
