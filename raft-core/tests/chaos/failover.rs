//! Elections after the leader has failed, and none without. The tests run in virtual time.

use std::time::Duration;

use raft_core::Config;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::membership::NodeId;
use raft_core::testing::{Cluster, LogKind};
use raft_core_base::disk::sim::Crash;
use tokio::time::{Instant, sleep};

use super::ledger::Ledgers;
use super::partitions::propose;

/// Returns a cluster with default timeouts, its leader, and the other members.
async fn running(size: u64) -> (Cluster, NodeId, Vec<NodeId>) {
    simulate_on_this_thread();
    let ledgers = Ledgers::default();
    let plan = Cluster::of(size).log(LogKind::Simulated).configure(|_, config| {
        let usual = Config::default();
        config.heartbeat_interval = usual.heartbeat_interval;
        config.election_timeout_min = usual.election_timeout_min;
        config.election_timeout_max = usual.election_timeout_max;
        config.quorum_loss_probe_interval = usual.quorum_loss_probe_interval;
    });
    let cluster = plan.start(move |id, _| ledgers.open(id)).await;
    let leader = cluster.leader().await;
    propose(&cluster, leader, "before").await;
    cluster.agree().await;
    let others = cluster.up().into_iter().filter(|id| *id != leader).collect();
    (cluster, leader, others)
}

/// Shortest time after which silence alone can end a lease.
fn lease_left() -> Duration {
    let config = Config::default();
    config.election_timeout_max - config.heartbeat_interval
}

#[tokio::test(start_paused = true)]
async fn a_crashed_leader_is_replaced_in_one_term_before_its_lease_ends() {
    for size in [3, 5, 7] {
        let (cluster, leader, others) = running(size).await;
        let (term, began) = (cluster.node(leader).status().term, Instant::now());
        cluster.crash(leader).await;
        propose(&cluster, others[1], "after").await;
        assert!(began.elapsed() < lease_left(), "{:?} among {size}", began.elapsed());
        assert_eq!(cluster.node(others[1]).status().term, term + 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_whose_turn_comes_while_it_syncs_a_vote_does_not_depose_the_winner() {
    for longest_ms in (14..=30).step_by(2) {
        let (cluster, leader, others) = running(5).await;
        let (term, longest) =
            (cluster.node(leader).status().term, Duration::from_millis(longest_ms));
        others.iter().for_each(|id| cluster.set_write_time(*id, Some(longest)));
        cluster.crash(leader).await;
        cluster.wait("a new term", || cluster.node(others[1]).status().term > term).await;
        sleep(lease_left() / 2).await;
        let terms: Vec<_> = others.iter().map(|id| cluster.node(*id).status().term).collect();
        assert_eq!(terms, [term + 1; 4], "syncs of up to {longest:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_finds_the_port_closed_late_does_not_take_the_turn_of_the_next() {
    for late_ms in 20..=30 {
        let (cluster, leader, others) = running(3).await;
        let (term, began) = (cluster.node(leader).status().term, Instant::now());
        cluster.cut_one_way(others[0], leader);
        cluster.crash(leader).await;
        sleep(Duration::from_millis(late_ms)).await;
        cluster.heal();
        let next = cluster.leader_of(&others).await;
        assert_eq!(cluster.node(next).status().term, term + 1, "{late_ms} ms late");
        assert!(began.elapsed() < lease_left(), "{:?}, {late_ms} ms late", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_lacks_entries_leaves_the_election_to_the_next() {
    let (cluster, leader, others) = running(3).await;
    cluster.cut_one_way(leader, others[0]);
    propose(&cluster, leader, "missed by the first in turn").await;
    let began = Instant::now();
    cluster.crash(leader).await;
    // Drops the data that the cut has held back.
    cluster.reset(leader, others[0]);
    cluster.heal();
    assert_eq!(cluster.leader_of(&others).await, others[1]);
    assert!(began.elapsed() < lease_left(), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn broken_connections_to_a_running_leader_cause_no_election() {
    let (cluster, leader, others) = running(3).await;
    let term = cluster.node(leader).status().term;
    for _ in 0..20 {
        others.iter().for_each(|id| cluster.reset(leader, *id));
        sleep(Duration::from_millis(333)).await;
    }
    assert!(cluster.up().into_iter().all(|id| cluster.node(id).status().term == term));
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_host_fails_keeps_its_lease() {
    let (cluster, leader, others) = running(3).await;
    let began = Instant::now();
    cluster.power_off(leader, Crash::PowerNothing).await;
    cluster.leader_of(&others).await;
    assert!(began.elapsed() > lease_left(), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_silent_leader_is_replaced_after_the_shortest_timeout() {
    let config = Config::default();
    let shortest = config.election_timeout_max + config.election_timeout_min;
    let mut times = Vec::new();
    for _ in 0..15 {
        let (cluster, leader, others) = running(3).await;
        let began = Instant::now();
        others.iter().for_each(|id| cluster.cut_one_way(leader, *id));
        let leads = |id: &NodeId| cluster.node(*id).status().leader == Some(*id);
        cluster.wait("a new leader", || others.iter().any(leads)).await;
        times.push(began.elapsed());
    }
    times.sort();
    assert!(times[0] > shortest - config.heartbeat_interval, "{times:?}");
    // The random timeout of the other follower may split a vote now and then.
    assert!(times[10] < shortest + Duration::from_millis(25), "{times:?}");
}

#[tokio::test(start_paused = true)]
async fn a_pause_that_the_followers_tolerate_does_not_silence_the_leader() {
    let (cluster, leader, _) = running(3).await;
    let term = cluster.node(leader).status().term;
    for pause_ms in (300..=430).step_by(10) {
        propose(&cluster, leader, "renews the lease").await;
        cluster.agree().await;
        // No task runs meanwhile, as in a paused virtual machine.
        tokio::time::advance(Duration::from_millis(pause_ms)).await;
        sleep(Duration::from_secs(2)).await;
        assert_eq!(cluster.node(leader).status().term, term, "after {pause_ms} ms");
    }
}
