//! Settings of a cluster before it starts.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core_base::disk::sim::SimDisk;
use raft_core_base::disk::{Disk, RealDisk};
use raft_core_wire::member::{Member, NodeId};
use tokio::sync::watch;
use tonic::service::Routes;

use crate::config::{Config, InternalSettings};
use crate::node::Node;
use crate::node::environment::Environment;
use crate::runtime::blocking::is_simulated;
use crate::runtime::random::RandomSource;
use crate::state_machine::OnDiskStateMachine;
use crate::state_machine::typed_support;
use crate::storage::log_opener::{LogOpener, WalOpener};
use crate::testing::cluster::host::{Adjust, PORT, TestHost};
use crate::testing::cluster::{Cluster, Launch, Shared};
use crate::testing::memory_logs::MemoryLogs;
use crate::testing::network::Network;
use crate::testing::seed::{chosen_seed, print_seed};
use crate::testing::seeded::{SeededRandom, ShiftedClock};
use crate::testing::simulated::{SteppedWals, WriteTime};

/// Default timeout of all waits. Only a broken cluster reaches it, so minutes cost nothing, and
/// they suffice on a machine that is busy with other tests.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

/// Storage of the members' logs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogKind {
    /// The write-ahead log in the member's directory, on the machine's disk.
    #[default]
    Real,
    /// The write-ahead log on a simulated disk, which loses unsynced writes in a power loss. The
    /// disk also holds the node's identity and snapshots, but not the state machine's files.
    Simulated,
    /// A log in memory: fast, and kept across all crashes.
    Memory,
}

/// Settings of a cluster that is not started yet.
pub struct ClusterPlan {
    size: u64,
    reserves: u64,
    seed: u64,
    log: LogKind,
    replace: Replace,
    timeout: Duration,
    adjust: Adjust,
    internal: InternalSettings,
    services: Arc<dyn Fn(NodeId) -> Routes + Send + Sync>,
}

/// Replaces parts of a member's environment.
type Replace = Box<dyn Fn(NodeId, &mut Environment) + Send + Sync>;

impl Cluster {
    /// Plans a cluster of members 1 to `size`.
    #[must_use]
    pub fn of(size: u64) -> ClusterPlan {
        ClusterPlan {
            size,
            reserves: 0,
            // A simulated run must not depend on the environment.
            seed: if is_simulated() { 0 } else { chosen_seed() },
            log: LogKind::default(),
            replace: Box::new(|_, _| {}),
            timeout: DEFAULT_TIMEOUT,
            internal: InternalSettings { terms_from_one: true, ..InternalSettings::default() },
            adjust: Box::new(|_, _| {}),
            services: Arc::new(|_| Routes::default()),
        }
    }
}

impl ClusterPlan {
    /// Sets the seed, to repeat an earlier run. The default is `RAFT_TEST_SEED`, or else a random
    /// seed.
    #[must_use]
    pub fn seed(self, seed: u64) -> ClusterPlan {
        ClusterPlan { seed, ..self }
    }

    /// Prepares this many additional nodes that belong to no cluster, with the ids after the
    /// members'. Once started, they wait to be added ([`Node::add_learner`]). None by default.
    #[must_use]
    pub fn reserves(self, reserves: u64) -> ClusterPlan {
        ClusterPlan { reserves, ..self }
    }

    /// Sets the storage of the members' logs; the machine's disk by default.
    #[must_use]
    pub fn log(self, log: LogKind) -> ClusterPlan {
        ClusterPlan { log, ..self }
    }

    /// Replaces parts of each member's environment, for example its log by one that delays calls,
    /// or the in-memory network by TCP.
    #[doc(hidden)]
    #[must_use]
    pub fn environment(
        self,
        replace: impl Fn(NodeId, &mut Environment) + Send + Sync + 'static,
    ) -> ClusterPlan {
        ClusterPlan { replace: Box::new(replace), ..self }
    }

