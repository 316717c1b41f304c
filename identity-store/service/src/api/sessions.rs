//! User sessions. They begin with a password, are identified by a token, and are invalid as soon as
//! they end.

use std::net::IpAddr;
use std::time::Duration;

use identity_store::{Account, AdminAction, Command, Reply, Session, SessionSelector};
use telegraph_proto::account::{AccountId, DeviceId, Username};
use telegraph_proto::rest::Secret;

use crate::api::addresses::SignedAddress;
use crate::api::authentication::AuthenticatedUser;
use crate::api::error::ApiError;
use crate::api::passwords::Password;
use crate::api::resumption::resumed_id;
use crate::api::token::{self, PresentedToken, RandomnessError};
use crate::api::{Api, unexpected};
use crate::log_target::LOG;

/// Time for which a heartbeat waits for the extension of its session. A command that is on its way
/// to a far leader takes effect all the same, and else the next heartbeat repeats it.
const EXTEND_TIMEOUT: Duration = Duration::from_millis(500);

/// Data of a login.
#[derive(Debug)]
pub(crate) struct Login {
    pub(crate) username: Username,
    pub(crate) password: Password,
    pub(crate) from: IpAddr,
    pub(crate) device: LoginDevice,
    /// Token of the session that the client replaces by itself, if that is the case.
    pub(crate) resumes: Option<PresentedToken>,
}

/// Device of a login.
#[derive(Debug)]
pub(crate) struct LoginDevice {
    pub(crate) id: DeviceId,
    pub(crate) name: String,
    pub(crate) address: Option<SignedAddress>,
    /// Random text of the client. A login that is repeated with it returns the same session.
    pub(crate) key: Option<String>,
}

/// Newly created session.
#[derive(Debug)]
pub(crate) struct NewSession {
    pub(crate) token: Secret,
    pub(crate) session_id: [u8; 16],
    pub(crate) expires_unix_ms: u64,
    pub(crate) account: Account,
}

impl Api {
    /// Creates a session.
    pub(crate) async fn login(&self, request: Login) -> Result<NewSession, ApiError> {
        // A caller who has to wait costs no round among the managers.
        self.check_attempts_left(request.from)?;
        self.barrier().await?;
        request.resumes.map_or(Ok(()), |token| self.check_installation(token))?;
        let account = self.reader.account_by_name(&request.username)?;
        let new_hash = self
            .check_password(&request.username, request.password, account.as_ref(), request.from)
            .await?;
        let account = account.ok_or(ApiError::WrongCredentials)?;
        if account.is_disabled {
            return Err(ApiError::AccountDisabled);
        }
        let mut new = new_token(&account, request.device.id, request.device.key.as_deref())?;
        if let Some(old) = request.resumes {
            // Another device may have logged in while the password was checked.
            self.barrier().await?;
            let successor = token::hash(&new.secret);
            self.check_resumption(&account.account_id, request.device.id, old, successor)?;
            new.session_id = resumed_id(&successor, old.login_unix_ms());
        }
        let (account_id, is_reachable) = (account.account_id, request.device.address.is_some());
        let (new, expires_unix_ms) =
            self.open_session(account, request.device, new, new_hash).await?;
        self.metrics.logins.one("right");
        // The response must include the new sequence number, if there was an address statement.
        self.barrier().await.map_err(|_| ApiError::OutcomeUnknown)?;
        let stored = self.reader.session(&token::hash(&new.secret))?;
        let created_unix_ms = stored.map_or(0, |session| session.created_unix_ms);
        let session = NewSession {
            // Read only now. If there is still no key, every manager that gets one has the session.
            token: token::encode(&new.secret, created_unix_ms, self.reader.token_key()?),
            session_id: new.session_id,
            expires_unix_ms,
            account: self.look_up_id(&account_id)?,
        };
        // The session is open in any case, and the next heartbeat reports a renewal that fails.
        let _ = match is_reachable {
            true => self.presence.renew(account_id),
            // A login alone does not mean that the user can be reached.
            false => self.presence.leave(account_id, session.account.presence_version),
        };
        Ok(session)
    }

    /// Sets the key that marks tokens, unless there is one or some managers are too old for it.
    async fn ensure_token_key(&self) -> Result<(), ApiError> {
        if self.reader.token_key()?.is_some() {
            return Ok(());
        }
        let command = Command::Administer(AdminAction::SetTokenKey(token::random()?));
        match self.propose_expecting_done(&command).await {
            Err(ApiError::Updating) => Ok(()),
            done => done,
        }
    }

    /// Creates a session for a user whose password is right, or finds that of an earlier login with
    /// the same key. Returns its token and its expiry.
    async fn open_session(
        &self,
        account: Account,
        device: LoginDevice,
        mut new: NewToken,
        new_hash: Option<String>,
    ) -> Result<(NewToken, u64), ApiError> {
        if let Some(earlier) = self.reader.session(&token::hash(&new.secret))? {
            if earlier.is_live(self.current_log_time_unix_ms()) {
                return Ok((new, earlier.expires_unix_ms));
            }
            new = new_token(&account, device.id, None)?;
        }
        if let Some(address) = &device.address {
            self.verify_address(&account, device.id, address)?;
        }
        self.ensure_token_key().await?;
        let command = Command::CreateSession {
            account_id: account.account_id,
            credential_version: account.credential_version,
            token_hash: token::hash(&new.secret),
            session_id: new.session_id,
            device_id: device.id,
            device_name: device.name,
            lifetime_ms: self.lifetime_ms(),
            address: device.address.map(|address| address.statement),
            password_hash: new_hash,
        };
        let reply = match self.propose(&command).await {
            Err(ApiError::TooManySessions) => {
                // Users who never log out must not be locked out by their old sessions.
                self.end_oldest(&account).await?;
                self.propose(&command).await?
            }
            reply => reply?,
        };
        let Reply::SessionCreated { expires_unix_ms, ended_sessions } = reply else {
            return Err(unexpected(&reply));
        };
        tracing::debug!(
            target: LOG, account = account.account_id.short(), ended_sessions, "logged in"
        );
        Ok((new, expires_unix_ms))
    }

