//! When snapshots are due with the default thresholds. The tests run in virtual time.

use std::time::Duration;

use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::testing::{Cluster, ClusterPlan, LogKind, TypedCluster};
use raft_core::{Config, Context, Position, StateMachine};
use serde::{Deserialize, Serialize};

const SECOND: Duration = Duration::from_secs(1);
const MIB: usize = 1 << 20;

/// Replies with as many bytes as the command asks for. No command needs its version.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Filler<const READS: u32>(u64);

impl<const READS: u32> StateMachine for Filler<READS> {
    type Command = u32;
    type Reply = String;

    const VERSION: u32 = READS;

    fn version_of(_: &u32) -> u32 {
        1
    }

    fn apply(&mut self, bytes: u32, _: &Context) -> String {
        self.0 += 1;
        "x".repeat(bytes as usize)
    }
}

fn alone(adjust: fn(&mut Config)) -> ClusterPlan {
    simulate_on_this_thread();
    Cluster::of(1).log(LogKind::Simulated).configure(move |_, config| adjust(config))
}

/// Proposes commands one by one, and returns their positions.
async fn write<const READS: u32>(
    cluster: &TypedCluster<Filler<READS>>,
    count: usize,
    reply_bytes: usize,
) -> Vec<Position> {
    let member = cluster.member(1);
    let mut positions = Vec::new();
    for _ in 0..count {
        let answer = member.propose(&(reply_bytes as u32), SECOND * 60).await.unwrap();
        positions.push(answer.position);
    }
    positions
}

fn snapshot(cluster: &Cluster) -> Option<Position> {
    cluster.node(1).status().snapshot
}

#[tokio::test(start_paused = true)]
async fn a_slow_apply_gets_a_snapshot_after_ten_seconds_of_work() {
    let cluster = alone(|_| {}).start_typed::<Filler<1>>().await;
    cluster.set_apply_time(1, SECOND);
    write(&cluster, 6, 1).await;
    assert_eq!(snapshot(&cluster), None);

    write(&cluster, 6, 1).await;
    cluster.wait("a snapshot", || snapshot(&cluster).is_some()).await;
    let first = snapshot(&cluster);
    write(&cluster, 4, 1).await;
    assert_eq!(snapshot(&cluster), first);

    write(&cluster, 8, 1).await;
    cluster.wait("the next one", || snapshot(&cluster) > first).await;
}

#[tokio::test(start_paused = true)]
async fn tiny_commands_get_a_snapshot_before_their_large_replies_are_dropped() {
    let plan = alone(|config| config.keep_reply_bytes = 4 * MIB as u64);
    let cluster = plan.start_typed::<Filler<1>>().await;
    let positions = write(&cluster, 28, MIB / 4).await;
    cluster.wait("a recent snapshot", || snapshot(&cluster) >= Some(positions[16])).await;

    // The first replies are gone, but none of those with which a replay is compared.
    let newest = snapshot(&cluster);
    let mut feed = cluster.member(1).subscribe(Some(Position::default()));
    for position in &positions {
        let change = feed.next().await.unwrap().unwrap();
        assert_eq!(change.position, *position);
        assert!(change.reply.is_some() || Some(*position) <= newest, "{position}");
        assert!(change.reply.is_none() || *position > positions[0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_number_of_entries_that_is_set_brings_no_early_snapshot_even_if_it_is_50_000() {
    let plan = alone(|config| {
        config.snapshot_after_entries = 50_000;
        config.keep_reply_bytes = 2 * MIB as u64;
    });
    let cluster = plan.start_typed::<Filler<1>>().await;
    cluster.set_apply_time(1, SECOND * 2);
    write(&cluster, 12, MIB / 4).await;
    assert_eq!(snapshot(&cluster), None);
}

#[tokio::test(start_paused = true)]
async fn no_early_snapshot_ends_a_rollback() {
    let cluster = alone(|_| {}).start_typed::<Filler<2>>().await;
    cluster.set_apply_time(1, SECOND);
    write(&cluster, 15, 1).await;
    assert_eq!(snapshot(&cluster), None);

    let ended = cluster.node(1).take_snapshot().await.unwrap();
    write(&cluster, 12, 1).await;
    cluster.wait("an early snapshot", || snapshot(&cluster) > Some(ended)).await;
}
