//! Snapshot of a member with many accounts, and the way of an empty node to the same state.

use std::error::Error;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use identity_store::IdentityStore;
use raft_core::error::MachineError;
use raft_core::membership::cluster_id;
use raft_core::{Config, Event, Node, NodeBuilder};
use telegraph_benches::{Cluster, Plan, Population, propose};
use tokio::time::timeout;

use crate::growth::{Figures, Step};
use crate::restart::Stopped;

/// Timeout of every step, much longer than any of them takes.
const DEADLINE: Duration = Duration::from_secs(900);

/// Number of users who log in at the same time.
const USERS: u64 = 100;

/// Measures a member with this number of accounts, of which a tenth logs in after the snapshot.
pub(crate) async fn measure(parent: &Path, accounts: u64) -> Result<Figures, Box<dyn Error>> {
    let directory = tempfile::tempdir_in(parent)?;
    let (view, data_dir) = (directory.path().join("view"), directory.path().join("raft"));
    let plan = Plan { members: 1, encrypted: false, snapshots: false };
    let start = async |config: Config, services| {
        let id = *cluster_id(&config.members).as_bytes();
        let (mut store, _) = IdentityStore::open(&view, id).map_err(MachineError::new)?;
        let settled = Population::of(id).settle(&mut store, accounts);
        settled.map_err(|error| MachineError::new(error.to_string()))?;
        let config = Config { keep_entries: 0, data_dir: data_dir.clone(), ..config };
        NodeBuilder::from(config).services(services).start_on_disk(store).await
    };
    let cluster = Box::pin(Cluster::start_with(parent, plan, start)).await?;
    let (leader, logins) = (cluster.leader().clone(), Arc::default());
    log_in(&leader, &logins, accounts, 1).await;
    let step = Step::begin()?;
    leader.take_snapshot().await?;
    let mut figures = step.end("snapshot written")?;
    log_in(&leader, &logins, accounts, accounts.div_ceil(10 * USERS)).await;
    // Before the purge, the node would receive only the log.
    while leader.metrics().lines().any(|line| line == "raft_purged_index 0") {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    figures.extend(Box::pin(join(&cluster, &directory.path().join("joined"), accounts)).await?);
    let address = leader.status().voters.remove(0).address;
    leader.shutdown().await?;
    drop((leader, cluster));
    let stopped = serde_json::to_string(&Stopped { view, data_dir, address, accounts })?;
    let mut restart = Command::new(std::env::current_exe()?);
    let output = restart.args(["--restart", &stopped]).stderr(Stdio::inherit()).output()?;
    figures.extend(serde_json::from_slice::<Figures>(&output.stdout)?);
    Ok(figures)
}

async fn log_in(node: &Node, logins: &Arc<AtomicU64>, accounts: u64, rounds: u64) {
    let (population, logins) = (Population::of(*node.lineage_id().as_bytes()), Arc::clone(logins));
    let command = move || {
        let login = logins.fetch_add(1, Ordering::Relaxed);
        population.log_in(login.wrapping_mul(7919) % accounts, login)
    };
    propose(node, USERS, rounds, command).await;
}

/// Lets an empty node install the snapshot and apply the entries after it.
async fn join(cluster: &Cluster, view: &Path, accounts: u64) -> Result<Figures, Box<dyn Error>> {
    let (store, reader) = IdentityStore::open(view, [0; 16])?;
    let (newcomer, member) = Box::pin(cluster.newcomer(2, store)).await?;
    let (mut events, last) = (newcomer.events(), cluster.leader().applied());
    let step = Step::begin()?;
    cluster.leader().add_learner(member, DEADLINE).await?;
    let (bytes, took) = loop {
        if let Event::SnapshotInstalled { bytes, took, .. } =
            timeout(DEADLINE, events.recv()).await??
        {
            break (bytes, took);
        }
    };
    timeout(DEADLINE, newcomer.watch_status().wait_for(|status| status.applied >= last)).await??;
    let caught_up = step.end("empty node caught up")?;
    assert_eq!(reader.counts()?.accounts, accounts, "the snapshot has all accounts");
    newcomer.halt().await;
    let installed = vec![
        ("snapshot, MB".into(), bytes as f64 / 1e6),
        ("snapshot installed, s".into(), took.as_secs_f64()),
    ];
    Ok([installed, caught_up].concat())
}
