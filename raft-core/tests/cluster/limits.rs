use std::time::Duration;

use bytes::Bytes;
use raft_core::ReadLevel;
use raft_core::error::{ProposeError, ReadError, StopReason};
use raft_core::membership::Role;
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{Cluster, TIMEOUT, steady};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_that_is_too_large_is_refused_at_once_wherever_it_is_proposed() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.max_entry_bytes = 1000;
    })
    .await;
    for id in 1..=3 {
        let refused = cluster.node(id).propose(vec![0; 1001], TIMEOUT).await.unwrap_err();
        assert!(matches!(refused, ProposeError::TooLarge { bytes: 1001, limit: 1000 }));
        cluster.node(id).propose(vec![0; 1000], TIMEOUT).await.unwrap();
    }
}

/// openraft#1496, openraft#1815, openraft#173: append requests larger than the transport accepts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_larger_than_an_append_travel_one_by_one() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.max_entry_bytes = 8 << 20;
        config.max_append_bytes = 1000;
    })
    .await;
    let large = Bytes::from(vec![7; 8 << 20]);
    cluster.node(1).propose(large.clone(), TIMEOUT).await.unwrap();
    cluster.node(2).propose(large.clone(), TIMEOUT).await.unwrap();
    let commands = cluster.propose_many(3, "small", 100).await;
    cluster.agree_on(&commands).await;
    assert!((1..=3).all(|id| cluster.kept(id).commands()[..2] == [large.clone(), large.clone()]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn more_proposals_than_allowed_are_refused_and_were_not_made() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.max_pending_proposals = 2;
    });
    overload(cluster.await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn more_bytes_than_allowed_are_refused_likewise() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.max_pending_bytes = 2;
    });
    overload(cluster.await).await;
}

/// Proposes many commands at once to a leader that accepts two at a time.
async fn overload(cluster: Cluster) {
    let leader = cluster.leader().await;
    let proposals = (0..200).map(|number| {
        let (command, node) = (Bytes::from(format!("{number}")), cluster.node(leader));
        async move { node.propose(command, TIMEOUT).await }
    });
    let outcomes = futures_util::future::join_all(proposals).await;
    let applied = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
    assert!((2..200).contains(&applied), "{applied} applied");
    for refused in outcomes.into_iter().filter_map(Result::err) {
        assert!(matches!(refused, ProposeError::Overloaded), "{refused:?}");
        assert!(!refused.may_have_happened());
    }
    assert_eq!(cluster.kept(leader).commands().len(), applied);
    cluster.propose(leader, "larger than the limit, and alone").await;
}

#[tokio::test(start_paused = true)]
async fn without_a_quorum_nothing_is_acknowledged_and_the_leader_steps_down() {
    let cluster = Cluster::simulated(|_| {}).await;
    let leader = cluster.leader().await;
    for id in cluster.running().into_iter().filter(|id| *id != leader) {
        cluster.halt(id).await;
    }
    let node = cluster.node(leader);
    let unsure = node.propose(Bytes::from_static(b"unsure"), Duration::from_secs(3)).await;
    assert!(
        matches!(unsure, Err(ProposeError::Timeout { .. } | ProposeError::NoLeader { .. })),
        "{unsure:?}"
    );
    let read = node.wait_for_read(ReadLevel::Linearizable, Duration::from_secs(1)).await;
    assert!(matches!(read, Err(ReadError::Timeout | ReadError::NoLeader)), "{read:?}");
    until("stepping down", async || node.status().role != Role::Leader).await;
    assert_eq!(cluster.kept(leader).count("unsure"), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_machine_that_fails_stops_its_node_and_only_that() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    let broken = cluster.follower().await;
    cluster.kept(broken).with(|held| held.broken = true);
    cluster.propose(leader, "poison").await;
    let reason = timeout(TIMEOUT, cluster.node(broken).stopped()).await.unwrap();
    let StopReason::Failed(cause) = reason else { panic!("{reason:?}") };
    assert!(cause.to_string().contains("it was told to fail"), "{cause}");
    assert_eq!(cluster.node(broken).status().role, Role::Stopped);
    let refused = cluster.node(broken).propose(Bytes::new(), TIMEOUT).await.unwrap_err();
    assert!(matches!(refused, ProposeError::Stopped { .. }), "{refused:?}");
    cluster.propose(leader, "onwards").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_without_time_left_is_not_proposed() {
    let cluster = Cluster::formed(steady).await;
    let term = cluster.node(cluster.leader().await).status().term;
    for id in cluster.running() {
        let node = cluster.node(id);
        let mut outcomes = node.propose_batch(["late"; 3], Duration::ZERO).await;
        outcomes.push(node.propose("late", Duration::ZERO).await);
        outcomes.push(node.internal().propose_in_term(term, "late", Duration::ZERO).await);
        for outcome in outcomes {
            let error = outcome.unwrap_err();
            assert!(!error.may_have_happened(), "{error:?}");
        }
    }
    let first = cluster.node(1).propose("in time", TIMEOUT).await.unwrap();
    assert_eq!(first.reply, "1");
}
