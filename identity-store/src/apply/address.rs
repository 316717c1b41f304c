//! Changes the addresses of an account.

use std::net::SocketAddr;

use telegraph_proto::account::DeviceId;
use telegraph_proto::identity::{AddressBody, SignedStatement, StatementKind};
use telegraph_proto::statement;

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{
    ApplyError, account_of_statement, advance_sequence, live_session, rejected,
};
use crate::apply::context::Context;
use crate::model::account::{Account, MAX_ADDRESSES};
use crate::model::reply::{RejectionReason, Reply};

/// Announces an address. This proves the user's presence: the account comes online.
pub(super) fn change(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    statement: SignedStatement,
    token_hash: &[u8; 32],
) -> Result<Reply, ApplyError> {
    let now_unix_ms = context.now_unix_ms;
    let mut account = account_of_statement(accounts, &statement)?;
    let session = live_session(accounts, &account.account_id, token_hash, now_unix_ms)?;
    accept(context, &mut account, statement, session.device_id)?;
    accounts.put_online(account, now_unix_ms)?;
    Ok(Reply::Done)
}

/// Verifies an address statement of that device and stores it in the account.
pub(super) fn accept(
    context: Context<'_>,
    account: &mut Account,
    statement: SignedStatement,
    device_id: DeviceId,
) -> Result<(), ApplyError> {
    let kind = StatementKind::Address;
    let body: AddressBody =
        statement::verify(&statement, context.cluster_id, kind, &account.public_key)?;
    let bad = |detail| rejected(RejectionReason::BadStatement, detail);
    if body.device_id != device_id.as_bytes() {
        return Err(bad("the address is of another device than the session's"));
    }
    if body.addresses.len() > MAX_ADDRESSES {
        return Err(bad("an account has at most 8 addresses"));
    }
    let is_address = |text: &String| text.parse::<SocketAddr>().is_ok();
    if !body.addresses.iter().all(is_address) {
        return Err(bad("an address is ip:port"));
    }
    advance_sequence(account, &statement)?;
    account.address = Some(statement);
    Ok(())
}
