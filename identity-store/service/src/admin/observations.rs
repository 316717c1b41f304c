//! Measurements of a manager's disk and network, judged against its timing.

use raft_core::Node;
use raft_core::metric::StorageHealth;
use telegraph_proto::admin::Check;

use crate::telemetry::troubleshooting::advice_on_distance;

pub(super) fn of(node: &Node, health: StorageHealth) -> Vec<Check> {
    distance(node).into_iter().chain(alarms(health)).collect()
}

fn distance(node: &Node) -> Option<Check> {
    let longest = node.round_trips().into_values().max()?;
    let (limit, advised) = (node.max_round_trip(), node.advised_round_trip());
    let mut detail = format!("round trips take up to {longest:.1?}, the timing allows {limit:?}");
    detail.extend(advised.map(|it| format!(": {}", advice_on_distance(it))));
    Some(Check { name: "distance".into(), is_met: advised.is_none(), detail })
}

fn alarms(health: StorageHealth) -> impl Iterator<Item = Check> {
    let StorageHealth { is_slow, is_low, refuses_proposals, replica_differs, .. } = health;
    let alarms = [
        (is_slow, "disk", "too slow for the timing, so leaders may change without need"),
        (is_low, "disk", "little space is left"),
        (refuses_proposals, "disk", "changes are refused until most managers have space"),
        (replica_differs, "data", "differs from the leader's: give it an empty directory"),
    ];
    let raised = alarms.into_iter().filter(|it| it.0);
    raised.map(|(_, name, it)| Check { name: name.into(), is_met: false, detail: it.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_disk_is_reported_while_its_metric_says_so() {
        let mut health = StorageHealth::default();
        health.is_slow = true;
        let found: Vec<Check> = alarms(health).collect();
        assert!(matches!(&found[..], [it] if it.detail.contains("too slow")), "{found:?}");
    }
}
