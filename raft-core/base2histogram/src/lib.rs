//! No-op replacement for the crate `base2histogram`: the same names without the data.
//!
//! The real crate fills 26 MiB of lookup tables for its first histogram. raft-core creates none, so
//! neither embedders nor this workspace need this crate, but a `[patch]` that names it still works.
//! With its feature `runtime-stats`, openraft does not compile against this crate.

use std::fmt;
use std::marker::PhantomData;

/// A histogram that discards its samples.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Histogram<T = ()>(PhantomData<T>);

impl<T> Histogram<T> {
    /// Creates an empty histogram.
    pub fn new() -> Histogram<T> {
        Histogram(PhantomData)
    }

    /// Discards a sample.
    pub fn record(&mut self, _: u64) {}

    /// Discards `count` equal samples.
    pub fn record_n(&mut self, _: u64, _count: u64) {}

    /// Returns percentiles that are all 0.
    pub fn percentile_stats(&self) -> PercentileStats {
        PercentileStats::default()
    }
}

impl<T> Default for Histogram<T> {
    fn default() -> Histogram<T> {
        Histogram::new()
    }
}

/// Percentiles of an empty histogram: all 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "they are named for what they would be")]
pub struct PercentileStats {
    pub samples: u64,
    pub p0_1: u64,
    pub p1: u64,
    pub p5: u64,
    pub p10: u64,
    pub p50: u64,
    pub p90: u64,
    pub p99: u64,
    pub p99_9: u64,
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("not recorded")
    }
}

/// An empty chart.
#[derive(Clone, Debug, Default)]
pub struct AsciiChart;

impl AsciiChart {
    /// Creates an empty chart.
    pub fn new() -> AsciiChart {
        AsciiChart
    }

    /// Ignores the histogram.
    #[must_use]
    pub fn add(self, _: &str, _: Histogram) -> AsciiChart {
        self
    }
}
