//! Three members of hiqlite with its cache, a replicated map whose log is on disk, or with SQLite.

use std::path::Path;

use anyhow::Context as _;
use hiqlite::{Client, LogSync, Node, NodeConfig, SnapshotPolicy};
use tokio::task::JoinSet;

use crate::cluster::{Cluster, MEMBERS, POLL_INTERVAL, free_addresses};

/// Secret of the members, which listen on the loopback interface only.
const SECRET: &str = "only-for-this-comparison";

pub(crate) struct Hiqlite {
    clients: Vec<Client>,
    leader: usize,
}

impl Hiqlite {
    /// Starts the members and waits until all are voters. Without `sync`, they use hiqlite's
    /// default. Fails if a member does not start.
    pub(crate) async fn start(directory: &Path, sync: Option<LogSync>) -> anyhow::Result<Hiqlite> {
        let addresses = free_addresses(2 * MEMBERS)?;
        let nodes: Vec<Node> = (1..)
            .zip(addresses.chunks_exact(2))
            .map(|(id, pair)| Node {
                id,
                addr_raft: pair[0].to_string(),
                addr_api: pair[1].to_string(),
            })
            .collect();
        // The start of a member waits for the others.
        let mut starting = JoinSet::new();
        for node in &nodes {
            let mut config = config(node.id, &nodes, directory)?;
            config.wal_sync = sync.clone().unwrap_or(config.wal_sync);
            starting.spawn(state::start(config));
        }
        let mut clients = Vec::new();
        while let Some(started) = starting.join_next().await {
            clients.push(started??);
        }
        loop {
            for leader in 0..MEMBERS {
                if leads_all(&clients[leader]).await {
                    #[cfg(feature = "sqlite")]
                    clients[leader].execute(crate::cluster::table::CREATE, Vec::new()).await?;
                    return Ok(Hiqlite { clients, leader });
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Cluster for Hiqlite {
    async fn write(&self, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        state::write(&self.clients[self.leader], key, value).await
    }

    async fn read(&self, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        state::read(&self.clients[self.leader], key).await
    }

    async fn is_leader_unchanged(&self) -> bool {
        leads_all(&self.clients[self.leader]).await
    }
}

fn config(node_id: u64, nodes: &[Node], directory: &Path) -> anyhow::Result<NodeConfig> {
    let data_dir = directory.join(node_id.to_string());
    std::fs::create_dir_all(&data_dir)?;
    let mut config = NodeConfig {
        node_id,
        nodes: nodes.to_vec(),
        listen_addr_api: "127.0.0.1".into(),
        listen_addr_raft: "127.0.0.1".into(),
        data_dir: data_dir.to_str().context("the path is not UTF-8")?.to_owned().into(),
        #[cfg(feature = "maps")]
        cache_storage_disk: true,
        secret_raft: SECRET.to_owned(),
        secret_api: SECRET.to_owned(),
        ..NodeConfig::default()
    };
    config.raft_config.snapshot_policy = SnapshotPolicy::Never;
    Ok(config)
}

/// Returns `true` if the member is the leader, its client calls it directly, and all members are
/// voters.
async fn leads_all(client: &Client) -> bool {
    #[cfg(feature = "maps")]
    let (metrics, calls_itself) = (client.metrics_cache().await, client.is_leader_cache().await);
    #[cfg(feature = "sqlite")]
    let (metrics, calls_itself) = (client.metrics_db().await, client.is_leader_db().await);

    let Ok(metrics) = metrics else { return false };
    let membership = metrics.membership_config.membership();
    metrics.current_leader == Some(metrics.id)
        && matches!(&membership.get_joint_config()[..], [voters] if voters.len() == MEMBERS)
        && calls_itself
}

#[cfg(feature = "maps")]
mod state {
    use hiqlite::{CacheVariants, Client, NodeConfig};

    /// Name of the only cache.
    #[derive(Debug)]
    struct Values;

    impl CacheVariants for Values {
        fn hiqlite_cache_index(&self) -> usize {
            0
        }

        fn hiqlite_cache_variants() -> &'static [(usize, &'static str)] {
            &[(0, "Values")]
        }
    }

    pub(super) async fn start(config: NodeConfig) -> Result<Client, hiqlite::Error> {
        hiqlite::start_node_with_cache::<Values>(config).await
    }

    pub(super) async fn write(client: &Client, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        Ok(client.put_bytes(Values, key, value, None).await?)
    }

    pub(super) async fn read(client: &Client, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        Ok(client.get_bytes(Values, key.to_owned()).await?)
    }
}

#[cfg(feature = "sqlite")]
mod state {
    use hiqlite::Client;
    pub(super) use hiqlite::start_node as start;

    use crate::cluster::table::{GET, PUT};

    pub(super) async fn write(client: &Client, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        client.execute(PUT, vec![key.into(), value.into()]).await?;
        Ok(())
    }

    pub(super) async fn read(client: &Client, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        Ok(client.query_raw(GET, vec![key.into()]).await?.pop().map(|mut row| row.get("value")))
    }
}
