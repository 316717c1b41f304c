//! Deletion of an account.

use telegraph_proto::identity::{DeleteBody, SignedStatement, StatementKind};
use telegraph_proto::statement;

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{ApplyError, account_of_statement, advance_sequence, rejected};
use crate::apply::context::Context;
use crate::model::reply::{RejectionReason, Reply};

/// Deletes an account. Its username and its key stay reserved. Once the key log has begun, that is
/// final only for a user who has shown the recovery code.
pub(super) fn delete(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    statement: &SignedStatement,
    has_code: bool,
) -> Result<Reply, ApplyError> {
    let mut account = account_of_statement(accounts, statement)?;
    let kind = StatementKind::Delete;
    let body: DeleteBody =
        statement::verify(statement, context.cluster_id, kind, &account.public_key)?;
    if body.username != account.username.as_str() {
        return Err(rejected(
            RejectionReason::BadStatement,
            "the statement names another username",
        ));
    }
    advance_sequence(&mut account, statement)?;
    match has_code || accounts.lookup().key_log()?.is_none() {
        true => accounts.erase(&account, context.now_unix_ms)?,
        false => accounts.delete_recoverably(account, context.now_unix_ms)?,
    }
    Ok(Reply::Done)
}
