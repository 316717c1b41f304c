//! The preferred leader. The tests run in virtual time.

use std::time::Duration;

use raft_core::membership::{NodeId, Role};
use raft_core::testing::Cluster;
use tokio::time::{Instant, sleep};

use super::leading::{Order, order, running, running_with};

const SECOND: Duration = Duration::from_secs(1);

/// Waits until a member leads, and returns the seconds that it took.
async fn leads_after(cluster: &Cluster, id: NodeId) -> u64 {
    let began = Instant::now();
    while cluster.node(id).status().role != Role::Leader {
        assert!(began.elapsed() < cluster.timeout(), "{id} does not lead");
        sleep(SECOND / 4).await;
    }
    began.elapsed().as_secs()
}

fn others(leader: NodeId) -> (NodeId, NodeId) {
    (leader % 3 + 1, (leader + 1) % 3 + 1)
}

#[tokio::test(start_paused = true)]
async fn the_highest_priority_leads_after_one_transfer_and_again_after_its_restart() {
    let (cluster, leader) = running().await;
    let ((second, best), term) = (others(leader), cluster.node(leader).status().term);
    cluster.node(second).set_leader_priority(1);
    cluster.node(best).set_leader_priority(2);
    assert!((10..14).contains(&leads_after(&cluster, best).await));
    cluster.node(second).set_leader_priority(2);
    sleep(SECOND * 15).await;
    assert_eq!(cluster.node(best).status().term, term + 1, "equals do not take turns");

    cluster.shutdown(best).await.unwrap();
    assert!(leads_after(&cluster, second).await < 14);
    cluster.start(best).await;
    cluster.node(best).set_leader_priority(3);
    assert!(leads_after(&cluster, best).await < 14);
}

#[tokio::test(start_paused = true)]
async fn an_operators_choice_holds_for_ten_minutes() {
    // Fewer heartbeats make the wait cheaper.
    let (cluster, leader) = running_with(|config| config.fit_round_trip(SECOND * 2)).await;
    let (second, chosen) = others(leader);
    cluster.node(leader).set_leader_priority(2);
    cluster.node(second).set_leader_priority(1);
    cluster.node(leader).transfer_leadership(Some(chosen)).await.unwrap();
    let term = cluster.node(chosen).status().term;
    assert!((600..650).contains(&leads_after(&cluster, leader).await));
    assert_eq!(cluster.node(leader).status().term, term + 1);
}

#[tokio::test(start_paused = true)]
async fn a_favourite_whose_disk_hangs_is_passed_over() {
    let (cluster, leader) = running().await;
    let (second, best) = others(leader);
    cluster.node(second).set_leader_priority(1);
    cluster.node(best).set_leader_priority(2);
    sleep(SECOND * 5).await;
    cluster.set_write_time(best, None);
    order(&cluster, Order::Wake).await;
    assert!(leads_after(&cluster, second).await < 9);
    cluster.set_write_time(best, Some(Duration::ZERO));
    assert!(leads_after(&cluster, best).await >= 10);
}

#[tokio::test(start_paused = true)]
async fn a_flapping_favourite_causes_few_elections() {
    let (cluster, leader) = running_with(|config| config.promote_after = SECOND * 3).await;
    let ((_, best), term) = (others(leader), cluster.node(leader).status().term);
    for _ in 0..6 {
        cluster.node(best).set_leader_priority(1);
        sleep(SECOND * 6).await;
        cluster.crash(best).await;
        order(&cluster, Order::Wake).await;
        sleep(SECOND * 2).await;
        cluster.start(best).await;
    }
    // Each of the other two may try it once.
    let elections = cluster.node(leader).status().term - term;
    assert!((2..=5).contains(&elections), "{elections}");
}
