//! Collects readings, and returns them as values or in the Prometheus text format, version 0.0.4.

use std::collections::BTreeMap;
use std::fmt;

use crate::metrics::counter::{Counter, CounterFamily, Gauge, SecondsGauge};
use crate::metrics::family::{Family, Kind, Series};
use crate::metrics::histogram::{Distribution, Histogram};

/// Page of metrics. It displays as text.
///
/// Each method begins a metric family if the last one added to another family. A `label` is empty
/// or of the form `name="value"`, several of them separated by commas. Values are not escaped: they
/// must contain neither `"` nor `\` nor a line break.
#[derive(Debug)]
pub struct Page {
    prefix: &'static str,
    sections: Vec<Section>,
}

/// A [`Family`] whose labels are as they were given, so that the text keeps their order.
#[derive(Debug)]
struct Section {
    name: String,
    help: String,
    kind: Kind,
    readings: Vec<Reading>,
}

#[derive(Debug)]
struct Reading {
    label: String,
    value: f64,
    buckets: Vec<(f64, u64)>,
}

/// Metric that can be written to a page.
pub trait Metric {
    /// Writes the samples.
    fn write(&self, page: &mut Page, name: &str, label: &str, help: &str);
}

/// Value of a counter or gauge.
pub trait Number {
    /// Returns the value as Prometheus stores it. Integers are exact up to 2^53.
    fn to_f64(self) -> f64;
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl Number for $number {
            fn to_f64(self) -> f64 {
                self as f64
            }
        }
    )*};
}

numbers!(u8, u32, u64, usize, i32, i64, f64);

impl Page {
    /// Creates an empty page. The names of its metrics begin with `prefix`.
    #[must_use]
    pub fn new(prefix: &'static str) -> Page {
        Page { prefix, sections: Vec::new() }
    }

    /// Returns the text.
    #[must_use]
    pub fn finish(self) -> String {
        self.to_string()
    }

    /// Returns the values.
    #[must_use]
    pub fn into_families(self) -> Vec<Family> {
        let series =
            |Reading { label, value, buckets }| Series { labels: by_name(&label), value, buckets };
        let family = |Section { name, help, kind, readings }| Family {
            name: format!("{}{name}", self.prefix),
            help,
            kind,
            series: readings.into_iter().map(series).collect(),
        };
        self.sections.into_iter().map(family).collect()
    }

    /// Writes a metric.
    pub fn metric(&mut self, name: &str, label: &str, help: &str, metric: &impl Metric) {
        metric.write(self, name, label, help);
    }

    /// Writes a sample of a counter.
    pub fn counter(&mut self, name: &str, label: &str, help: &str, value: impl Number) {
        let reading = Reading { label: label.into(), value: value.to_f64(), buckets: Vec::new() };
        self.add(name, help, Kind::Counter, reading);
    }

    /// Writes a sample of a gauge.
    pub fn gauge(&mut self, name: &str, label: &str, help: &str, value: impl Number) {
        let reading = Reading { label: label.into(), value: value.to_f64(), buckets: Vec::new() };
        self.add(name, help, Kind::Gauge, reading);
    }

    /// Writes a histogram.
    pub fn histogram(&mut self, name: &str, label: &str, help: &str, seen: &Distribution) {
        let buckets = seen.cumulative().collect();
        let reading = Reading { label: label.into(), value: seen.sum(), buckets };
        self.add(name, help, Kind::Histogram, reading);
    }

    fn add(&mut self, name: &str, help: &str, kind: Kind, reading: Reading) {
        match self.sections.last_mut() {
            Some(last) if last.name == name => last.readings.push(reading),
            _ => {
                let readings = vec![reading];
                self.sections.push(Section {
                    name: name.into(),
                    help: help.into(),
                    kind,
                    readings,
                });
            }
        }
    }
}

fn by_name(label: &str) -> BTreeMap<String, String> {
    let pairs = Vec::from_iter(label.split('"'));
    let pairs = pairs.as_chunks().0.iter();
    pairs.map(|[name, value]| (name.trim_matches([',', '=']).into(), (*value).into())).collect()
}

impl fmt::Display for Page {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Section { name, help, kind, readings } in &self.sections {
            let name = format!("{}{name}", self.prefix);
            let kind_name = match kind {
                Kind::Counter => "counter",
                Kind::Gauge => "gauge",
                Kind::Histogram => "histogram",
            };
            writeln!(f, "# HELP {name} {help}\n# TYPE {name} {kind_name}")?;
            for reading in readings {
                reading.write(f, &name, *kind)?;
            }
        }
        Ok(())
    }
}

