//! First reply of a cluster after a failure.

use std::time::Duration;

use anyhow::Context as _;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

/// Interval between new attempts while others are in progress. A single attempt that waits for a
/// dead member would measure its own timeout.
const EVERY: Duration = Duration::from_millis(20);
/// Timeout of an attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of the entire probe, after which the run fails.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Makes attempts until the first one succeeds, and returns the time since `since`. Each attempt
/// receives its number.
///
/// # Errors
///
/// If no attempt succeeds within a minute.
pub(crate) async fn first<A>(
    since: Instant,
    attempt: impl Fn(usize) -> A,
) -> anyhow::Result<Duration>
where
    A: Future<Output = anyhow::Result<()>> + Send + 'static,
{
    let mut attempts = JoinSet::new();
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut last = None;
    let mut number = 0;
    while since.elapsed() < TIMEOUT {
        tokio::select! {
            _ = ticks.tick() => {
                attempts.spawn(timeout(ATTEMPT_TIMEOUT, attempt(number)));
                number += 1;
            }
            Some(ended) = attempts.join_next() => match ended? {
                Ok(Ok(())) => return Ok(since.elapsed()),
                Ok(Err(error)) => last = Some(error),
                Err(_) => {}
            }
        }
    }
    let last = last.map(|error| format!("{error:#}")).unwrap_or_default();
    Err(anyhow::anyhow!(last)).context("no answer in a minute")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_attempt_that_hangs_does_not_hold_up_the_next() {
        let started = Instant::now();
        let taken = first(started, |number| async move {
            match number {
                0 => std::future::pending().await,
                1 => anyhow::bail!("not yet"),
                _ => Ok(()),
            }
        });
        assert!(taken.await.unwrap() >= EVERY);
    }
}
