//! Metrics as values, for other exporters.

use std::collections::BTreeMap;

/// Reading of all series of one name.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Family {
    /// Full name, such as `raft_proposals_total`. It includes the unit, if there is one.
    pub name: String,
    /// Description for people.
    pub help: String,
    /// Kind of all its series.
    pub kind: Kind,
    /// One series for each set of labels.
    pub series: Vec<Series>,
}

/// Kind of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Kind {
    /// Total since the start.
    Counter,
    /// Value that can increase and decrease.
    Gauge,
    /// Observations since the start, counted in buckets.
    Histogram,
}

/// Reading of a metric with one set of labels.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Series {
    /// Values of the labels, by name.
    pub labels: BTreeMap<String, String>,
    /// Value of a counter or gauge, or the sum of a histogram's observations. Integers are exact up
    /// to 2^53.
    pub value: f64,
    /// Ascending, inclusive upper bounds of a histogram, each with the number of observations up to
    /// it. The last bound is infinite, and so counts them all. Empty for counters and gauges.
    pub buckets: Vec<(f64, u64)>,
}
