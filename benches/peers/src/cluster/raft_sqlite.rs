//! Three members of raft-core-sqlite with a typed machine.

use std::path::Path;

use bytes::Bytes;
use raft_core::Context;
use raft_core_sqlite::{SqliteMachine, SqliteNode, Store};
use rusqlite::Transaction;

use crate::cluster::raft_members::{builders, elect, leads_all};
use crate::cluster::{Cluster, WRITE_TIMEOUT, table};

pub(crate) struct RaftSqlite {
    nodes: Vec<SqliteNode<Map>>,
    leader: usize,
}

struct Map;

impl SqliteMachine for Map {
    type Command = (String, Bytes);
    type Reply = ();

    const MIGRATIONS: &[&str] = &[table::CREATE];

    fn apply(db: &Transaction, row: (String, Bytes), _: &Context) -> rusqlite::Result<()> {
        table::put(db, row)
    }
}

impl RaftSqlite {
    /// Starts the members and waits for a leader. Fails if a member does not start.
    pub(crate) async fn start(directory: &Path) -> anyhow::Result<RaftSqlite> {
        let mut nodes = Vec::new();
        for (nth, builder) in builders(directory)?.into_iter().enumerate() {
            nodes.push(Store::<Map>::start(builder, directory.join(format!("{nth}.db"))).await?);
        }
        let leader = elect(&Vec::from_iter(nodes.iter().map(|it| it.node()))).await?;
        Ok(RaftSqlite { nodes, leader })
    }
}

impl Cluster for RaftSqlite {
    async fn write(&self, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        self.nodes[self.leader].propose((key, Bytes::from(value)), WRITE_TIMEOUT).await?;
        Ok(())
    }

    async fn read(&self, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        let (leader, key) = (&self.nodes[self.leader], key.to_owned());
        Ok(leader.read(WRITE_TIMEOUT, move |db| table::get(db, &key)).await?.value)
    }

    async fn is_leader_unchanged(&self) -> bool {
        leads_all(self.nodes[self.leader].node())
    }
}
