//! Durations of the operations of an honest client.

use std::fmt;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::table::Aim;

/// Attempts at one operation, with their durations; `None` for an attempt that failed or exceeded
/// the timeout.
#[derive(Clone, Debug)]
pub(crate) struct Seen {
    took: Vec<Option<Duration>>,
    timeout: Duration,
}

impl Seen {
    pub(crate) fn new(timeout: Duration) -> Seen {
        Seen { took: Vec::new(), timeout }
    }

    /// Repeats the operation a given number of times.
    pub(crate) async fn times(
        count: usize,
        timeout: Duration,
        mut act: impl AsyncFnMut() -> anyhow::Result<()>,
    ) -> Seen {
        let mut seen = Seen::new(timeout);
        for _ in 0..count {
            seen.once(&mut act).await;
        }
        seen
    }

    /// Repeats the operation, with a pause after each attempt, while there is time for another.
    pub(crate) async fn until(
        end: Instant,
        pause: Duration,
        timeout: Duration,
        mut act: impl AsyncFnMut() -> anyhow::Result<()>,
    ) -> Seen {
        let mut seen = Seen::new(timeout);
        while Instant::now() < end {
            seen.once(&mut act).await;
            sleep(pause).await;
        }
        seen
    }

    /// Makes one further attempt.
    pub(crate) async fn once(&mut self, mut act: impl AsyncFnMut() -> anyhow::Result<()>) {
        let begun = Instant::now();
        let done = timeout(self.timeout, act()).await;
        self.add(matches!(done, Ok(Ok(()))).then(|| begun.elapsed()));
    }

    pub(crate) fn add(&mut self, took: Option<Duration>) {
        self.took.push(took);
    }

    /// Returns the median duration of the successful attempts; `None` if there are none.
    pub(crate) fn median(&self) -> Option<Duration> {
        self.quantile(0.5)
    }

    /// Returns the duration that this part of the successful attempts did not exceed.
    pub(crate) fn quantile(&self, part: f64) -> Option<Duration> {
        let mut done: Vec<Duration> = self.took.iter().flatten().copied().collect();
        done.sort();
        done.get(((done.len() as f64 * part).ceil() as usize).saturating_sub(1)).copied()
    }

    /// Describes many short attempts.
    pub(crate) fn percentiles(&self) -> String {
        let [p50, p99] = [0.5, 0.99].map(|part| self.quantile(part).unwrap_or_default());
        let failed = self.took.iter().filter(|took| took.is_none()).count();
        format!("p50 {p50:.1?}, p99 {p99:.1?}, {failed} of {} failed", self.took.len())
    }

    /// Returns the target that every attempt succeeds within `limit` or, on a busy machine,
    /// within twice the duration before the attack.
    pub(crate) fn aim(&self, limit: Duration, before: &Seen) -> Option<Aim> {
        let longest = before.took.iter().flatten().max().copied().unwrap_or_default();
        let is_met = self.all_within(limit.max(longest * 2));
        Aim::new(format!("at most {} s, or twice as before", limit.as_secs()), is_met)
    }

    /// Returns whether there were attempts and all of them succeeded within `limit`.
    pub(crate) fn all_within(&self, limit: Duration) -> bool {
        let within = |took: &Option<Duration>| took.is_some_and(|took| took <= limit);
        !self.took.is_empty() && self.took.iter().all(within)
    }
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (all, done) = (self.took.len(), self.took.iter().flatten().count());
        let (Some(median), Some(longest)) = (self.median(), self.took.iter().flatten().max())
        else {
            return write!(f, "none of {all} (limit {} s)", self.timeout.as_secs());
        };
        write!(f, "{}", seconds(median))?;
        if done > 1 {
            write!(f, ", at most {}", seconds(*longest))?;
        }
        match all - done {
            0 => Ok(()),
            failed => write!(f, "; {failed} of {all} failed"),
        }
    }
}

/// Formats a duration with the significant digits only.
pub(crate) fn seconds(time: Duration) -> String {
    match time.as_secs_f64() {
        long if long >= 10.0 => format!("{long:.0} s"),
        short if short >= 0.995 => format!("{short:.1} s"),
        short => format!("{short:.2} s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(milliseconds: &[u64]) -> Seen {
        // 0 marks a failed attempt.
        let took = milliseconds.iter().map(|ms| (*ms > 0).then(|| Duration::from_millis(*ms)));
        Seen { took: took.collect(), timeout: Duration::from_secs(5) }
    }

    #[test]
    fn what_was_not_done_meets_no_aim_and_is_told() {
        assert_eq!(seen(&[40, 0, 10, 30]).median(), Some(Duration::from_millis(30)));
        assert_eq!(seen(&[0]).median(), None);
        assert!(seen(&[10, 20]).all_within(Duration::from_millis(20)));
        assert!(!seen(&[10, 0]).all_within(Duration::from_secs(60)));
        assert!(!seen(&[]).all_within(Duration::from_secs(60)));
        let is_met = |during: &[u64], before: &[u64]| {
            seen(during).aim(Duration::from_secs(1), &seen(before)).is_some_and(|aim| aim.is_met)
        };
        assert!(is_met(&[900], &[10]) && !is_met(&[1_100], &[10]) && is_met(&[1_100], &[600]));
        assert_eq!(seen(&[0, 0]).to_string(), "none of 2 (limit 5 s)");
        assert_eq!(seen(&[70]).to_string(), "0.07 s");
        let text = seen(&[70, 1_240, 0, 80]).to_string();
        assert_eq!(text, "0.08 s, at most 1.2 s; 1 of 4 failed");
    }

    #[tokio::test]
    async fn attempts_end_at_their_limit_and_none_begins_too_late() {
        let none = Duration::ZERO;
        let seen = Seen::times(2, none, async || std::future::pending().await).await;
        assert_eq!(seen.took, [None, None]);
        let seen = Seen::until(Instant::now(), none, none, async || Ok(())).await;
        assert_eq!(seen.took, []);
    }
}
