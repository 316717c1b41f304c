//! Proposing commands, alone or many at a time.

use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, Stream, StreamExt as _};
use telegraph_proto::raft;
use tokio::task::unconstrained;
use tokio::time::{Instant, sleep};

use crate::allowance::allowance;
use crate::command::Command;
use crate::error::ProposeError;
use crate::id::SessionId;
use crate::rpc::reply::Outcome;

/// Pause before a command is sent again that the leader refused as one too many, or whose outcome
/// is unknown: short compared with a heartbeat.
pub const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Maximum number of commands of a stream that are sent together.
const GROUP: usize = 256;

/// Maximum number of groups of a stream in flight, 4,096 commands in total. While the limit is
/// reached, further commands gather into larger groups, so a busy stream needs no higher limit.
const GROUPS: usize = 16;

/// Upper limit of a timeout, so that adding it to the current time cannot overflow.
const TIMEOUT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// How long a caller waits for the outcome of one attempt.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Patience {
    /// The caller's whole deadline, by which the leader judges whether it has room.
    pub deadline: Instant,
    /// For a command that can be repeated: the time without a sign of life from the leader after
    /// which it may be lost.
    silence: Option<Duration>,
}

impl Patience {
    /// Waits until `deadline`, however silent the leader is.
    #[must_use]
    pub fn until(deadline: Instant) -> Patience {
        Patience { deadline, silence: None }
    }

    pub(crate) fn unless_silent_for(self, silence: Duration) -> Patience {
        Patience { silence: Some(silence), ..self }
    }

    /// Returns when the attempt ends, unless the leader gives a sign of life after `last_sign`.
    #[must_use]
    pub fn after(&self, last_sign: Instant) -> Instant {
        self.silence.map_or(self.deadline, |silence| self.deadline.min(last_sign + silence))
    }
}

/// A way to the leader. Members and remote clients implement it.
pub trait Propose: Clone + Send + Sync + 'static {
    /// Sends a command to the leader and waits for its outcome until `deadline`. Sends it again
    /// only while it certainly was not proposed.
    fn attempt(
        &self,
        command: raft::Command,
        deadline: Instant,
    ) -> impl Future<Output = Outcome> + Send;

    /// The same, but it also ends if the leader has been silent for too long. By default, no sign
    /// of life is ever seen.
    fn attempt_with(
        &self,
        command: raft::Command,
        patience: Patience,
    ) -> impl Future<Output = Outcome> + Send {
        self.attempt(command, patience.after(Instant::now()))
    }

    /// The same for several commands at the same time. Returns the outcomes in order.
    fn attempt_all(
        &self,
        commands: Vec<raft::Command>,
        deadline: Instant,
    ) -> impl Future<Output = Vec<Outcome>> + Send {
        in_order(commands.into_iter().map(move |command| self.attempt(command, deadline)))
    }

    /// Returns the round trip to the leader, as far as it was measured. Sessions wait longer by a
    /// multiple of it before they send a command again.
    fn round_trip(&self) -> Duration {
        Duration::ZERO
    }

    /// Creates a random session id. Fails if the system has no randomness.
    fn random_id(&self) -> Result<SessionId, ProposeError>;

    /// Records the outcome of a command that was first sent at `began`, and returns it.
    fn record(&self, began: Instant, outcome: Outcome) -> Outcome;
}

/// Deadline of a call that starts now.
#[must_use]
pub fn deadline(timeout: Duration) -> Instant {
    Instant::now() + timeout.min(TIMEOUT_MAX)
}

/// Returns the time until which a call that began at `began` may wait for room, or begin another
/// attempt. The reply to a later one would probably miss the deadline, and leave the outcome open.
pub(crate) fn last_start(began: Instant, deadline: Instant) -> Instant {
    began + allowance(deadline.saturating_duration_since(began))
}

