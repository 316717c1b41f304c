//! Three durable members of raft-core, with any state machine.

use std::io;
use std::path::Path;

use raft_core::membership::Member;
use raft_core::{Node, NodeBuilder};

use crate::cluster::{MEMBERS, POLL_INTERVAL, listeners};

/// Snapshot threshold, in entries and in bytes, that no turn reaches.
const UNREACHED: u64 = 1 << 40;

pub(super) fn builders(directory: &Path) -> io::Result<Vec<NodeBuilder>> {
    let listeners = listeners(MEMBERS)?;
    let mut members = Vec::new();
    for (id, listener) in (1..).zip(&listeners) {
        members.push(Member::new(id, listener.local_addr()?.to_string()));
    }

    let builder = |(id, listener): (u64, _)| {
        Node::builder(id)
            .members(members.clone())
            .listener(listener)
            .data_dir(directory.join(id.to_string()))
            .allow_plaintext()
            .configure(|config| {
                config.snapshot_after_entries = UNREACHED;
                config.snapshot_after_bytes = UNREACHED;
            })
    };
    Ok((1..).zip(listeners).map(builder).collect())
}

/// Forms the cluster, and returns the index of its leader.
pub(super) async fn elect(nodes: &[&Node]) -> anyhow::Result<usize> {
    for node in nodes {
        node.bootstrap().await?;
    }
    loop {
        if let Some(leader) = nodes.iter().copied().position(leads_all) {
            return Ok(leader);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns `true` if the node is the leader and all members are voters.
pub(super) fn leads_all(node: &Node) -> bool {
    let status = node.status();
    status.leader == Some(status.node_id) && status.voters.len() == MEMBERS
}
