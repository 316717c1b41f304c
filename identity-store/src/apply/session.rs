//! Sessions: login, logout, revocation and extension.

use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::identity::SignedStatement;

use crate::apply::account_writer::AccountWriter;
use crate::apply::address;
use crate::apply::checks::{
    ApplyError, check_enabled, check_lifetime, existing_account, live_session, parse_password_hash,
    rejected,
};
use crate::apply::context::Context;
use crate::model::account::Account;
use crate::model::command::SessionSelector;
use crate::model::reply::{RejectionReason, Reply};
use crate::model::session::{MAX_LIVE_SESSIONS, MAX_STORED_SESSIONS, Session, SessionEnd};

/// Fields of [`Command::CreateSession`](crate::model::command::Command::CreateSession).
pub(super) struct Login {
    pub(super) account_id: AccountId,
    pub(super) credential_version: u64,
    pub(super) token_hash: [u8; 32],
    pub(super) session_id: [u8; 16],
    pub(super) device_id: DeviceId,
    pub(super) device_name: String,
    pub(super) lifetime_ms: u64,
    pub(super) address: Option<SignedStatement>,
    pub(super) password_hash: Option<String>,
}

/// Creates a session. The newest login wins: live sessions of other devices end, with that reason.
pub(super) fn create(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    login: Login,
) -> Result<Reply, ApplyError> {
    let now_unix_ms = context.now_unix_ms;
    check_lifetime(login.lifetime_ms, "a session")?;
    let mut account = existing_account(accounts, &login.account_id)?;
    check_enabled(&account)?;
    if let Some(reply) = repeated_login(accounts, &login, now_unix_ms)? {
        return Ok(reply);
    }
    if login.credential_version != account.credential_version {
        return Err(rejected(
            RejectionReason::StaleCredential,
            "the password was changed meanwhile",
        ));
    }
    if let Some(better) = &login.password_hash {
        account.password_hash = parse_password_hash(better)?;
    }
    match login.address {
        Some(statement) => address::accept(context, &mut account, statement, login.device_id)?,
        None => account.drop_address_of_other_device(login.device_id),
    }
    let mut sessions = accounts.lookup().sessions_of(&account.account_id)?;
    let ended_sessions = end_other_devices(accounts, &mut sessions, login.device_id, now_unix_ms)?;
    remove_ended_sessions(accounts, sessions, now_unix_ms)?;
    let expires_unix_ms = now_unix_ms.saturating_add(login.lifetime_ms);
    account.active_device_id = Some(login.device_id);
    account.add_device(login.device_id, &login.device_name, now_unix_ms);
    accounts.put_online(account, now_unix_ms)?;
    accounts.put_session(&Session {
        session_id: login.session_id,
        token_hash: login.token_hash,
        account_id: login.account_id,
        device_id: login.device_id,
        device_name: login.device_name,
        credential_version: login.credential_version,
        created_unix_ms: now_unix_ms,
        expires_unix_ms,
        ended: None,
    })?;
    Ok(Reply::SessionCreated { expires_unix_ms, ended_sessions })
}

/// Returns the reply of an identical login that was applied before, if its session is still live.
/// Token and session id are random, so any other reuse of them is an error of the proposer.
fn repeated_login(
    accounts: &AccountWriter<'_>,
    login: &Login,
    now_unix_ms: u64,
) -> Result<Option<Reply>, ApplyError> {
    let lookup = accounts.lookup();
    let by_token = lookup.session(&login.token_hash)?;
    let by_name = lookup.session_by_id(&login.account_id, &login.session_id)?;
    match (by_token, by_name) {
        (None, None) => Ok(None),
        (Some(known), Some(named)) if known == named && known.is_live(now_unix_ms) => {
            let expires_unix_ms = known.expires_unix_ms;
            Ok(Some(Reply::SessionCreated { expires_unix_ms, ended_sessions: 0 }))
        }
        _ => {
            Err(rejected(RejectionReason::Malformed, "the session's token or name was used before"))
        }
    }
}

