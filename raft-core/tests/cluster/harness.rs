//! The test kit's cluster, with a state machine that keeps every command and, on request, with a
//! proxy in front of each member.

use std::fs;
use std::net::IpAddr;
use std::ops::Deref;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use raft_core::error::{BootstrapError, StartError};
use raft_core::internal::testing::{Tcp, simulate_on_this_thread};
use raft_core::membership::{ClusterId, Member, MemberRecord, NodeId, Role, cluster_id};
use raft_core::testing::{self, LogKind};
use raft_core::{Applied, Config, Event, Node};
use telegraph_test_support::{UNSETTLED, retry, until, until_some};
use tokio::sync::broadcast;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::journal::{Journal, Kept};
use super::proxy::Proxy;

/// Timeout of every wait. A correct run takes seconds and a faulty one hangs forever, so a timeout
/// of minutes costs nothing and is long enough for the busiest machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(300);

/// Default minimum election timeout. Elections are fast, but on a busy machine they may also happen
/// accidentally.
pub(crate) const SOON: Duration = Duration::from_millis(500);

/// Minimum election timeout for tests without elections: longer than any test and any delay of the
/// machine.
pub(crate) const NEVER: Duration = Duration::from_secs(30);

/// Maximum number of nodes that a test adds to the members that form the cluster.
pub(crate) const NEWCOMERS: u64 = 4;

pub(crate) struct Cluster {
    cluster: testing::Cluster,
    pub(crate) members: Vec<Member>,
    /// Proxies in front of the members; empty on the in-memory network.
    proxies: Vec<Proxy>,
    kept: Arc<Vec<Kept>>,
    /// Id of the cluster, set as soon as `members` contains nodes that did not form it.
    founders: Option<ClusterId>,
    keep_old_rules: bool,
    pub(crate) adjust: Box<dyn Fn(&mut Config) + Send + Sync>,
}

impl Deref for Cluster {
    type Target = testing::Cluster;

    fn deref(&self) -> &testing::Cluster {
        &self.cluster
    }
}

impl Cluster {
    /// Prepares members 1 to `size` on the in-memory network without starting them.
    pub(crate) fn prepare(
        size: u64,
        adjust: impl Fn(&mut Config) + Send + Sync + 'static,
    ) -> Cluster {
        Cluster::plan(size, Box::new(adjust), Vec::new(), LogKind::Real, false)
    }

    /// The same on TCP, each member behind a proxy.
    pub(crate) async fn prepare_on_tcp(
        size: u64,
        adjust: impl Fn(&mut Config) + Send + Sync + 'static,
    ) -> Cluster {
        let mut proxies = Vec::new();
        for _ in 0..size {
            proxies.push(Proxy::start().await);
        }
        Cluster::plan(size, Box::new(adjust), proxies, LogKind::Real, false)
    }

    fn plan(
        size: u64,
        adjust: Box<dyn Fn(&mut Config) + Send + Sync>,
        proxies: Vec<Proxy>,
        log: LogKind,
        keep_old_rules: bool,
    ) -> Cluster {
        log_to_test();
        let kept: Arc<Vec<Kept>> =
            Arc::new((0..size + NEWCOMERS).map(|_| Kept::default()).collect());
        let (machines, tcp) = (Arc::clone(&kept), !proxies.is_empty());
        let cluster = testing::Cluster::of(size)
            .reserves(NEWCOMERS)
            .log(log)
            .keep_old_rules(keep_old_rules)
            .environment(move |_, environment| {
                if tcp {
                    environment.transport = Arc::new(Tcp);
                }
            })
            .prepare(move |id, _| Journal(machines[place(id)].clone()));
        let mut cluster = Cluster {
            cluster,
            members: Vec::new(),
            proxies,
            kept,
            founders: None,
            keep_old_rules,
            adjust,
        };
        cluster.members = (1..=size).map(|id| cluster.member(id)).collect();
        cluster
    }

    /// Prepares a cluster with the same members at the same addresses, and no data.
    pub(crate) fn successor(
        &self,
        adjust: impl Fn(&mut Config) + Send + Sync + 'static,
    ) -> Cluster {
        Cluster::plan(
            self.members.len() as u64,
            Box::new(adjust),
            self.proxies.clone(),
            LogKind::Real,
            false,
        )
    }

