//! Real managers in this process, restored from a backup with many accounts.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, ensure};
use raft_core::error::StartError;
use raft_core::offline::restore::{Restore, restore};
use raft_core::{Config, Node, ReadLevel};
use telegraph_benches::{Cluster, Plan, Population, propose, start_accounts};
use telegraph_sdk::Username;
use telegraph_service::{Manager, testing};
use tokio::time::{sleep, timeout};

/// Timeout of every step, much longer than any of them takes.
pub(crate) const DEADLINE: Duration = Duration::from_secs(900);

/// Number of users who register at the same time.
const USERS: u64 = 100;

pub(crate) struct Site {
    pub(crate) cluster: testing::Cluster,
    pub(crate) has_log: bool,
}

/// Writes a backup with this number of accounts and no key log, and returns its path.
pub(crate) async fn backup_of(accounts: u64, parent: &Path) -> Result<PathBuf> {
    let view = tempfile::tempdir_in(parent)?;
    let start = async |config| start_accounts(config, view.path(), accounts).await;
    Box::pin(backup_with(parent, start)).await
}

/// Writes a backup of the member that `start` returns, and returns its path.
pub(crate) async fn backup_with(
    parent: &Path,
    start: impl AsyncFn(Config) -> Result<Node, StartError>,
) -> Result<PathBuf> {
    let backup = parent.join("backup");
    let plan = Plan { members: 1, encrypted: false, snapshots: false };
    let start = async |config, _| Box::pin(start(config)).await;
    let cluster = Box::pin(Cluster::start_with(parent, plan, start)).await;
    let cluster = cluster.map_err(|error| anyhow!("{error}"))?;
    let node = cluster.leader();
    // A snapshot needs an entry. This one repeats a registration.
    node.propose(Population::of(*node.lineage_id().as_bytes()).register(0), DEADLINE).await?;
    node.backup(&backup).await?;
    cluster.shutdown().await;
    Ok(backup)
}

impl Site {
    pub(crate) async fn start(backup: &Path, managers: u64, has_log: bool) -> Result<Self> {
        let directory = tempfile::tempdir_in(backup.with_file_name(""))?;
        let mut plan = testing::Plan::new(managers, Ipv4Addr::LOCALHOST, directory)?;
        for config in &mut plan.configs {
            // All clients have one address.
            let (limits, node) = (&mut config.connections, &mut config.node);
            (limits.per_address, limits.per_network) = (limits.total, limits.total);
            // A busy machine must not look like a failed leader.
            node.heartbeat_interval = Duration::from_millis(200);
            node.election_timeout_min = Duration::from_millis(2000);
            node.election_timeout_max = Duration::from_millis(3500);
            node.quorum_loss_probe_interval = Duration::from_millis(7000);
            // A snapshot would run on into the other side's turn.
            (node.snapshot_after_entries, node.snapshot_after_bytes) = (1 << 40, 1 << 40);
            let (data_dir, members) = (node.data_dir.clone(), node.members.clone());
            restore(backup, &Restore { data_dir, node_id: node.node_id, members, attempt: 0 })?;
        }
        let site = Self { cluster: testing::Cluster::launch(plan).await?, has_log };
        for manager in site.cluster.running() {
            timeout(DEADLINE, manager.wait_until_ready()).await?;
        }
        if has_log {
            site.leader().await?.finish_upgrade().await?;
            site.cluster.sign_roster().await?;
        }
        Ok(site)
    }

    /// Returns the size of a backup, which is that of a new snapshot and a short header.
    pub(crate) async fn snapshot_mb(&self) -> Result<f64> {
        let path = self.cluster.directory().join("backup");
        self.leader().await?.node().backup(&path).await?;
        let bytes = fs::metadata(&path)?.len();
        fs::remove_file(path)?;
        Ok(bytes as f64 / 1e6)
    }

    /// Proposes registrations that are signed beforehand, and returns their number in a second.
    pub(crate) async fn register(&self, count: u64) -> Result<f64> {
        let (leader, rounds) = (self.leader().await?, count.div_ceil(USERS));
        let population = Population::of(*leader.node().lineage_id().as_bytes());
        let first = leader.reader().counts()?.accounts;
        let end = first + rounds * USERS;
        let commands: Arc<[_]> = (first..end).map(|it| population.register(it)).collect();
        let next = Arc::new(AtomicUsize::new(0));
        let command = move || commands[next.fetch_add(1, Ordering::Relaxed)].clone();
        let rate = propose(leader.node(), USERS, rounds, command).await.per_second();
        for manager in self.cluster.running() {
            manager.node().wait_for_read(ReadLevel::Linearizable, DEADLINE).await?;
            let logged = manager.reader().key_log(0, 0)?.map(|it| it.size);
            ensure!(manager.reader().counts()?.accounts == end, "a registration was refused");
            ensure!(logged == self.has_log.then_some(end), "the key log has {logged:?} entries");
        }
        Ok(rate)
    }

    /// Waits until each manager shows a user as online, and so names the address.
    pub(crate) async fn await_online(&self, name: &Username) -> Result<()> {
        let deadline = Instant::now() + DEADLINE;
        for manager in self.cluster.running() {
            manager.node().wait_for_read(ReadLevel::Linearizable, DEADLINE).await?;
            while !manager.reader().account_by_name(name)?.is_some_and(|it| it.is_online()) {
                ensure!(Instant::now() < deadline, "{name} does not come online");
                sleep(Duration::from_millis(10)).await;
            }
        }
        Ok(())
    }

    async fn leader(&self) -> Result<&Manager> {
        self.cluster.running().nth(self.cluster.leader().await? - 1).context("the leader is gone")
    }
}
