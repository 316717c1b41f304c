//! Idempotency keys in their own table, and as sessions.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core::command::KeyedRequest;
use raft_core::error::{KeyLimitsError, ProposeError};
use raft_core::{Applied, Node};
use telegraph_test_support::until;
use tokio::time::sleep;

use super::harness::{Cluster, TIMEOUT, eager, make_leader, metric, purged};
use super::journal::{Journal, Kept};
use super::metrics::sample;

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

async fn once(node: &Node, key: u128) -> Result<Applied, ProposeError> {
    let mut applied = node.propose_once(key.to_be_bytes(), key.to_string(), 3 * SECOND).await?;
    // Only the keys under the present rules have a hash.
    applied.is_same_request = None;
    Ok(applied)
}

fn replayed(first: &Applied) -> Applied {
    Applied::new(first.position, first.reply.clone(), true)
}

#[tokio::test(start_paused = true)]
async fn a_full_table_of_keys_refuses_only_new_keys_until_the_oldest_has_had_its_time() {
    let cluster = Cluster::simulated_with_old_rules().await;
    let (leader, node) = (cluster.leader().await, cluster.node(cluster.follower().await));
    node.open_session_as(0_u128.to_be_bytes(), TIMEOUT).await.unwrap();
    let before = once(&node, 0).await.unwrap();
    node.set_key_limits(2, 8 * SECOND, TIMEOUT).await.unwrap();
    let first = once(&node, 1).await.unwrap();
    node.set_key_limits(2, 8 * SECOND, TIMEOUT).await.unwrap();
    assert_eq!(once(&node, 2).await.unwrap().position.index, first.position.index + 1);
    assert!(matches!(once(&node, 3).await, Err(ProposeError::Overloaded)));
    assert_eq!(sample(&cluster, leader, "raft_idempotency_keys"), 2.0);
    assert_eq!(once(&node, 0).await.unwrap(), replayed(&before));
    assert_eq!(once(&node, 1).await.unwrap(), replayed(&first));
    // An older client sends its key as a session.
    let session = node.open_session_as(1_u128.to_be_bytes(), TIMEOUT).await.unwrap();
    assert_eq!(session.propose("1", TIMEOUT).await.unwrap(), replayed(&first));
    sleep(6 * SECOND).await;
    once(&node, 3).await.unwrap();
    cluster.agree_on(&["0", "1", "2", "3"].map(str::to_owned)).await;
}

#[tokio::test(start_paused = true)]
async fn keys_survive_a_snapshot_an_election_and_a_restart() {
    let cluster = Cluster::simulated(eager).await;
    let (leader, away) = (cluster.leader().await, cluster.follower().await);
    let node = cluster.node(leader);
    node.set_key_limits(1000, HOUR, TIMEOUT).await.unwrap();
    cluster.halt(away).await;
    let first = join_all((0..200).map(|key| once(&node, key))).await;
    node.take_snapshot().await.unwrap();
    until("the purge", async || purged(&cluster, leader) > 20).await;
    cluster.start(away).await;
    let commands: Vec<String> = (0..200).map(|key| key.to_string()).collect();
    cluster.agree_on(&commands).await;
    assert!(cluster.kept(away).with(|held| held.restores) >= 1);
    cluster.halt(away).await;
    cluster.start(away).await;
    make_leader(&cluster, away).await;
    let again = join_all((0..200).map(|key| once(&node, key))).await;
    for (first, again) in first.into_iter().zip(again) {
        assert_eq!(again.unwrap(), replayed(&first.unwrap()));
    }
    cluster.agree_on(&commands).await;
}

#[tokio::test(start_paused = true)]
async fn limits_are_set_while_a_member_is_away() {
    let cluster = Cluster::simulated_with_old_rules().await;
    let (node, away) = (cluster.node(cluster.leader().await), cluster.follower().await);
    for (keys, keep_for) in [(0, HOUR), (u32::MAX, HOUR), (1, Duration::ZERO), (1, Duration::MAX)] {
        let refused = node.set_key_limits(keys, keep_for, TIMEOUT).await;
        assert!(matches!(refused, Err(KeyLimitsError::OutOfBounds)), "{refused:?}");
    }
    cluster.halt(away).await;
    node.set_key_limits(10, HOUR, TIMEOUT).await.unwrap();
    node.set_key_limits(20, HOUR, TIMEOUT).await.unwrap();
    assert_eq!(sample(&cluster, node.status().node_id, "raft_idempotency_keys_limit"), 20.0);
}

#[tokio::test(start_paused = true)]
async fn a_follower_forwards_a_command_with_a_key_once() {
    let cluster = Cluster::simulated(|_| {}).await;
    let follower = cluster.node(cluster.follower().await);
    once(&follower, 0).await.unwrap();

    let forwarded = || metric(&follower, "raft_forwarded_proposals_total");
    let before = forwarded();
    for key in 1..=50 {
        once(&follower, key).await.unwrap();
    }
    assert_eq!(forwarded() - before, 50);
}

async fn request(node: &Node, key: &str, request: &'static str) -> Result<Applied, ProposeError> {
    node.propose_request(KeyedRequest::new(key, request), request, TIMEOUT).await
}