fn end_other_devices(
    accounts: &mut AccountWriter<'_>,
    sessions: &mut [Session],
    device_id: DeviceId,
    now_unix_ms: u64,
) -> Result<u32, ApplyError> {
    let mut ended: u32 = 0;
    for session in sessions {
        if session.device_id != device_id && session.is_live(now_unix_ms) {
            session.end(SessionEnd::ReplacedByNewerLogin);
            accounts.put_session(session)?;
            ended = ended.saturating_add(1);
        }
    }
    Ok(ended)
}

/// Deletes the oldest ended sessions of an account until there is room for another one.
fn remove_ended_sessions(
    accounts: &mut AccountWriter<'_>,
    sessions: Vec<Session>,
    now_unix_ms: u64,
) -> Result<(), ApplyError> {
    let surplus = (sessions.len() + 1).saturating_sub(MAX_STORED_SESSIONS);
    let (live, mut over): (Vec<_>, Vec<_>) =
        sessions.into_iter().partition(|session| session.is_live(now_unix_ms));
    if live.len() >= MAX_LIVE_SESSIONS {
        return Err(rejected(RejectionReason::TooManySessions, "the account has 32 live sessions"));
    }
    assert!(surplus <= over.len(), "sessions of an account are bounded");
    over.sort_by_key(|session| (session.created_unix_ms, session.session_id));
    for session in over.iter().take(surplus) {
        accounts.remove_session(session)?;
    }
    Ok(())
}

/// Extends a live session. Never shortens its lifetime.
pub(super) fn extend(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    account_id: &AccountId,
    token_hash: &[u8; 32],
    lifetime_ms: u64,
) -> Result<Reply, ApplyError> {
    check_lifetime(lifetime_ms, "a session")?;
    let mut session = live_session(accounts, account_id, token_hash, context.now_unix_ms)?;
    let expires_unix_ms = context.now_unix_ms.saturating_add(lifetime_ms);
    if expires_unix_ms > session.expires_unix_ms {
        // The expiry index must be updated as well.
        accounts.remove_session(&session)?;
        session.expires_unix_ms = expires_unix_ms;
        accounts.put_session(&session)?;
    }
    Ok(Reply::Done)
}

/// Ends sessions. Ending a session again is not an error, so a logout can be repeated.
pub(super) fn end(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    account_id: &AccountId,
    selector: SessionSelector,
) -> Result<Reply, ApplyError> {
    let account = existing_account(accounts, account_id)?;
    let lookup = accounts.lookup();
    let unknown = || rejected(RejectionReason::UnknownSession, "the account has no such session");
    let (ending, reason) = match selector {
        SessionSelector::Token(token_hash) => {
            let session = lookup.session(&token_hash)?;
            let session = session.filter(|session| session.account_id == *account_id);
            (vec![session.ok_or_else(unknown)?], SessionEnd::LoggedOut)
        }
        SessionSelector::Id(session_id) => {
            let session = lookup.session_by_id(account_id, &session_id)?;
            (vec![session.ok_or_else(unknown)?], SessionEnd::Revoked)
        }
        SessionSelector::AllExcept(session_id) => {
            // A session that is not live must not end the others.
            let caller = lookup.session_by_id(account_id, &session_id)?.ok_or_else(unknown)?;
            if !caller.is_live(context.now_unix_ms) {
                return Err(unknown());
            }
            let mut others = lookup.sessions_of(account_id)?;
            others.retain(|session| session.session_id != session_id);
            (others, SessionEnd::Revoked)
        }
    };
    for mut session in ending {
        if session.is_live(context.now_unix_ms) {
            session.end(reason);
            accounts.put_session(&session)?;
        }
    }
    set_offline_without_sessions(context, accounts, account)?;
    Ok(Reply::Done)
}

/// Sets an account without live sessions offline.
fn set_offline_without_sessions(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    mut account: Account,
) -> Result<(), ApplyError> {
    let sessions = accounts.lookup().sessions_of(&account.account_id)?;
    let has_live_session = sessions.iter().any(|session| session.is_live(context.now_unix_ms));
    if !has_live_session && account.active_device_id.is_some() {
        account.active_device_id = None;
        account.set_offline();
        accounts.put_account(&account)?;
    }
    Ok(())
}
