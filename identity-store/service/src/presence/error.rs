//! Errors of the presence worker, and reports of those that last.

use std::time::Duration;

use identity_store::StoreError;
use raft_core::metric::TaskErrors;
use tokio::time::Instant;

use crate::log_target::LOG;
use crate::presence::forward;

const TASK: &str = "presence";

/// Error of a round that did not complete. The next round tries again.
#[derive(Debug, thiserror::Error)]
pub(super) enum PresenceError {
    #[error(transparent)]
    Propose(#[from] raft_core::error::ProposeError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "the presence thread failed, so online status was not updated; this is a bug to report"
    )]
    Thread(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Forward(#[from] forward::ForwardError),
}

/// Consecutive failed rounds.
#[derive(Debug)]
pub(super) struct FailureReporter {
    /// Time after which a failure is worth a warning. Elections and restarts of other managers are
    /// over by then.
    warn_after: Duration,
    since: Option<Instant>,
    errors: TaskErrors,
}

impl FailureReporter {
    /// Creates a record without failures. Failures that last for `warn_after` will cause a warning.
    pub(super) fn new(warn_after: Duration, errors: TaskErrors) -> Self {
        Self { warn_after, since: None, errors }
    }

    /// Records the outcome of a round. A lasting failure is logged once, and so is its end. Fails
    /// if the view cannot be read, because only a restart can repair it.
    pub(super) fn record(&mut self, outcome: Result<(), PresenceError>) -> Result<(), StoreError> {
        let error = match outcome {
            Ok(()) => {
                // Two loops share the name, so each ends only its own failure.
                if self.since.take().is_some() && self.errors.clear(TASK) {
                    tracing::info!(target: LOG, "presence updates work again");
                }
                return Ok(());
            }
            // The node has stopped, and reports the reason itself.
            Err(PresenceError::Store(StoreError::Closed)) => return Ok(()),
            Err(PresenceError::Store(error)) => return Err(error),
            Err(error) => error,
        };
        let since = *self.since.get_or_insert_with(Instant::now);
        if since.elapsed() >= self.warn_after && self.errors.fail(TASK, &error) {
            tracing::warn!(
                target: LOG, %error,
                "failed to update presence; online status may be stale until a retry succeeds. If \
                 this lasts, run `doctor`"
            );
        }
        tracing::debug!(target: LOG, %error, "a presence update failed; will retry");
        Ok(())
    }
}

/// A leader's failure ends with its leadership.
impl Drop for FailureReporter {
    fn drop(&mut self) {
        if self.since.is_some() {
            self.errors.clear(TASK);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core::error::ProposeError;

    #[tokio::test(start_paused = true)]
    async fn what_lasts_is_told_once_and_again_after_it_was_over() {
        let mut reporter = FailureReporter::new(Duration::from_secs(15), TaskErrors::default());
        for _ in 0..2 {
            for is_reported in [false, true, true] {
                reporter.record(Err(ProposeError::Overloaded.into())).unwrap();
                assert_eq!(reporter.errors.is_failing(TASK), is_reported);
                tokio::time::advance(Duration::from_secs(15)).await;
            }
            reporter.record(Ok(())).unwrap();
            assert!(!reporter.errors.is_failing(TASK) && reporter.since.is_none());
        }
    }

    #[tokio::test]
    async fn a_view_that_cannot_be_read_ends_the_work_and_one_that_was_closed_does_not() {
        let mut reporter = FailureReporter::new(Duration::from_secs(15), TaskErrors::default());
        reporter.record(Err(StoreError::Closed.into())).unwrap();
        let ended = reporter.record(Err(StoreError::Damaged("an account").into()));
        assert!(matches!(ended, Err(StoreError::Damaged(_))), "{ended:?}");
    }
}
