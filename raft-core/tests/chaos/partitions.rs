//! Network partitions, in one or both directions. The tests run in virtual time.

use std::iter;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::membership::{NodeId, Role};
use raft_core::testing::{Cluster, ClusterPlan, LogKind};
use raft_core::{Config, Event, ReadLevel};

use super::ledger::Ledgers;

/// Time for which a forbidden event must not occur.
const A_WHILE: Duration = Duration::from_secs(3);

fn simulated(size: u64) -> ClusterPlan {
    simulate_on_this_thread();
    Cluster::of(size).log(LogKind::Simulated)
}

async fn cluster_of(size: u64) -> (Cluster, Ledgers) {
    let ledgers = Ledgers::default();
    let open = ledgers.clone();
    (simulated(size).start(move |id, _| open.open(id)).await, ledgers)
}

fn without(cluster: &Cluster, some: &[NodeId]) -> Vec<NodeId> {
    cluster.up().into_iter().filter(|id| !some.contains(id)).collect()
}

/// Proposes a command, which is applied once even if the leader changes meanwhile.
pub(crate) async fn propose(cluster: &Cluster, id: NodeId, command: &str) {
    static KEYS: AtomicU64 = AtomicU64::new(0);
    let key = u128::from(KEYS.fetch_add(1, Ordering::Relaxed)).to_be_bytes();
    let node = cluster.node(id);
    let proposed = node.propose_once(key, command.to_owned(), cluster.timeout()).await;
    proposed.unwrap_or_else(|error| panic!("{command}: {error}"));
}

/// Configures a member that does not start elections on its own, even on a slow machine, and
/// rejects candidates while it has recently heard from a leader.
pub(crate) fn steady(_: NodeId, config: &mut Config) {
    config.heartbeat_interval = Duration::from_millis(200);
    config.election_timeout_min = Duration::from_secs(30);
    config.election_timeout_max = Duration::from_secs(60);
    config.quorum_loss_probe_interval = Duration::from_secs(120);
}

/// Starts a cluster that is led by member 1. Of the other members, only those in `restless` start
/// elections.
async fn led_by_the_first(size: u64, restless: &'static [NodeId]) -> (Cluster, Ledgers) {
    let ledgers = Ledgers::default();
    let open = ledgers.clone();
    let plan = simulated(size).configure(move |id, config| {
        if !restless.contains(&id) {
            steady(id, config);
        }
    });
    let cluster = plan.start(move |id, _| open.open(id)).await;
    assert_eq!(cluster.leader().await, 1);
    (cluster, ledgers)
}

async fn is_stuck(cluster: &Cluster, ids: &[NodeId]) {
    for id in ids {
        let refused = cluster.node(*id).propose(Bytes::from_static(b"in vain"), A_WHILE).await;
        assert!(refused.is_err(), "a minority acknowledged a write");
        let refused = cluster.node(*id).wait_for_read(ReadLevel::Linearizable, A_WHILE / 10).await;
        assert!(refused.is_err(), "a minority answered a read");
    }
    let leads = |id: &NodeId| cluster.node(*id).status().role == Role::Leader;
    cluster.wait("a minority without a leader", || !ids.iter().any(leads)).await;
}

#[tokio::test(start_paused = true)]
async fn a_majority_goes_on_without_its_leader_and_the_minority_catches_up() {
    let (cluster, ledgers) = cluster_of(5).await;
    let leader = cluster.leader().await;
    let minority = [leader, without(&cluster, &[leader])[0]];
    let majority = without(&cluster, &minority);
    cluster.partition(&[&minority, &majority]);
    let next = cluster.leader_of(&majority).await;
    propose(&cluster, next, "by the majority").await;
    is_stuck(&cluster, &minority).await;
    assert!(!ledgers.holds(leader, "by the majority"));
    cluster.heal();
    cluster.agree_on(|id| ledgers.commands(id)).await;
    assert!(ledgers.holds(leader, "by the majority"));
}

#[tokio::test(start_paused = true)]
async fn a_majority_keeps_its_leader_and_the_minority_does_not_unseat_it() {
    let (leader, minority) = (1, &[4, 5]);
    let (cluster, ledgers) = led_by_the_first(5, minority).await;
    let term = cluster.node(leader).status().term;
    let majority = without(&cluster, minority);
    cluster.partition(&[minority, &majority]);
    propose(&cluster, leader, "by the majority").await;
    is_stuck(&cluster, minority).await;
    cluster.heal();
    cluster.agree_on(|id| ledgers.commands(id)).await;
    let status = cluster.node(leader).status();
    assert_eq!((status.role, status.term), (Role::Leader, term), "no election was needed");
}