    /// Starts three members on the in-memory network and forms their cluster.
    pub(crate) async fn formed(adjust: impl Fn(&mut Config) + Send + Sync + 'static) -> Cluster {
        let cluster = Cluster::prepare(3, adjust);
        cluster.form().await;
        cluster
    }

    /// The same on TCP, each member behind a proxy.
    pub(crate) async fn formed_on_tcp(
        adjust: impl Fn(&mut Config) + Send + Sync + 'static,
    ) -> Cluster {
        let cluster = Cluster::prepare_on_tcp(3, adjust).await;
        cluster.form().await;
        cluster
    }

    /// The same without threads, sockets or files, for a test with paused time.
    pub(crate) async fn simulated(adjust: impl Fn(&mut Config) + Send + Sync + 'static) -> Cluster {
        simulate_on_this_thread();
        let cluster = Cluster::plan(3, Box::new(adjust), Vec::new(), LogKind::Simulated, false);
        cluster.form().await;
        cluster
    }

    /// The same with the rules of 0.1.1, by which the logs of that release are replayed.
    pub(crate) async fn simulated_with_old_rules() -> Cluster {
        simulate_on_this_thread();
        let cluster = Cluster::plan(3, Box::new(|_| {}), Vec::new(), LogKind::Simulated, true);
        cluster.form().await;
        cluster
    }

    /// Starts all members and waits until each one has stored its membership on disk. A member
    /// halted earlier would return without a cluster.
    pub(crate) async fn form(&self) {
        self.start_all().await;
        self.node(1).bootstrap().await.unwrap();
        self.leader().await;
        until("everybody to know the members", async || {
            self.running().into_iter().all(|id| self.node(id).applied().index > 0)
        })
        .await;
        // The leader writes this entry by itself, so it would otherwise appear amid a test.
        until("the switch to the new rules", async || {
            let has_switched = |id| self.node(id).internal().has_new_rules();
            self.keep_old_rules || self.running().into_iter().all(has_switched)
        })
        .await;
    }

    /// Returns the member at its current address.
    fn member(&self, id: NodeId) -> Member {
        let nodes = self.cluster.members().iter().chain(self.cluster.reserves());
        let in_memory = nodes.into_iter().find(|member| member.id == id).unwrap();
        let address = match self.proxies.get(place(id)) {
            Some(proxy) => proxy.address.to_string(),
            None => in_memory.address.clone(),
        };
        Member { id, address, service_address: format!("service-{id}:1"), ..Member::default() }
    }

    pub(crate) fn data_dir(&self, id: NodeId) -> PathBuf {
        self.cluster.directory(id).join("node")
    }

    /// Returns a path for a file of the test, beside the members' directories.
    pub(crate) fn scratch(&self, name: &str) -> PathBuf {
        self.cluster.directory(1).with_file_name(name)
    }

    pub(crate) fn config(&self, id: NodeId) -> Config {
        let mut config = Config {
            node_id: id,
            data_dir: self.data_dir(id),
            members: self.members.clone(),
            cluster_id: self.founders,
            allow_plaintext: true,
            ..Config::default()
        };
        if self.proxies.is_empty() {
            config.listen = self.cluster.config(id).listen;
        }
        miss_after(&mut config, SOON);
        (self.adjust)(&mut config);
        config
    }

    pub(crate) async fn try_start(&self, id: NodeId) -> Result<(), StartError> {
        self.cluster.try_start_with(id, self.config(id)).await?;
        if let Some(proxy) = self.proxies.get(place(id)) {
            proxy.lead_to(self.node(id).local_addr());
        }
        Ok(())
    }

    pub(crate) async fn start(&self, id: NodeId) {
        self.try_start(id).await.unwrap();
    }

    pub(crate) async fn start_all(&self) {
        for id in 1..=self.members.len() as u64 {
            self.start(id).await;
        }
    }

