//! Completely full disks, with the low-disk thresholds disabled. These thresholds normally prevent
//! such situations.

use std::time::Duration;

use raft_core::membership::{NodeId, Role};
use raft_core::{Config, Event, ReadLevel};
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{Cluster, SOON, TIMEOUT, miss_after, purged, snapshot_files, steady};
use super::metrics::sample;
use super::proxy::Mode;
use super::room::{MIB, Room, cramped, room};

fn unmarked(config: &mut Config) {
    steady(config);
    config.low_disk_bytes = 0;
    config.low_disk_percent = 0;
    config.segment_bytes = MIB;
}

async fn propose_large(cluster: &Cluster, id: NodeId, name: &str, count: usize) -> Vec<String> {
    let mut commands = Vec::new();
    for number in 0..count {
        let command = format!("{name}-{number}-{}", "x".repeat(256 << 10));
        cluster.propose(id, &command).await;
        commands.push(command);
    }
    commands
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_snapshot_for_which_there_is_no_room_waits_and_is_written_when_there_is() {
    let (rooms, cluster) = cramped(unmarked).await;
    let leader = cluster.leader().await;
    let mut commands = propose_large(&cluster, leader, "large", 32).await;
    cluster.agree_on(&commands).await;
    let node = cluster.node(leader).clone();
    let mut events = node.events();
    // Enough space for some small entries, but not for the snapshot of 8 MiB.
    room(&rooms, leader).fill(3 * MIB);
    let asked = tokio::spawn({
        let node = node.clone();
        async move { node.take_snapshot().await }
    });
    let delayed = async { while events.recv().await.unwrap() != Event::SnapshotDelayed {} };
    timeout(TIMEOUT, delayed).await.expect("it is told that the snapshot waits");

    // The node continues without the snapshot.
    commands.extend(cluster.propose_many(leader, "meanwhile", 20).await);
    node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    assert_eq!(node.status().role, Role::Leader);
    assert_eq!(sample(&cluster, leader, "raft_snapshot_build_seconds_count"), 0.0);
    let left = room(&rooms, leader).free_bytes();
    assert!(left > MIB, "what was begun of it is removed, {left} bytes are free");

    room(&rooms, leader).clear();
    timeout(TIMEOUT, asked).await.expect("it is written").unwrap().unwrap();
    until("the snapshot", async || cluster.node(leader).status().snapshot.is_some()).await;
    cluster.agree_on(&commands).await;
    let told: Vec<Event> = std::iter::from_fn(|| events.try_recv().ok()).collect();
    assert!(!told.contains(&Event::SnapshotDelayed), "once is enough: {told:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_leader_whose_log_finds_no_room_stops_and_another_one_leads() {
    let adjust = |config: &mut Config| {
        unmarked(config);
        miss_after(config, SOON);
    };
    let (rooms, cluster) = cramped(adjust).await;
    let full = cluster.leader().await;
    let edge = cluster.follower().await;
    let session = cluster.node(edge).open_session(TIMEOUT).await.unwrap();
    let mut commands = Vec::new();
    for number in 0..20 {
        commands.push(format!("before-{number}"));
        session.propose(commands[number].clone(), TIMEOUT).await.unwrap();
    }
    room(&rooms, full).fill(MIB);
    // Twice as much as the disk can hold. A caller that uses a session does not notice the failure.
    for number in 0..8 {
        let command = format!("{number}-{}", "x".repeat(256 << 10));
        let applied = session.propose(command.clone(), TIMEOUT).await.unwrap();
        assert!(!applied.reply.is_empty());
        commands.push(command);
    }
    let node = cluster.node(full).clone();
    let reason = timeout(TIMEOUT, node.stopped()).await.unwrap().to_string();
    assert!(reason.contains("No space") || reason.contains("storage full"), "{reason}");
    drop(node);
    drop(cluster.take(full));
    assert_ne!(cluster.leader().await, full);
    session.propose("without-it", TIMEOUT).await.unwrap();

    // The node stays down as long as there is no space, and does no harm.
    let began = timeout(TIMEOUT, cluster.try_start(full)).await.unwrap();
    if began.is_ok() {
        let node = cluster.node(full).clone();
        let _ = timeout(Duration::from_secs(2), node.stopped()).await;
        cluster.halt(full).await;
    }
    session.propose("still", TIMEOUT).await.unwrap();
    room(&rooms, full).clear();
    cluster.start(full).await;
    cluster.propose_once(full, "back").await;
    commands.extend(["without-it", "still", "back"].map(str::to_owned));
    cluster.agree_on(&commands).await;
    let all = cluster.kept(full).commands().len();
    assert_eq!(all, commands.len(), "each once, and nothing else");
}

/// Starts a cluster with a member that is down and needs a snapshot of 8 MiB, whichever other
/// member is leader. Also returns the commands that the others hold.
async fn one_behind() -> (Vec<Room>, Cluster, NodeId, Vec<String>) {
    let adjust = |config: &mut Config| {
        unmarked(config);
        config.keep_entries = 0;
    };
    let (rooms, cluster) = cramped(adjust).await;
    let away = cluster.follower().await;
    cluster.halt(away).await;
    let leader = cluster.leader().await;
    let commands = propose_large(&cluster, leader, "large", 32).await;
    cluster.agree_on(&commands).await;
    for id in cluster.running() {
        cluster.node(id).take_snapshot().await.unwrap();
        until("a purge", async || purged(&cluster, id) > 32).await;
    }
    (rooms, cluster, away, commands)
}

async fn delayed(cluster: &Cluster, id: NodeId) {
    let mut events = cluster.node(id).events();
    let delayed = async { while events.recv().await.unwrap() != Event::SnapshotDelayed {} };
    timeout(TIMEOUT, delayed).await.expect("it is told that the snapshot waits");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_follower_without_room_for_a_snapshot_goes_on_and_takes_it_when_there_is() {
    let (rooms, cluster, away, mut commands) = one_behind().await;
    room(&rooms, away).fill(3 * MIB);
    cluster.start(away).await;
    delayed(&cluster, away).await;

    // The disk still has space for what a follower must write, here its vote in a new term.
    let leader = cluster.leader().await;
    let next = (1..=3).find(|id| *id != leader && *id != away);
    cluster.node(leader).transfer_leadership(next).await.unwrap();
    assert_eq!(Some(cluster.leader().await), next);
    let term = cluster.node(next.unwrap()).status().term;
    until("the new term", async || cluster.node(away).status().term == term).await;
    let refused = || sample(&cluster, away, "raft_snapshots_without_room_total");
    let before = refused();
    until("the next leader's tries", async || refused() > before + 2.0).await;
    assert_eq!(cluster.node(away).status().role, Role::Follower);
    assert!(room(&rooms, away).free_bytes() > 2 * MIB);
    let readiness = || cluster.node(away).readiness();
    until("its reason", async || readiness().to_string().contains("catching up")).await;

    // The error moves with the leadership.
    let reports = |id| cluster.node(id).task_errors().is_failing("snapshot-transfer");
    until("the error at the next leader", async || reports(next.unwrap()) && !reports(leader))
        .await;

    room(&rooms, away).clear();
    commands.extend(cluster.propose_many(away, "after", 5).await);
    cluster.agree_on(&commands).await;
    assert_eq!(cluster.kept(away).with(|held| held.restores), 1);
    until("the end of the error", async || !reports(next.unwrap())).await;
    until("readiness", async || readiness().is_ready()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_snapshot_that_comes_when_the_room_is_used_up_gives_back_what_it_took() {
    let (rooms, cluster, away, mut commands) = one_behind().await;
    cluster.proxy(away).set(Mode::Slow);
    cluster.start(away).await;
    let part = || snapshot_files(&cluster, away, "part").pop();
    let received = || part().and_then(|part| part.metadata().ok()).map_or(0, |part| part.len());
    until("a part of the snapshot", async || received() > 2 * MIB).await;
    // Block the transfer until the disk is full.
    cluster.proxy(away).set(Mode::Cut);
    room(&rooms, away).fill(2 * MIB);
    cluster.proxy(away).set(Mode::Pass);
    delayed(&cluster, away).await;
    until("the room to be given back", async || room(&rooms, away).free_bytes() > 3 * MIB).await;
    assert!(part().is_none());
    assert_eq!(cluster.node(away).status().role, Role::Follower);

    room(&rooms, away).clear();
    commands.extend(cluster.propose_many(away, "after", 5).await);
    cluster.agree_on(&commands).await;
    assert_eq!(cluster.kept(away).with(|held| held.restores), 1);
}
