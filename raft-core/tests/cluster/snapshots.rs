use std::fs;

use raft_core::ReadLevel;
use raft_core::error::OperatorError;
use raft_core::testing::{self, LogKind};
use telegraph_test_support::until;

use super::harness::{Cluster, TIMEOUT, eager_and_steady, purged, snapshot_files, steady};
use super::journal::{Journal, Kept, StoredState};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn snapshots_are_due_after_bytes_as_well_as_after_entries() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.snapshot_after_bytes = 100_000;
    })
    .await;
    assert_eq!(cluster.node(1).status().snapshot, None);
    for _ in 0..12 {
        cluster.node(1).propose(vec![1; 10_000], TIMEOUT).await.unwrap();
    }
    until("a snapshot everywhere", async || {
        (1..=3).all(|id| cluster.node(id).status().snapshot.is_some())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_store_is_not_copied_again_for_a_short_log() {
    let kept = Kept::default();
    let plan = testing::Cluster::of(1).log(LogKind::Memory).configure(|_, config| {
        steady(config);
        config.snapshot_after_bytes = 1 << 20;
    });
    let store = kept.clone();
    let cluster = plan.start(move |_, _| Journal(store.clone())).await;
    let node = cluster.node(cluster.leader().await);
    let write = async |count, bytes| {
        let all = node.propose_batch(vec![vec![1; bytes]; count], TIMEOUT).await;
        all.into_iter().map(Result::unwrap).next_back().unwrap().position
    };
    // None of these steps reaches the threshold.
    for _ in 0..8 {
        write(2, 500_000).await;
        node.take_snapshot().await.unwrap();
    }

    // These are more than `snapshot_after_bytes`, but less than half of the snapshot.
    for _ in 0..6 {
        write(1, 500_000).await;
    }
    let short = write(1, 1).await;
    write(3, 500_000).await;
    until("the longer log is in a snapshot", async || node.status().snapshot > Some(short)).await;
    assert_eq!(kept.with(|it| it.images), 9);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_large_entries_the_log_keeps_only_those_between_two_snapshots() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.snapshot_after_bytes = 100_000;
    })
    .await;
    let leader = cluster.leader().await;
    let mut indexes = Vec::new();
    for _ in 0..9 {
        let applied = cluster.node(leader).propose(vec![1; 40_000], TIMEOUT).await.unwrap();
        indexes.push(applied.position.index);
    }
    // A purge follows only a new snapshot.
    cluster.propose(leader, "small").await;
    cluster.node(leader).take_snapshot().await.unwrap();
    // An entry of the engine can lie between the sixth and the seventh.
    let between = indexes[5]..indexes[6];
    until("a purge of all but three large ones", async || {
        between.contains(&purged(&cluster, leader))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_is_written_on_request() {
    let cluster = Cluster::prepare(3, steady);
    cluster.start(1).await;
    let nothing = cluster.node(1).take_snapshot().await;
    assert!(matches!(nothing, Err(OperatorError::NothingApplied)));
    cluster.start(2).await;
    cluster.start(3).await;
    cluster.node(1).bootstrap().await.unwrap();
    for id in 1..=3 {
        let applied = cluster.propose(id, "one more").await;
        cluster.node(id).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
        let contained = cluster.node(id).take_snapshot().await.unwrap();
        assert!(contained >= applied.position);
        assert_eq!(cluster.node(id).status().snapshot, Some(contained));
        assert_eq!(snapshot_files(&cluster, id, "snap").len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_state_machine_is_rebuilt_from_snapshot_and_log() {
    let cluster = Cluster::formed(eager_and_steady).await;
    let mut commands = cluster.propose_rounds(1, 4).await;
    cluster.agree_on(&commands).await;
    let victim = cluster.follower().await;
    until("a snapshot", async || cluster.node(victim).status().snapshot.is_some()).await;
    cluster.halt(victim).await;
    cluster.kept(victim).with(|held| *held = StoredState::default());
    cluster.start(victim).await;
    assert_eq!(cluster.node(victim).status().rebuilds, 1);
    commands.extend(cluster.propose_many(victim, "after", 5).await);
    cluster.agree_on(&commands).await;
    assert!(cluster.kept(victim).with(|held| held.restores) >= 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_snapshot_is_set_aside_and_replaced() {
    let cluster = Cluster::formed(eager_and_steady).await;
    let mut commands = cluster.propose_rounds(1, 4).await;
    cluster.agree_on(&commands).await;
    let victim = cluster.follower().await;
    until("a snapshot", async || cluster.node(victim).status().snapshot.is_some()).await;
    cluster.halt(victim).await;
    for path in snapshot_files(&cluster, victim, "snap") {
        let mut bytes = fs::read(&path).unwrap();
        let last = bytes.len() - 1;
        bytes[last] ^= 1;
        fs::write(path, bytes).unwrap();
    }
    cluster.start(victim).await;
    assert!(!snapshot_files(&cluster, victim, "damaged").is_empty());
    commands.extend(cluster.propose_many(victim, "after", 5).await);
    cluster.agree_on(&commands).await;
    until("a new snapshot", async || !snapshot_files(&cluster, victim, "snap").is_empty()).await;
}
