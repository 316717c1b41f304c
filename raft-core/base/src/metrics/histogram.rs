//! Histograms of durations and sizes, cheap enough to update for every command.
//!
//! Buckets are fixed, as Prometheus requires. An observation costs two relaxed atomic additions and
//! no allocation. A reader sees each bucket consistently, but not all buckets at the same instant.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Number of bucket bounds. One more bucket counts the values above all of them.
const BOUNDS: usize = 15;

/// Bounds and unit of a histogram.
#[derive(Debug, PartialEq, Eq)]
pub struct Scale {
    /// Inclusive upper bounds, in ascending order.
    bounds: [u64; BOUNDS],
    /// Factor between the unit of the bounds and the exposed unit.
    per_unit: u64,
}

const MICROS: u64 = 1_000;
const MILLIS: u64 = 1_000 * MICROS;
const SECONDS: u64 = 1_000 * MILLIS;

/// Scale for the steps of one command: 100 µs to 10 s, far beyond any election timeout.
pub static STEP: Scale = Scale {
    bounds: [
        100 * MICROS,
        250 * MICROS,
        500 * MICROS,
        MILLIS,
        2_500 * MICROS,
        5 * MILLIS,
        10 * MILLIS,
        25 * MILLIS,
        50 * MILLIS,
        100 * MILLIS,
        250 * MILLIS,
        500 * MILLIS,
        SECONDS,
        2_500 * MILLIS,
        10 * SECONDS,
    ],
    per_unit: SECONDS,
};

/// Scale for the sync of one write group: 100 µs to 10 s.
pub static SYNC: Scale = Scale {
    bounds: [
        100 * MICROS,
        200 * MICROS,
        400 * MICROS,
        800 * MICROS,
        1_600 * MICROS,
        3_200 * MICROS,
        6_400 * MICROS,
        12_800 * MICROS,
        25_600 * MICROS,
        51_200 * MICROS,
        102_400 * MICROS,
        204_800 * MICROS,
        409_600 * MICROS,
        SECONDS,
        10 * SECONDS,
    ],
    per_unit: SECONDS,
};

/// Scale for operations on a whole state, or ones that wait for people: 10 ms to half an hour.
pub static LONG: Scale = Scale {
    bounds: [
        10 * MILLIS,
        50 * MILLIS,
        100 * MILLIS,
        250 * MILLIS,
        500 * MILLIS,
        SECONDS,
        2_500 * MILLIS,
        5 * SECONDS,
        10 * SECONDS,
        30 * SECONDS,
        60 * SECONDS,
        120 * SECONDS,
        300 * SECONDS,
        600 * SECONDS,
        1_800 * SECONDS,
    ],
    per_unit: SECONDS,
};

/// Scale for numbers of entries.
pub static ENTRIES: Scale = Scale {
    bounds: [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_024, 2_048, 4_096, 8_192, 16_384],
    per_unit: 1,
};

/// Histogram; shared by reference.
#[derive(Debug)]
pub struct Histogram {
    scale: &'static Scale,
    counts: [AtomicU64; BOUNDS + 1],
    sum: AtomicU64,
}

impl Histogram {
    /// Creates an empty histogram.
    #[must_use]
    pub const fn new(scale: &'static Scale) -> Histogram {
        Histogram {
            scale,
            counts: [const { AtomicU64::new(0) }; BOUNDS + 1],
            sum: AtomicU64::new(0),
        }
    }

    /// Adds a duration. Only for histograms with a time scale.
    pub fn time(&self, took: Duration) {
        self.value(u64::try_from(took.as_nanos()).unwrap_or(u64::MAX));
    }

    /// Adds a value, in the unit of the scale's bounds.
    pub fn value(&self, value: u64) {
        let bucket = self.scale.bounds.partition_point(|bound| *bound < value);
        if let Some(count) = self.counts.get(bucket) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        self.sum.fetch_add(value, Ordering::Relaxed);
    }

    /// Returns the current counts.
    #[must_use]
    pub fn read(&self) -> Distribution {
        let mut counts = [0; BOUNDS + 1];
        for (to, from) in counts.iter_mut().zip(&self.counts) {
            *to = from.load(Ordering::Relaxed);
        }
        Distribution { scale: self.scale, counts, sum: self.sum.load(Ordering::Relaxed) }
    }
}

