//! Metrics as values, for other exporters. They are read from the text of a page, so that the two
//! always agree.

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

/// Reads the text of one or more [`Page`](crate::Page)s, and skips what is malformed. It is no
/// parser for the pages of other libraries, and no part of the API.
#[doc(hidden)]
#[must_use]
pub fn families(page: &str) -> Vec<Family> {
    page.split("# HELP ").filter_map(family).collect()
}

fn family(text: &str) -> Option<Family> {
    let mut lines = text.lines();
    let (name, help) = lines.next()?.split_once(' ')?;
    let kind = match lines.next()?.rsplit(' ').next()? {
        "counter" => Kind::Counter,
        "histogram" => Kind::Histogram,
        _ => Kind::Gauge,
    };
    let (mut series, mut buckets) = (Vec::new(), Vec::new());
    for (suffix, labels, value) in lines.filter_map(|line| sample(line.strip_prefix(name)?)) {
        match (kind, suffix) {
            (Kind::Histogram, "_bucket") => {
                let bound = labels.get("le").and_then(|bound| bound.parse().ok());
                buckets.extend(bound.map(|bound| (bound, value as u64)));
            }
            // Repeats the last bucket.
            (Kind::Histogram, "_count") => {}
            _ => series.push(Series { labels, value, buckets: std::mem::take(&mut buckets) }),
        }
    }
    Some(Family { name: name.into(), help: help.into(), kind, series })
}

/// Splits what follows the name of a family in a line into suffix, labels and value.
fn sample(line: &str) -> Option<(&str, BTreeMap<String, String>, f64)> {
    let (series, value) = line.rsplit_once(' ')?;
    let (suffix, mut rest) = series.split_once('{').unwrap_or((series, ""));
    let mut labels = BTreeMap::new();
    while let Some((name, quoted)) = rest.split_once("=\"") {
        let (label, after) = quoted.split_once('"')?;
        labels.insert(name.into(), label.into());
        rest = after.trim_start_matches(',');
    }
    Some((suffix, labels, value.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::histogram::{Histogram, STEP};
    use crate::page::Page;

    #[test]
    fn counters_and_gauges_are_read_as_they_were_written() {
        let mut page = Page::new("shop_");
        page.counter("orders_total", "at=\"/a/{b} c=\",by=\",\",to=\"\"", "Orders taken.", 3);
        page.gauge("broken", "", "Not a number.", "many");
        page.gauge("shelf_count", "", "Shelves.", -0.5);
        let [orders, broken, shelves] = families(&page.finish()).try_into().unwrap();
        assert_eq!((&*orders.name, &*orders.help), ("shop_orders_total", "Orders taken."));
        assert_eq!((orders.kind, shelves.kind), (Kind::Counter, Kind::Gauge));
        let labels = [("at", "/a/{b} c="), ("by", ","), ("to", "")];
        let labels = labels.map(|(name, value)| (name.into(), value.into())).into();
        assert_eq!(orders.series, [Series { labels, value: 3.0, buckets: vec![] }]);
        assert_eq!(broken.series, []);
        assert_eq!(shelves.series, [Series { labels: [].into(), value: -0.5, buckets: vec![] }]);
    }

    #[test]
    fn each_series_of_a_histogram_has_its_own_buckets_and_sum() {
        let (times, mut page, mut series) = (Histogram::new(&STEP), Page::new(""), Vec::new());
        for ms in [1, 30, 100_000] {
            times.time(Duration::from_millis(ms));
            page.metric("seconds", &format!("last=\"{ms}\""), "Time.", &times);
            let (seen, labels) = (times.read(), [("last".into(), ms.to_string())].into());
            series.push(Series { labels, value: seen.sum(), buckets: seen.cumulative().collect() });
        }
        let [read] = families(&page.finish()).try_into().unwrap();
        assert_eq!((read.kind, read.series), (Kind::Histogram, series));
    }
}