    /// Starts a node with the next free id. It knows the cluster but is not a member yet.
    pub(crate) async fn newcomer(&mut self, id: NodeId) -> Member {
        assert_eq!(place(id), self.members.len());
        self.founders.get_or_insert_with(|| cluster_id(&self.members));
        if !self.proxies.is_empty() {
            self.proxies.push(Proxy::start().await);
        }
        let member = self.member(id);
        self.members.push(member.clone());
        self.start(id).await;
        member
    }

    /// Restarts a halted node at another address. Only its own configuration contains the new
    /// address. The cluster must run on TCP.
    pub(crate) async fn start_elsewhere(&mut self, id: NodeId) {
        self.founders.get_or_insert_with(|| cluster_id(&self.members));
        self.proxies[place(id)] = Proxy::start().await;
        self.members[place(id)] = self.member(id);
        self.start(id).await;
    }

    /// Waits until one of the running nodes is leader, whether or not the others follow it. Returns
    /// its id.
    pub(crate) async fn leading(&self) -> NodeId {
        let leads = |id: &NodeId| self.node(*id).status().role == Role::Leader;
        until_some("a leader", async || self.running().into_iter().find(leads)).await
    }

    pub(crate) fn kept(&self, id: NodeId) -> &Kept {
        &self.kept[place(id)]
    }

    pub(crate) fn proxy(&self, id: NodeId) -> &Proxy {
        &self.proxies[place(id)]
    }

    pub(crate) fn running(&self) -> Vec<NodeId> {
        self.cluster.up()
    }

    pub(crate) async fn halt(&self, id: NodeId) {
        timeout(TIMEOUT, self.cluster.crash(id)).await.unwrap();
    }

    pub(crate) async fn halt_each(&self, ids: impl IntoIterator<Item = NodeId>) {
        for id in ids {
            self.halt(id).await;
        }
    }

    /// Halts a node and deletes all its data.
    pub(crate) async fn halt_and_wipe(&self, id: NodeId) {
        self.halt(id).await;
        fs::remove_dir_all(self.data_dir(id)).unwrap();
        self.kept(id).with(|held| *held = Default::default());
    }

    /// Lets a node form the cluster in a separate task.
    pub(crate) fn bootstrapping(&self, id: NodeId) -> JoinHandle<Result<(), BootstrapError>> {
        let node = self.node(id).clone();
        tokio::spawn(async move { node.bootstrap().await })
    }

    /// Waits until a node has asked all others at least `rounds` times whether to form the cluster.
    pub(crate) async fn asked(&self, id: NodeId, rounds: u64) {
        let asked = || metric(&self.node(id), "raft_bootstrap_rounds_total");
        until("rounds of questions", async || asked() >= rounds).await;
    }

    /// Waits for a follower that knows it is a voter. A node that stops before it knows the members
    /// would return without a cluster.
    pub(crate) async fn follower(&self) -> NodeId {
        self.leader().await;
        let follows = |id: &NodeId| self.node(*id).status().role == Role::Follower;
        until_some("a follower", async || self.running().into_iter().find(follows)).await
    }

    /// Proposes exactly this command. The leader must not change meanwhile; otherwise the outcome
    /// would be unknown.
    pub(crate) async fn propose(&self, id: NodeId, command: &str) -> Applied {
        let proposed = self.node(id).propose(command.to_owned(), TIMEOUT).await;
        proposed.unwrap_or_else(|error| panic!("{command}: {error}"))
    }

    /// Proposes exactly this command, which is applied once even if the leader changes meanwhile.
    pub(crate) async fn propose_once(&self, id: NodeId, command: &str) -> Applied {
        static KEYS: AtomicU64 = AtomicU64::new(0);
        let key = u128::from(KEYS.fetch_add(1, Ordering::Relaxed)).to_be_bytes();
        let proposed = self.node(id).propose_once(key, command.to_owned(), TIMEOUT).await;
        proposed.unwrap_or_else(|error| panic!("{command}: {error}"))
    }

    /// Proposes a command and retries until it is acknowledged, even if the leader changes
    /// meanwhile. Returns the acknowledged command.
    pub(crate) async fn insist(&self, id: NodeId, name: &str) -> String {
        insist(&self.node(id), name).await
    }

