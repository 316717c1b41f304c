//! Managers in this process.

use std::collections::btree_map::{BTreeMap, Entry};
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::join_all;
use raft_core::ReadLevel;
use raft_core::membership::Role;
use telegraph_test_support::retry;
use tokio::task::JoinSet;

use crate::certs::Authority;
use crate::config::relays::Relays;
use crate::server::Manager;
use crate::testing::plan::Plan;

const TIMEOUT: Duration = Duration::from_secs(120);

/// Managers on loopback, numbered from 1, with a new authority. Their data is removed when this
/// value is dropped. They hash passwords cheaply and allow many logins, so they suit only tests.
#[derive(Debug)]
pub struct Cluster {
    running: BTreeMap<usize, Manager>,
    plan: Plan,
    relays: Option<Relays>,
}

impl Cluster {
    /// Starts `count` managers, and waits until each has the roster. Fails after two minutes.
    pub async fn start(count: usize) -> Result<Self> {
        ensure!(count > 0, "a cluster needs at least one manager");
        let plan = Plan::new(count as u64, Ipv4Addr::LOCALHOST, tempfile::tempdir()?)?;
        let cluster = Self::launch(plan).await?;
        let ready = join_all(cluster.running().map(Manager::wait_until_ready));
        tokio::time::timeout(TIMEOUT, ready).await.context("the managers are not ready")?;
        cluster.sign_roster().await?;
        Ok(cluster)
    }

    #[doc(hidden)]
    pub async fn sign_roster(&self) -> Result<()> {
        renew_roster(self.running().next().context("no manager runs")?, &self.plan.authority)
            .await?;
        for manager in self.running() {
            manager.node().wait_for_read(ReadLevel::Linearizable, TIMEOUT).await?;
        }
        Ok(())
    }

    #[doc(hidden)]
    pub async fn launch(plan: Plan) -> Result<Self> {
        let mut cluster = Self { running: BTreeMap::new(), plan, relays: None };
        cluster.restart().await?;
        Ok(cluster)
    }

    /// Lets all managers name these relays, also after a restart.
    pub fn set_relays(&mut self, relays: Relays) {
        self.running().for_each(|manager| manager.set_relays(relays.clone()));
        self.relays = Some(relays);
    }

    /// Returns the managers' addresses for clients.
    pub fn addresses(&self) -> Vec<String> {
        self.plan.configs.iter().map(|config| config.rest_listen.to_string()).collect()
    }

    /// Returns the certificate of the authority that clients must trust.
    pub fn ca_pem(&self) -> &[u8] {
        self.plan.authority.ca_pem()
    }

    /// Returns the temporary directory. A test may add its own files, such as profiles.
    pub fn directory(&self) -> &Path {
        self.plan.directory.path()
    }

    #[doc(hidden)]
    pub fn running(&self) -> impl Iterator<Item = &Manager> {
        self.running.values()
    }

    /// Waits until a running manager is leader, and returns its number. Fails after two minutes.
    pub async fn leader(&self) -> Result<usize> {
        let deadline = Instant::now() + TIMEOUT;
        let leads = |manager: &Manager| manager.node().status().role == Role::Leader;
        loop {
            if let Some((number, _)) = self.running.iter().find(|(_, manager)| leads(manager)) {
                return Ok(*number);
            }
            ensure!(Instant::now() < deadline, "no leader appeared within two minutes");
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }

    /// Stops those of these managers that run, all at once and abruptly, like killed processes.
    pub async fn halt(&mut self, numbers: &[usize]) {
        let mut halting = JoinSet::new();
        for manager in numbers.iter().filter_map(|number| self.running.remove(number)) {
            halting.spawn(async move { manager.halt().await });
        }
        halting.join_all().await;
    }

    /// Starts the stopped managers again, with their data and at their addresses.
    pub async fn restart(&mut self) -> Result<()> {
        for (number, config) in (1..).zip(&self.plan.configs) {
            if let Entry::Vacant(stopped) = self.running.entry(number) {
                let manager = stopped.insert(Box::pin(Manager::bind(config.clone())).await?);
                self.relays.iter().for_each(|relays| manager.set_relays(relays.clone()));
            }
        }
        Ok(())
    }

    /// Shuts all managers down in good order.
    pub async fn shutdown(&mut self) -> Result<()> {
        while let Some((_, manager)) = self.running.pop_first() {
            manager.shutdown().await?;
        }
        Ok(())
    }
}

/// Signs a roster as soon as a manager knows the versions and keys of the others.
pub async fn renew_roster(manager: &Manager, authority: &Authority) -> Result<()> {
    retry(&STRANGERS, || manager.renew_roster(authority)).await.map(drop)
}

/// Parts of the errors of managers that have not yet learnt each other's versions and keys.
pub const STRANGERS: [&str; 2] = ["are unknown: start them first", "are being updated"];
