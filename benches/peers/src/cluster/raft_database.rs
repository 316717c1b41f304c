//! Three members of the `Database` of raft-core-sqlite, which takes SQL as hiqlite does.

use std::path::Path;

use raft_core_sqlite::{Database, Service};

use crate::cluster::raft_members::{builders, elect, leads_all};
use crate::cluster::{Cluster, table};

const MAP: Service = Service::new("map", &[table::CREATE]);

pub(crate) struct RaftDatabase {
    members: Vec<Database>,
    leader: usize,
}

impl RaftDatabase {
    /// Starts the members and waits for a leader. Fails if a member does not start.
    pub(crate) async fn start(directory: &Path) -> anyhow::Result<RaftDatabase> {
        let mut members = Vec::new();
        for (nth, builder) in builders(directory)?.into_iter().enumerate() {
            members.push(MAP.start_node(builder, directory.join(format!("{nth}.db"))).await?);
        }
        let leader = elect(&Vec::from_iter(members.iter().map(Database::node))).await?;
        Ok(RaftDatabase { members, leader })
    }
}

impl Cluster for RaftDatabase {
    async fn write(&self, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        self.members[self.leader].execute(table::PUT, (key, value)).await?;
        Ok(())
    }

    async fn read(&self, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        let key = key.to_owned();
        Ok(self.members[self.leader].read(move |db| table::get(db, &key)).await?)
    }

    async fn is_leader_unchanged(&self) -> bool {
        leads_all(self.members[self.leader].node())
    }
}
