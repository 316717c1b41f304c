//! States that outgrow their disks, so that the next snapshot does not fit.

use std::time::Duration;

use raft_core::error::{CommandError, ProposeError};
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::testing::{Cluster, LogKind, TypedCluster};
use raft_core::{Context, ReadLevel, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::cluster::harness::metric;

const LONG: Duration = Duration::from_secs(60);
const MIB: u64 = 1 << 20;
const MARK: u64 = 2 * MIB;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Pile(Vec<String>);

#[derive(Serialize, Deserialize)]
enum Change {
    Add(String),
    /// Adds so many bytes, of which the log shows nothing.
    Make(usize),
    /// Replies with so many bytes.
    Tell(usize),
    Clear,
}

impl StateMachine for Pile {
    type Command = Change;
    type Reply = String;

    fn apply(&mut self, change: Change, _: &Context) -> String {
        match change {
            Change::Add(text) => self.0.push(text),
            Change::Make(bytes) => self.0.push("x".repeat(bytes)),
            Change::Tell(bytes) => return "x".repeat(bytes),
            Change::Clear => self.0.clear(),
        }
        String::new()
    }

    fn frees_space(change: &Change) -> bool {
        matches!(change, Change::Clear)
    }
}

async fn cramped(size: u64) -> TypedCluster<Pile> {
    simulate_on_this_thread();
    let plan = Cluster::of(size).log(LogKind::Simulated).configure(|_, config| {
        config.low_disk_bytes = MARK;
        config.low_disk_percent = 50;
        config.segment_bytes = MIB / 4;
        config.snapshot_after_bytes = 4 * MIB;
        config.keep_entries = 0;
    });
    let cluster = plan.start_typed().await;
    (1..=size).for_each(|id| cluster.disk(id).unwrap().set_capacity(16 * MIB));
    cluster
}

fn warning(cluster: &TypedCluster<Pile>) -> String {
    cluster.node(1).task_errors().all().remove("snapshot").flatten().unwrap_or_default()
}

/// Adds data until that is refused. Returns whether a warning came before any snapshot had to wait.
async fn fill(cluster: &TypedCluster<Pile>) -> bool {
    let mut was_warned = false;
    loop {
        match cluster.member(1).propose(&Change::Add("x".repeat(128 << 10)), LONG).await {
            Ok(_) => was_warned |= warning(cluster).contains("will probably not fit"),
            Err(CommandError::Propose(ProposeError::LowDisk)) => return was_warned,
            Err(error) => panic!("{error}"),
        }
        // The disk is measured once a second of simulated time.
        sleep(Duration::from_millis(500)).await;
    }
}

async fn until_accepted(cluster: &TypedCluster<Pile>) {
    let accepted = async {
        while cluster.member(1).propose(&Change::Make(1), LONG).await.is_err() {
            sleep(Duration::from_millis(500)).await;
        }
    };
    timeout(LONG, accepted).await.expect("writes go on");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_without_room_for_a_snapshot_warns_refuses_and_goes_on_when_it_has_room() {
    let cluster = cramped(3).await;
    assert!(fill(&cluster).await, "the warning comes beforehand");
    assert!(warning(&cluster).contains("waits for disk space"), "{}", warning(&cluster));

    // The pauses between the attempts grow meanwhile.
    sleep(5 * LONG).await;
    let lacking = metric(&cluster.node(1), "raft_snapshot_lacking_bytes");
    for id in 1..=3 {
        cluster.node(id).wait_for_read(ReadLevel::Linearizable, LONG).await.unwrap();
        cluster.disk(id).unwrap().set_capacity(16 * MIB + lacking + MIB / 4);
    }
    let before = cluster.node(1).status().snapshot;
    cluster.wait("the snapshot", || cluster.node(1).status().snapshot > before).await;
    until_accepted(&cluster).await;
}

#[tokio::test(start_paused = true)]
async fn a_deletion_lets_the_waiting_snapshot_fit_and_purge_the_log() {
    let cluster = cramped(1).await;
    fill(&cluster).await;
    sleep(6 * LONG).await;

    cluster.member(1).propose(&Change::Clear, LONG).await.unwrap();
    until_accepted(&cluster).await;
    cluster.wait("the end of the warning", || warning(&cluster).is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_deletion_ends_the_warning_although_no_snapshot_is_due_and_the_disk_is_not_low() {
    let cluster = cramped(1).await;
    cluster.member(1).propose(&Change::Make(9 * MIB as usize), LONG).await.unwrap();
    cluster.node(1).take_snapshot().await.unwrap();
    let snapshot = cluster.node(1).status().snapshot;

    // The warning is right, so no measurement ends it.
    cluster.member(1).propose(&Change::Make(1), LONG).await.unwrap();
    sleep(LONG).await;
    assert!(warning(&cluster).contains("will probably not fit"), "{}", warning(&cluster));

    cluster.member(1).propose(&Change::Clear, LONG).await.unwrap();
    cluster.wait("the end of the warning", || warning(&cluster).is_empty()).await;
    assert_eq!(cluster.node(1).status().snapshot, snapshot);

    // The estimate begins with the large snapshot again.
    cluster.crash(1).await;
    cluster.start(1).await;
    for _ in 0..60 {
        sleep(Duration::from_millis(500)).await;
        assert_eq!(warning(&cluster), "");
    }
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_that_is_larger_than_estimated_stops_at_the_mark_and_is_not_begun_again() {
    let cluster = cramped(1).await;
    cluster.member(1).propose(&Change::Make(15 * MIB as usize), LONG).await.unwrap();
    let node = cluster.node(1);
    tokio::spawn(async move { node.take_snapshot().await });
    cluster.wait("the report", || warning(&cluster).contains("needs about 18 MiB")).await;

    cluster.member(1).propose(&Change::Make(1), LONG).await.unwrap();
    assert_eq!(cluster.node(1).status().snapshot, None);
}

#[tokio::test(start_paused = true)]
async fn a_reply_that_would_take_the_last_room_is_not_stored() {
    let cluster = cramped(1).await;
    let size = format!("raft_disk_size_bytes {}\n", 16 * MIB);
    let is_measured = || cluster.node(1).metrics().contains(&size);
    cluster.wait("a look at the disk", is_measured).await;

    let disk = cluster.disk(1).unwrap();
    let bytes = (16 * MIB - disk.used_bytes() - MARK / 8) as usize;
    let told = cluster.member(1).propose(&Change::Tell(bytes), LONG).await.unwrap();
    assert_eq!(told.value.len(), bytes);
    cluster.wait("the report", || cluster.node(1).task_errors().is_failing("replies")).await;
    assert!(disk.used_bytes() < 4 * MIB);
}
