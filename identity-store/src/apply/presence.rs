//! Presence changes, as the leader of one term observed them.

use crate::apply::account_writer::AccountWriter;
use crate::apply::checks::{ApplyError, rejected};
use crate::apply::context::Context;
use crate::model::command::PresenceTransition;
use crate::model::reply::{RejectionReason, Reply};

/// Applies the transitions that are not outdated. Refuses all of them when the leader has changed
/// since: the new leader grants every account a new lease.
pub(super) fn change(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    term: u64,
    transitions: &[PresenceTransition],
) -> Result<Reply, ApplyError> {
    if term != context.term {
        return Err(rejected(
            RejectionReason::StaleTerm,
            "presence was decided by a leader of another term",
        ));
    }
    let (mut applied, mut refused): (u32, u32) = (0, 0);
    for transition in transitions {
        match apply_transition(context, accounts, transition)? {
            true => applied = applied.saturating_add(1),
            false => refused = refused.saturating_add(1),
        }
    }
    Ok(Reply::PresenceChanged { applied, refused })
}

/// Applies one transition. Returns false when it is outdated or its account does not exist.
fn apply_transition(
    context: Context<'_>,
    accounts: &mut AccountWriter<'_>,
    transition: &PresenceTransition,
) -> Result<bool, ApplyError> {
    let Some(mut account) = accounts.lookup().account(&transition.account_id)? else {
        return Ok(false);
    };
    if account.presence_version != transition.presence_version {
        return Ok(false);
    }
    // A leader with a fast clock must not report a time in the future.
    let seen_unix_ms = transition.last_seen_unix_ms.min(context.now_unix_ms);
    match (account.is_online(), transition.online) {
        (false, true) => account.set_online(seen_unix_ms),
        (true, false) => account.set_offline(),
        (true, true) | (false, false) => {}
    }
    account.record_last_seen(seen_unix_ms);
    accounts.put_account(&account)?;
    Ok(true)
}
