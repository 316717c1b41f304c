//! The background tasks of a node.
//!
//! If a task ended early or panicked, the node would look healthy without doing all of its work.
//! Such an end therefore shows in the node's task errors, and that of a vital task also ends the
//! node. (Our own release builds abort on any panic, but an embedder's program usually unwinds.)

use std::convert::Infallible;
use std::fmt::Display;
use std::time::Duration;

use futures_util::FutureExt as _;
use raft_core::metric::TaskErrors;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Maximum time for the last task of a stopped node to end.
pub(crate) const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The tasks of one node; cheap to clone.
#[derive(Clone, Debug)]
pub struct Tasks {
    /// Cancelled when the tasks must end.
    pub stop: CancellationToken,
    /// Cancelled when the tasks may end, and at the latest with `stop`.
    pub(crate) stopping: CancellationToken,
    tracker: TaskTracker,
    ended: watch::Sender<Vec<Ended>>,
    errors: TaskErrors,
}

/// A task that has ended too early.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) task: &'static str,
    pub(crate) is_vital: bool,
    why: String,
}

impl Tasks {
    pub(crate) fn new(errors: TaskErrors) -> Tasks {
        let (stop, tracker, ended) =
            (CancellationToken::new(), TaskTracker::new(), Default::default());
        Tasks { stopping: stop.child_token(), stop, tracker, ended, errors }
    }

    /// Runs a task that must last until the stop, and drops it then. The node goes on without it.
    pub fn spawn(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let task = self.stop.clone().run_until_cancelled_owned(task.boxed());
        self.supervise(name, false, task.map(|_| Ok::<(), Infallible>(())));
    }

    /// Runs a task without which the node cannot go on. It must end by itself at the stop.
    pub fn spawn_vital(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.supervise(name, true, task.map(Ok::<(), Infallible>));
    }

    /// Runs a task that can fail, and that ends by itself at the stop.
    pub fn supervise<E: Display + Send + 'static>(
        &self,
        name: &'static str,
        is_vital: bool,
        task: impl Future<Output = Result<(), E>> + Send + 'static,
    ) {
        let running = tokio::spawn(task.boxed());
        let tasks = self.clone();
        self.tracker.spawn(async move {
            let error = match running.await {
                Ok(Ok(())) => "it stopped unexpectedly".to_owned(),
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            };
            if tasks.stopping.is_cancelled() {
                return;
            }

            // The log comes last, because it may be what has panicked.
            tasks.errors.fail(name, format!("the task has ended until the next start: {error}"));
            let ended = Ended { task: name, is_vital, why: error.clone() };
            tasks.ended.send_modify(|all| all.push(ended));
            tracing::error!(task = name, error, "a background task has ended; restart the node");
        });
    }

    /// Waits until such a task has ended too early, and returns its name with the reason.
    pub(crate) async fn end_of(&self, is_wanted: impl Fn(&Ended) -> bool) -> String {
        let mut ended = self.ended.subscribe();
        loop {
            if let Some(found) = ended.borrow_and_update().iter().find(|it| is_wanted(it)) {
                return format!("{}: {}", found.task, found.why);
            }
            ended.changed().await.expect("`self` holds the sender");
        }
    }

    /// Ends all tasks, and returns `false` if some outlast [`STOP_TIMEOUT`].
    pub(crate) async fn end(&self) -> bool {
        self.stop.cancel();
        self.tracker.close();
        tokio::time::timeout(STOP_TIMEOUT, self.tracker.wait()).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_or_ends_before_its_time_is_told_and_others_are_not() {
        let errors = TaskErrors::default();
        let tasks = Tasks::new(errors.clone());
        tasks.spawn("formation", pending());
        tasks.spawn("backup", async { panic!("out of range") });
        tasks.spawn("door", async {});
        tasks.supervise("presence", true, async { Err("the view is damaged") });

        let why = tasks.end_of(|it| it.task == "backup").await;
        assert!(why.starts_with("backup: ") && why.contains("out of range"), "{why}");
        assert_eq!(tasks.end_of(|it| it.task == "door").await, "door: it stopped unexpectedly");
        assert_eq!(tasks.end_of(|it| it.is_vital).await, "presence: the view is damaged");

        assert!(tasks.end().await);
        assert_eq!(Vec::from_iter(errors.all().into_keys()), ["backup", "door", "presence"]);
    }
}
