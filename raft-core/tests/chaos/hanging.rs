//! Nodes whose disk is slow, hangs or fails while everything else works.

use std::time::Duration;

use raft_core::error::StopReason;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::testing::{Cluster, LogKind};
use tokio::time::{sleep, timeout};

use super::ledger::Ledgers;
use super::partitions::propose;
use super::witness::{Pace, Witness};
use crate::cluster::harness::metric;

/// Otherwise, such a leader would stay leader for as long as the followers receive its heartbeats.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_hangs_makes_way_for_a_member_whose_disk_does_not() {
    let (witness, ledgers) = (Witness::new(3, Pace::Controlled), Ledgers::default());
    let plan = Cluster::of(3).environment(witness.watch());
    let open = ledgers.clone();
    let cluster = plan.start(move |id, _| open.open(id)).await;
    let hung = cluster.leader().await;
    witness.hold_back(hung);
    let others: Vec<_> = (1..=3).filter(|id| *id != hung).collect();
    propose(&cluster, others[0], "meanwhile").await;
    cluster
        .wait("another leader", || {
            others.iter().any(|id| cluster.node(*id).status().leader.is_some_and(|at| at != hung))
        })
        .await;
    witness.release(hung);
    assert_eq!(cluster.agree_on(|id| ledgers.commands(id)).await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_follower_reports_its_disk_for_as_long_as_that_hangs() {
    simulate_on_this_thread();
    let ledgers = Ledgers::default();
    let cluster = Cluster::of(3).log(LogKind::Simulated).start(move |id, _| ledgers.open(id)).await;
    let leader = cluster.leader().await;
    let hung = leader % 3 + 1;
    let error = |id| cluster.node(id).task_errors().all()["disk"].clone();

    cluster.set_write_time(hung, None);
    propose(&cluster, leader, "meanwhile").await;
    cluster.wait("the report", || error(hung).is_some_and(|it| it.contains("hangs"))).await;
    assert_eq!(error(leader), None);

    cluster.set_write_time(hung, Some(Duration::ZERO));
    cluster.wait("the end of the report", || error(hung).is_none()).await;
}

/// Otherwise, a follower whose log fails while it removes old entries would stay, and follow none.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_ends_when_its_log_has_failed_although_it_writes_nothing() {
    let (witness, ledgers) = (Witness::new(3, Pace::Prompt), Ledgers::default());
    let plan = Cluster::of(3).environment(witness.watch());
    let cluster = plan.start(move |id, _| ledgers.open(id)).await;
    let failing = cluster.leader().await % 3 + 1;
    cluster.isolate(failing);
    witness.fail(failing);
    let reason = timeout(cluster.timeout(), cluster.node(failing).stopped()).await.unwrap();
    assert!(matches!(reason, StopReason::Failed(_)), "{reason}");
}

/// Otherwise, the leader would wait for the member to pass a point that moves with each snapshot.
#[tokio::test(start_paused = true)]
async fn the_leader_purges_behind_a_member_that_always_lags() {
    simulate_on_this_thread();
    let plan = Cluster::of(3).log(LogKind::Simulated).configure(|_, config| {
        (config.snapshot_after_entries, config.keep_entries) = (10, 0);
        (config.append_window, config.max_append_bytes) = (1, 1);
    });
    let ledgers = Ledgers::default();
    let cluster = plan.start(move |id, _| ledgers.open(id)).await;
    let leader = cluster.leader().await;
    let slow = leader % 3 + 1;
    // Seven entries a second, of twenty.
    cluster.set_write_time(slow, Some(Duration::from_millis(280)));
    let purged = || metric(&cluster.node(leader), "raft_purged_index");
    // Ends with the first purge after 400 commands, so that the result depends on no phase.
    for number in 0..1200 {
        let before = purged();
        propose(&cluster, leader, &number.to_string()).await;
        sleep(Duration::from_millis(100)).await;
        if number >= 400 && purged() > before {
            break;
        }
    }
    let [ahead, behind] = [leader, slow].map(|id| cluster.node(id).applied().index);
    let purged = purged();
    assert!(behind + 50 < ahead && behind / 2 < purged, "{purged}, {behind}, {ahead}");
}
