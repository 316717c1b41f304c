use std::fs;

use raft_core::error::StartError;
use telegraph_test_support::until;

use super::harness::{Cluster, steady};
use super::journal::StoredState;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_away_catches_up_from_the_log() {
    let cluster = Cluster::formed(steady).await;
    let away = cluster.follower().await;
    cluster.halt(away).await;
    let leader = cluster.leader().await;
    let commands = cluster.propose_many(leader, "while-away", 500).await;
    cluster.start(away).await;
    cluster.agree_on(&commands).await;
    assert_eq!(cluster.kept(away).with(|held| held.restores), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_restarts_again_and_again() {
    let cluster = Cluster::prepare(1, |_| {});
    cluster.start(1).await;
    cluster.node(1).bootstrap().await.unwrap();
    let mut commands = Vec::new();
    for round in 0..4 {
        commands.extend(cluster.propose_many(1, &format!("round-{round}"), 20).await);
        if round % 2 == 0 {
            cluster.halt(1).await;
        } else {
            cluster.take(1).shutdown().await.unwrap();
        }
        cluster.start(1).await;
    }
    cluster.leader().await;
    cluster.agree_on(&commands).await;
}

/// Corrupts the state machine of a halted node and restarts the node.
async fn rebuilt_after(spoil: impl FnOnce(&mut StoredState)) {
    let cluster = Cluster::formed(steady).await;
    let victim = cluster.follower().await;
    let mut commands = cluster.propose_many(1, "before", 30).await;
    cluster.agree_on(&commands).await;
    // The committed position is written to disk together with the next entry.
    commands.extend(cluster.propose_many(1, "one more", 1).await);
    cluster.agree_on(&commands).await;
    cluster.halt(victim).await;
    cluster.kept(victim).with(spoil);
    cluster.start(victim).await;
    assert_eq!(cluster.node(victim).status().rebuilds, 1);
    assert!(cluster.node(victim).metrics().contains("raft_rebuilds_total 1"));
    commands.extend(cluster.propose_many(victim, "after", 5).await);
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_machine_that_lost_everything_is_rebuilt() {
    rebuilt_after(|held| *held = StoredState::default()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_machine_ahead_of_the_log_is_rebuilt() {
    rebuilt_after(|held| {
        held.commands.push("never committed".into());
        set_position(held, 1, 10_000);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_machine_with_an_entry_of_another_term_is_rebuilt() {
    rebuilt_after(|held| {
        held.commands.push("of another history".into());
        set_position(held, 100, 5);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_machine_with_garbled_records_is_rebuilt() {
    rebuilt_after(|held| held.records = vec![(b"position".to_vec(), vec![0xff; 3])]).await;
}

fn set_position(held: &mut StoredState, term: u64, index: u64) {
    use prost::Message as _;
    let position = telegraph_proto::raft::Position { term, index }.encode_to_vec();
    for (key, value) in &mut held.records {
        if key == b"position" {
            value.clone_from(&position);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_directory_serves_one_node_at_a_time() {
    let cluster = Cluster::prepare(1, |_| {});
    cluster.start(1).await;
    let first = cluster.take(1);
    assert!(matches!(cluster.try_start(1).await, Err(StartError::Locked { .. })));
    drop(first);
    // Dropping the last handle stops the node, but not immediately.
    let path = cluster.data_dir(1).join("lock");
    let lock = || raft_core_base::disk::FileLock::new(fs::File::open(&path).unwrap()).unwrap();
    until("the end of the first node", async || lock().is_some()).await;
    cluster.start(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_log_was_removed_does_not_start() {
    let cluster = Cluster::formed(steady).await;
    let victim = cluster.follower().await;
    cluster.halt(victim).await;
    let log = cluster.data_dir(victim).join("log");
    fs::remove_dir_all(&log).unwrap();
    assert!(matches!(cluster.try_start(victim).await, Err(StartError::Damaged(_))));
    fs::create_dir(&log).unwrap();
    assert!(matches!(cluster.try_start(victim).await, Err(StartError::Damaged(_))));
}
