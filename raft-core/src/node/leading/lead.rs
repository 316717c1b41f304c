//! Handle of one run of a task on the leader.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::applied::Applied;
use raft_core_wire::command::Command;
use raft_core_wire::error::ProposeError;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::{deadline, wire_command};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::error::ReadError;
use crate::proposals::forward::Forward;
use crate::reads::Reads;
use crate::types::read_level::ReadLevel;

/// Delay of an error. A task that retries at once would otherwise never yield to be cancelled.
const ERROR_DELAY: Duration = Duration::from_millis(1);

/// One run's leadership, from [`Node::while_leading`](crate::Node::while_leading). Cheap to clone;
/// does not keep the node alive.
#[derive(Clone)]
pub struct Lead {
    pub(super) token: Position,
    pub(super) ended: CancellationToken,
    pub(super) forward: Arc<Forward>,
    pub(super) reads: Reads,
}

impl Lead {
    /// Returns the fencing token of this run. That of any later leader is higher, also after a
    /// restore from a backup. Runs of one member in one term may share a token.
    ///
    /// Send it with each request to an outside resource, which must refuse tokens lower than the
    /// highest that it has seen.
    #[must_use]
    pub fn token(&self) -> Position {
        self.token
    }

    /// Proposes a command in the term of this run, and never forwards it. It is applied before all
    /// commands of later leaders, or never. Fails with [`ProposeError::NotLeader`] once the run has
    /// ended.
    pub async fn propose(
        &self,
        command: impl Into<Command>,
        timeout: Duration,
    ) -> Result<Applied, ProposeError> {
        let (began, forward) = (Instant::now(), &self.forward);
        let outcome = if self.ended.is_cancelled() {
            let other = forward.engine.leader().filter(|id| *id != forward.proposer.node_id());
            Err(ProposeError::NotLeader { leader: forward.proposer.member(other) })
        } else {
            let command = wire_command(command.into(), None);
            forward.propose_in_term(self.token.term, command, deadline(timeout)).await
        };
        forward.engine.observer().metrics.proposal(&outcome, began.elapsed());
        delay_error(outcome).await
    }

    /// Waits for a linearizable read, like [`Node::wait_for_read`](crate::Node::wait_for_read).
    /// Success does not show that this member still leads.
    pub async fn wait_for_read(&self, timeout: Duration) -> Result<Position, ReadError> {
        delay_error(self.reads.read(ReadLevel::Linearizable, deadline(timeout)).await).await
    }

    /// Waits until the run has returned or was cancelled. For tasks that the run has spawned.
    pub async fn lost(&self) {
        self.ended.cancelled().await;
    }
}

impl fmt::Debug for Lead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lead").field("token", &self.token).finish_non_exhaustive()
    }
}

async fn delay_error<T, E>(result: Result<T, E>) -> Result<T, E> {
    if result.is_err() {
        sleep(ERROR_DELAY).await;
    }
    result
}
