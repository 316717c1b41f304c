use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use telegraph_test_support::until;

use crate::bridge::publish;
use crate::cluster::harness::{Cluster, steady};

/// Values by name and labels.
type Cells = RefCell<BTreeMap<String, Arc<AtomicU64>>>;

/// The exporter of an embedder.
#[derive(Default)]
struct Exporter {
    counters: Cells,
    gauges: Cells,
    help: RefCell<BTreeMap<String, String>>,
}

fn series(name: &str, labels: impl Iterator<Item = String>) -> String {
    let mut labels: Vec<String> = labels.collect();
    labels.sort();
    format!("{name}{{{}}}", labels.join(","))
}

fn cell(cells: &Cells, key: &Key) -> Arc<AtomicU64> {
    let labels = key.labels().map(|label| format!("{}=\"{}\"", label.key(), label.value()));
    Arc::clone(cells.borrow_mut().entry(series(key.name(), labels)).or_default())
}

impl Recorder for Exporter {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, help: SharedString) {
        self.help.borrow_mut().insert(name.as_str().into(), help.to_string());
    }

    fn describe_gauge(&self, name: KeyName, unit: Option<Unit>, help: SharedString) {
        self.describe_counter(name, unit, help);
    }

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        cell(&self.counters, key).into()
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        cell(&self.gauges, key).into()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

impl Exporter {
    fn samples(&self) -> BTreeMap<String, f64> {
        let mut all = BTreeMap::new();
        for (series, count) in self.counters.borrow().iter() {
            all.insert(series.clone(), count.load(Ordering::Relaxed) as f64);
        }
        for (series, bits) in self.gauges.borrow().iter() {
            all.insert(series.clone(), f64::from_bits(bits.load(Ordering::Relaxed)));
        }
        all
    }
}

fn sample(line: &str) -> (String, f64) {
    let (head, value) = line.rsplit_once(' ').unwrap();
    let (name, labels) = head.trim_end_matches('}').split_once('{').unwrap_or((head, ""));
    (series(name, labels.split(',').map(String::from)), value.parse().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_metrics_crate_receives_every_sample_of_a_nodes_page() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    cluster.propose_many(leader, "counted", 5).await;
    let node = cluster.node(leader);
    let export = || {
        let (families, exporter) = (node.metric_families(), Exporter::default());
        // The second time must add nothing.
        for _ in 0..2 {
            metrics::with_local_recorder(&exporter, || publish(&families));
        }
        exporter
    };
    // A heartbeat can come between the two readings.
    until("the page and the exporter to agree", async || {
        let page = node.metrics();
        export().samples() == page.lines().filter(|it| !it.starts_with('#')).map(sample).collect()
    })
    .await;

    let exporter = export();
    let applied = "raft_proposals_total{outcome=\"applied\"}";
    assert_eq!(exporter.counters.borrow()[applied].load(Ordering::Relaxed), 5);
    let all = "raft_propose_seconds_bucket{le=\"+Inf\",outcome=\"applied\"}";
    assert_eq!(exporter.samples()[all], 5.0);
    assert!(exporter.gauges.borrow().contains_key("raft_term{}"));
    assert_eq!(exporter.help.borrow()["raft_term"], "Current term.");
}
