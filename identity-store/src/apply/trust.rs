//! Commands of version 5. The recovery code outranks the password and the key that it opens.

use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::handover::{Handover, MAX_HANDOVERS};
use telegraph_proto::identity::{ChangeKey, SignedStatement};
use telegraph_proto::verifier;

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{ApplyError, account_of_statement, check_enabled, rejected};
use crate::apply::context::Context;
use crate::apply::{delete, password, register};
use crate::model::account::Account;
use crate::model::reply::RejectionReason::{BadStatement, Malformed};
use crate::model::reply::Reply;
use crate::model::trust_command::TrustCommand;

/// Maximum size of a stored roster, in bytes.
const MAX_ROSTER: usize = 24 << 10;

pub(super) fn execute(
    command: TrustCommand,
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
) -> Result<Reply, ApplyError> {
    match (command, accounts.lookup().key_log()?.map(|it| it.is_filled)) {
        (TrustCommand::FillKeyLog, _) => {
            accounts.fill_key_log(context.cluster_id)?;
            Ok(Reply::Done)
        }
        (TrustCommand::SetRoster(roster), Some(true)) => {
            if roster.len() > MAX_ROSTER {
                return Err(rejected(Malformed, "a roster has at most 24 KiB"));
            }
            accounts.put_roster(roster);
            Ok(Reply::Done)
        }
        (TrustCommand::Recover(command), Some(_)) => {
            let reset = present(command.reset)?;
            let (statement, keys) = (present(reset.statement)?, present(reset.sealed_keys)?);
            proven(context, accounts, &statement, &command.proof)?;
            password::change(context, accounts, &statement, &reset.password_hash, None, keys)
        }
        (TrustCommand::Erase(command), Some(_)) => {
            let statement = present(command.statement)?;
            proven(context, accounts, &statement, &command.proof)?;
            delete::delete(context, accounts, &statement, true)
        }
        (TrustCommand::ChangeKey(command), Some(true)) => change_key(context, accounts, *command),
        _ => Err(rejected(Malformed, "the upgrade is not finished")),
    }
}

fn change_key(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    command: ChangeKey,
) -> Result<Reply, ApplyError> {
    let (signed, new) = (present(command.handover)?, present(command.register)?);
    let old = proven(context, accounts, &signed, &command.proof)?;
    check_enabled(&old)?;
    let handover = Handover::verify(&signed, context.cluster_id)?;
    let (name, successor) = (old.username.clone(), handover.new_key.account_id());
    let mut handovers = accounts.lookup().handovers(&old.account_id)?;
    if handovers.statements.len() >= MAX_HANDOVERS {
        return Err(rejected(BadStatement, "a name changes its key 16 times at most"));
    }
    handovers.statements.push(signed);
    accounts.hand_over(old, &successor, &handovers, context.now_unix_ms)?;
    let (statement, keys) = (present(new.statement)?, present(new.sealed_keys)?);
    if !verifier::has_verifier(&keys.by_recovery_code) {
        return Err(rejected(BadStatement, "the new recovery code has no verifier"));
    }
    let device = present(DeviceId::from_slice(&new.device_id).ok())?;
    register::register(context, accounts, statement, &new.password_hash, device, keys)?;
    match handover.username == name && accounts.lookup().id_by_name(&name)? == Some(successor) {
        true => Ok(Reply::Done),
        false => Err(rejected(BadStatement, "handover and registration differ in name or key")),
    }
}

/// Returns the account that a statement names, revived if necessary, if `proof` is of its code.
fn proven(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    statement: &SignedStatement,
    proof: &str,
) -> Result<Account, ApplyError> {
    let id = present(AccountId::from_slice(&statement.account_id).ok())?;
    accounts.revive(&id, context.now_unix_ms)?;
    let account = account_of_statement(accounts, statement)?;
    match verifier::admits(&account.sealed_keys.by_recovery_code, account.credential_version, proof)
    {
        true => Ok(account),
        false => Err(rejected(BadStatement, "the proof is not that of the recovery code")),
    }
}

fn present<T>(part: Option<T>) -> Result<T, ApplyError> {
    part.ok_or_else(|| rejected(Malformed, "not a command: a part is missing"))
}
