//! One life of a node: its background tasks, and the steps of its stop.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raft_core::Node;
use raft_core::error::{BootstrapError, StopReason};
use raft_core::metric::TaskErrors;
use raft_core::offline::rejoin;
use raft_core_ops::admin::departure::wait_until_expendable;
use raft_core_ops::admin::socket;
use raft_core_ops::backup::schedule::Notice;
use tokio::net::UnixListener;
use tokio::sync::{Mutex, OnceCell};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

use crate::embedded::error::Replaced;
use crate::embedded::key_limits;
use crate::embedded::particulars::MACHINE_FILES;
use crate::embedded::replica::Replica;

/// Target of log lines, as in earlier releases.
const TARGET: &str = "raft_core_host::server";

/// Maximum time for the node to stop, in which tables flush their write buffer.
const NODE_STOP_TIMEOUT: Duration = Duration::from_mins(2);

/// Dropping it ends the tasks, and the node halts with its last handle.
pub(crate) struct Life {
    pub(crate) replica: Arc<Replica>,
    /// Cancelled once the node cannot go on. `failure` has the reason by then.
    pub(crate) ended: CancellationToken,
    failure: Arc<Mutex<Option<anyhow::Error>>>,
    stop_wait: Duration,
    has_lingered: OnceCell<()>,
    tasks: Mutex<JoinSet<()>>,
}

impl Life {
    /// Forms or joins the cluster, and serves the operator's commands at `socket`.
    pub(super) fn begin(
        replica: Arc<Replica>,
        socket: UnixListener,
        services: Routes,
        stop_wait: Duration,
    ) -> Life {
        let mut tasks = JoinSet::new();
        tasks.spawn(serve_commands(socket, services, replica.node.task_errors().clone()));
        tasks.spawn(make_backups(Arc::clone(&replica)));
        tasks.spawn(key_limits::apply_flags(Arc::clone(&replica)));

        let ended = CancellationToken::new();
        let failure = Arc::new(Mutex::new(None));
        tasks.spawn({
            let node = replica.node.clone();
            let failure = Arc::clone(&failure);
            let ending = ended.clone().drop_guard();
            async move {
                let reason = Box::pin(failure_of(&node)).await;
                *failure.lock().await = Some(reason);
                drop(ending);
            }
        });
        Life {
            replica,
            ended,
            failure,
            stop_wait,
            has_lingered: OnceCell::new(),
            tasks: Mutex::new(tasks),
        }
    }

    /// Goes on while the quorum needs this node, for at most `--stop-wait`. All calls share one
    /// wait.
    pub(crate) async fn linger(&self, on_wait: fn()) {
        let Replica { node, program, stop_requested, .. } = &*self.replica;
        stop_requested.store(true, Ordering::Relaxed);

        let describe = || self.replica.describe();
        let wait = || async {
            let waiting = Box::pin(wait_until_expendable(node, *program, &describe, on_wait));
            self.ended.run_until_cancelled(timeout(self.stop_wait, waiting)).await;
        };
        self.has_lingered.get_or_init(wait).await;
    }

    /// Stops the node, and returns its failure if it had one. After [`Replaced`], the next start
    /// joins the cluster again.
    pub(crate) async fn stop(&self) -> anyhow::Result<()> {
        let Replica { node, data_dir, stopping, .. } = &*self.replica;
        stopping.cancel();
        // The tasks end first, so that the stop itself is not taken for a failure.
        self.tasks.lock().await.abort_all();
        let failure = self.failure.lock().await.take();
        let stopped = node.shutdown_within(NODE_STOP_TIMEOUT).await;

        let Some(failure) = failure else { return Ok(stopped?) };
        if matches!(failure.downcast_ref(), Some(StopReason::Removed)) {
            if node.is_replaced() {
                set_aside(data_dir).await?;
                return Err(Replaced.into());
            }
            socket::note_removal(data_dir);
        }
        Err(failure)
    }
}

/// Moves the files of a node that was replaced out of the way.
pub(super) async fn set_aside(data_dir: &Path) -> anyhow::Result<()> {
    let data_dir = data_dir.to_owned();
    let kept = spawn_blocking(move || rejoin::set_aside(&data_dir, &MACHINE_FILES)).await??;
    let kept = kept.display();
    tracing::warn!(
        target: TARGET,
        %kept,
        "this node was replaced, and joins again without its old data; no action is \
         needed, and the field `kept` names the directory with the old files"
    );
    Ok(())
}

/// Forms or joins the cluster, and waits until the node cannot go on.
async fn failure_of(node: &Node) -> anyhow::Error {
    match node.bootstrap().await {
        Ok(()) | Err(BootstrapError::Stopped(_)) => node.stopped().await.into(),
        Err(error) => error.into(),
    }
}

async fn serve_commands(socket: UnixListener, services: Routes, errors: TaskErrors) {
    let served = socket::serve(socket, services, CancellationToken::new()).await;
    if let Some(error) = errors.record("admin-socket", "serve the admin socket", &served) {
        tracing::error!(
            target: TARGET,
            %error,
            "the admin socket has failed; restart the node to use local admin commands \
             again"
        );
    }
}

async fn make_backups(replica: Arc<Replica>) {
    replica.backups.clone().run(replica.node.clone(), replica.program.name, report_backup).await;
}

fn report_backup(notice: Notice<'_>) {
    match notice {
        Notice::TaskFailed { task, error } => {
            tracing::error!(target: TARGET, task, error, "backups have a problem; see `status`");
        }
        Notice::Made { path, last } => {
            tracing::info!(target: TARGET, ?path, %last, "made a backup")
        }
        Notice::NoImage { why } => tracing::warn!(
            target: TARGET,
            why,
            "this backup has the last snapshot and the log, which a restore applies again"
        ),
        Notice::Failed { directory, error } => {
            tracing::error!(
                target: TARGET,
                ?directory,
                error,
                "failed to make a backup; retrying every minute. If this repeats, check the \
                 directory's permissions and free space"
            );
        }
        Notice::UploadFailed { url, error } => tracing::error!(
            target: TARGET,
            ?url,
            error,
            "uploads of backups fail, and are retried. Check the store and the AWS variables"
        ),
        Notice::Ignored { path, why } => tracing::warn!(
            target: TARGET,
            ?path,
            why,
            "the backup schedule neither counts nor deletes this file. If it is of another \
             cluster, as after a restore, it may be intact; otherwise do not rely on it"
        ),
    }
}
