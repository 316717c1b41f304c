//! Measurements of a manager's disk and network, judged against its timing.

use std::str::FromStr;

use raft_core::Node;
use telegraph_proto::admin::Check;

use crate::telemetry::troubleshooting::advice_on_distance;

/// Metrics that are 1 while something is amiss, each with its subject and its meaning.
const ALARMS: [(&str, &str, &str); 4] = [
    ("raft_slow_disk", "disk", "too slow for the timing, so leaders may change without need"),
    ("raft_low_disk", "disk", "little space is left"),
    ("raft_refuses_proposals", "disk", "changes are refused until most managers have space"),
    ("raft_replica_differs", "data", "differs from the leader's: give it an empty directory"),
];

/// Returns the observations of a node, whose metrics are `page`.
pub(super) fn of(node: &Node, page: &str) -> Vec<Check> {
    distance(node).into_iter().chain(alarms(page)).collect()
}

fn distance(node: &Node) -> Option<Check> {
    let longest = node.round_trips().into_values().max()?;
    let (limit, advised) = (node.max_round_trip(), node.advised_round_trip());
    let mut detail = format!("round trips take up to {longest:.1?}, the timing allows {limit:?}");
    detail.extend(advised.map(|it| format!(": {}", advice_on_distance(it))));
    Some(Check { name: "distance".into(), is_met: advised.is_none(), detail })
}

fn alarms(page: &str) -> impl Iterator<Item = Check> {
    let raised = ALARMS.into_iter().filter(move |(metric, ..)| sample(page, metric) == Some(1));
    raised.map(|(_, name, it)| Check { name: name.into(), is_met: false, detail: it.into() })
}

/// Returns the value of a metric without labels.
pub(super) fn sample<T: FromStr>(page: &str, name: &str) -> Option<T> {
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_disk_is_reported_while_its_metric_says_so() {
        let page = "# HELP raft_slow_disk 1\nraft_low_disk 0\nraft_slow_disk 1\n";
        let found: Vec<Check> = alarms(page).collect();
        assert!(matches!(&found[..], [it] if it.detail.contains("too slow")), "{found:?}");
    }
}
