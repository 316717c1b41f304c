//! Members behind narrow links.

use std::time::Duration;

use raft_core::Position;
use raft_core::membership::NodeId;
use raft_core::testing::Cluster;
use tokio::time::{Instant, sleep};

use super::distance::prepared;
use crate::cluster::harness::metric;

pub(super) const MEGABIT: u64 = 1_000_000;

pub(super) async fn formed() -> (Cluster, NodeId) {
    let cluster = prepared(|config| config.keep_entries = 0);
    cluster.start_all().await;
    cluster.form().await;
    cluster.agree().await;
    let leader = cluster.leader().await;
    (cluster, leader)
}

pub(super) async fn write(cluster: &Cluster, at: NodeId, count: usize, bytes: usize) {
    for _ in 0..count {
        cluster.node(at).propose(vec![b'x'; bytes], cluster.timeout()).await.unwrap();
    }
}

/// Starts a member that `lacks` so many bytes. It must get little more, at nearly the full rate.
async fn catches_up(cluster: &Cluster, id: NodeId, bits_per_second: u64, lacks: u64) {
    let (network, host) = (cluster.network(), format!("node-{id}"));
    network.set_bandwidth(&host, bits_per_second);
    network.set_distance(&host, Duration::from_millis(20)..=Duration::from_millis(30));
    let term = cluster.agree().await.term;
    let (before, began) = (network.bytes_to(&host), Instant::now());
    cluster.start(id).await;
    // The link needs this long at least, and watching it would cost more than the transfer.
    sleep(Duration::from_secs(lacks * 8 / bits_per_second)).await;
    assert_eq!(cluster.agree().await.term, term, "no election");
    let (carried, allowed) = (network.bytes_to(&host) - before, lacks * 6 / 5);
    assert!((lacks..allowed).contains(&carried), "{carried} bytes for {lacks}");
    let took = began.elapsed();
    assert!(took.as_secs() <= allowed * 8 / bits_per_second + 1, "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_member_catches_up_by_log_from_a_leader_that_does_not_know_what_it_has() {
    let (cluster, leader) = formed().await;
    let away = leader % 3 + 1;
    write(&cluster, leader, 23, 30_000).await;
    cluster.agree().await;
    cluster.crash(away).await;
    write(&cluster, leader, 12, 30_000).await;
    let next = cluster.node(leader).transfer_leadership(None).await.unwrap();
    write(&cluster, next, 12, 30_000).await;
    catches_up(&cluster, away, MEGABIT, 720_000).await;
}

#[tokio::test(start_paused = true)]
async fn an_entry_that_takes_longer_than_the_stall_timeout_is_sent_once() {
    let (cluster, leader) = formed().await;
    let away = leader % 3 + 1;
    cluster.crash(away).await;
    write(&cluster, leader, 1, 500_000).await;
    catches_up(&cluster, away, MEGABIT / 4, 500_000).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_catches_up_by_snapshot() {
    let (cluster, leader) = formed().await;
    let away = leader % 3 + 1;
    let upto = leave_behind(&cluster, leader, away, 15).await;
    catches_up(&cluster, away, MEGABIT, 1_500_000).await;
    assert_eq!(cluster.node(away).status().snapshot, Some(upto));
}

#[tokio::test(start_paused = true)]
async fn a_chunk_that_takes_longer_than_the_stall_timeout_is_sent_once() {
    let (cluster, leader) = formed().await;
    let away = leader % 3 + 1;
    leave_behind(&cluster, leader, away, 2).await;
    cluster.network().set_bandwidth(&format!("node-{away}"), 48_000);
    cluster.start(away).await;
    sleep(Duration::from_secs(60)).await;
    cluster.wait("the snapshot", || cluster.node(away).status().snapshot.is_some()).await;
    let sent = metric(&cluster.node(leader), "raft_snapshot_sent_bytes_total");
    assert!((200_000..240_000).contains(&sent), "{sent} bytes");
}

/// Stops a member and purges `count` commands that it lacks.
pub(super) async fn leave_behind(
    cluster: &Cluster,
    leader: NodeId,
    away: NodeId,
    count: usize,
) -> Position {
    cluster.crash(away).await;
    write(cluster, leader, count, 100_000).await;
    let upto = cluster.node(leader).take_snapshot().await.unwrap();
    let purged = format!("raft_purged_index {}\n", upto.index);
    cluster.wait("a purge", || cluster.node(leader).metrics().contains(&purged)).await;
    upto
}

#[tokio::test(start_paused = true)]
async fn a_large_command_is_forwarded_and_committed_over_narrow_links_without_an_election() {
    let (cluster, leader) = formed().await;
    let term = cluster.agree().await.term;
    (1..=3).for_each(|id| cluster.network().set_bandwidth(&format!("node-{id}"), MEGABIT));
    write(&cluster, leader % 3 + 1, 1, 750_000).await;
    assert_eq!(cluster.agree().await.term, term);
}

#[tokio::test(start_paused = true)]
async fn at_most_16_mib_wait_for_a_slow_member() {
    let (cluster, leader) = formed().await;
    let slow = leader % 3 + 1;
    cluster.network().set_bandwidth(&format!("node-{slow}"), MEGABIT);
    write(&cluster, leader, 24, 1 << 20).await;
    let sent = metric(&cluster.node(leader), &format!("raft_appends_under_way{{peer=\"{slow}\"}}"));
    // Each entry may be followed by the notice of its commit.
    assert!((16..=32).contains(&sent), "{sent} requests");
    write(&cluster, leader, 2, 1 << 20).await;
    let name = format!("raft_appends_under_way{{peer=\"{slow}\"}}");
    assert!(metric(&cluster.node(leader), &name) <= sent);
}