    /// Sets the timeout of all waits; five minutes by default.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> ClusterPlan {
        ClusterPlan { timeout, ..self }
    }

    /// Changes the configuration of each member, at each of its starts. The default timeouts are
    /// longer than those of [`Config`], because tests share a machine.
    #[must_use]
    pub fn configure(
        self,
        adjust: impl Fn(NodeId, &mut Config) + Send + Sync + 'static,
    ) -> ClusterPlan {
        ClusterPlan { adjust: Box::new(adjust), ..self }
    }

    /// Lets the cluster write a log like one from before 0.1.2. Until limits of keys are set, each
    /// key then needs a session from [`Node::open_session_as`](crate::Node::open_session_as).
    #[must_use]
    pub fn keep_old_rules(mut self, keep: bool) -> ClusterPlan {
        self.internal.keep_old_rules = keep;
        self
    }

    /// Lets the terms begin at the Unix time in milliseconds, as outside tests, instead of at 1.
    #[must_use]
    pub fn terms_from_clock(mut self, from_clock: bool) -> ClusterPlan {
        self.internal.terms_from_one = !from_clock;
        self
    }

    /// Sets the application's own gRPC services at each member; none by default.
    #[must_use]
    pub fn services(
        self,
        services: impl Fn(NodeId) -> Routes + Send + Sync + 'static,
    ) -> ClusterPlan {
        ClusterPlan { services: Arc::new(services), ..self }
    }

    /// Starts all members, forms their cluster, and waits for a leader. `open` creates the state
    /// machine of a member at each of its starts, from the files that an earlier one left in the
    /// directory.
    pub async fn start<M: OnDiskStateMachine>(
        self,
        open: impl Fn(NodeId, &Path) -> M + Send + Sync + 'static,
    ) -> Cluster {
        self.start_on_disks(move |id, directory, _| open(id, directory)).await
    }

    /// Works like [`start`](ClusterPlan::start), and also passes the member's disk to `open`. With
    /// [`LogKind::Simulated`], a power loss then reaches the files that the machine keeps on it.
    pub async fn start_on_disks<M: OnDiskStateMachine>(
        self,
        open: impl Fn(NodeId, &Path, &Arc<dyn Disk>) -> M + Send + Sync + 'static,
    ) -> Cluster {
        let cluster = self.prepare_on_disks(open);
        cluster.start_all().await;
        cluster.form().await;
        cluster.leader().await;
        // A heartbeat may arrive before the first entry, without which a member cannot campaign.
        let has_it = |id| !cluster.node(id).status().voters.is_empty();
        cluster.wait("the first entry", || cluster.up().into_iter().all(has_it)).await;
        let is_open = |id| !cluster.node(id).awaits_strict_mode();
        cluster.wait("strict mode", || cluster.up().into_iter().any(is_open)).await;
        cluster
    }

    /// Prepares the members without starting them.
    #[must_use]
    pub fn prepare<M: OnDiskStateMachine>(
        self,
        open: impl Fn(NodeId, &Path) -> M + Send + Sync + 'static,
    ) -> Cluster {
        self.prepare_on_disks(move |id, directory, _| open(id, directory))
    }

    fn prepare_on_disks<M: OnDiskStateMachine>(
        self,
        open: impl Fn(NodeId, &Path, &Arc<dyn Disk>) -> M + Send + Sync + 'static,
    ) -> Cluster {
        if !is_simulated() {
            print_seed(self.seed);
        }
        let network = Network::new(self.seed);
        let random: Arc<dyn RandomSource> = Arc::new(SeededRandom::new(self.seed));
        let mut members = Vec::new();
        let mut hosts = BTreeMap::new();
        let mut reserves = Vec::new();
        for id in 1..=self.size.saturating_add(self.reserves) {
            let host = format!("node-{id}");
            let member = Member { id, address: format!("{host}:{PORT}"), ..Member::default() };
            if id <= self.size {
                members.push(member)
            } else {
                reserves.push(member)
            }
            hosts.insert(id, self.host_of(id, host, &network, &random));
        }
        // What is on the machine's disk, even a name that is taken, could change a simulated run.
        let files = (!is_simulated()).then(|| {
            tempfile::tempdir().unwrap_or_else(|error| {
                panic!("failed to create a directory for the cluster: {error}")
            })
        });
        let services = self.services;
        let internal = self.internal;
        let apply_times: BTreeMap<_, _> =
            hosts.iter().map(|(id, host)| (*id, host.apply_time.subscribe())).collect();
        let launch: Launch = Box::new(move |id, directory, mut config, environment| {
            let mut machine = open(id, directory, &environment.disk);
            if let (Some(typed), 1) = (typed_support(&mut machine), config.readable_version) {
                config.readable_version = typed.version;
            }
            let apply_time = apply_times.get(&id).cloned();
            let level = config.internal.level;
            config.internal =
                InternalSettings { apply_time, level, is_temporary: true, ..internal.clone() };
            Node::start(config, Box::new(machine), services(id), environment)
        });
        Cluster {
            shared: Arc::new(Shared {
                seed: self.seed,
                timeout: self.timeout,
                network,
                files,
                members,
                reserves,
                hosts,
                adjust: self.adjust,
                launch,
                nodes: Mutex::default(),
            }),
        }
    }

    fn host_of(
        &self,
        id: NodeId,
        host: String,
        network: &Network,
        random: &Arc<dyn RandomSource>,
    ) -> TestHost {
        let (clock, write_time) = (Arc::<ShiftedClock>::default(), Arc::<WriteTime>::default());
        let disk =
            (self.log == LogKind::Simulated).then(|| SimDisk::new(self.seed.wrapping_add(id)));
        let logs: Arc<dyn LogOpener> = match (&disk, self.log) {
            (Some(disk), _) if is_simulated() => {
                let (disk, random) = (Arc::new(disk.clone()), Arc::clone(random));
                Arc::new(SteppedWals { disk, random, write_time: Arc::clone(&write_time) })
            }
            (Some(disk), _) => Arc::new(WalOpener::new(Arc::new(disk.clone()))),
            (None, LogKind::Memory) => Arc::new(MemoryLogs::default()),
            (None, _) => Arc::new(WalOpener::new(Arc::new(RealDisk))),
        };
        let mut environment = Environment {
            disk: match &disk {
                Some(disk) => Arc::new(disk.clone()),
                None => Arc::new(RealDisk),
            },
            transport: network.host(&host),
            logs,
            clock: Arc::clone(&clock) as Arc<_>,
            random: Arc::clone(random),
        };
        (self.replace)(id, &mut environment);
        let apply_time = watch::Sender::new(Duration::ZERO);
        TestHost { host, environment, clock, disk, write_time, apply_time }
    }
}

impl fmt::Debug for ClusterPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterPlan")
            .field("size", &self.size)
            .field("seed", &self.seed)
            .finish_non_exhaustive()
    }
}