    /// Proposes `count` commands in parallel and retries until all are acknowledged, even if the
    /// leader changes meanwhile. Returns the acknowledged commands.
    pub(crate) async fn propose_many(&self, id: NodeId, name: &str, count: usize) -> Vec<String> {
        let names: Vec<String> = (0..count).map(|number| format!("{name}-{number}")).collect();
        join_all(names.iter().map(|name| self.insist(id, name))).await
    }

    /// The same in rounds of 50 commands, so that snapshots fall due in between.
    pub(crate) async fn propose_rounds(&self, id: NodeId, rounds: usize) -> Vec<String> {
        let mut commands = Vec::new();
        for round in 0..rounds {
            commands.extend(self.propose_many(id, &format!("round-{round}"), 50).await);
        }
        commands
    }

    /// Waits until all running members hold the same commands, including `commands`, each exactly
    /// once.
    pub(crate) async fn agree_on(&self, commands: &[String]) {
        until("agreement", async || {
            let running = self.running();
            let first = self.kept(running[0]).commands();
            running.iter().all(|id| self.kept(*id).commands() == first)
                && commands.iter().all(|command| self.kept(running[0]).contains(command))
        })
        .await;
        let held = self.kept(self.running()[0]);
        assert!(commands.iter().all(|command| held.count(command) == 1));
    }
}

/// Prints the members' status when a test fails.
impl Drop for Cluster {
    #[allow(clippy::print_stderr, reason = "the test runner shows it when the test fails")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.running().iter().for_each(|id| eprintln!("{:?}", self.node(*id).status()));
        }
    }
}

/// Shows log lines of nodes in the output of a failed test, if `RUST_LOG` asks for them.
pub(crate) fn log_to_test() {
    let _ = tracing_subscriber::fmt()
        .with_env_filter(tracing_subscriber::EnvFilter::from_default_env())
        .with_test_writer()
        .try_init();
}

fn place(id: NodeId) -> usize {
    id as usize - 1
}

/// Returns a loopback address that no other test uses. Its ports are free again once their owner
/// has ended, while ports of 127.0.0.1 may be taken by any connection in the meantime.
pub(crate) fn own_ip() -> IpAddr {
    static GIVEN: AtomicU8 = AtomicU8::new(0);
    let [.., high, low] = std::process::id().to_be_bytes();
    IpAddr::from([127, 1 + GIVEN.fetch_add(1, Ordering::Relaxed) % 254, high, low])
}

/// Sets the minimum election timeout and all settings that depend on it.
pub(crate) fn miss_after(config: &mut Config, time: Duration) {
    config.heartbeat_interval = (time / 5).min(Duration::from_millis(200));
    config.election_timeout_min = time;
    config.election_timeout_max = time * 9 / 5;
    config.quorum_loss_probe_interval = time * 18 / 5;
}

/// Configures members that start elections only to form the cluster and to hand over leadership,
/// even on a slow machine. For tests in which the leader must not change.
pub(crate) fn steady(config: &mut Config) {
    miss_after(config, NEVER);
}

/// The same, except for one member with a short election timeout, which also notices quickly if its
/// followers do not answer. The others do not let it unseat a leader.
pub(crate) fn steady_but(id: NodeId) -> impl Fn(&mut Config) + Send + Sync + Copy + 'static {
    move |config| {
        steady(config);
        if config.node_id == id {
            config.heartbeat_interval = SOON / 5;
            config.election_timeout_min = SOON;
            config.election_timeout_max = SOON * 9 / 5;
        }
    }
}

/// Proposes a command and retries until it is acknowledged. If the outcome of an attempt is
/// unknown, the next attempt uses a different command. Returns the acknowledged command.
pub(crate) async fn insist(node: &Node, name: &str) -> String {
    let mut command = name.to_owned();
    for attempt in 1.. {
        match node.propose(command.clone(), TIMEOUT).await {
            Ok(_) => break,
            Err(error) if error.may_have_happened() => command = format!("{name}.{attempt}"),
            Err(error) => panic!("{name}: {error}"),
        }
    }
    command
}

