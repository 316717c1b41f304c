//! Nodes whose disk hangs or fails while everything else works.

use raft_core::error::StopReason;
use raft_core::testing::Cluster;
use tokio::time::timeout;

use super::ledger::Ledgers;
use super::partitions::propose;
use super::witness::{Pace, Witness};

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
