//! Snapshot of a member with many accounts, and the way of an empty node to the same state.

use std::error::Error;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use identity_store::IdentityStore;
use raft_core::{Config, Event};
use telegraph_benches::{Cluster, Plan, Population, Usage, forget_peak, propose, start_accounts};
use tokio::time::timeout;

use crate::growth::{Figures, Step};
use crate::restart::Stopped;

/// Timeout of every step, much longer than any of them takes.
const DEADLINE: Duration = Duration::from_secs(900);

/// Number of users who log in at the same time.
const USERS: u64 = 100;

/// Measures a member with this number of accounts, of which a tenth logs in after the snapshot.
pub(crate) async fn measure(
    parent: &Path,
    accounts: u64,
    deletes: bool,
) -> Result<Figures, Box<dyn Error>> {
    let directory = tempfile::tempdir_in(parent)?;
    let (view, data_dir) = (directory.path().join("view"), directory.path().join("raft"));
    let plan = Plan { members: 1, encrypted: false, snapshots: false };
    let start = async |config, _| {
        start_accounts(Config { data_dir: data_dir.clone(), ..config }, &view, accounts).await
    };
    let cluster = Box::pin(Cluster::start_with(parent, plan, start)).await?;
    let leader = cluster.leader().clone();
    let logins = Population::of(*leader.lineage_id().as_bytes()).logins(accounts);
    propose(&leader, USERS, 1, logins.clone()).await;
    let step = Step::begin()?;
    leader.take_snapshot().await?;
    let mut figures = step.end("snapshot written")?;
    propose(&leader, USERS, accounts.div_ceil(10 * USERS), logins).await;
    // Before the purge, the node would receive only the log.
    while leader.metrics().lines().any(|line| line == "raft_purged_index 0") {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    figures.extend(Box::pin(join(&cluster, &directory.path().join("joined"), accounts)).await?);
    let address = leader.status().voters.remove(0).address;
    // The files of a running member, as the system has them, are what a kill leaves.
    let killed = tempfile::tempdir_in(parent)?;
    let mut copy = Command::new("cp");
    assert!(copy.arg("-a").args([&view, &data_dir]).arg(killed.path()).status()?.success());
    leader.shutdown().await?;
    drop((leader, cluster));
    for (left, after, deletes) in [(killed, "a kill", false), (directory, "a stop", deletes)] {
        let (view, data_dir) = (left.path().join("view"), left.path().join("raft"));
        let (address, after) = (address.clone(), after.to_owned());
        let stopped = Stopped { view, data_dir, address, accounts, after, deletes };
        let mut restart = Command::new(std::env::current_exe()?);
        restart.args(["--restart", &serde_json::to_string(&stopped)?]).stderr(Stdio::inherit());
        figures.extend(serde_json::from_slice::<Figures>(&restart.output()?.stdout)?);
    }
    Ok(figures)
}

/// Lets an empty node install the snapshot and apply the entries after it.
async fn join(cluster: &Cluster, view: &Path, accounts: u64) -> Result<Figures, Box<dyn Error>> {
    let (store, reader) = IdentityStore::open(view, [0; 16])?;
    let (newcomer, member) = Box::pin(cluster.newcomer(2, store)).await?;
    let (mut events, last) = (newcomer.events(), cluster.leader().applied());
    let this = [std::process::id()];
    forget_peak(&this)?;
    let (step, began) = (Step::begin()?, Instant::now());
    cluster.leader().add_learner(member, DEADLINE).await?;
    let (bytes, took) = loop {
        if let Event::SnapshotInstalled { bytes, took, .. } =
            timeout(DEADLINE, events.recv()).await??
        {
            break (bytes, took);
        }
    };
    let snapshot = began.elapsed();
    timeout(DEADLINE, newcomer.watch_status().wait_for(|status| status.applied >= last)).await??;
    let logins = began.elapsed().saturating_sub(snapshot);
    let caught_up = step.end("empty node caught up")?;
    assert_eq!(reader.counts()?.accounts, accounts, "the snapshot has all accounts");
    newcomer.halt().await;
    let installed = vec![
        ("snapshot, MB".into(), bytes as f64 / 1e6),
        ("snapshot installed, s".into(), took.as_secs_f64()),
        ("peak memory of both members, MB".into(), Usage::of(&this)?.peak_bytes as f64 / 1e6),
    ];
    let parts = vec![
        ("catching up: the snapshot, s".into(), snapshot.as_secs_f64()),
        ("catching up: the logins after it, s".into(), logins.as_secs_f64()),
    ];
    Ok([installed, caught_up, parts].concat())
}
