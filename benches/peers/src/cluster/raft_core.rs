//! Three durable members of raft-core with a map as their state machine.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use raft_core::membership::Member;
use raft_core::{Context, Node, StateMachine, TypedNode};
use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, MEMBERS, POLL_INTERVAL, WRITE_TIMEOUT, listeners};

/// Snapshot threshold, in entries and in bytes, that no turn reaches.
const UNREACHED: u64 = 1 << 40;

pub(crate) struct RaftCore {
    nodes: Vec<TypedNode<Map>>,
    leader: usize,
}

/// An ordered map, like the one behind hiqlite's cache.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Map(BTreeMap<String, Bytes>);

impl StateMachine for Map {
    type Command = (String, Bytes);
    type Reply = ();

    // The other libraries apply on tasks, too.
    const APPLIES_INLINE: bool = true;

    fn apply(&mut self, (key, value): (String, Bytes), _: &Context) {
        self.0.insert(key, value);
    }
}

impl RaftCore {
    /// Starts the members and waits for a leader. Fails if a member does not start.
    pub(crate) async fn start(directory: &Path) -> anyhow::Result<RaftCore> {
        let listeners = listeners(MEMBERS)?;
        let mut members = Vec::new();
        for (id, listener) in (1..).zip(&listeners) {
            members.push(Member::new(id, listener.local_addr()?.to_string()));
        }
        let mut nodes = Vec::new();
        for (id, listener) in (1..).zip(listeners) {
            let builder = Node::builder(id)
                .members(members.clone())
                .listener(listener)
                .data_dir(directory.join(id.to_string()))
                .allow_plaintext()
                .configure(|config| {
                    config.snapshot_after_entries = UNREACHED;
                    config.snapshot_after_bytes = UNREACHED;
                });
            nodes.push(builder.start::<Map>().await?);
        }
        for node in &nodes {
            node.bootstrap().await?;
        }
        loop {
            if let Some(leader) = nodes.iter().position(leads_all) {
                return Ok(RaftCore { nodes, leader });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Cluster for RaftCore {
    async fn write(&self, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        self.nodes[self.leader].propose(&(key, value.into()), WRITE_TIMEOUT).await?;
        Ok(())
    }

    async fn read(&self, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        let leader = &self.nodes[self.leader];
        let answer = leader.read(WRITE_TIMEOUT, |map| map.0.get(key).cloned()).await?;
        Ok(answer.value.map(Vec::from))
    }

    async fn is_leader_unchanged(&self) -> bool {
        leads_all(&self.nodes[self.leader])
    }
}

/// Returns `true` if the node is the leader and all members are voters.
fn leads_all(node: &TypedNode<Map>) -> bool {
    let status = node.status();
    status.leader == Some(status.node_id) && status.voters.len() == MEMBERS
}
