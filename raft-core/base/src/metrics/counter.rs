//! Counters and gauges.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Counter that only increases.
#[derive(Debug, Default)]
pub struct Counter(AtomicU64);

impl Counter {
    /// Adds one.
    pub fn one(&self) {
        self.add(1);
    }

    /// Adds `more`.
    pub fn add(&self, more: u64) {
        self.0.fetch_add(more, Ordering::Relaxed);
    }

    /// Returns the current count.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Value that can increase and decrease.
#[derive(Debug, Default)]
pub struct Gauge(AtomicU64);

impl Gauge {
    /// Sets the value.
    pub fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }

    /// Returns the value.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Duration, or point in time, that is not known from the start. Pages contain it only once it is
/// set, because 0 would mean something else: a certificate, for example, that has expired.
#[derive(Debug, Default)]
pub struct SecondsGauge(AtomicU64);

impl SecondsGauge {
    /// Sets the value, to the nanosecond and at most 584 years. A point in time is the duration
    /// since 1970.
    pub fn set(&self, value: Duration) {
        let nanos = u64::try_from(value.as_nanos()).unwrap_or(u64::MAX);
        self.0.store(nanos.max(1), Ordering::Relaxed);
    }

    /// Returns the value; `None` until it is set.
    #[must_use]
    pub fn get(&self) -> Option<Duration> {
        let nanos = self.0.load(Ordering::Relaxed);
        (nanos > 0).then(|| Duration::from_nanos(nanos))
    }
}

/// Counters of one name, distinguished by the value of a label.
#[derive(Debug)]
pub struct CounterFamily {
    label: &'static str,
    counters: Vec<(&'static str, Counter)>,
}

impl CounterFamily {
    /// Creates a counter for each of `values`.
    #[must_use]
    pub fn new(label: &'static str, values: &[&'static str]) -> CounterFamily {
        let counters = values.iter().map(|value| (*value, Counter::default()));
        CounterFamily { label, counters: counters.collect() }
    }

    /// Adds one to the counter of `value`, which must be one of those given to
    /// [`CounterFamily::new`].
    pub fn one(&self, value: &str) {
        self.add(value, 1);
    }

    /// Adds `more` to the counter of `value`, which must be one of those given to
    /// [`CounterFamily::new`].
    pub fn add(&self, value: &str, more: u64) {
        let counter = self.counters.iter().find(|(of, _)| *of == value);
        debug_assert!(counter.is_some(), "{value} is not counted");
        counter.into_iter().for_each(|(_, counter)| counter.add(more));
    }

    /// Returns each label, as `name="value"`, with its count.
    pub fn counts(&self) -> impl Iterator<Item = (String, u64)> + '_ {
        let label = self.label;
        self.counters
            .iter()
            .map(move |(value, counter)| (format!("{label}=\"{value}\""), counter.get()))
    }
}
