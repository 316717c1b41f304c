//! Early exits from a command, and the checks that several commands share.

use telegraph_proto::account::AccountId;
use telegraph_proto::identity::{SealedKeys, SignedStatement};
use telegraph_proto::statement::{StatementError, sealed_keys_hash};

use crate::apply::account_writer::AccountWriter;
use crate::error::StoreError;
use crate::model::account::Account;
use crate::model::command::MalformedCommand;
use crate::model::password_hash::PasswordHash;
use crate::model::reply::{Rejection, RejectionReason};
use crate::model::session::Session;
use crate::tables::record::are_sealed_keys;

/// Reason why a command was not applied.
#[derive(Debug)]
pub(super) enum ApplyError {
    /// Refused by the rules. The proposer gets a reply.
    Rejected(Rejection),
    /// The state cannot be read. This replica must stop.
    Store(StoreError),
}

/// Creates a refusal with this reason.
pub(super) fn rejected(reason: RejectionReason, detail: &str) -> ApplyError {
    ApplyError::Rejected(Rejection::new(reason, detail))
}

impl From<StoreError> for ApplyError {
    fn from(error: StoreError) -> ApplyError {
        ApplyError::Store(error)
    }
}

impl From<MalformedCommand> for ApplyError {
    fn from(error: MalformedCommand) -> ApplyError {
        ApplyError::Rejected(error.into())
    }
}

impl From<StatementError> for ApplyError {
    fn from(error: StatementError) -> ApplyError {
        ApplyError::Rejected(Rejection::new(RejectionReason::BadStatement, error.stable_text()))
    }
}

/// Returns the account with that id, if it was not deleted.
pub(super) fn existing_account(
    accounts: &AccountWriter<'_>,
    id: &AccountId,
) -> Result<Account, ApplyError> {
    let account = accounts.lookup().account(id)?;
    account.ok_or_else(|| rejected(RejectionReason::UnknownAccount, "there is no such account"))
}

/// Returns the account that a statement names. The caller must still verify the signature.
pub(super) fn account_of_statement(
    accounts: &AccountWriter<'_>,
    statement: &SignedStatement,
) -> Result<Account, ApplyError> {
    let id = AccountId::from_slice(&statement.account_id)
        .map_err(|_| rejected(RejectionReason::BadStatement, "an account id has 32 bytes"))?;
    existing_account(accounts, &id)
}

/// Returns the live session of a token, if it belongs to that account.
pub(super) fn live_session(
    accounts: &AccountWriter<'_>,
    account: &AccountId,
    token_hash: &[u8; 32],
    now_unix_ms: u64,
) -> Result<Session, ApplyError> {
    let session = accounts.lookup().session(token_hash)?;
    let session = session.filter(|session| session.account_id == *account);
    let session = session.filter(|session| session.is_live(now_unix_ms));
    session
        .ok_or_else(|| rejected(RejectionReason::UnknownSession, "there is no such live session"))
}

/// Stores the sequence number of a verified statement, which must be above the last one.
pub(super) fn advance_sequence(
    account: &mut Account,
    statement: &SignedStatement,
) -> Result<(), ApplyError> {
    if statement.sequence <= account.sequence {
        return Err(stale_sequence());
    }
    account.sequence = statement.sequence;
    Ok(())
}

pub(super) fn stale_sequence() -> ApplyError {
    rejected(RejectionReason::StaleSequence, "the statement's sequence is not above the last one")
}

/// Checks sealed keys that came with a verified statement against their signed hash.
pub(super) fn check_sealed_keys(signed_hash: &[u8], keys: &SealedKeys) -> Result<(), ApplyError> {
    if !are_sealed_keys(keys) {
        return Err(rejected(
            RejectionReason::BadStatement,
            "a sealed key has at most 1,024 bytes",
        ));
    }
    if signed_hash != sealed_keys_hash(keys) {
        return Err(rejected(
            RejectionReason::BadStatement,
            "the sealed keys are not those that were signed",
        ));
    }
    Ok(())
}

/// Parses a password hash; only bcrypt is accepted.
pub(super) fn parse_password_hash(text: &str) -> Result<PasswordHash, ApplyError> {
    PasswordHash::parse(text)
        .ok_or_else(|| rejected(RejectionReason::Malformed, "the password's hash is not bcrypt's"))
}

pub(super) fn check_enabled(account: &Account) -> Result<(), ApplyError> {
    match account.is_disabled {
        true => Err(rejected(RejectionReason::AccountDisabled, "the account is disabled")),
        false => Ok(()),
    }
}

/// Checks that the lifetime of `what` is from 1 second to 400 days.
pub(super) fn check_lifetime(lifetime_ms: u64, what: &str) -> Result<(), ApplyError> {
    if (1_000..=400 * 24 * 60 * 60 * 1_000).contains(&lifetime_ms) {
        return Ok(());
    }
    Err(rejected(RejectionReason::Malformed, &format!("{what} lives from 1 second to 400 days")))
}
