//! Tasks that a manager needs for as long as it runs.
//!
//! If one of them ended early or panicked, the manager would look healthy without doing all of its
//! work. Such a task therefore ends the manager, with the reason. (The release build aborts on any
//! panic.)

use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Tasks of one manager; cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tasks {
    tracker: TaskTracker,
    /// Cancelled when the tasks may end.
    ending: CancellationToken,
    failure: Arc<watch::Sender<Option<String>>>,
}

impl Tasks {
    /// Runs a task that must last until the manager ends. `what` names it in errors.
    pub(crate) fn spawn(
        &self,
        what: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.spawn_fallible(what, async {
            task.await;
            Ok::<(), Infallible>(())
        });
    }

    /// Like [`Tasks::spawn`], for a task that can fail with an error.
    pub(crate) fn spawn_fallible<E: fmt::Display + Send + 'static>(
        &self,
        what: &'static str,
        task: impl Future<Output = Result<(), E>> + Send + 'static,
    ) {
        let running = tokio::spawn(task.boxed());
        let Self { ending, failure, .. } = self.clone();
        self.tracker.spawn(async move {
            let ended = running.await;
            if ending.is_cancelled() {
                return;
            }
            let why = match ended {
                Ok(Ok(())) => format!("{what} stopped unexpectedly"),
                Ok(Err(error)) => format!("{what}: {error}"),
                Err(error) => format!("{what}: {error}"),
            };
            failure.send_replace(Some(why));
        });
    }

    /// Like [`Tasks::spawn`], for a task that may complete early but must not panic.
    pub(crate) fn spawn_finite(
        &self,
        what: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let ending = self.ending.clone();
        self.spawn(what, async move {
            task.await;
            ending.cancelled().await;
        });
    }

    /// Allows all tasks to end from now on.
    pub(crate) fn allow_exit(&self) {
        self.ending.cancel();
    }

    /// Waits until a task has failed or ended too early, and returns the reason.
    pub(crate) async fn failed(&self) -> String {
        let mut failure = self.failure.subscribe();
        match failure.wait_for(Option::is_some).await {
            Ok(why) => why.clone().unwrap_or_default(),
            // Never happens, because `self` holds the sender.
            Err(_) => std::future::pending().await,
        }
    }

    /// Allows all tasks to end, and waits for them for at most `timeout`. Returns false if some
    /// have not ended.
    pub(crate) async fn end(&self, timeout: Duration) -> bool {
        self.allow_exit();
        self.tracker.close();
        tokio::time::timeout(timeout, self.tracker.wait()).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_or_ends_before_its_time_is_told_and_others_are_not() {
        let tasks = Tasks::default();
        tasks.spawn_finite("formation", async {});
        let (panicking, ending) = (Tasks::default(), Tasks::default());
        panicking.spawn("presence", async { panic!("out of range") });
        let why = panicking.failed().await;
        assert!(why.contains("presence") && why.contains("out of range"), "{why}");
        let failing = Tasks::default();
        failing.spawn_fallible("presence", async { Err("the view is damaged") });
        assert_eq!(failing.failed().await, "presence: the view is damaged");
        ending.spawn("the door", async {});
        assert_eq!(ending.failed().await, "the door stopped unexpectedly");
        assert!(tasks.end(Duration::from_secs(60)).await);
        assert_eq!(*tasks.failure.borrow(), None);
    }
}
