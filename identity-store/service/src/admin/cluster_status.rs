//! State of this manager, and of all others that answer it.

use raft_core_ops::admin::status;
use telegraph_proto::admin::{ClusterStatus, ManagerStatus, Timing};

use crate::admin::observations;
use crate::edge::operations::checks;
use crate::edge::state::Edge;

/// Describes this manager.
pub(crate) fn describe(edge: &Edge) -> ManagerStatus {
    let node = &edge.api.node;
    // The view cannot be read while it is replaced by a snapshot.
    let counts = edge.api.reader.counts().unwrap_or_default();
    let (count, seconds) = edge.metrics.all_requests();
    let (health, roster) = (node.storage_health(), edge.api.roster_health());
    ManagerStatus {
        accounts: counts.accounts,
        accounts_online: counts.online,
        requests: Some(timing(count, seconds)),
        syncs: Some(timing(health.syncs, health.sync_time.as_secs_f64())),
        observations: observations::of(&edge.api, &roster),
        signing_key: node.signing_key().into(),
        roster_size: roster.size as u32,
        confirms_keys: roster.confirms,
        lacks_discovery: edge.discovery_addr.is_none(),
        ..status::describe(node, checks(edge), edge.is_stop_requested())
    }
}

fn timing(count: u64, seconds: f64) -> Timing {
    Timing { count, total_us: (seconds * 1e6) as u64 }
}

/// Describes all members of the cluster, or only this manager while it belongs to none.
pub(crate) async fn describe_all(edge: &Edge) -> ClusterStatus {
    let own = || describe(edge);
    Box::pin(status::describe_with_rivals(&edge.api.node, &own, &edge.neighbourhood)).await
}
