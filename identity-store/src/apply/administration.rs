//! Decisions of operators and managers. No user signs them, and none changes a key or an address.

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{ApplyError, check_lifetime, existing_account, rejected};
use crate::apply::context::Context;
use crate::model::account::Account;
use crate::model::command::AdminAction;
use crate::model::reply::{RejectionReason, Reply};
use crate::model::session::SessionEnd;

/// Maximum number of open invitations.
const MAX_INVITATIONS: usize = 10_000;

pub(super) fn administer(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    action: AdminAction,
) -> Result<Reply, ApplyError> {
    let now_unix_ms = context.now_unix_ms;
    match action {
        AdminAction::Disable(id) => {
            let account = Account { is_disabled: true, ..existing_account(accounts, &id)? };
            end_sessions(accounts, account)?;
        }
        AdminAction::Enable(id) => {
            accounts
                .put_account(&Account { is_disabled: false, ..existing_account(accounts, &id)? })?;
        }
        AdminAction::EndSessions(id) => end_sessions(accounts, existing_account(accounts, &id)?)?,
        AdminAction::Delete(id) => {
            accounts.erase(&existing_account(accounts, &id)?, now_unix_ms)?
        }
        AdminAction::Invite { code_hash, lifetime_ms } => {
            check_lifetime(lifetime_ms, "an invitation")?;
            if accounts.remove_expired_invitations(now_unix_ms)? >= MAX_INVITATIONS {
                return Err(rejected(RejectionReason::Malformed, "10,000 invitations are open"));
            }
            accounts.put_invitation(&code_hash, now_unix_ms.saturating_add(lifetime_ms));
        }
        AdminAction::RevokeInvitation(code_hash) => take_invitation(context, accounts, &code_hash)?,
        AdminAction::SetTokenKey(key) => {
            accounts.put_token_key(accounts.lookup().token_key()?.unwrap_or(key))
        }
    }
    Ok(Reply::Done)
}

/// Removes an invitation, which must be open.
pub(super) fn take_invitation(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    code_hash: &[u8; 32],
) -> Result<(), ApplyError> {
    if !accounts.lookup().has_invitation(code_hash, context.now_unix_ms)? {
        return Err(rejected(RejectionReason::UnknownInvitation, "there is no such invitation"));
    }
    accounts.remove_invitation(code_hash);
    Ok(())
}

fn end_sessions(accounts: &mut AccountWriter<'_>, mut account: Account) -> Result<(), ApplyError> {
    for mut session in accounts.lookup().sessions_of(&account.account_id)? {
        session.end(SessionEnd::EndedByOperator);
        accounts.put_session(&session)?;
    }
    account.active_device_id = None;
    account.set_offline();
    Ok(accounts.put_account(&account)?)
}
