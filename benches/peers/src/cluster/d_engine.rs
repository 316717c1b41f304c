//! Three members of d-engine with their logs in plain files.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use d_engine::{EmbeddedClient, EmbeddedEngine, FileStorageEngine};

use crate::cluster::d_engine_map::Map;
use crate::cluster::{Cluster, MEMBERS, POLL_INTERVAL, WRITE_TIMEOUT, free_addresses};

/// Role and status of a voter, as numbered in d-engine's protocol.
const FOLLOWER: u8 = 1;
const ACTIVE: u8 = 3;

pub(crate) struct DEngine {
    engines: Vec<EmbeddedEngine>,
    leader: usize,
    client: Arc<EmbeddedClient>,
}

impl DEngine {
    /// Starts the members and waits for a leader. Fails if a member does not start.
    pub(crate) async fn start(directory: &Path) -> anyhow::Result<DEngine> {
        let addresses = free_addresses(MEMBERS)?;
        let mut engines = Vec::new();
        for (id, address) in (1..).zip(&addresses) {
            let data_dir = directory.join(id.to_string());
            let storage = Arc::new(FileStorageEngine::new(data_dir.join("storage"))?);
            let file = data_dir.join("config.toml");
            std::fs::write(&file, config(id, *address, &addresses, &data_dir))?;
            let file = file.to_str().context("the path is not UTF-8")?;
            let map = Arc::new(Map::default());
            engines.push(EmbeddedEngine::start_custom(storage, map, Some(file)).await?);
        }
        loop {
            if let Some(leader) = engines.iter().position(EmbeddedEngine::is_leader) {
                let client = engines[leader].client();
                return Ok(DEngine { engines, leader, client });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Cluster for DEngine {
    async fn write(&self, key: String, value: Vec<u8>) -> anyhow::Result<()> {
        Ok(self.client.put(key, value).await?)
    }

    async fn read(&self, key: &str) -> anyhow::Result<Option<Vec<u8>>> {
        Ok(self.client.get_eventual(key).await?.map(Vec::from))
    }

    async fn is_leader_unchanged(&self) -> bool {
        self.engines[self.leader].is_leader()
    }
}

/// Returns the settings that differ from the defaults. d-engine reads them from a file.
fn config(id: u32, address: SocketAddr, addresses: &[SocketAddr], data_dir: &Path) -> String {
    let members = (1..).zip(addresses).map(|(id, address)| {
        format!("{{ id = {id}, address = '{address}', role = {FOLLOWER}, status = {ACTIVE} }}")
    });
    let members = members.collect::<Vec<_>>().join(", ");
    let (data_dir, timeout_ms) = (data_dir.display(), WRITE_TIMEOUT.as_millis());
    format!(
        "cluster.node_id = {id}\n\
         cluster.listen_address = '{address}'\n\
         cluster.initial_cluster = [{members}]\n\
         cluster.db_root_dir = '{data_dir}'\n\
         cluster.log_dir = '{data_dir}/messages'\n\
         raft.general_raft_timeout_duration_in_ms = {timeout_ms}\n\
         raft.snapshot.enable = false\n\
         raft.snapshot.snapshots_dir = '{data_dir}/snapshots'\n"
    )
}
