//! The rules: the effect of each command, and the conditions under which it is refused.
//!
//! They are deterministic: the outcome depends on the state and the entry alone. They use no clock
//! but the entry's, no random numbers, and no iteration order of hash maps. The grouping of entries
//! into batches makes no difference.

pub(crate) mod account_writer;
mod address;
mod administration;
mod checks;
mod context;
mod delete;
mod password;
mod presence;
mod register;
mod session;
mod trust;

use raft_core::state_machine::Entry;

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{ApplyError, rejected};
use crate::apply::context::Context;
use crate::apply::session::Login;
use crate::error::StoreError;
use crate::model::command::{COMMAND_VERSION, Command};
use crate::model::reply::{RejectionReason, Reply};
use crate::model::trust_command::TrustCommand;
use crate::tables::lookup::Clock;

/// Number of expired sessions that each command deletes. A command creates at most one session, so
/// expired sessions cannot accumulate, and deleting this many takes negligible time.
const EXPIRED_PER_COMMAND: usize = 16;

/// Applies one entry to `accounts`, and accepts its changes there.
///
/// A refused command changes nothing but the clock. Fails when the state cannot be read, and when
/// the entry is of a later version of this program.
pub(crate) fn apply(
    entry: &Entry,
    cluster_id: &[u8; 16],
    accounts: &mut AccountWriter<'_>,
) -> Result<Reply, StoreError> {
    if entry.version > COMMAND_VERSION {
        return Err(StoreError::NewerCommand { found: entry.version, known: COMMAND_VERSION });
    }
    accounts.set_clock(Clock { position: entry.position, time_unix_ms: entry.time_unix_ms });
    accounts.remove_expired_sessions(entry.time_unix_ms, EXPIRED_PER_COMMAND)?;
    accounts.erase_overdue(entry.time_unix_ms, EXPIRED_PER_COMMAND)?;
    accounts.accept();
    let context =
        Context { term: entry.position.term, now_unix_ms: entry.time_unix_ms, cluster_id };
    let newer = (entry.version >= TrustCommand::VERSION).then_some(&entry.payload[..]);
    let outcome = match newer.and_then(TrustCommand::decode) {
        Some(command) => trust::execute(command, context, accounts),
        None => Command::decode(&entry.payload)
            .map_err(ApplyError::from)
            .and_then(|command| execute(command, context, accounts)),
    };
    match outcome {
        Ok(reply) => {
            accounts.accept();
            Ok(reply)
        }
        Err(ApplyError::Rejected(rejection)) => {
            accounts.discard();
            Ok(Reply::Rejected(rejection))
        }
        Err(ApplyError::Store(error)) => Err(error),
    }
}

fn execute(
    command: Command,
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
) -> Result<Reply, ApplyError> {
    match command {
        Command::Register { statement, password_hash, device_id, sealed_keys, invitation_hash } => {
            let hash = &password_hash;
            let reply =
                register::register(context, accounts, statement, hash, device_id, sealed_keys)?;
            if let (Reply::Registered { repeated: false, .. }, Some(hash)) =
                (&reply, invitation_hash)
            {
                administration::take_invitation(context, accounts, &hash)?;
            }
            Ok(reply)
        }
        Command::CreateSession {
            account_id,
            credential_version,
            token_hash,
            session_id,
            device_id,
            device_name,
            lifetime_ms,
            address,
            password_hash,
        } => {
            let login = Login {
                account_id,
                credential_version,
                token_hash,
                session_id,
                device_id,
                device_name,
                lifetime_ms,
                address,
                password_hash,
            };
            session::create(context, accounts, login)
        }
        Command::EndSession { account_id, sessions } => {
            session::end(context, accounts, &account_id, sessions)
        }
        Command::ChangeAddress { statement, token_hash } => {
            address::change(context, accounts, statement, &token_hash)
        }
        Command::ChangePresence { term, transitions } => {
            presence::change(context, accounts, term, &transitions)
        }
        Command::ChangePassword { statement, password_hash, token_hash, sealed_keys } => {
            let (hash, token) = (&password_hash, Some(&token_hash));
            password::change(context, accounts, &statement, hash, token, sealed_keys)
        }
        Command::ResetPassword { .. } if accounts.lookup().key_log()?.is_some() => {
            Err(rejected(RejectionReason::BadStatement, "a recovery needs the proof of its code"))
        }
        Command::ResetPassword { statement, password_hash, sealed_keys } => {
            password::change(context, accounts, &statement, &password_hash, None, sealed_keys)
        }
        Command::Administer(action) => administration::administer(context, accounts, action),
        Command::DeleteAccount { statement } => {
            delete::delete(context, accounts, &statement, false)
        }
        Command::ExtendSession { account_id, token_hash, lifetime_ms } => {
            session::extend(context, accounts, &account_id, &token_hash, lifetime_ms)
        }
    }
}

#[cfg(test)]
mod tests;
