//! Nodes that discover each other. Their flags are the same except for names and addresses.

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::error::StartError;
use raft_core::internal::testing::Tcp;
use raft_core::membership::discovery::Discovery;
use raft_core::membership::{Assembly, ClusterId, NodeId, Role};
use raft_core::testing::Cluster;
use raft_core::{Config, Event, Node, Status};
use telegraph_test_support::{until, until_some};
use tokio::time::timeout;

use super::harness::{NEWCOMERS, SOON, TIMEOUT, insist, log_to_test, miss_after};
use super::journal::{Journal, Kept};
use super::proxy::Proxy;

/// Events of all nodes that ran under one name.
type Told = Arc<Mutex<Vec<Event>>>;

type Adjust = Box<dyn Fn(usize, &mut Config) + Send + Sync>;

/// One node name with its volume and its address.
pub(crate) struct Host {
    pub(crate) proxy: Proxy,
    pub(crate) kept: Kept,
    pub(crate) told: Told,
}

pub(crate) struct Fleet {
    /// Runs the node at index `n` as member `n + 1`.
    cluster: Cluster,
    kept: Arc<Vec<Kept>>,
    pub(crate) places: Vec<Host>,
    pub(crate) expect: u32,
    pub(crate) adjust: Adjust,
}

impl Fleet {
    /// Prepares `size` nodes without starting them.
    pub(crate) async fn prepare(size: usize, expect: u32) -> Fleet {
        log_to_test();
        let count = size + NEWCOMERS as usize;
        let kept: Arc<Vec<Kept>> = Arc::new((0..count).map(|_| Kept::default()).collect());
        let machines = Arc::clone(&kept);
        let cluster = Cluster::of(count as u64)
            .environment(|_, environment| environment.transport = Arc::new(Tcp))
            .prepare(move |id, _| Journal(machines[id as usize - 1].clone()));
        let adjust = Box::new(|_: usize, _: &mut Config| {});
        let mut fleet = Fleet { cluster, kept, places: Vec::new(), expect, adjust };
        for _ in 0..size {
            fleet.add().await;
        }
        fleet
    }

    /// Prepares and starts `size` nodes, and waits until they have formed a cluster.
    pub(crate) async fn formed(size: usize, expect: u32) -> Fleet {
        let fleet = Fleet::prepare(size, expect).await;
        fleet.start_all().await;
        fleet.leader().await;
        fleet
    }

    /// Adds another node and returns its index.
    pub(crate) async fn add(&mut self) -> usize {
        self.places.push(Host {
            proxy: Proxy::start().await,
            kept: self.kept[self.places.len()].clone(),
            told: Told::default(),
        });
        self.places.len() - 1
    }

    pub(crate) fn name(place: usize) -> String {
        format!("node-{place}")
    }

    pub(crate) fn addresses(&self) -> Vec<String> {
        self.places.iter().map(|place| place.proxy.address.to_string()).collect()
    }

    pub(crate) fn data_dir(&self, place: usize) -> PathBuf {
        self.cluster.directory(id(place)).join("node")
    }

    pub(crate) fn config(&self, place: usize) -> Config {
        let mut config = Config {
            data_dir: self.data_dir(place),
            allow_plaintext: true,
            promote_after: Duration::from_millis(300),
            assembly: Some(Assembly {
                name: Fleet::name(place),
                address: self.places[place].proxy.address.to_string(),
                discovery: Discovery::fixed(self.addresses()),
                bootstrap_expect: self.expect,
                round_pause: Duration::from_millis(100),
                replace_after: Duration::from_secs(1),
                ..Assembly::default()
            }),
            ..Config::default()
        };
        miss_after(&mut config, SOON);
        (self.adjust)(place, &mut config);
        config
    }

    pub(crate) async fn try_start(&self, place: usize) -> Result<(), StartError> {
        self.cluster.try_start_with(id(place), self.config(place)).await?;
        let node = self.node(place);
        let (mut events, told) = (node.events(), Arc::clone(&self.places[place].told));
        tokio::spawn(async move {
            while let Ok(event) = events.recv().await {
                told.lock().unwrap().push(event);
            }
        });
        self.places[place].proxy.lead_to(node.local_addr());
        Ok(())
    }

