//! Readiness of members whose state machines are behind their logs.

use std::time::Duration;

use telegraph_test_support::until;

use super::harness::{Cluster, TIMEOUT, stays, steady};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backlog_of_all_members_costs_no_readiness_but_that_of_the_leader_alone_does() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    let followers = Vec::from_iter((1..=3).filter(|id| *id != leader));
    let has_caught_up = |id| cluster.node(id).readiness().has_caught_up();
    let hold = |id, command| cluster.kept(id).with(|held| held.waits_before = command);
    until("readiness", async || (1..=3).all(has_caught_up)).await;

    (1..=3).for_each(|id| hold(id, Some("slow")));
    let node = cluster.node(leader);
    let before = node.applied().index;
    tokio::spawn(async move { node.propose("slow", TIMEOUT).await });
    let is_committed = |id| cluster.node(id).status().committed.index > before;
    until("the commit", async || (1..=3).all(is_committed)).await;
    stays("all keep up", Duration::from_secs(8), || (1..=3).all(has_caught_up)).await;

    followers.iter().for_each(|id| hold(*id, None));
    until("the leader's lag", async || !has_caught_up(leader)).await;
    assert!(!cluster.node(leader).readiness().is_ready());

    hold(leader, None);
    until("readiness", async || (1..=3).all(|id| cluster.node(id).readiness().is_ready())).await;
}