/// Creates a command in wire format, without a timestamp, which the leader adds.
#[must_use]
pub fn wire_command(command: Command, session: Option<raft::Session>) -> raft::Command {
    // Callers that set no version mean version 1.
    let version = command.version.max(1);
    raft::Command { version, session, payload: command.payload, ..raft::Command::default() }
}

/// Proposes a command and waits until it is applied. A command that the leader refuses because too
/// many others are in flight is not sent again.
pub async fn propose<P: Propose>(proposer: &P, command: Command, timeout: Duration) -> Outcome {
    let began = Instant::now();
    let outcome = proposer.attempt(wire_command(command, None), deadline(timeout)).await;
    proposer.record(began, outcome)
}

/// Proposes commands together and returns the outcome of each, in order; see [`propose_stream`].
pub async fn propose_batch<P: Propose, C: Into<Command>>(
    proposer: &P,
    commands: impl IntoIterator<Item = C>,
    timeout: Duration,
) -> Vec<Outcome> {
    let commands: Vec<Command> = commands.into_iter().map(Into::into).collect();
    propose_stream(proposer.clone(), stream::iter(commands), timeout).collect().await
}

/// Proposes commands as they arrive, at most 4,096 at a time, and returns the outcome of each, in
/// order. Commands that arrive together, at most 256, are sent together, and their outcomes are
/// returned together. The `timeout` of a command begins when it is taken from the stream. A command
/// that the leader refuses because too many others are in flight is sent again within its timeout.
pub fn propose_stream<P: Propose, S>(
    proposer: P,
    commands: S,
    timeout: Duration,
) -> impl Stream<Item = Outcome> + use<P, S>
where
    S: Stream<Item: Into<Command>>,
{
    commands
        .ready_chunks(GROUP)
        .map(move |group| {
            let proposer = proposer.clone();
            async move { stream::iter(propose_group(&proposer, group, timeout).await) }
        })
        .buffered(GROUPS)
        .flatten()
}

async fn propose_group<P: Propose, C: Into<Command>>(
    proposer: &P,
    commands: Vec<C>,
    timeout: Duration,
) -> Vec<Outcome> {
    let (began, deadline) = (Instant::now(), deadline(timeout));
    let commands: Vec<_> =
        commands.into_iter().map(|command| wire_command(command.into(), None)).collect();
    let mut outcomes = Vec::new();
    for outcome in proposer.attempt_all(commands.clone(), deadline).await {
        outcomes.push(Some(outcome).filter(|outcome| !is_overloaded(outcome)));
    }
    let outcomes = complete(commands, outcomes, |command| async move {
        while Instant::now() + RETRY_PAUSE < last_start(began, deadline) {
            // There is room again once other commands have completed.
            sleep(RETRY_PAUSE).await;
            let outcome = proposer.attempt(command.clone(), deadline).await;
            if !is_overloaded(&outcome) {
                return outcome;
            }
        }
        Err(ProposeError::Overloaded)
    });
    outcomes.await.into_iter().map(|outcome| proposer.record(began, outcome)).collect()
}

/// Sends the commands that have no outcome yet, at the same time, and returns the outcomes of all,
/// in order.
pub async fn complete<F: Future<Output = Outcome>>(
    commands: Vec<raft::Command>,
    outcomes: Vec<Option<Outcome>>,
    send: impl Fn(raft::Command) -> F,
) -> Vec<Outcome> {
    let missing = commands.into_iter().zip(&outcomes).filter(|(_, outcome)| outcome.is_none());
    let mut sent = in_order(missing.map(|(command, _)| send(command))).await.into_iter();
    outcomes.into_iter().filter_map(|outcome| outcome.or_else(|| sent.next())).collect()
}

fn is_overloaded(outcome: &Outcome) -> bool {
    matches!(outcome, Err(ProposeError::Overloaded))
}

/// Runs calls at the same time and returns their results in order. The calls also begin in order:
/// with tokio's cooperative budget, a task that polls many of them would be interrupted midway.
async fn in_order<F: Future>(calls: impl Iterator<Item = F>) -> Vec<F::Output> {
    unconstrained(join_all(calls)).await
}