    pub(crate) async fn start(&self, place: usize) {
        self.try_start(place).await.unwrap();
    }

    pub(crate) async fn start_all(&self) {
        self.start_each(0..self.places.len()).await;
    }

    pub(crate) async fn start_each(&self, places: impl IntoIterator<Item = usize>) {
        for place in places {
            self.start(place).await;
        }
    }

    pub(crate) async fn halt(&self, place: usize) {
        timeout(TIMEOUT, self.cluster.crash(id(place))).await.unwrap();
    }

    pub(crate) async fn halt_all(&self) {
        for place in self.running() {
            self.halt(place).await;
        }
    }

    /// Deletes all data of a halted node.
    pub(crate) fn wipe(&self, place: usize) {
        fs::remove_dir_all(self.data_dir(place)).unwrap();
        self.places[place].kept.with(|held| *held = Default::default());
    }

    /// Gives a halted node another address.
    pub(crate) async fn move_away(&mut self, place: usize) -> SocketAddr {
        self.places[place].proxy = Proxy::start().await;
        self.places[place].proxy.address
    }

    pub(crate) fn node(&self, place: usize) -> Node {
        self.cluster.node(id(place))
    }

    pub(crate) fn status(&self, place: usize) -> Status {
        self.node(place).status()
    }

    pub(crate) fn running(&self) -> Vec<usize> {
        self.cluster.up().into_iter().map(|id| id as usize - 1).collect()
    }

    /// Returns whether a node has reported a matching event.
    pub(crate) fn told(&self, place: usize, wanted: impl Fn(&Event) -> bool) -> bool {
        self.places[place].told.lock().unwrap().iter().any(wanted)
    }

    pub(crate) async fn tells(&self, place: usize, what: &str, wanted: impl Fn(&Event) -> bool) {
        until(what, async || self.told(place, &wanted)).await;
    }

    /// Waits until a node leads. Returns its index.
    pub(crate) async fn leading(&self) -> usize {
        let leads = |place: &usize| self.status(*place).role == Role::Leader;
        until_some("a leader", async || self.running().into_iter().find(leads)).await
    }

    /// Waits until all running nodes follow the same leader. Returns the leader's index.
    pub(crate) async fn leader(&self) -> usize {
        self.cluster.leader().await as usize - 1
    }

    pub(crate) async fn follower(&self) -> usize {
        let leader = self.leader().await;
        self.running().into_iter().find(|place| *place != leader).unwrap()
    }

    /// Returns the ids of the voters, as known to the node.
    pub(crate) fn voters(&self, place: usize) -> BTreeSet<u64> {
        self.status(place).voters.into_iter().map(|voter| voter.id).collect()
    }

    pub(crate) fn cluster_ids(&self) -> BTreeSet<ClusterId> {
        self.running().into_iter().map(|place| self.node(place).cluster_id()).collect()
    }

    /// Proposes a command through a node and retries until it is acknowledged.
    pub(crate) async fn insist(&self, place: usize, name: &str) -> String {
        insist(&self.node(place), name).await
    }

    /// The same, and waits until all running nodes hold the command.
    pub(crate) async fn replicate(&self, place: usize, name: &str) -> String {
        let command = self.insist(place, name).await;
        self.hold(&[&command]).await;
        command
    }

    /// Waits until all running nodes hold these commands.
    pub(crate) async fn hold(&self, commands: &[&String]) {
        until("everybody to hold the commands", async || {
            self.running().into_iter().all(|place| {
                commands.iter().all(|command| self.places[place].kept.contains(command))
            })
        })
        .await;
    }
}

fn id(place: usize) -> NodeId {
    place as NodeId + 1
}

/// Prints the nodes' status and events when a test fails.
impl Drop for Fleet {
    #[allow(clippy::print_stderr, reason = "the test runner shows it when the test fails")]
    fn drop(&mut self) {
        let running = self.running().into_iter().filter(|_| std::thread::panicking());
        running.for_each(|place| {
            eprintln!("{}: {:?}", Fleet::name(place), self.status(place));
            eprintln!("  told {:?}", self.places[place].told.lock());
        });
    }
}
