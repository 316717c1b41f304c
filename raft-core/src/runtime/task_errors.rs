//! The last error of each background task that fails without stopping the node.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Shortest time between two log lines about one lasting failure, whose text may keep changing.
const LOG_PAUSE: Duration = Duration::from_mins(1);

/// The last errors of a node's background tasks, from
/// [`Node::task_errors`](crate::Node::task_errors). Clones share them.
///
/// They appear in the metric `raft_task_failing`, and in the commands `status` and `doctor` of
/// `raft-core-host`. They never affect readiness. Your own tasks can report here too, under names
/// of letters, digits and dashes.
#[derive(Clone, Debug, Default)]
pub struct TaskErrors(Arc<Mutex<BTreeMap<&'static str, Option<Failure>>>>);

#[derive(Debug)]
struct Failure {
    error: String,
    logged_error: String,
    logged_at: Instant,
}

impl TaskErrors {
    /// Records a failure, until [`clear`](Self::clear) is called. Returns whether it is worth a log
    /// line: when it begins, and at most once a minute when its text changes.
    pub fn fail(&self, task: &'static str, error: impl Display) -> bool {
        let error = error.to_string();
        let mut tasks = self.lock();
        if let Some(Some(known)) = tasks.get_mut(task)
            && (known.logged_error == error || known.logged_at.elapsed() < LOG_PAUSE)
        {
            known.error = error;
            return false;
        }

        let failure = Failure { logged_error: error.clone(), error, logged_at: Instant::now() };
        tasks.insert(task, Some(failure));
        true
    }

    /// Records that a task works. Returns whether it was failing.
    pub fn clear(&self, task: &'static str) -> bool {
        self.lock().insert(task, None).flatten().is_some()
    }

    /// Records the outcome of an attempt to do something, such as `save the index`. Returns the
    /// error if it is [worth a log line](Self::fail).
    pub fn record<'a, T, E: Display>(
        &self,
        task: &'static str,
        attempt: &str,
        outcome: &'a Result<T, E>,
    ) -> Option<&'a E> {
        let Err(error) = outcome else {
            self.clear(task);
            return None;
        };
        self.fail(task, format_args!("failed to {attempt}: {error:#}")).then_some(error)
    }

    /// Returns whether the last attempt of a task has failed.
    #[must_use]
    pub fn is_failing(&self, task: &str) -> bool {
        matches!(self.lock().get(task), Some(Some(_)))
    }

    /// Returns each task that has reported, with its error if it is failing.
    #[must_use]
    pub fn all(&self) -> BTreeMap<&'static str, Option<String>> {
        let tasks = self.lock();
        tasks.iter().map(|(task, last)| (*task, last.as_ref().map(|it| it.error.clone()))).collect()
    }

    /// Returns the means for a task that can be cancelled to report its error.
    pub(crate) fn scoped(&self, task: &'static str) -> ScopedError {
        ScopedError { errors: self.clone(), task, has_failed: AtomicBool::new(false) }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<&'static str, Option<Failure>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The error of a task, which is withdrawn when this value is dropped. Where several tasks of one
/// name fail, the others appear again with their next attempt.
#[derive(Debug)]
pub(crate) struct ScopedError {
    errors: TaskErrors,
    task: &'static str,
    has_failed: AtomicBool,
}

impl ScopedError {
    /// Returns whether the failure is [worth a log line](TaskErrors::fail).
    pub(crate) fn fail(&self, error: impl Display) -> bool {
        let is_news = self.errors.fail(self.task, error);
        self.has_failed.store(true, Ordering::Relaxed);
        is_news
    }

    pub(crate) fn clear(&self) {
        if self.has_failed.swap(false, Ordering::Relaxed) {
            self.errors.clear(self.task);
        }
    }
}

impl Drop for ScopedError {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_last_error_is_always_shown_and_seldom_logged() {
        let errors = TaskErrors::default();
        assert!(errors.fail("a", "full") && !errors.fail("a", "read-only"));
        assert_eq!(errors.all()["a"].as_deref(), Some("read-only"));

        for is_logged in [true, false] {
            tokio::time::advance(LOG_PAUSE).await;
            assert_eq!(errors.fail("a", "read-only"), is_logged);
        }

        assert!(errors.clear("a") && !errors.is_failing("a"));
        assert!(errors.fail("a", "read-only"));
    }
}
