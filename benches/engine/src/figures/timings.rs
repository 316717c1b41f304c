//! Durations of repeated operations.

use std::future::Future;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::figures::histogram::Histogram;

/// Number and durations of a repeated operation.
#[derive(Debug, Default)]
pub struct Timings {
    elapsed: Duration,
    each: Histogram,
}

impl Timings {
    /// Creates the result from the durations in `each` and the total duration `elapsed`. The total
    /// is less than the sum if operations ran in parallel.
    #[must_use]
    pub fn new(elapsed: Duration, each: impl IntoIterator<Item = Duration>) -> Timings {
        let timings = Timings { elapsed, each: Histogram::default() };
        each.into_iter().for_each(|time| timings.each.record(time));
        timings
    }

    /// Total duration.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.elapsed
    }

    /// Adds operations from another period.
    pub fn add(&mut self, other: Timings) {
        self.elapsed += other.elapsed;
        self.each.add(&other.each);
    }

    /// Returns whether there were no operations.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.each.count() == 0
    }

    /// Returns the operations per second; 0 if there were none.
    #[must_use]
    pub fn per_second(&self) -> f64 {
        let seconds = self.elapsed.as_secs_f64();
        if seconds > 0.0 { self.each.count() as f64 / seconds } else { 0.0 }
    }

    /// Returns the median duration, with an error of less than one per cent; zero if there were no
    /// operations.
    #[must_use]
    pub fn p50(&self) -> Duration {
        self.each.quantile(0.5).unwrap_or_default()
    }

    /// Returns the 99th percentile, in the same way.
    #[must_use]
    pub fn p99(&self) -> Duration {
        self.each.quantile(0.99).unwrap_or_default()
    }
}

/// Runs `act` for `users` users in parallel, `rounds` times each, one after the other. `act`
/// receives the number of the user, from 0.
///
/// # Panics
///
/// If `act` does.
pub async fn at_once<A, F>(users: u64, rounds: u64, act: A) -> Timings
where
    A: Fn(u64) -> F + Clone + Send + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    let began = Instant::now();
    let mut tasks = JoinSet::new();
    for user in 0..users {
        let act = act.clone();
        tasks.spawn(async move {
            let mut each = Vec::new();
            for _ in 0..rounds {
                let began = Instant::now();
                act(user).await;
                each.push(began.elapsed());
            }
            each
        });
    }
    let each = tasks.join_all().await;
    Timings::new(began.elapsed(), each.into_iter().flatten())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_all_users_did_is_counted() {
        let timings = at_once(3, 4, async |_| {}).await;
        assert!(timings.per_second() > 0.0);
        assert_eq!(timings.each.count(), 12);
        assert!(timings.p50() <= timings.elapsed());
        assert!(Timings::default().is_empty());
        assert_eq!(Timings::default().p50(), Duration::ZERO);
    }

    #[test]
    fn the_median_is_in_the_middle() {
        let mut timings = Timings::new(Duration::from_secs(15), [9, 1, 5].map(Duration::from_secs));
        let p50 = |timings: &Timings| timings.p50().as_secs_f64();
        assert!((p50(&timings) / 5.0 - 1.0).abs() < 0.01, "{}", p50(&timings));
        let more = [Duration::from_secs(6), Duration::from_secs(7)];
        timings.add(Timings::new(Duration::from_secs(10), more));
        assert!((p50(&timings) / 6.0 - 1.0).abs() < 0.01, "{}", p50(&timings));
        assert!((timings.per_second() - 0.2).abs() < 1e-9);
    }
}
