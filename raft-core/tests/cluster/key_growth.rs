//! The default table of idempotency keys grows and shrinks.

use std::time::Duration;

use raft_core::Applied;
use raft_core::membership::NodeId;
use telegraph_test_support::until;

use super::harness::{Cluster, TIMEOUT, metric, stays};

const SECOND: Duration = Duration::from_secs(1);
const DEFAULT_KEYS: u64 = 131_072;

/// Number of young keys at which the default table grows.
const SCARCE: u64 = DEFAULT_KEYS / 16 * 15;

/// Starts a cluster whose table has that many keys, which stay young for 20 seconds.
async fn with_keys(count: u64) -> Cluster {
    let cluster = Cluster::simulated(|_| {}).await;
    once(&cluster, 1, "first").await;
    cluster.agree_on(&["first".to_owned()]).await;
    cluster.halt_each(1..=3).await;
    for id in 1..=3 {
        cluster.kept(id).with(|held| multiply_key(&mut held.records, count));
    }
    cluster.start_all().await;
    cluster.leader().await;
    cluster
}

/// Replaces the only key by older copies. Proposing as many would take a minute.
fn multiply_key(records: &mut Vec<(Vec<u8>, Vec<u8>)>, count: u64) {
    let page = records.iter().position(|(name, _)| name.starts_with(b"keys/")).unwrap();
    let (_, mut key) = records.remove(page);
    let time = u64::from_be_bytes(key[16..24].try_into().unwrap());
    key[16..24].copy_from_slice(&(time - 280_000).to_be_bytes());

    for page in 0..count.div_ceil(32) {
        let mut value = Vec::new();
        for number in page * 32..count.min((page + 1) * 32) {
            key[..16].copy_from_slice(&u128::from(number).to_be_bytes());
            value.extend_from_slice(&key);
        }
        records.push(([&b"keys/"[..], &page.to_be_bytes()].concat(), value));
    }
    let (_, head) = records.iter_mut().find(|(name, _)| name == b"session/keys").unwrap();
    head[16..24].copy_from_slice(&count.to_be_bytes());
}

async fn once(cluster: &Cluster, id: NodeId, key: &'static str) -> Applied {
    cluster.node(id).propose_once(key, key, TIMEOUT).await.unwrap()
}

fn limit(cluster: &Cluster, id: NodeId) -> u64 {
    metric(&cluster.node(id), "raft_idempotency_keys_limit")
}

#[tokio::test(start_paused = true)]
async fn a_full_table_grows_and_the_next_leader_shrinks_it_but_not_for_an_outage() {
    let cluster = with_keys(DEFAULT_KEYS).await;
    let is_grown = |id| limit(&cluster, id) > 3000 * 300;
    until("the table grows", async || (1..=3).all(is_grown)).await;
    let first = once(&cluster, 1, "beyond the default").await;
    assert_eq!(metric(&cluster.node(cluster.leader().await), "raft_idempotency_keys"), 131_073);
    assert_eq!(cluster.node(1).key_limits(), None);

    // A program that asks for the defaults at each start does not undo the growth.
    cluster.node(1).set_key_limits(131_072, 300 * SECOND, TIMEOUT).await.unwrap();
    assert!(is_grown(1));

    cluster.halt_each(1..=3).await;
    tokio::time::advance(600 * SECOND).await;
    cluster.start_all().await;
    let leader = cluster.leader().await;
    stays("the keys are still young", 2 * SECOND, || is_grown(leader)).await;

    until("the table shrinks", async || limit(&cluster, leader) == DEFAULT_KEYS).await;
    assert_eq!(once(&cluster, 2, "beyond the default").await.position, first.position);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_away_does_not_keep_the_table_from_growing_before_it_is_full() {
    let cluster = with_keys(SCARCE - 1).await;
    let leader = cluster.leader().await;
    stays("there is room", SECOND, || limit(&cluster, leader) == DEFAULT_KEYS).await;

    // After their restart, the other two have never heard from that member.
    cluster.halt_each(1..=3).await;
    cluster.start(1).await;
    cluster.start(2).await;
    let leader = cluster.leader().await;
    once(&cluster, leader, "one more").await;
    until("the table grows", async || limit(&cluster, leader) > DEFAULT_KEYS).await;
}

#[tokio::test(start_paused = true)]
async fn limits_that_are_set_while_the_leader_chooses_a_size_stay() {
    let cluster = with_keys(SCARCE - 1).await;
    let leader = cluster.leader().await;
    stays("there is room", SECOND, || limit(&cluster, leader) == DEFAULT_KEYS).await;

    // The leader sees the scarce table while the operator's entry is on its way.
    let node = cluster.node(leader);
    let setting = node.set_key_limits(100_000, 300 * SECOND, TIMEOUT);
    tokio::join!(once(&cluster, leader, "one more"), setting).1.unwrap();
    stays("the limit is the operator's", 3 * SECOND, || limit(&cluster, leader) == 100_000).await;
}

#[tokio::test(start_paused = true)]
async fn a_size_that_an_operator_copies_from_a_grown_table_is_not_shrunk() {
    let cluster = Cluster::simulated(|_| {}).await;
    let node = cluster.node(cluster.leader().await);
    node.set_key_limits(1_015_901, 300 * SECOND, TIMEOUT).await.unwrap();

    let is_set = || node.key_limits().is_some_and(|limits| limits.keys >= 1_015_901);
    stays("the limit is the operator's", SECOND, is_set).await;
}