impl Reading {
    fn write(&self, f: &mut fmt::Formatter<'_>, name: &str, kind: Kind) -> fmt::Result {
        let Reading { label, value, buckets } = self;
        let braced = if label.is_empty() { String::new() } else { format!("{{{label}}}") };
        if kind != Kind::Histogram {
            return writeln!(f, "{name}{braced} {value}");
        }

        let comma = if label.is_empty() { "" } else { "," };
        for (bound, below) in buckets {
            let le = if bound.is_finite() { bound.to_string() } else { "+Inf".to_owned() };
            writeln!(f, "{name}_bucket{{{label}{comma}le=\"{le}\"}} {below}")?;
        }
        let count = buckets.last().map_or(0, |(_, all)| *all);
        writeln!(f, "{name}_sum{braced} {value}\n{name}_count{braced} {count}")
    }
}

impl Metric for Counter {
    fn write(&self, page: &mut Page, name: &str, label: &str, help: &str) {
        page.counter(name, label, help, self.get());
    }
}

impl Metric for CounterFamily {
    fn write(&self, page: &mut Page, name: &str, _: &str, help: &str) {
        for (label, count) in self.counts() {
            page.counter(name, &label, help, count);
        }
    }
}

impl Metric for Gauge {
    fn write(&self, page: &mut Page, name: &str, label: &str, help: &str) {
        page.gauge(name, label, help, self.get());
    }
}

impl Metric for SecondsGauge {
    fn write(&self, page: &mut Page, name: &str, label: &str, help: &str) {
        if let Some(value) = self.get() {
            page.gauge(name, label, help, value.as_secs_f64());
        }
    }
}

impl Metric for Histogram {
    fn write(&self, page: &mut Page, name: &str, label: &str, help: &str) {
        page.histogram(name, label, help, &self.read());
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::metrics::histogram::STEP;

    #[test]
    fn a_family_has_one_head_and_what_was_never_measured_is_left_out() {
        let (outcomes, until) =
            (CounterFamily::new("outcome", &["right", "wrong"]), SecondsGauge::default());
        outcomes.add("wrong", 3);
        let mut page = Page::new("some_");
        page.metric("logins_total", "", "Logins.", &outcomes);
        page.metric("until_seconds", "", "End.", &until);
        until.set(Duration::from_secs(1_800_000_000));
        page.metric("until_seconds", "", "End.", &until);
        let expected = "# HELP some_logins_total Logins.\n# TYPE some_logins_total counter\n\
                        some_logins_total{outcome=\"right\"} 0\n\
                        some_logins_total{outcome=\"wrong\"} 3\n\
                        # HELP some_until_seconds End.\n# TYPE some_until_seconds gauge\n\
                        some_until_seconds 1800000000\n";
        assert_eq!(page.finish(), expected);
    }

    #[test]
    fn counters_and_gauges_are_returned_as_they_were_written() {
        let mut page = Page::new("shop_");
        page.counter("orders_total", "at=\"/a/{b} c=\",by=\",\",to=\"\"", "Orders taken.", 3);
        page.gauge("shelf_count", "", "Shelves, see # HELP below.", -0.5);

        let [orders, shelves] = page.into_families().try_into().unwrap();
        assert_eq!((&*orders.name, &*orders.help), ("shop_orders_total", "Orders taken."));
        assert_eq!((orders.kind, shelves.kind), (Kind::Counter, Kind::Gauge));

        let labels = [("at", "/a/{b} c="), ("by", ","), ("to", "")];
        let labels = labels.map(|(name, value)| (name.into(), value.into())).into();
        assert_eq!(orders.series, [Series { labels, value: 3.0, buckets: vec![] }]);
        assert_eq!(shelves.series, [Series { labels: [].into(), value: -0.5, buckets: vec![] }]);
    }

    #[test]
    fn each_series_of_a_histogram_has_its_own_buckets_and_sum() {
        let times = Histogram::new(&STEP);
        let mut page = Page::new("");
        let mut series = Vec::new();
        for ms in [1, 30, 100_000] {
            times.time(Duration::from_millis(ms));
            page.metric("seconds", &format!("last=\"{ms}\""), "Time.", &times);

            let seen = times.read();
            let labels = [("last".into(), ms.to_string())].into();
            series.push(Series { labels, value: seen.sum(), buckets: seen.cumulative().collect() });
        }
        let [family] = page.into_families().try_into().unwrap();
        assert_eq!((family.kind, family.series), (Kind::Histogram, series));
    }
}
