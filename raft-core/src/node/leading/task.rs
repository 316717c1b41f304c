//! Runs a task whenever this node leads.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::deadline;
use tokio::time::sleep;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::node::leading::lead::Lead;
use crate::proposals::forward::Forward;
use crate::reads::Reads;
use crate::runtime::tasks::TaskSet;
use crate::types::read_level::ReadLevel;
use crate::types::status::{Role, StatusSummary};

/// Timeout of a call that the loss of leadership cancels anyway.
pub(super) const PATIENCE: Duration = Duration::from_secs(3600);

/// Pause after a failed read, in which the status catches up with the cause.
const READ_PAUSE: Duration = Duration::from_millis(20);

/// Creates the future of one run.
type Run = Box<dyn FnMut(Lead) -> BoxFuture<'static, ()> + Send>;

/// Guard of a task from [`Node::while_leading`](crate::Node::while_leading). Dropping it cancels
/// the present run at its next `await`, and prevents further ones.
#[derive(Debug)]
#[must_use = "the task ends when this is dropped: bind it, as in `let _task = ...`"]
pub struct LeaderTask {
    _cancel: DropGuard,
}

/// Starts the leader tasks of a node; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Leading {
    pub(crate) forward: Arc<Forward>,
    pub(crate) reads: Reads,
    pub(crate) tasks: TaskSet,
    /// Cancelled as the first step of a stop. The tasks end last, behind a disk that may hang.
    pub(crate) stopping: CancellationToken,
}

impl Leading {
    pub(crate) fn spawn(&self, run: Run) -> LeaderTask {
        let (dropped, leading) = (CancellationToken::new(), self.clone());
        let task = LeaderTask { _cancel: dropped.clone().drop_guard() };
        self.tasks.spawn(async move {
            tokio::select! {
                biased;
                () = dropped.cancelled() => {}
                () = leading.run_each_time(run) => {}
            }
        });
        task
    }

    /// Makes one run for each time that this node becomes leader.
    pub(super) async fn run_each_time(&self, mut run: Run) {
        let mut summary = self.forward.engine.summary();
        let leads = |now: &StatusSummary| now.role == Role::Leader;
        loop {
            let Ok(term) = summary.wait_for(leads).await.map(|now| now.term) else { return };
            let lead = async {
                let (token, ended) = (self.catch_up(term).await, CancellationToken::new());
                let running = ended.clone().drop_guard();
                let (forward, reads) = (Arc::clone(&self.forward), self.reads.clone());
                run(Lead { token, ended, forward, reads }).await;
                drop(running);
                std::future::pending::<()>().await;
            };
            tokio::select! {
                biased;
                () = self.stopping.cancelled() => return,
                _ = summary.wait_for(|now| !leads(now) || now.term != term) => {}
                () = lead => {}
            }
        }
    }

    /// Waits until a quorum has confirmed the leader of `term`, and earlier entries are applied.
    async fn catch_up(&self, term: u64) -> Position {
        loop {
            match self.reads.read(ReadLevel::Linearizable, deadline(PATIENCE)).await {
                // A read that a later leader has confirmed ends in that leader's term.
                Ok(applied) if applied.term == term => return applied,
                _ => sleep(READ_PAUSE).await,
            }
        }
    }
}
