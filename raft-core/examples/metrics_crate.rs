//! Passes the metrics of a node to the `metrics` crate, and so to the exporter that your program
//! has installed. Copy this file, and call `publish(&node.metric_families())` before each scrape or
//! on a timer. "Metrics in your own exporter" in `docs/library/recipes.md` has the limits.

use std::collections::BTreeMap;

use metrics::{counter, gauge};
use raft_core::metric::{Family, Kind, Series};

/// Sets each series in the current recorder. Publishing a reading twice changes nothing.
pub fn publish(families: &[Family]) {
    for Family { name, help, kind, series, .. } in families {
        for Series { labels, value, buckets, .. } in series {
            let set_counter = |suffix: &str, labels: &BTreeMap<String, String>, total: u64| {
                let name = format!("{name}{suffix}");
                counter!(description: help.clone(), name.clone(), labels).absolute(total);
            };
            let set_gauge = |suffix: &str| {
                let name = format!("{name}{suffix}");
                gauge!(description: help.clone(), name.clone(), labels).set(*value);
            };
            match kind {
                Kind::Counter => set_counter("", labels, *value as u64),
                Kind::Gauge => set_gauge(""),
                // A histogram of `metrics` takes single observations, which a node does not keep.
                // The buckets become counters. The sum has a fraction, so it becomes a gauge.
                Kind::Histogram => {
                    let mut bucket = labels.clone();
                    for (bound, count) in buckets {
                        let le = if bound.is_finite() { bound.to_string() } else { "+Inf".into() };
                        bucket.insert("le".into(), le);
                        set_counter("_bucket", &bucket, *count);
                    }
                    set_counter("_count", labels, buckets.last().map_or(0, |(_, all)| *all));
                    set_gauge("_sum");
                }
                _ => {}
            }
        }
    }
}
