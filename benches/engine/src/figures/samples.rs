//! Measurements of criterion without its warm-up.

use std::collections::VecDeque;
use std::time::Duration;

use crate::figures::timings::Timings;

/// Number of samples that criterion takes. They are the last calls of a bench, because the warm-up
/// calls the same function first.
pub const SAMPLES: usize = 10;

/// Returns false in a trial run, which lacks cargo's `--bench`.
#[must_use]
pub fn is_measured() -> bool {
    std::env::args().any(|argument| argument == "--bench")
}

/// The last [`SAMPLES`] calls of a bench.
#[derive(Debug, Default)]
pub struct Samples {
    last: VecDeque<Timings>,
}

impl Samples {
    /// Adds the result of a call in place of the oldest one. Returns its duration, for criterion.
    pub fn add(&mut self, timings: Timings) -> Duration {
        if self.last.len() == SAMPLES {
            self.last.pop_front();
        }
        self.last.push_back_mut(timings).elapsed()
    }

    /// Returns all samples together; empty if the bench was filtered out.
    #[must_use]
    pub fn all(self) -> Timings {
        let mut all = Timings::default();
        self.last.into_iter().for_each(|timings| all.add(timings));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_before_the_samples_is_forgotten() {
        let mut samples = Samples::default();
        let of = |ms| Timings::new(Duration::from_millis(ms), vec![Duration::from_millis(ms)]);
        (0..3).for_each(|_| _ = samples.add(of(1000)));
        (0..SAMPLES).for_each(|_| _ = samples.add(of(1)));
        let all = samples.all();
        assert_eq!(all.elapsed(), Duration::from_millis(SAMPLES as u64));
        assert_eq!(all.p50(), Duration::from_millis(1));
        assert!(Samples::default().all().is_empty());
    }
}
