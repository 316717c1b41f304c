//! Readiness of members that are behind, busy or far away.

use std::time::Duration;

use futures_util::future::join_all;
use raft_core::membership::NodeId;
use raft_core::testing::Cluster;
use tokio::time::{Instant, sleep};

use super::distance::prepared;
use super::narrow::{MEGABIT, formed, leave_behind, write};
use super::partitions::propose;
use crate::cluster::harness::{metric, stays};

fn is_ready(cluster: &Cluster, id: NodeId) -> bool {
    cluster.node(id).readiness().is_ready()
}

fn all_are_ready(cluster: &Cluster) -> bool {
    cluster.up().into_iter().all(|id| is_ready(cluster, id))
}

/// Checks that a member says how much it lacks, and is ready only once it has the leader's state.
async fn is_ready_only_at_the_end(cluster: &Cluster, leader: NodeId, id: NodeId) {
    let node = cluster.node(id);
    let goal = cluster.node(leader).applied().index;
    let mut has_explained = false;
    cluster
        .wait("readiness", || {
            let readiness = node.readiness();
            let applied = node.applied().index;
            assert!(applied >= goal || !readiness.is_ready(), "ready at {applied} of {goal}");
            assert!(applied >= goal || !readiness.has_caught_up());

            let behind = cluster.node(leader).applied().index.saturating_sub(applied);
            has_explained |= readiness.to_string().contains(&format!(" {behind} behind, catching"));
            readiness.is_ready()
        })
        .await;
    assert!(has_explained);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_restarts_is_not_ready_while_it_lacks_entries() {
    let (cluster, leader) = formed().await;
    let away = leader % 3 + 1;
    cluster.crash(away).await;
    join_all((0..300).map(|_| write(&cluster, leader, 5, 600))).await;

    cluster.network().set_bandwidth(&format!("node-{away}"), MEGABIT);
    cluster.start(away).await;
    is_ready_only_at_the_end(&cluster, leader, away).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_is_not_ready_while_a_snapshot_is_due_or_arrives() {
    let (cluster, leader) = formed().await;
    let away = leader % 3 + 1;
    let upto = leave_behind(&cluster, leader, away, 15).await;

    cluster.network().set_bandwidth(&format!("node-{away}"), MEGABIT);
    cluster.start(away).await;
    is_ready_only_at_the_end(&cluster, leader, away).await;
    assert_eq!(cluster.node(away).status().snapshot, Some(upto));
}

#[tokio::test(start_paused = true)]
async fn a_member_that_was_cut_off_is_not_ready_until_it_has_caught_up() {
    let (cluster, leader) = formed().await;
    let away = leader % 3 + 1;
    cluster.wait("readiness", || all_are_ready(&cluster)).await;
    cluster.isolate(away);
    write(&cluster, leader, 5, 100_000).await;
    sleep(Duration::from_secs(10)).await;

    cluster.heal();
    cluster.network().set_bandwidth(&format!("node-{away}"), MEGABIT);
    is_ready_only_at_the_end(&cluster, leader, away).await;
}

#[tokio::test(start_paused = true)]
async fn a_ready_member_becomes_unready_only_after_seconds_of_lag() {
    let (cluster, leader) = formed().await;
    let slow = leader % 3 + 1;
    cluster.wait("readiness", || all_are_ready(&cluster)).await;

    cluster.network().set_bandwidth(&format!("node-{slow}"), MEGABIT);
    let began = Instant::now();
    write(&cluster, leader, 20, 100_000).await;
    cluster.wait("the lag to show", || !is_ready(&cluster, slow)).await;
    assert!((5..8).contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
    is_ready_only_at_the_end(&cluster, leader, slow).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_is_ready_however_seldom_it_is_asked() {
    let (cluster, leader) = formed().await;
    for _ in 0..2 {
        sleep(Duration::from_secs(10)).await;
        propose(&cluster, leader, "seldom").await;
        assert!(all_are_ready(&cluster));
    }
}

#[tokio::test(start_paused = true)]
async fn a_distant_member_gets_ready_under_load_and_all_stay_so() {
    let round_trip = Duration::from_millis(800);
    let cluster = prepared(move |config| config.fit_round_trip(round_trip));
    cluster.start_all().await;
    cluster.form().await;
    cluster.agree().await;
    let leader = cluster.leader().await;
    let far = leader % 3 + 1;
    cluster.crash(far).await;
    cluster.network().set_distance(&format!("node-{far}"), round_trip * 2 / 5..=round_trip / 2);

    let load = async {
        loop {
            join_all((0..10).map(|_| write(&cluster, leader, 1, 8))).await;
            sleep(Duration::from_millis(200)).await;
        }
    };
    let watch = async {
        cluster.start(far).await;
        cluster.wait("readiness", || all_are_ready(&cluster)).await;
        stays("all are ready", Duration::from_secs(15), || all_are_ready(&cluster)).await;
    };
    tokio::select! {
        () = load => {}
        () = watch => {}
    }
    let lag = format!("raft_peer_lag_entries{{peer=\"{far}\"}}");
    assert!(metric(&cluster.node(leader), &lag) > 0, "it was never level with the leader");
}
