//! Three durable members of raft-core with a map as their state machine.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use raft_core::{Context, StateMachine, TypedNode};
use serde::{Deserialize, Serialize};

use crate::cluster::raft_members::{builders, elect, leads_all};
use crate::cluster::{Cluster, WRITE_TIMEOUT};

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
        let mut nodes = Vec::new();
        for builder in builders(directory)? {
            nodes.push(builder.start::<Map>().await?);
        }
        let leader = elect(&Vec::from_iter(nodes.iter().map(|it| it.node()))).await?;
        Ok(RaftCore { nodes, leader })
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
        leads_all(self.nodes[self.leader].node())
    }
}