/// Counts of a histogram at one instant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Distribution {
    scale: &'static Scale,
    counts: [u64; BOUNDS + 1],
    sum: u64,
}

impl Distribution {
    /// Returns the number of values.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.counts.iter().fold(0, |all, count| all.wrapping_add(*count))
    }

    /// Returns the sum of all values, in the exposed unit.
    #[must_use]
    pub fn sum(&self) -> f64 {
        self.exposed(self.sum)
    }

    /// Returns the upper bound of each bucket, in the exposed unit, with the number of values up to
    /// it. The last bound is infinite.
    pub fn cumulative(&self) -> impl Iterator<Item = (f64, u64)> + '_ {
        let bounds = self.scale.bounds.iter().map(|bound| self.exposed(*bound));
        let mut below = 0_u64;
        bounds.chain([f64::INFINITY]).zip(self.counts).map(move |(bound, count)| {
            below = below.wrapping_add(count);
            (bound, below)
        })
    }

    /// Returns the values added since `earlier`, an earlier reading of the same histogram.
    #[must_use]
    pub fn since(&self, earlier: &Distribution) -> Distribution {
        let mut later = self.clone();
        for (count, before) in later.counts.iter_mut().zip(earlier.counts) {
            *count = count.wrapping_sub(before);
        }
        later.sum = self.sum.wrapping_sub(earlier.sum);
        later
    }

    /// Returns the 99th percentile, rounded up to a bucket bound, or `None` if there are no values.
    /// Values above the last bound count as that bound.
    #[must_use]
    pub fn p99_time(&self) -> Option<Duration> {
        let (all, mut below) = (self.count(), 0_u64);
        let bounds = self.scale.bounds.iter().chain(self.scale.bounds.last());
        for (bound, count) in bounds.zip(self.counts) {
            below = below.wrapping_add(count);
            if all > 0 && below.saturating_mul(100) >= all.saturating_mul(99) {
                return Some(Duration::from_nanos(*bound));
            }
        }
        None
    }

    fn exposed(&self, value: u64) -> f64 {
        value as f64 / self.scale.per_unit as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_ascend_in_every_scale() {
        for scale in [&STEP, &SYNC, &LONG, &ENTRIES] {
            assert!(scale.bounds.is_sorted_by(|one, next| one < next), "{scale:?}");
        }
    }

    #[test]
    fn a_value_lands_in_the_first_bucket_whose_bound_is_not_below_it() {
        let sizes = Histogram::new(&ENTRIES);
        for value in [0, 1, 2, 3, 16_384, 16_385] {
            sizes.value(value);
        }
        let seen = sizes.read();
        let cumulative: Vec<_> = seen.cumulative().collect();
        assert_eq!(cumulative[..3], [(1.0, 2), (2.0, 3), (4.0, 4)]);
        assert_eq!(cumulative[BOUNDS - 1..], [(16_384.0, 5), (f64::INFINITY, 6)]);
        assert_eq!((seen.count(), seen.sum()), (6, 32_775.0));
    }

    #[test]
    fn times_are_exposed_in_seconds() {
        let times = Histogram::new(&STEP);
        times.time(Duration::from_micros(2_500));
        times.time(Duration::from_secs(3));
        let seen = times.read();
        assert_eq!(seen.sum(), 3.0025);
        assert_eq!(seen.cumulative().find(|(bound, _)| *bound == 0.0025), Some((0.0025, 1)));
        assert_eq!(seen.cumulative().find(|(bound, _)| *bound == 10.0), Some((10.0, 2)));
    }

    #[test]
    fn the_recent_past_is_told_from_what_was_before() {
        let times = Histogram::new(&STEP);
        assert_eq!(times.read().p99_time(), None);
        for _ in 0..1000 {
            times.time(Duration::from_micros(90));
        }
        let before = times.read();
        assert_eq!(before.p99_time(), Some(Duration::from_micros(100)));
        for _ in 0..98 {
            times.time(Duration::from_millis(1));
        }
        times.time(Duration::from_millis(200));
        times.time(Duration::from_secs(60));
        let recent = times.read().since(&before);
        assert_eq!(recent.count(), 100);
        assert_eq!(recent.p99_time(), Some(Duration::from_millis(250)));
        assert_eq!(times.read().p99_time(), Some(Duration::from_millis(1)));
    }
}