/// Sends a membership change to the current leader, and retries until it is done or refused, even
/// if the leader changes meanwhile.
macro_rules! at_leader {
    ($cluster:expr, $node:ident => $change:expr) => {
        loop {
            let leader = $cluster.leading().await;
            let $node = $cluster.node(leader);
            match $change.await {
                Err(
                    raft_core::error::ChangeError::NotLeader { .. }
                    | raft_core::error::ChangeError::NotNow
                    | raft_core::error::ChangeError::Busy
                    | raft_core::error::ChangeError::Unknown,
                ) => tokio::time::sleep(std::time::Duration::from_millis(20)).await,
                done => break done,
            }
        }
    };
}
pub(crate) use at_leader;

/// Waits for a matching event.
pub(crate) async fn event(
    events: &mut broadcast::Receiver<Event>,
    wanted: impl Fn(&Event) -> bool,
) -> Event {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let event = timeout_at(deadline, events.recv()).await.expect("waited in vain for an event");
        if let Some(event) = event.ok().filter(&wanted) {
            return event;
        }
    }
}

/// Waits until a node reports that it was refused for a reason that contains `words`. Returns the
/// member that refused it.
pub(crate) async fn refused(events: &mut broadcast::Receiver<Event>, words: &str) -> NodeId {
    let wanted = |event: &Event| matches!(event, Event::Refused { why, .. } if why.contains(words));
    let Event::Refused { by, .. } = event(events, wanted).await else { unreachable!("wanted") };
    by
}

/// Checks for the duration `time` that a condition holds. For events that must not happen, there is
/// no signal to wait for.
pub(crate) async fn stays(what: &str, time: Duration, mut holds: impl FnMut() -> bool) {
    let until = Instant::now() + time;
    while Instant::now() < until {
        assert!(holds(), "{what}, and no longer");
        sleep(Duration::from_millis(5)).await;
    }
}

/// Returns a metric that the node must have.
pub(crate) fn metric(node: &Node, name: &str) -> u64 {
    let metrics = node.metrics();
    let value = metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("no metric {name}")).parse().unwrap()
}

pub(crate) fn eager(config: &mut Config) {
    config.snapshot_after_entries = 50;
    config.keep_entries = 10;
    config.segment_bytes = 16 << 10;
}

/// The same, with a leader that does not change.
pub(crate) fn eager_and_steady(config: &mut Config) {
    steady(config);
    eager(config);
}

/// Returns the index of the last purged entry of a node's log.
pub(crate) fn purged(cluster: &Cluster, id: NodeId) -> u64 {
    metric(&cluster.node(id), "raft_purged_index")
}

pub(crate) fn snapshot_files(cluster: &Cluster, id: NodeId, extension: &str) -> Vec<PathBuf> {
    fs::read_dir(cluster.data_dir(id).join("snapshots"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|found| found == extension))
        .collect()
}

/// Shortens the time until a learner is promoted, to keep the tests fast on slow machines.
pub(crate) fn quick(config: &mut Config) {
    config.promote_after = Duration::from_millis(300);
}

/// The same, with a leader that does not change.
pub(crate) fn quick_and_steady(config: &mut Config) {
    steady(config);
    quick(config);
}

pub(crate) fn ids(members: &[MemberRecord]) -> Vec<NodeId> {
    members.iter().map(|record| record.member.id).collect()
}

/// Waits until all running members report exactly these voters.
pub(crate) async fn voters_are(cluster: &Cluster, voters: &[NodeId]) {
    until("the voters", async || {
        voters.iter().filter(|id| cluster.running().contains(id)).all(|id| {
            let members = cluster.node(*id).members();
            ids(&members.voters) == voters && !members.changing
        })
    })
    .await;
}

/// Transfers the leadership to a member, unless it leads.
pub(crate) async fn make_leader(cluster: &testing::Cluster, id: NodeId) {
    let attempt = || async {
        let leader = cluster.leader().await;
        if leader != id {
            cluster
                .node(leader)
                .transfer_leadership(Some(id))
                .await
                .map_err(|it| it.to_string())?;
        }
        if cluster.leader().await == id { Ok(()) } else { Err(format!("{id} is not the leader")) }
    };
    retry(&UNSETTLED, attempt).await.unwrap();
}
