//! Stopping a node: shutdown, halt, or a fatal error.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use raft_core_base::log::LogStore;
use raft_core_wire::stop_reason::StopReason;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::consensus::Engine;
use crate::consensus::machine::worker::Machine;
use crate::identity::DataDir;
use crate::identity::retired::Retired;
use crate::runtime::blocking::spawn_blocking;
use crate::runtime::fatal_error::{Cause, FatalError};
use crate::runtime::tasks::TaskSet;
use crate::storage::replies::ReplyStore;
use crate::telemetry::event::Event;
use crate::types::status::{Role, Status};

/// Time that calls in progress have to complete when a node shuts down. Append streams from a
/// leader never complete; they are cut.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);

/// Request to stop a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopRequest {
    /// Stop gracefully.
    Shutdown,
    /// Stop at once.
    Halt,
    /// Stop gracefully, because the node was removed from the cluster.
    Leave,
}

/// Parts of a node that are stopped in order.
pub(crate) struct Shutdown {
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// State machine.
    pub(crate) machine: Machine,
    /// Log.
    pub(crate) log: Arc<dyn LogStore>,
    /// Tasks and sockets.
    pub(crate) tasks: TaskSet,
    /// Makes the server refuse new calls.
    pub(crate) serving: CancellationToken,
    /// Server task.
    pub(crate) server: JoinHandle<()>,
    /// Data directory, released last.
    pub(crate) directory: DataDir,
    /// Fatal error of the part that failed, if any.
    pub(crate) fatal_error: FatalError,
    /// Status of the node.
    pub(crate) status: watch::Sender<Status>,
}

impl fmt::Debug for Shutdown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ending").finish_non_exhaustive()
    }
}

impl Shutdown {
    /// Keeps the status up to date until the node has to stop, then stops it. Dropping all handles
    /// of the node closes `stop_requests`, which halts it.
    pub(crate) async fn wait(
        self,
        mut stop_requests: mpsc::Receiver<StopRequest>,
        ended: watch::Sender<Option<StopReason>>,
    ) {
        let reason = tokio::select! {
            order = stop_requests.recv() => match order {
                Some(StopRequest::Shutdown) => StopReason::Shutdown,
                Some(StopRequest::Leave) => StopReason::Removed,
                Some(StopRequest::Halt) | None => StopReason::Halted,
            },
            text = self.engine.observe(&self.status) => self.failed(text),
            () = self.tasks.failed().cancelled() => self.failed("a task failed".to_owned()),
        };
        let failure = match &reason {
            StopReason::Failed(cause) => {
                tracing::error!(
                    %cause,
                    "the node stops after a failure; see `cause` for what to correct before a \
                     restart, or whether to replace the node"
                );
                Some(cause.to_string())
            }
            StopReason::Retired(why) => {
                tracing::error!(
                    why,
                    "the node stops, and must not be started again; see `why`, and Replacing a \
                     node in the operations guide"
                );
                Some(why.clone())
            }
            _ => None,
        };
        self.engine.observer().events.emit(Event::Stopping { failure });
        let status = self.status.clone();
        let closed = self.end(matches!(reason, StopReason::Shutdown | StopReason::Removed)).await;
        let reason = match (reason, closed) {
            (StopReason::Shutdown, Err(error)) => StopReason::Failed(Arc::new(error)),
            (reason, _) => reason,
        };
        status.send_modify(|status| {
            status.role = Role::Stopped;
            status.leader = None;
        });
        ended.send_replace(Some(reason));
    }

    fn failed(&self, text: String) -> StopReason {
        let cause = self.fatal_error.cause().unwrap_or_else(|| unknown(text));
        match cause.downcast_ref::<Retired>() {
            Some(Retired(why)) => StopReason::Retired(why.clone()),
            None => StopReason::Failed(cause),
        }
    }

    /// Stops every part, also after one has failed to. The log's error takes precedence.
    async fn end(self, in_order: bool) -> io::Result<()> {
        self.serving.cancel();
        let mut server = self.server;
        let mut served = false;
        if in_order {
            served = tokio::time::timeout(DRAIN_TIMEOUT, &mut server).await.is_ok();
        } else {
            self.log.abandon();
            self.tasks.ended().cancel();
        }
        let consensus = ended("consensus", self.engine.stop().await);
        let machine = ended("the state machine", self.machine.stop(!in_order).await);
        if in_order {
            self.engine.with_replies(ReplyStore::sync).await;
        }
        let log = Arc::clone(&self.log);
        let closed = spawn_blocking(move || log.close()).await;
        let log = closed.unwrap_or_else(|panic| Err(panic.into())).map_err(|error| {
            io::Error::new(error.kind(), format!("the log could not be closed: {error}"))
        });
        if in_order && log.is_err() {
            tracing::error!(
                "the log could not be closed cleanly; check the disk before restarting"
            );
        }
        if !served {
            server.abort();
            let _ = server.await;
        }
        self.tasks.end().await;
        if in_order && let Err(error) = self.engine.save_clock(&self.directory.files, true).await {
            tracing::warn!(
                %error,
                "failed to persist the offset between the system clock and the cluster's clock at \
                 shutdown; check the disk"
            );
        }
        let directory = self.directory;
        let closed = spawn_blocking(move || directory.files.close()).await;
        if closed.is_err() {
            tracing::error!(
                "failed to release the data directory at shutdown; end this process before \
                 restarting the node"
            );
        }
        log.and(machine).and(consensus).and(ended("the data directory", closed.is_ok()))
    }
}

fn ended(part: &str, is_sound: bool) -> io::Result<()> {
    is_sound.ok_or_else(|| io::Error::other(format!("{part} ended with a panic")))
}

fn unknown(text: String) -> Cause {
    Arc::from(Box::<dyn std::error::Error + Send + Sync>::from(text))
}
