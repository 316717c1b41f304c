//! Tasks and sockets of a node, and their shutdown.
//!
//! A panic in a task stops the node with the panic as the reason. Otherwise the node would appear
//! to run without doing all of its work. (A program that aborts on panics ends at once.)

use std::any::Any;
use std::future::Future;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use raft_core_wire::member::{ClusterId, NodeId};
use thiserror::Error;
use tokio::runtime::{EnterGuard, Handle};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tracing::field::Empty;
use tracing::{Instrument as _, Span};

use crate::runtime::blocking::{spawn_blocking, track_blocking};
use crate::runtime::fatal_error::{Cause, FatalError};

tokio::task_local! {
    /// Tracker of the node to which the current task belongs.
    static ALIVE: TaskTracker;
}

/// Tasks and sockets of a node; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct TaskSet {
    ended: CancellationToken,
    alive: TaskTracker,
    span: Span,
    /// Runtime on which the node was started. Callers may come from another one.
    runtime: Option<Handle>,
    fatal_error: FatalError,
    /// Cancelled once a task has recorded its failure in `fatal_error`.
    failed: CancellationToken,
}

/// Failure of a task that the node cannot run without.
#[derive(Debug, Error)]
enum TaskFailed {
    #[error("a task of the node panicked: {0}; restart the node, and report this as a bug")]
    Panicked(String),
    #[error(
        "{0} ended unexpectedly; restart the node, and report this as a bug if its log shows no \
         cause"
    )]
    Ended(&'static str),
}

/// Creates the span for the log lines of a node at every level. The node's id, its name and its
/// cluster are added once they are known.
pub(crate) fn node_span() -> Span {
    // Without a subscriber, `log` would get the span itself as an error.
    if !tracing::span_enabled!(tracing::Level::ERROR) {
        return Span::none();
    }
    tracing::error_span!("node", node_id = Empty, name = Empty, cluster_id = Empty)
}

/// Adds the node's id and name to the current span.
pub(crate) fn mark_node(node_id: NodeId, name: &str) {
    let span = Span::current();
    span.record("node_id", node_id);
    if !name.is_empty() {
        span.record("name", name);
    }
}

/// Adds the cluster id to the current span. Call it only once.
pub(crate) fn mark_cluster(cluster_id: ClusterId) {
    Span::current().record("cluster_id", cluster_id.to_string());
}

impl Default for TaskSet {
    fn default() -> TaskSet {
        TaskSet {
            ended: CancellationToken::default(),
            alive: TaskTracker::default(),
            span: Span::none(),
            runtime: Handle::try_current().ok(),
            fatal_error: FatalError::default(),
            failed: CancellationToken::default(),
        }
    }
}

impl TaskSet {
    /// Creates the task set of the node whose span is current. Fatal errors of its tasks are
    /// recorded in `fatal_error`.
    pub(crate) fn of_this_node(fatal_error: &FatalError) -> TaskSet {
        TaskSet { span: Span::current(), fatal_error: fatal_error.clone(), ..TaskSet::default() }
    }

    /// Tracing span of the node.
    pub(crate) fn span(&self) -> &Span {
        &self.span
    }

    /// Makes the node's runtime the one on which this thread spawns, while the guard lives.
    pub(crate) fn enter(&self) -> Option<EnterGuard<'_>> {
        self.runtime.as_ref().map(Handle::enter)
    }

    /// Spawns a task that is dropped when the node stops. A panic in the task stops the node.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let tasks = self.clone();
        self.spawn_aside(async move {
            // The task's state is not used after a panic.
            if let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
                tasks.fail(Arc::new(TaskFailed::Panicked(panic_text(panic.as_ref()))));
            }
        });
    }

    /// Spawns a task for a single connection from any host. Like [`TaskSet::spawn`], but a panic
    /// only ends that connection.
    pub(crate) fn spawn_aside(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(Box::pin(task));
    }

    /// Takes a box, because tokio compiles hundreds of functions for each type of task.
    fn spawn_boxed(&self, task: BoxFuture<'static, ()>) {
        let ended = self.ended.clone();
        let task = async move {
            ended.run_until_cancelled_owned(task).await;
        };
        let _runtime = self.enter();
        self.alive.spawn(ALIVE.scope(self.alive.clone(), task.instrument(self.span.clone())));
    }

    /// Runs blocking work on tokio's blocking pool. It is never cancelled: [`TaskSet::end`] waits
    /// until it has finished, so that it writes to the data directory only while the node has it.
    pub(crate) fn spawn_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        track_blocking(&self.alive, work)
    }

    /// Runs `task`. The node stops if the task panics, or returns before `until` is cancelled.
    pub(crate) async fn last(
        self,
        what: &'static str,
        task: impl Future<Output = ()>,
        until: CancellationToken,
    ) {
        match AssertUnwindSafe(task).catch_unwind().await {
            Err(panic) => self.fail(Arc::new(TaskFailed::Panicked(panic_text(panic.as_ref())))),
            Ok(()) if !until.is_cancelled() => self.fail(Arc::new(TaskFailed::Ended(what))),
            Ok(()) => {}
        }
    }

    /// Cancelled once a task has failed and its error is recorded.
    pub(crate) fn failed(&self) -> &CancellationToken {
        &self.failed
    }

    /// Returns a token that keeps [`TaskSet::end`] waiting until it is dropped.
    pub(crate) fn token(&self) -> TaskTrackerToken {
        self.alive.token()
    }

    /// Cancelled when the node stops.
    pub(crate) fn ended(&self) -> &CancellationToken {
        &self.ended
    }

    /// Stops all tasks and waits until they are gone.
    pub(crate) async fn end(&self) {
        self.ended.cancel();
        self.alive.close();
        self.alive.wait().await;
    }

    /// Records a fatal error and makes the node stop.
    pub(crate) fn fail(&self, why: Cause) {
        self.fatal_error.record(why);
        self.failed.cancel();
    }
}

