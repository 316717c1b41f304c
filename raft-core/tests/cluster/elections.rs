use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use raft_core::ReadLevel;
use raft_core::error::{BootstrapError, OperatorError, ProposeError, StopReason};
use raft_core::membership::{NodeId, Role};
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{Cluster, NEVER, TIMEOUT, steady, steady_but};
use super::proxy::Mode;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_is_a_cluster() {
    let cluster = Cluster::prepare(1, |_| {});
    cluster.start(1).await;
    assert_eq!(cluster.node(1).status().role, Role::Learner);
    cluster.node(1).bootstrap().await.unwrap();
    assert_eq!(cluster.leader().await, 1);
    cluster.propose(1, "alone").await;
    cluster.node(1).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    assert_eq!(cluster.kept(1).commands(), ["alone"]);
    let impossible = cluster.node(1).transfer_leadership(None).await;
    assert!(matches!(impossible, Err(OperatorError::NoOtherVoter)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bootstrap_by_all_at_once_and_again_forms_one_cluster() {
    let cluster = Cluster::prepare(3, |_| {});
    cluster.start_all().await;
    let formed = join_all((1..=3).map(|id| cluster.bootstrapping(id))).await;
    assert!(formed.iter().all(|formed| matches!(formed, Ok(Ok(())))));
    let leader = cluster.leader().await;
    let commands = cluster.propose_many(leader, "after", 10).await;
    for id in 1..=3 {
        cluster.node(id).bootstrap().await.unwrap();
    }
    cluster.agree_on(&commands).await;
    assert!((1..=3).all(|id| cluster.node(id).status().voters == cluster.members));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_is_formed_when_the_last_member_has_come_in_whatever_order() {
    for order in [[1, 2, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]] {
        let cluster = Cluster::prepare(3, |_| {});
        let mut forming = Vec::new();
        for id in order {
            let here: Vec<u64> = cluster.running();
            for early in here {
                cluster.asked(early, 2).await;
                assert!(cluster.node(early).status().voters.is_empty());
            }
            cluster.start(id).await;
            forming.push(cluster.bootstrapping(id));
        }
        for formed in forming {
            formed.await.unwrap().unwrap();
        }
        let leader = cluster.leader().await;
        let commands = cluster.propose_many(leader, "after", 3).await;
        cluster.agree_on(&commands).await;
        assert!((1..=3).all(|id| cluster.node(id).status().voters == cluster.members));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_waits_for_others_to_form_a_cluster_can_be_stopped() {
    let cluster = Cluster::prepare(3, |_| {});
    cluster.start(1).await;
    let forming = cluster.bootstrapping(1);
    cluster.asked(1, 1).await;
    cluster.take(1).shutdown().await.unwrap();
    let stopped = timeout(TIMEOUT, forming).await.unwrap().unwrap();
    assert!(matches!(stopped, Err(BootstrapError::Stopped(StopReason::Shutdown))), "{stopped:?}");
    cluster.start(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bootstrap_with_other_members_is_refused() {
    let mut cluster = Cluster::prepare_on_tcp(1, |_| {}).await;
    cluster.start(1).await;
    cluster.node(1).bootstrap().await.unwrap();
    cluster.leader().await;
    cluster.halt(1).await;
    let formed = cluster.members.clone();
    let mut other = cluster.members[0].clone();
    (other.id, other.address) = (2, "elsewhere:1".into());
    cluster.members.push(other);
    cluster.start(1).await;
    until("the old members", async || !cluster.node(1).status().voters.is_empty()).await;
    match cluster.node(1).bootstrap().await {
        Err(BootstrapError::OtherMembers { members }) => assert_eq!(members, formed),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_is_handed_over_on_request_and_at_shutdown() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    let refused = cluster.node(follower).transfer_leadership(None).await;
    assert!(matches!(refused, Err(OperatorError::NotLeader { leader: Some(known) })
        if known.id == leader));
    let next = cluster.node(leader).transfer_leadership(Some(follower)).await.unwrap();
    assert_eq!(next, follower);
    assert_eq!(cluster.leader().await, follower);
    let commands = cluster.propose_many(leader, "moved", 5).await;

    let node = cluster.take(follower);
    let term = node.status().term;
    node.shutdown().await.unwrap();
    assert_eq!(node.status().role, Role::Stopped);
    // An ordinary election would take longer, because the followers would first have to notice the
    // loss and wait for the lease to expire.
    let next = timeout(NEVER, cluster.leading()).await.expect("it was handed over");
    assert_eq!(cluster.node(next).status().term, term + 1);
    let refused = node.propose(Bytes::new(), TIMEOUT).await.unwrap_err();
    assert!(matches!(refused, ProposeError::Stopped { proposed: false, .. }), "{refused:?}");
    cluster.leader().await;
    cluster.agree_on(&commands).await;
}

/// Once asked to hand over, openraft's leader proposes nothing more, even if the target is
/// unavailable.
#[tokio::test(start_paused = true)]
async fn a_leader_that_hands_over_to_a_member_that_is_down_does_not_leave_a_cluster_without_one() {
    let cluster = Cluster::simulated(|_| {}).await;
    let leader = cluster.leader().await;
    let mut commands = cluster.propose_many(leader, "before", 5).await;
    cluster.agree_on(&commands).await;
    let down = cluster.follower().await;
    cluster.halt(down).await;
    let other = cluster.running().into_iter().find(|id| *id != leader).unwrap();
    match cluster.node(leader).transfer_leadership(Some(down)).await {
        // The leader did not know yet that the member is down.
        Ok(next) => assert_eq!(next, other),
        // The transfer may also time out, or another member may be leader by now.
        Err(error) => assert!(!matches!(error, OperatorError::Stopped(_)), "{error:?}"),
    }
    commands.extend(cluster.propose_many(other, "after", 5).await);
    let refused = loop {
        match cluster.node(cluster.leader().await).transfer_leadership(Some(down)).await {
            Err(OperatorError::NotLeader { .. }) => {}
            done => break done,
        }
    };
    assert!(matches!(refused, Err(OperatorError::NoSuccessor)), "{refused:?}");
    commands.extend(cluster.propose_many(other, "still", 5).await);
    cluster.start(down).await;
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_for_a_term_is_proposed_by_its_leader_or_by_nobody() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    let term = cluster.node(leader).status().term;
    let command = Bytes::from_static(b"fenced");
    let propose = async |id, term| {
        cluster.node(id).internal().propose_in_term(term, command.clone(), TIMEOUT).await
    };
    let refused = propose(follower, term).await.unwrap_err();
    assert!(matches!(&refused, ProposeError::NotLeader { leader: Some(l) } if l.id == leader));
    assert!(!refused.may_have_happened());
    for wrong in [term - 1, term + 1] {
        let refused = propose(leader, wrong).await.unwrap_err();
        assert!(matches!(refused, ProposeError::NotLeader { .. }), "{refused:?}");
    }
    propose(leader, term).await.unwrap();
    assert_eq!(cluster.kept(leader).count("fenced"), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_hears_of_no_leader_does_not_raise_the_term() {
    let deaf = 3;
    let cluster = Cluster::formed_on_tcp(steady_but(deaf)).await;
    let leader = cluster.leader().await;
    let term = cluster.node(leader).status().term;
    cluster.proxy(deaf).set(Mode::Cut);
    // Meanwhile, the member asks the others for votes, and writes continue without it.
    let mut commands = Vec::new();
    let end = tokio::time::Instant::now() + Duration::from_secs(4);
    while tokio::time::Instant::now() < end {
        commands.extend(cluster.propose_many(leader, &commands.len().to_string(), 5).await);
    }
    assert_eq!(cluster.node(deaf).status().term, term);
    assert_eq!(cluster.node(leader).status().term, term);
    assert_eq!(cluster.node(leader).status().role, Role::Leader);
    cluster.proxy(deaf).set(Mode::Pass);
    cluster.agree_on(&commands).await;

    // The term does not change without the others, either.
    for id in cluster.running().into_iter().filter(|id| *id != deaf) {
        cluster.halt(id).await;
    }
    until("the loss of the leader", async || cluster.node(deaf).status().leader.is_none()).await;
    let lonely = cluster.node(deaf).propose(Bytes::new(), Duration::from_secs(2)).await;
    assert!(matches!(lonely, Err(ProposeError::NoLeader { .. })), "{lonely:?}");
    assert_eq!(cluster.node(deaf).status().term, term);
}

/// Simulates a firewall that blocks incoming connections. The leader's heartbeats arrive, so no
/// other member starts an election, but requests forwarded to the leader fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_cannot_be_called_makes_way_for_one_that_can() {
    let cluster = Cluster::formed_on_tcp(|_| {}).await;
    let deaf = cluster.leader().await;
    cluster.proxy(deaf).set(Mode::Cut);
    let others: Vec<NodeId> = (1..=3).filter(|id| *id != deaf).collect();
    until("another leader", async || {
        others.iter().any(|id| cluster.node(*id).status().role == Role::Leader)
    })
    .await;
    for id in others {
        cluster.insist(id, &format!("through-{id}")).await;
    }
}