fn is_reused(outcome: Result<Applied, ProposeError>, first: &Applied) -> bool {
    matches!(outcome, Err(ProposeError::KeyReused { position }) if position == first.position)
}

#[test]
fn the_hash_of_a_request_is_pinned() {
    assert_eq!(KeyedRequest::new("any", "order 17").hash, 0x0bcc_920e_3938_c1b8);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_ends_the_old_rules_by_itself_and_before_its_first_command() {
    let directory = tempfile::tempdir().unwrap();
    let start = async |has_old_rules| {
        let builder = Node::builder(1).data_dir(directory.path()).member(1, "127.0.0.1:1");
        let builder = builder.listener(std::net::TcpListener::bind("127.0.0.1:0").unwrap());
        let builder = builder
            .allow_plaintext()
            .configure(|config| config.internal.keep_old_rules = has_old_rules);
        let node = builder.start_on_disk(Journal(Kept::default())).await.unwrap();
        node.bootstrap().await.unwrap();
        node
    };
    let node = start(true).await;
    node.open_session_as("old", TIMEOUT).await.unwrap();
    let old = request(&node, "old", "one").await.unwrap();
    assert!(!node.internal().has_new_rules());
    node.shutdown().await.unwrap();

    let node = start(false).await;
    let new = request(&node, "new", "two").await.unwrap();
    assert!(node.internal().has_new_rules());
    assert!(!new.replayed && request(&node, "new", "two").await.unwrap().replayed);
    assert!(is_reused(request(&node, "new", "other").await, &new));
    assert!(is_reused(node.propose_once("new", "other", TIMEOUT).await, &new));

    // A key from before the switch has no hash with which to refuse another request.
    assert_eq!(request(&node, "old", "one").await.unwrap(), replayed(&old));
    assert_eq!(request(&node, "old", "other").await.unwrap(), replayed(&old));
    assert_eq!(node.propose_once("old", "other", TIMEOUT).await.unwrap(), replayed(&old));
}

#[tokio::test(start_paused = true)]
async fn another_command_under_a_used_key_is_refused_by_each_member_also_after_a_snapshot() {
    let cluster = Cluster::simulated(|_| {}).await;
    let first = cluster.node(1).propose_once("order", "pay 12", TIMEOUT).await.unwrap();
    for id in 1..=3 {
        cluster.agree_on(&["pay 12".to_owned()]).await;
        cluster.node(id).take_snapshot().await.unwrap();
        cluster.halt(id).await;
        cluster.kept(id).with(|held| *held = Default::default());
        cluster.start(id).await;
        make_leader(&cluster, id).await;

        let node = cluster.node(id);
        assert!(is_reused(node.propose_once("order", "pay 21", TIMEOUT).await, &first));
        assert!(is_reused(node.try_propose_once("order", "pay 21", TIMEOUT).await, &first));
        let again = node.propose_once("order", "pay 12", TIMEOUT).await.unwrap();
        assert_eq!((again.position, &again.reply), (first.position, &first.reply));
    }
}

#[tokio::test(start_paused = true)]
async fn a_key_does_not_age_while_its_command_waits_for_a_quorum_but_does_afterwards() {
    let cluster = Cluster::simulated(|_| {}).await;
    let leader = cluster.leader().await;
    let node = cluster.node(leader);
    node.set_key_limits(1, 15 * SECOND, TIMEOUT).await.unwrap();
    sleep(3 * SECOND).await;
    cluster.halt_each((1..=3).filter(|id| *id != leader)).await;
    assert!(once(&node, 1).await.unwrap_err().may_have_happened());
    sleep(20 * SECOND).await;
    cluster.start(leader % 3 + 1).await;
    cluster.insist(leader, "back").await;
    assert!(matches!(once(&node, 2).await, Err(ProposeError::Overloaded)));
    assert!(node.storage_health().lacks_room_for_keys);
    assert!(once(&node, 1).await.unwrap().replayed);
    sleep(15 * SECOND).await;
    assert!(!node.storage_health().lacks_room_for_keys);
    once(&node, 2).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn room_for_keys_is_short_while_three_quarters_of_it_cannot_give_way() {
    let cluster = Cluster::simulated(|_| {}).await;
    let node = cluster.node(cluster.leader().await);
    node.set_key_limits(8, 15 * SECOND, TIMEOUT).await.unwrap();
    for key in 0..6 {
        assert!(!node.storage_health().is_short_of_room_for_keys);
        once(&node, key).await.unwrap();
    }
    let health = node.storage_health();
    assert!(health.is_short_of_room_for_keys && !health.lacks_room_for_keys);

    sleep(16 * SECOND).await;
    assert!(!node.storage_health().is_short_of_room_for_keys);
}

#[tokio::test]
async fn a_cluster_that_stops_right_after_it_is_formed_has_the_new_rules() {
    let cluster = Cluster::prepare(1, |config| config.connect_timeout = TIMEOUT);
    cluster.start_all().await;
    cluster.node(1).bootstrap().await.unwrap();
    cluster.halt(1).await;
    cluster.start(1).await;
    cluster.insist(1, "first").await;
    assert!(cluster.node(1).internal().has_new_rules());
}