/// Runs blocking work on tokio's blocking pool. A panic there propagates to the waiting task, and
/// stops the node if the node depends on that task. In a task of a [`TaskSet`], the node's end
/// waits for the work, even if the task was dropped.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let working = match ALIVE.try_with(TaskTracker::clone) {
        Ok(alive) => track_blocking(&alive, work),
        Err(_) => spawn_blocking(work),
    };
    match working.await {
        Ok(done) => done,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            // The runtime is shutting down, together with the waiting task.
            Err(_) => std::future::pending().await,
        },
    }
}

/// Message of a panic.
pub(crate) fn panic_text(panic: &(dyn Any + Send)) -> String {
    let fixed = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    let made = || panic.downcast_ref::<String>().cloned();
    fixed.or_else(made).unwrap_or_else(|| "no panic message".to_owned())
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::{Arc, Mutex};

    use super::*;

    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<Vec<u8>>>);

    impl io::Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn the_end_waits_for_blocking_work_of_tasks_that_were_dropped() {
        let tasks = TaskSet::default();
        let (begun, is_begun) = tokio::sync::oneshot::channel();
        let (go_on, may_go_on) = std::sync::mpsc::channel::<()>();
        let written = Arc::new(Mutex::new(false));
        let file = Arc::clone(&written);
        tasks.spawn(async move {
            let work = move || {
                begun.send(()).unwrap();
                may_go_on.recv().unwrap();
                *file.lock().unwrap() = true;
            };
            blocking(work).await;
        });
        is_begun.await.unwrap();
        let mut end = Box::pin(tasks.end());
        assert!(futures_util::poll!(end.as_mut()).is_pending());
        go_on.send(()).unwrap();
        end.await;
        assert!(*written.lock().unwrap());
    }

    #[tokio::test]
    async fn what_a_task_logs_says_of_which_node_it_is() {
        let lines = Lines::default();
        let writer = lines.clone();
        let subscriber =
            tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone()).finish();
        let _default = tracing::subscriber::set_default(subscriber);
        let node = node_span();
        let tasks = node.in_scope(|| {
            mark_node(7, "seventh");
            TaskSet::of_this_node(&FatalError::default())
        });
        tasks.spawn(async { mark_cluster([0xab; 16].into()) });
        tasks.spawn(async { tracing::info!("from a task") });
        tasks.alive.close();
        tasks.alive.wait().await;
        let text = String::from_utf8(lines.0.lock().unwrap().clone()).unwrap();
        let line = text.lines().find(|line| line.contains("from a task")).unwrap();
        let marks = ["node_id=7", "name=\"seventh\"", "cluster_id=\"abababab"];
        assert!(marks.iter().all(|mark| line.contains(mark)), "{line}");
    }

    #[tokio::test]
    async fn a_task_that_panics_fails_the_node_and_one_of_a_connection_does_not() {
        let fatal_error = FatalError::default();
        let tasks = TaskSet::of_this_node(&fatal_error);
        tasks.spawn_aside(async { panic!("of a stranger's connection") });
        tasks.spawn(async {});
        tokio::task::yield_now().await;
        assert!(!tasks.failed().is_cancelled());
        let number = 5;
        tasks.spawn(async move { panic!("number {number}") });
        tasks.failed().cancelled().await;
        assert_eq!(
            fatal_error.cause().unwrap().to_string(),
            "a task of the node panicked: number 5; restart the node, and report this as a bug"
        );
        tasks.end().await;
    }

    #[tokio::test]
    async fn what_panics_where_blocking_is_allowed_fails_the_node_that_waits_for_it() {
        let fatal_error = FatalError::default();
        let tasks = TaskSet::of_this_node(&fatal_error);
        tasks.spawn(async {
            assert_eq!(blocking(|| 7).await, 7);
            blocking(|| panic!("on another thread")).await
        });
        tasks.failed().cancelled().await;
        let cause = fatal_error.cause().unwrap().to_string();
        assert!(cause.starts_with("a task of the node panicked: on another thread;"), "{cause}");
        tasks.end().await;
    }

    #[tokio::test]
    async fn a_task_that_must_last_fails_the_node_when_it_ends_before_it_is_told() {
        let (tasks, until) = (TaskSet::default(), CancellationToken::new());
        until.cancel();
        tasks.clone().last("in order", async {}, until).await;
        assert!(!tasks.failed().is_cancelled());
        tasks.clone().last("the service", async {}, CancellationToken::new()).await;
        assert!(tasks.failed().is_cancelled());
        assert_eq!(
            tasks.fatal_error.cause().unwrap().to_string(),
            "the service ended unexpectedly; restart the node, and report this as a bug if its \
             log shows no cause"
        );
    }

    #[tokio::test]
    async fn a_task_runs_on_the_runtime_of_its_node_and_not_on_that_of_the_caller() {
        let (tasks, (sender, ran_on)) = (TaskSet::default(), tokio::sync::oneshot::channel());
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let other = tokio::runtime::Builder::new_current_thread().build().unwrap();
                let _other = other.enter();
                tasks.spawn(async { sender.send(std::thread::current().id()).unwrap() });
            });
        });
        assert_eq!(ran_on.await, Ok(std::thread::current().id()));
    }
}
