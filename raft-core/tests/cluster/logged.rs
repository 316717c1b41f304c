//! Log output of the nodes. Each case runs in a separate process, because a process has only one
//! log.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::testing::{Cluster as SimulatedCluster, LogKind};
use raft_core::{Context, Event, StateMachine};
use telegraph_test_support::{assert_one_passes, this_test_program};
use tracing_subscriber::EnvFilter;

use super::certificates::{Authority, NAME};
use super::fleet::Fleet;
use super::harness::Cluster;

/// Environment variable that makes a process run the actual test, and contains its log filter.
const FILTER: &str = "RAFT_CORE_LOGGED";

#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl io::Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Lines {
    /// Returns the lines written since the last call.
    fn take(&self) -> Vec<String> {
        let bytes = std::mem::take(&mut *self.0.lock().unwrap());
        String::from_utf8(bytes).unwrap().lines().map(str::to_owned).collect()
    }
}

/// Runs one test again in a separate process with the given log filter.
fn run_alone(test: &str, filter: &str) {
    let mut alone = this_test_program();
    alone.args(["--exact", &format!("cluster::logged::{test}")]).env(FILTER, filter);
    assert_one_passes(alone);
}

/// Installs the log filter in this process and returns the log.
fn listen_to(filter: &str) -> Lines {
    let lines = Lines::default();
    let writer = lines.clone();
    tracing_subscriber::fmt()
        .with_env_filter(EnvFilter::new(filter))
        .with_ansi(false)
        .with_writer(move || writer.clone())
        .init();
    lines
}

/// Runs a cluster through all events of normal operation. Returns the log lines until the cluster
/// was formed, and those after it.
async fn year(filter: &str) -> [Vec<String>; 2] {
    let lines = listen_to(filter);
    let fleet = Fleet::formed(3, 3).await;
    let first = lines.take();
    let mut commands = vec![fleet.insist(0, "first").await];
    let leader = fleet.leader().await;
    fleet.node(leader).take_snapshot().await.unwrap();
    fleet.halt(leader).await;
    let next = fleet.leader().await;
    commands.push(fleet.insist(next, "second").await);
    fleet.wipe(leader);
    fleet.start(leader).await;
    fleet.tells(leader, "its return", |event| matches!(event, Event::Joined { .. })).await;
    fleet.hold(&commands.iter().collect::<Vec<_>>()).await;
    fleet.node(next).shutdown().await.unwrap();
    [first, lines.take()]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_line_says_whose_it_is_and_none_is_of_the_engine_underneath() {
    let Ok(filter) = std::env::var(FILTER) else {
        return run_alone(
            "every_line_says_whose_it_is_and_none_is_of_the_engine_underneath",
            "info",
        );
    };
    let [first, later] = year(&filter).await;
    for line in first.iter().chain(&later) {
        assert!(line.contains(" raft_core::"), "{line}");
        assert!(line.contains("name=\"node-"), "{line}");
        assert!(line.contains("node_id="), "{line}");
    }
    // The wiped node learned the cluster id only after its start.
    let nowhere = |line: &&String| !line.contains("cluster_id=\"");
    let strays: Vec<_> = later.iter().filter(nowhere).collect();
    let first_name = |line: &str| line.split("name=\"").nth(1).unwrap()[..6].to_owned();
    assert!(strays.iter().all(|line| first_name(line) == first_name(strays[0])), "{strays:#?}");
    assert!(later.len() > 10 && strays.len() < later.len() / 2, "{later:#?}");
    let elected = later.iter().find(|line| line.contains("the leader is known")).unwrap();
    assert!(elected.contains("(node-"), "{elected}");
}

#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
struct Counter(u64);

impl StateMachine for Counter {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, amount: u64, _: &Context) -> u64 {
        self.0 += amount;
        self.0
    }
}

/// The log reports a failed write on a thread of its own.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_fails_is_not_reported_by_the_engine_underneath() {
    let Ok(filter) = std::env::var(FILTER) else {
        return run_alone("a_disk_that_fails_is_not_reported_by_the_engine_underneath", "info");
    };
    let lines = listen_to(&filter);
    let cluster = SimulatedCluster::of(1).log(LogKind::Simulated).start_typed::<Counter>().await;
    let member = cluster.member(1);
    member.propose(&1, cluster.timeout()).await.unwrap();
    cluster.disk(1).unwrap().power_off();
    member.propose(&2, cluster.timeout()).await.unwrap_err();
    member.node().stopped().await;
    let lines = lines.take();
    let is_ours =
        |line: &str| line.contains(" raft_core::") || line.contains(" raft_core_base::log::");
    let strays: Vec<_> = lines.iter().filter(|line| !is_ours(line)).collect();
    assert!(strays.is_empty(), "{strays:#?}");
    assert!(lines.iter().any(|line| line.contains("ERROR")), "{lines:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_engine_underneath_is_heard_when_it_is_asked_for() {
    let Ok(filter) = std::env::var(FILTER) else {
        let filter = "info,openraft=debug";
        return run_alone("the_engine_underneath_is_heard_when_it_is_asked_for", filter);
    };
    let [first, _] = year(&filter).await;
    assert!(first.iter().any(|line| line.contains("INFO") && line.contains(" openraft::")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_that_start_refuse_nobody_not_even_themselves() {
    let Ok(filter) = std::env::var(FILTER) else {
        return run_alone("members_that_start_refuse_nobody_not_even_themselves", "warn");
    };
    let lines = listen_to(&filter);
    let sound = Authority::new().sign(NAME);
    let cluster = Cluster::formed(move |config| {
        config.allow_plaintext = false;
        config.tls = Some(sound.clone());
    })
    .await;
    cluster.insist(cluster.leader().await, "formed").await;
    let refused: Vec<_> = lines.take().into_iter().filter(|it| it.contains("refused")).collect();
    assert!(refused.is_empty(), "{refused:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_member_that_stays_down_does_not_fill_the_log_of_its_leader() {
    let Ok(filter) = std::env::var(FILTER) else {
        return run_alone("a_member_that_stays_down_does_not_fill_the_log_of_its_leader", "warn");
    };
    let lines = listen_to(&filter);
    simulate_on_this_thread();
    let plan = SimulatedCluster::of(3).log(LogKind::Simulated).configure(|_, config| {
        config.snapshot_after_entries = 10;
        config.keep_entries = 0;
    });
    let cluster = plan.start_typed::<Counter>().await;
    let leader = cluster.leader().await;
    cluster.crash(leader % 3 + 1).await;

    // This is half a minute of simulated time.
    for _ in 0..30 {
        cluster.member(leader).propose(&1, cluster.timeout()).await.unwrap();
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let lines = lines.take();
    assert!(lines.iter().any(|line| line.contains("failed to send a snapshot")), "{lines:#?}");
    assert!(lines.len() < 20, "{} lines, such as {:?}", lines.len(), lines.last());
}

#[tokio::test]
async fn a_node_whose_runtime_was_blocked_says_so() {
    let Ok(filter) = std::env::var(FILTER) else {
        return run_alone("a_node_whose_runtime_was_blocked_says_so", "warn");
    };
    let lines = listen_to(&filter);
    let cluster = SimulatedCluster::of(1).log(LogKind::Memory).start_typed::<Counter>().await;
    std::thread::sleep(cluster.config(1).election_timeout_max * 3);
    let names_it = |line: &String| line.contains("WARN") && line.contains("runtime was blocked");
    cluster.wait("the warning", || lines.take().iter().any(names_it)).await;
}
