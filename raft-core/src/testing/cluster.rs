//! A cluster in one process: real nodes on an in-memory network.
//!
//! ```no_run
//! # use raft_core::state_machine::OnDiskStateMachine;
//! # async fn example<M: OnDiskStateMachine>(open: fn(&std::path::Path) -> M) {
//! use raft_core::testing::Cluster;
//!
//! let cluster = Cluster::of(5).start(move |_, directory| open(directory)).await;
//! cluster.partition(&[&[1, 2, 3], &[4, 5]]);
//! let leader = cluster.leader_of(&[1, 2, 3]).await;
//! let timeout = cluster.timeout();
//! cluster.node(leader).propose(bytes::Bytes::from_static(b"a command"), timeout).await.unwrap();
//! cluster.crash(leader).await;
//! cluster.heal();
//! cluster.start(leader).await;
//! cluster.agree().await;
//! # }
//! ```
//!
//! The nodes are complete, with their own consensus, log, files, threads and wire format. Only the
//! network, the wall clock and the randomness are replaced, and on request the disk. Time is real,
//! or tokio's if the runtime pauses it. Threads are real, so a seed repeats the events of a run,
//! but not the interleaving of the nodes.
//!
//! Every function that waits panics after a timeout, and reports the status of each node.

mod faults;
mod host;
pub(crate) mod plan;
pub(crate) mod typed;
mod waits;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use raft_core_base::disk::sim::SimDisk;
use raft_core_wire::member::{Member, NodeId, cluster_id};
use raft_core_wire::stop_reason::StopReason;
use tempfile::TempDir;

use crate::config::Config;
use crate::error::StartError;
use crate::node::Node;
use crate::node::environment::Environment;
use crate::testing::cluster::host::{Adjust, LISTEN, TestHost, relaxed_timing};
use crate::testing::network::Network;
use crate::testing::seeded::ShiftedClock;

/// Starts a node, given its id, the directory of its state machine, its configuration and
/// environment.
type Launch = Box<
    dyn Fn(NodeId, &Path, Config, Environment) -> BoxFuture<'static, Result<Node, StartError>>
        + Send
        + Sync,
>;

/// A cluster of members 1 to n, some of which are running. Clones share it; dropping the last one
/// removes its files.
#[derive(Clone)]
pub struct Cluster {
    shared: Arc<Shared>,
}

struct Shared {
    seed: u64,
    timeout: Duration,
    network: Network,
    /// Directory of the members; `None` if the whole cluster is simulated.
    files: Option<TempDir>,
    members: Vec<Member>,
    reserves: Vec<Member>,
    hosts: BTreeMap<NodeId, TestHost>,
    adjust: Adjust,
    launch: Launch,
    nodes: Mutex<BTreeMap<NodeId, Node>>,
}