/// With check-quorum and pre-vote, a member that can only send or only receive does no harm (Raft
/// dissertation §9.6; the six-hour Cloudflare outage caused by etcd on 2 November 2020).
#[tokio::test(start_paused = true)]
async fn a_member_that_hears_nobody_does_not_unseat_the_leader() {
    let (leader, deaf) = (1, 3);
    let (cluster, ledgers) = led_by_the_first(3, &[3]).await;
    let term = cluster.node(leader).status().term;
    for from in without(&cluster, &[deaf]) {
        cluster.cut_one_way(from, deaf);
    }
    cluster
        .wait("the deaf to miss its leader", || cluster.node(deaf).status().leader.is_none())
        .await;
    for number in 0..20 {
        propose(&cluster, leader, &format!("command {number}")).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    cluster.heal();
    cluster.agree_on(|id| ledgers.commands(id)).await;
    assert_eq!(cluster.node(leader).status().term, term);
}

/// A leader that can send but not receive would prevent an election forever. It must notice that no
/// quorum answers (openraft#2080).
#[tokio::test(start_paused = true)]
async fn a_leader_that_hears_nobody_makes_way() {
    let (cluster, ledgers) = cluster_of(3).await;
    let leader = cluster.leader().await;
    let others = without(&cluster, &[leader]);
    for from in &others {
        cluster.cut_one_way(*from, leader);
    }
    let next = cluster.leader_of(&others).await;
    propose(&cluster, next, "by its successor").await;
    cluster.heal();
    cluster.agree_on(|id| ledgers.commands(id)).await;
    assert!(ledgers.holds(leader, "by its successor"));
}

/// Two majorities have one member in common, and only this member can reach all others
/// (openraft#2080).
#[tokio::test(start_paused = true)]
async fn two_majorities_that_share_one_member_have_a_leader() {
    let (cluster, ledgers) = cluster_of(5).await;
    cluster.partition(&[&[1, 2, 3], &[3, 4, 5]]);
    propose(&cluster, 3, "over the bridge").await;
    propose(&cluster, 3, "and again").await;
    cluster.heal();
    let log = cluster.agree_on(|id| ledgers.commands(id)).await;
    assert_eq!(log.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_is_cut_off_at_its_election_does_not_call_itself_one_for_long() {
    let (cluster, ledgers) = cluster_of(3).await;
    // The delay lets the test isolate the new leader before it receives the first reply to its
    // messages.
    let late = Duration::from_millis(100);
    cluster.delay(late..=late);
    cluster.crash(cluster.leader().await).await;
    let mut elected = None;
    let leads = |id: &NodeId| cluster.node(*id).status().role == Role::Leader;
    while elected.is_none() {
        elected = cluster.up().into_iter().find(leads);
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let lonely = elected.unwrap();
    cluster.isolate(lonely);
    cluster.wait("it to notice that nobody follows", || !leads(&lonely)).await;
    assert_ne!(cluster.node(lonely).status().leader, Some(lonely));
    cluster.heal();
    cluster.start_all().await;
    let leader = cluster.leader().await;
    propose(&cluster, leader, "after").await;
    cluster.agree_on(|id| ledgers.commands(id)).await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_does_not_count_on_a_leader_that_has_lost_its_quorum() {
    let (cluster, _) = cluster_of(5).await;
    let leader = cluster.leader().await;
    let others = without(&cluster, &[leader]);
    let (follower, rest) = others.split_first().unwrap();
    let follower = cluster.node(*follower);
    cluster.wait("the leader to answer", || follower.internal().reaches_leader()).await;
    cluster.partition(&[&[leader, follower.status().node_id], rest]);
    // Its appends still arrive, so that the follower does not know better by itself.
    let is_doubted =
        || follower.status().leader == Some(leader) && !follower.internal().reaches_leader();
    cluster.wait("the leader to be doubted", is_doubted).await;
}

/// The successor has compared no other leader's checksums in between.
#[tokio::test(start_paused = true)]
async fn a_leader_that_returns_by_a_snapshot_and_leads_again_raises_no_alarm() {
    let ledgers = Ledgers::default();
    let plan = simulated(3).configure(|_, config| config.keep_entries = 0);
    let cluster = plan.start(move |id, _| ledgers.open(id)).await;
    let first = cluster.leader().await;
    propose(&cluster, first, "compared").await;
    tokio::time::sleep(A_WHILE).await;

    cluster.isolate(first);
    let second = cluster.leader_of(&without(&cluster, &[first])).await;
    propose(&cluster, second, "missed").await;
    cluster.node(second).take_snapshot().await.unwrap();
    let is_purged = || !cluster.node(second).metrics().contains("\nraft_purged_index 0\n");
    cluster.wait("a purge", is_purged).await;
    let listeners = [first, second].map(|id| cluster.node(id).events());
    cluster.heal();
    cluster.agree().await;
    assert_eq!(cluster.node(second).transfer_leadership(Some(first)).await.unwrap(), first);
    tokio::time::sleep(A_WHILE).await;

    let events = listeners.into_iter().flat_map(|mut it| iter::from_fn(move || it.try_recv().ok()));
    let events: Vec<Event> = events.collect();
    assert!(events.iter().any(|it| matches!(it, Event::SnapshotInstalled { .. })), "{events:?}");
    assert!(!events.contains(&Event::ReplicaDiffers), "{events:?}");
}
