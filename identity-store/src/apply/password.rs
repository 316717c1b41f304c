//! Password changes.

use telegraph_proto::identity::{PasswordBody, SealedKeys, SignedStatement, StatementKind};
use telegraph_proto::statement;

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{
    ApplyError, account_of_statement, advance_sequence, check_enabled, check_sealed_keys,
    live_session, parse_password_hash, rejected,
};
use crate::apply::context::Context;
use crate::model::reply::{RejectionReason, Reply};
use crate::model::session::SessionEnd;

/// Replaces the password and the keys sealed under it. Ends every session except the calling one,
/// which a recovery does not have.
pub(super) fn change(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    statement: &SignedStatement,
    hash: &str,
    token_hash: Option<&[u8; 32]>,
    sealed_keys: SealedKeys,
) -> Result<Reply, ApplyError> {
    let now_unix_ms = context.now_unix_ms;
    let password_hash = parse_password_hash(hash)?;
    let mut account = account_of_statement(accounts, statement)?;
    check_enabled(&account)?;
    let account_id = account.account_id;
    let calling =
        token_hash.map(|it| live_session(accounts, &account_id, it, now_unix_ms)).transpose()?;
    let kind = StatementKind::Password;
    let body: PasswordBody =
        statement::verify(statement, context.cluster_id, kind, &account.public_key)?;
    check_sealed_keys(&body.sealed_keys_hash, &sealed_keys)?;
    if calling.is_some() {
        advance_sequence(&mut account, statement)?;
    } else {
        // The credential version prevents a replay. A thief's statements must not outrun the owner.
        account.sequence = account.sequence.max(statement.sequence);
        account.active_device_id = None;
        account.set_offline();
    }
    if body.credential_version != account.credential_version {
        return Err(rejected(
            RejectionReason::StaleCredential,
            "the password was changed meanwhile",
        ));
    }
    if calling.is_some()
        && sealed_keys.by_recovery_code != account.sealed_keys.by_recovery_code
        && accounts.lookup().key_log()?.is_some()
    {
        return Err(rejected(
            RejectionReason::BadStatement,
            "only a recovery replaces the recovery code",
        ));
    }
    account.password_hash = password_hash;
    account.sealed_keys = sealed_keys;
    account.credential_version = account.credential_version.saturating_add(1);
    accounts.put_account(&account)?;
    for mut session in accounts.lookup().sessions_of(&account_id)? {
        if Some(&session.token_hash) != token_hash && session.is_live(now_unix_ms) {
            session.end(SessionEnd::PasswordChanged);
            accounts.put_session(&session)?;
        }
    }
    if let Some(mut calling) = calling {
        calling.credential_version = account.credential_version;
        accounts.put_session(&calling)?;
    }
    Ok(Reply::Done)
}