    /// Extends the caller's session once half of its lifetime has passed, so that a session in use
    /// does not expire. This writes to the log once per half lifetime. After a failure, the next
    /// heartbeat tries again.
    pub(crate) async fn extend_session(&self, user: &AuthenticatedUser) {
        let left_ms = user.owner.expires_unix_ms.saturating_sub(self.current_log_time_unix_ms());
        if left_ms >= self.lifetime_ms() / 2 || self.node.status().leader.is_none() {
            return;
        }
        let command = Command::ExtendSession {
            account_id: user.owner.account_id,
            token_hash: user.token_hash,
            lifetime_ms: self.lifetime_ms(),
        };
        let extended = self.propose_expecting_done(&command);
        match tokio::time::timeout(EXTEND_TIMEOUT, Box::pin(extended)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(target: LOG, %error, "failed to extend a session"),
            Err(_) => tracing::debug!(target: LOG, "timed out extending a session"),
        }
    }

    fn lifetime_ms(&self) -> u64 {
        u64::try_from(self.session_lifetime.as_millis()).unwrap_or(u64::MAX)
    }

    /// Ends the caller's session.
    pub(crate) async fn logout(&self, user: &AuthenticatedUser) -> Result<(), ApiError> {
        let sessions = SessionSelector::Token(user.token_hash);
        self.end_sessions(user, sessions).await?;
        tracing::debug!(target: LOG, account = user.owner.account_id.short(), "logged out");
        Ok(())
    }

    /// Returns the caller's live sessions, oldest first.
    pub(crate) async fn sessions(
        &self,
        user: &AuthenticatedUser,
    ) -> Result<Vec<Session>, ApiError> {
        self.recheck(user).await?;
        self.live_sessions(&user.owner.account_id)
    }

    /// Returns the live sessions of an account, oldest first.
    pub(crate) fn live_sessions(&self, account: &AccountId) -> Result<Vec<Session>, ApiError> {
        let log_time = self.current_log_time_unix_ms();
        let mut sessions = self.reader.sessions_of(account)?;
        sessions.retain(|session| session.is_live(log_time));
        sessions.sort_by_key(|session| (session.created_unix_ms, session.session_id));
        Ok(sessions)
    }

    /// Ends one of the caller's sessions.
    pub(crate) async fn revoke(
        &self,
        user: &AuthenticatedUser,
        session_id: [u8; 16],
    ) -> Result<(), ApiError> {
        let live = self.sessions(user).await?;
        if !live.iter().any(|session| session.session_id == session_id) {
            return Err(ApiError::NotFound("you have no active session with that id"));
        }
        self.end_sessions(user, SessionSelector::Id(session_id)).await
    }

    /// Ends all sessions of the caller except the current one.
    pub(crate) async fn revoke_others(&self, user: &AuthenticatedUser) -> Result<(), ApiError> {
        let (session, _) = self.recheck(user).await?;
        self.end_sessions(user, SessionSelector::AllExcept(session.session_id)).await
    }

    /// Ends the oldest live session of an account, to make room for a newer one.
    async fn end_oldest(&self, account: &Account) -> Result<(), ApiError> {
        self.barrier().await?;
        let account_id = account.account_id;
        // Without one there is room already, because another login was faster.
        let Some(oldest) = self.live_sessions(&account_id)?.into_iter().next() else {
            return Ok(());
        };
        let sessions = SessionSelector::Id(oldest.session_id);
        self.propose_expecting_done(&Command::EndSession { account_id, sessions }).await
    }

    async fn end_sessions(
        &self,
        user: &AuthenticatedUser,
        sessions: SessionSelector,
    ) -> Result<(), ApiError> {
        let account_id = user.owner.account_id;
        self.propose_expecting_done(&Command::EndSession { account_id, sessions }).await
    }
}

/// Token of a new session, and the session's id.
struct NewToken {
    secret: [u8; 32],
    session_id: [u8; 16],
}

/// Returns a random token, or with a key the same one for each login of that device. The password's
/// hash makes it secret from those who know the key.
fn new_token(
    account: &Account,
    device_id: DeviceId,
    key: Option<&str>,
) -> Result<NewToken, RandomnessError> {
    let Some(key) = key else {
        return Ok(NewToken { secret: token::random()?, session_id: token::random()? });
    };
    let secret = account.password_hash.as_str().as_bytes();
    let context: [&[u8]; 3] = [account.account_id.as_bytes(), device_id.as_bytes(), key.as_bytes()];
    let derive = |purpose| token::derive(purpose, &context, secret);
    let mut session_id = [0; 16];
    session_id.iter_mut().zip(derive("session id")).for_each(|(to, from)| *to = from);
    Ok(NewToken { secret: derive("token"), session_id })
}
