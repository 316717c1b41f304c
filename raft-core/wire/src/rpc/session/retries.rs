//! Repeats a command of a session until its outcome is known.

use std::time::Duration;

use telegraph_proto::raft;
use tokio::time::{Instant, sleep};

use crate::error::ProposeError;
use crate::rpc::propose::{Patience, Propose, RETRY_PAUSE, last_start};
use crate::rpc::reply::Outcome;

/// Silence of the leader that ends the first attempt, longer than an election. It doubles with each
/// further attempt. A leader that is merely busy is not silent, so it receives no second copy.
const FIRST_ATTEMPT: Duration = Duration::from_secs(2);

/// Number of round trips added to [`FIRST_ATTEMPT`]: one to a follower, one to the leader, and as
/// many for lost packets.
const FIRST_ATTEMPT_ROUND_TRIPS: u32 = 4;

/// Maximum pause between attempts that are refused as too many. Each refusal by a full table is a
/// log entry, so the pause doubles.
const OVERLOADED_PAUSE_MAX: Duration = Duration::from_millis(320);

/// What a proposal does when the cluster has no room for it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Overload {
    Wait,
    Fail,
}

/// Proposes a command of a session again and again until its outcome is certain or the deadline has
/// passed.
pub(super) async fn settle<P: Propose>(
    proposer: &P,
    command: &raft::Command,
    deadline: Instant,
    overload: Overload,
) -> Outcome {
    let began = Instant::now();
    let last_start = last_start(began, deadline);
    let mut silence = FIRST_ATTEMPT + proposer.round_trip() * FIRST_ATTEMPT_ROUND_TRIPS;
    let mut pause = RETRY_PAUSE;
    // Failure of an attempt that may have succeeded; only a later reply settles it.
    let mut unknown = None;
    loop {
        let patience = Patience::until(deadline).unless_silent_for(silence);
        silence = silence.saturating_mul(2).min(deadline.saturating_duration_since(began));
        let error = match proposer.attempt_with(command.clone(), patience).await {
            Ok(applied) => return Ok(applied),
            Err(error) => error,
        };
        if let ProposeError::Timeout { detail } = &error {
            unknown = Some(detail.clone());
        }
        let retry = match error {
            ProposeError::Timeout { .. } | ProposeError::NoLeader { .. } => true,
            ProposeError::Overloaded => overload == Overload::Wait,
            _ => false,
        };
        if !retry || Instant::now() + pause >= last_start {
            return Err(honest(error, unknown));
        }
        sleep(pause).await;
        pause = match error {
            ProposeError::Overloaded => OVERLOADED_PAUSE_MAX.min(pause * 2),
            _ => RETRY_PAUSE,
        };
    }
}

/// Adjusts the error of the last attempt if an earlier attempt, which failed for the reason
/// `unknown`, may have succeeded.
pub(super) fn honest(error: ProposeError, unknown: Option<String>) -> ProposeError {
    match (error, unknown) {
        (error, None) => error,
        (ProposeError::SessionExpired { .. }, _) => ProposeError::SessionExpired { proposed: true },
        (ProposeError::Stopped { reason, .. }, _) => {
            ProposeError::Stopped { reason, proposed: true }
        }
        (error, _) if error.may_have_happened() => error,
        (_, Some(detail)) => ProposeError::Timeout { detail },
    }
}
