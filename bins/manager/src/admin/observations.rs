//! Measurements of a manager's disk and network, judged against its timing.

use std::str::FromStr;

use telegraph_proto::admin::Check;

/// Metrics that are 1 while something is amiss, each with its subject and its meaning.
const ALARMS: [(&str, &str, &str); 4] = [
    ("raft_slow_disk", "disk", "too slow for the timing, so leaders may change without need"),
    ("raft_low_disk", "disk", "little space is left"),
    ("raft_refuses_proposals", "disk", "changes are refused until most managers have space"),
    ("raft_replica_differs", "data", "differs from the leader's: give it an empty directory"),
];

/// Returns the observations of a node that has this page of metrics.
pub(super) fn of(page: &str) -> Vec<Check> {
    let raised = ALARMS.into_iter().filter(|(metric, ..)| sample(page, metric) == Some(1));
    raised
        .map(|(_, name, it)| Check { name: name.into(), is_met: false, detail: it.into() })
        .collect()
}

/// Returns the value of a metric without labels.
pub(super) fn sample<T: FromStr>(page: &str, name: &str) -> Option<T> {
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?.parse().ok()
}
