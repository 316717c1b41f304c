//! The settings and the description of a node, for each state of the service.

use std::time::{Duration, UNIX_EPOCH};

use raft_core::{Config, Node};
use raft_core_host::axum::Json;
use serde_json::{Value, json};

/// Lets snapshots and replacements happen within a short run.
pub(crate) fn hurry(config: &mut Config) {
    config.snapshot_after_entries = 50;
    config.keep_entries = 50;
    config.promote_after = Duration::from_millis(500);
    if let Some(assembly) = &mut config.assembly {
        assembly.round_pause = Duration::from_millis(400);
        assembly.replace_after = Duration::from_secs(1);
    }
}

pub(crate) fn describe(node: &Node) -> Json<Value> {
    let status = node.status();
    let members = node.members();
    Json(json!({
        "cluster": node.cluster_id().to_string(),
        "id": status.node_id,
        "leads": status.leader == Some(status.node_id),
        "voters": Vec::from_iter(status.voters.iter().map(|it| it.id)),
        "members": Vec::from_iter(members.iter().map(|it| it.member.id)),
        "is_changing": members.changing,
        "clock": UNIX_EPOCH.elapsed().unwrap_or_default().as_secs(),
    }))
}
