//! The managers and the relay of the story.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use raft_core::Config;
use raft_core::membership::discovery::Discovery;
use raft_core::membership::{Assembly, Role};
use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_service::relays::Relays;
use telegraph_service::testing::{Cluster, Plan};
use telegraph_service::{ManagerConfig, RegistrationPolicy};

/// Duration without a heartbeat after which a user counts as offline. Short, so that the story need
/// not wait.
pub(crate) const LEASE: Duration = Duration::from_secs(3);

/// Timeout of every wait in the story; a normal machine needs a fraction of it.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

/// Pause between two attempts of a manager to find the others. Short, because they start at once.
const ROUND_PAUSE: Duration = Duration::from_millis(100);

/// Starts `count` managers, which find each other. They hash passwords as in production.
pub(crate) async fn start(count: usize) -> Result<Cluster> {
    let directory = tempfile::Builder::new().prefix("telegraph-demo-").tempdir()?;
    let mut plan = Plan::new(count as u64, Ipv4Addr::LOCALHOST, directory)?;
    let all: Vec<String> = plan.configs.iter().map(|it| it.node.listen.to_string()).collect();
    for config in &mut plan.configs {
        let Config { node_id, data_dir, listen, tls, .. } = config.node.clone();
        let assembly = Some(Assembly {
            name: format!("manager-{node_id}"),
            address: listen.to_string(),
            service_address: config.rest_listen.to_string(),
            discovery: Discovery::fixed(&all),
            bootstrap_expect: u32::try_from(count)?,
            round_pause: ROUND_PAUSE,
            ..Assembly::default()
        });
        *config = ManagerConfig {
            node: Config { data_dir, listen, assembly, tls, ..Config::default() },
            rest_listen: config.rest_listen,
            discovery_listen: None,
            lease: LEASE,
            registration: RegistrationPolicy::Open,
            ..ManagerConfig::default()
        };
    }
    let cluster = Cluster::launch(plan).await?;
    std::fs::write(ca_file(&cluster), cluster.ca_pem())?;
    Ok(cluster)
}

/// Starts a relay, and lets the managers name it.
pub(crate) fn start_relay(cluster: &mut Cluster) -> Result<Relay> {
    let key = RelayKey::generate()?;
    let relay = Relay::bind(RelayConfig::at((Ipv4Addr::LOCALHOST, 0).into()), &key)?;
    cluster.set_relays(Relays::new(vec![relay.local_addr().to_string()], key)?);
    Ok(relay)
}

/// Returns the path of the authority's certificate, for other programs.
pub(crate) fn ca_file(cluster: &Cluster) -> PathBuf {
    cluster.directory().join("ca.pem")
}

/// Returns whether no running manager is leader.
pub(crate) fn is_leaderless(cluster: &Cluster) -> bool {
    cluster.running().all(|manager| manager.node().status().role != Role::Leader)
}

/// Halts the leader and as many others as the rest can do without. Returns their numbers, the
/// leader first.
pub(crate) async fn halt_minority(cluster: &mut Cluster) -> Result<Vec<usize>> {
    let (leader, count) = (cluster.leader().await?, cluster.addresses().len());
    let others = (1..=count).filter(|number| *number != leader);
    let broken: Vec<usize> = [leader].into_iter().chain(others).take((count - 1) / 2).collect();
    cluster.halt(&broken).await;
    Ok(broken)
}

/// Waits until all managers have applied the same entries. Returns the index of the last one
/// and the managers' digests.
pub(crate) async fn digests(cluster: &Cluster) -> Result<(u64, Vec<String>)> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        // A node reports an entry as applied only after its store has changed. The store's own
        // position changes together with the state, so only that shows which state was hashed.
        let indexes = || {
            let managers = cluster.running();
            Vec::from_iter(
                managers.map(|it| (it.node().applied().index, it.reader().position().index)),
            )
        };
        let before = indexes();
        let mut digests = Vec::new();
        for manager in cluster.running() {
            let digest = manager.reader().digest()?;
            digests.push(digest.iter().map(|byte| format!("{byte:02x}")).collect());
        }
        let settled = before == indexes() && before.windows(2).all(|pair| pair[0] == pair[1]);
        if settled && before.len() == cluster.addresses().len() {
            return Ok((before[0].0, digests));
        }
        if Instant::now() > deadline {
            bail!(
                "timed out waiting for all managers to apply the same log index ({before:?}); run \
                 the demo again, and report a bug if this repeats"
            );
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}