impl Cluster {
    /// Seed of its faults and its randomness. Set `RAFT_TEST_SEED` to repeat a run.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.shared.seed
    }

    /// Timeout of every function that waits.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.shared.timeout
    }

    /// Members that form the cluster, running or not.
    #[must_use]
    pub fn members(&self) -> &[Member] {
        &self.shared.members
    }

    /// Nodes that belong to no cluster at first ([`ClusterPlan::reserves`]), running or not.
    ///
    /// [`ClusterPlan::reserves`]: crate::testing::ClusterPlan::reserves
    #[must_use]
    pub fn reserves(&self) -> &[Member] {
        &self.shared.reserves
    }

    /// Directory of a member. It contains the files of the state machine in `machine`, and those of
    /// the node in `node`, unless its disk is simulated.
    #[must_use]
    pub fn directory(&self, id: NodeId) -> PathBuf {
        let all = self.shared.files.as_ref().map_or(Path::new("/simulated"), TempDir::path);
        all.join(format!("member-{id}"))
    }

    /// The network, for faults that [`Cluster`] has no method for. The members are the hosts
    /// `node-1`, `node-2` and so on.
    #[must_use]
    pub fn network(&self) -> &Network {
        &self.shared.network
    }

    /// Clock of a member, which a test can set wrong.
    #[must_use]
    pub fn clock(&self, id: NodeId) -> &ShiftedClock {
        &self.host_of(id).clock
    }

    /// Disk of a member, if it is simulated.
    #[must_use]
    pub fn disk(&self, id: NodeId) -> Option<&SimDisk> {
        self.host_of(id).disk.as_ref()
    }

    /// Ids of the running members.
    #[must_use]
    pub fn up(&self) -> Vec<NodeId> {
        self.nodes().keys().copied().collect()
    }

    /// Returns a member's node, if it is running.
    #[must_use]
    pub fn find(&self, id: NodeId) -> Option<Node> {
        self.nodes().get(&id).cloned()
    }

    /// Returns a member's node. Panics if it is not running.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Node {
        self.find(id).unwrap_or_else(|| panic!("member {id} is down"))
    }

    /// Returns the configuration with which a member starts.
    #[must_use]
    pub fn config(&self, id: NodeId) -> Config {
        let mut config = Config {
            node_id: id,
            data_dir: self.directory(id).join("node"),
            listen: LISTEN,
            members: self.shared.members.clone(),
            allow_plaintext: true,
            ..relaxed_timing()
        };
        if let Some(reserve) = self.reserves().iter().find(|reserve| reserve.id == id) {
            // A reserve knows the cluster, and its members besides itself.
            config.cluster_id = Some(cluster_id(self.members()));
            config.members.push(reserve.clone());
        }
        (self.shared.adjust)(id, &mut config);
        config
    }

    /// Starts a member, with a machine from the factory. Fails like a builder.
    pub async fn try_start(&self, id: NodeId) -> Result<(), StartError> {
        self.try_start_with(id, self.config(id)).await
    }

    /// Starts a member with another configuration than [`Cluster::config`]. Fails like
    /// [`NodeBuilder::start`](crate::NodeBuilder::start).
    pub async fn try_start_with(&self, id: NodeId, config: Config) -> Result<(), StartError> {
        assert!(self.find(id).is_none(), "member {id} is up already");
        let test_host = self.host_of(id);
        let machine = self.directory(id).join("machine");
        if self.shared.files.is_some() {
            std::fs::create_dir_all(&machine)
                .map_err(|source| StartError::Io { path: machine.clone(), source })?;
        }
        self.shared.network.switch_on(&test_host.host);
        let environment = test_host.environment.clone();
        let node = (self.shared.launch)(id, &machine, config, environment).await?;
        self.nodes().insert(id, node);
        Ok(())
    }

    /// Starts a member. Panics if that fails.
    pub async fn start(&self, id: NodeId) {
        if let Err(error) = self.try_start(id).await {
            panic!("member {id} does not start: {error} (seed {})", self.seed());
        }
    }

    /// Starts every member that is not running, but no reserve.
    pub async fn start_all(&self) {
        for member in self.members() {
            if self.find(member.id).is_none() {
                self.start(member.id).await;
            }
        }
    }

    /// Shuts a member down gracefully, with a leadership transfer. Returns the reason as an error
    /// if its node had stopped before.
    pub async fn shutdown(&self, id: NodeId) -> Result<(), StopReason> {
        self.take(id).shutdown().await
    }

    /// Takes a member's node out of the cluster. It stops when its last handle is dropped. Panics
    /// if the member is not running.
    #[must_use]
    pub fn take(&self, id: NodeId) -> Node {
        self.nodes().remove(&id).unwrap_or_else(|| panic!("member {id} is down"))
    }

    fn host_of(&self, id: NodeId) -> &TestHost {
        self.shared.hosts.get(&id).unwrap_or_else(|| panic!("there is no member {id}"))
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<NodeId, Node>> {
        self.shared.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster")
            .field("seed", &self.seed())
            .field("up", &self.up())
            .finish_non_exhaustive()
    }
}
