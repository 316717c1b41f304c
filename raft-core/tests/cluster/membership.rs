use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raft_core::error::{ChangeError, OperatorError, StopReason};
use raft_core::membership::{Member, NodeId, Role, UniqueField, cluster_id};
use raft_core::{Command, Config, Event, Position};
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{
    Cluster, SOON, TIMEOUT, at_leader, ids, miss_after, quick, quick_and_steady, steady_but,
    voters_are,
};
use super::proxy::Mode;

/// The same, except for one member. That member notices early that its leader is missing, and
/// thereby learns of its own removal.
fn quick_and_steady_but(id: NodeId) -> impl Fn(&mut Config) + Send + Sync + 'static {
    move |config| {
        steady_but(id)(config);
        quick(config);
    }
}

/// Waits until the leader has recorded the identity of every member. Afterwards, it makes no
/// membership changes of its own that could interfere.
async fn settled(cluster: &Cluster) {
    until("everybody's record", async || {
        cluster.running().into_iter().all(|id| {
            let members = cluster.node(id).members();
            !members.changing && members.iter().all(|record| record.signing_key.is_some())
        })
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_that_does_not_keep_up_or_has_gone_is_not_promoted() {
    let mut cluster = Cluster::formed_on_tcp(quick).await;
    let absent = Member { id: 9, address: "127.0.0.1:1".into(), ..Member::default() };
    at_leader!(cluster, node => node.add_learner(absent.clone(), TIMEOUT)).unwrap();
    let timeout = Duration::from_millis(500);
    let refused = at_leader!(cluster, node => node.promote(9, timeout));
    assert!(matches!(refused, Err(ChangeError::Behind { id: 9, lag: None, .. })), "{refused:?}");
    // The learner had all entries before it was halted. Its first address was mistyped.
    let mistyped = Member::new(4, "127.0.0.1:2");
    at_leader!(cluster, node => node.add_learner(mistyped.clone(), TIMEOUT)).unwrap();
    let newcomer = cluster.newcomer(4).await;
    at_leader!(cluster, node => node.add_learner(newcomer.clone(), TIMEOUT)).unwrap();
    let commands = cluster.propose_many(1, "before", 5).await;
    cluster.agree_on(&commands).await;
    cluster.halt(4).await;
    // Longer than the time for which the learner still counts as alive.
    let timeout = Duration::from_secs(3);
    let refused = at_leader!(cluster, node => node.replace(1, 4, timeout));
    assert!(matches!(refused, Err(ChangeError::Behind { id: 4, lag: None, .. })), "{refused:?}");
    assert_eq!(ids(&cluster.node(1).members().voters), [1, 2, 3]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_that_cannot_read_what_is_in_the_log_gets_no_vote() {
    let mut cluster = Cluster::formed(|config| {
        quick_and_steady(config);
        config.readable_version = if config.node_id == 4 { 1 } else { 2 };
    })
    .await;
    until("everybody to have said what it reads", async || {
        let members = cluster.node(1).members();
        members.voters.iter().all(|record| record.readable_version == 2)
    })
    .await;
    let newcomer = cluster.newcomer(4).await;
    at_leader!(cluster, node => node.add_learner(newcomer.clone(), TIMEOUT)).unwrap();
    until("the learner to have said what it reads", async || {
        let members = cluster.node(1).members();
        members.get(4).is_some_and(|record| record.readable_version == 1)
    })
    .await;
    let leader = cluster.leader().await;
    let newer = Command::new("newer").with_version(2);
    // A learner does not hold back commands of a newer version.
    cluster.node(leader).propose(newer, TIMEOUT).await.unwrap();
    let promoted = at_leader!(cluster, node => node.promote(4, TIMEOUT));
    let expected = matches!(promoted, Err(ChangeError::Outdated { id: 4, reads: 1, needed: 2 }));
    assert!(expected, "{promoted:?}");
    let replaced = at_leader!(cluster, node => {
        // Not the leader itself, because it would first hand over leadership.
        let old = node.status().node_id % 3 + 1;
        node.replace(old, 4, TIMEOUT)
    });
    assert!(matches!(replaced, Err(ChangeError::Outdated { id: 4, .. })), "{replaced:?}");
    assert_eq!(ids(&cluster.node(1).members().voters), [1, 2, 3]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_node_is_replaced_without_a_voter_less_or_more() {
    let mut cluster = Cluster::formed_on_tcp(quick_and_steady).await;
    let dead = cluster.follower().await;
    cluster.halt(dead).await;
    let leader = cluster.leader().await;
    let mut events = cluster.node(leader).events();
    let mut commands = cluster.propose_many(leader, "before", 20).await;
    let newcomer = cluster.newcomer(4).await;
    at_leader!(cluster, node => node.add_learner(newcomer.clone(), TIMEOUT)).unwrap();
    at_leader!(cluster, node => node.replace(dead, 4, TIMEOUT)).unwrap();
    let voters: Vec<NodeId> = [1, 2, 3, 4].into_iter().filter(|id| *id != dead).collect();
    voters_are(&cluster, &voters).await;
    until("the tombstone", async || cluster.node(4).members().removed == [dead]).await;
    while let Ok(event) = events.try_recv() {
        if let Event::MembersChanged { voters, .. } = event {
            assert_eq!(voters.len(), 3);
        }
    }
    commands.extend(cluster.propose_many(4, "after", 5).await);
    cluster.agree_on(&commands).await;
    let again = Member { id: dead, address: "127.0.0.1:1".into(), ..Member::default() };
    let refused = at_leader!(cluster, node => node.add_learner(again.clone(), TIMEOUT));
    assert!(matches!(refused, Err(ChangeError::Removed(id)) if id == dead), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removal_that_would_leave_no_majority_is_refused_and_that_of_a_dead_voter_is_not() {
    let cluster = Cluster::formed(quick).await;
    settled(&cluster).await;
    let dead = cluster.follower().await;
    cluster.halt(dead).await;
    let health = |id: NodeId| cluster.node(id).internal().quorum_after(None, None).ok();
    until("the leader to miss it", async || {
        let counted = cluster.running().into_iter().filter_map(health);
        counted.map(|it| (it.voters, it.answering, it.spare())).eq([(3, 2, Some(0))])
    })
    .await;
    let refused = at_leader!(cluster, node => {
        let leader = node.status().node_id;
        let living = (1..=3).find(|id| ![dead, leader].contains(id)).unwrap();
        node.remove(living, TIMEOUT)
    });
    let Err(ChangeError::QuorumLost { after }) = refused else { panic!("{refused:?}") };
    assert_eq!((after.voters, after.answering, after.spare()), (2, 1, None));
    let removed = at_leader!(cluster, node => node.remove(dead, TIMEOUT));
    // An attempt with an unknown outcome may have succeeded.
    assert!(matches!(removed, Ok(_) | Err(ChangeError::Removed(_))), "{removed:?}");
    cluster.insist(cluster.running()[0], "by two of two").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_is_removed_learns_it_and_stops_for_ever() {
    let removed = 3;
    let cluster = Cluster::formed(quick_and_steady_but(removed)).await;
    let mut events = cluster.node(removed).events();
    at_leader!(cluster, node => node.remove(removed, TIMEOUT)).unwrap();
    let reason = timeout(TIMEOUT, cluster.node(removed).stopped()).await.unwrap();
    assert!(matches!(reason, StopReason::Removed), "{reason}");
    assert_eq!(cluster.node(removed).status().role, Role::Stopped);
    let mut told = false;
    while let Ok(event) = events.try_recv() {
        told |= event == Event::Removed;
    }
    assert!(told);
    drop(cluster.take(removed));
    let term = cluster.node(cluster.leading().await).status().term;
    cluster.start(removed).await;
    let reason = timeout(TIMEOUT, cluster.node(removed).stopped()).await.unwrap();
    assert!(matches!(reason, StopReason::Removed), "{reason}");
    drop(cluster.take(removed));
    let leader = cluster.leading().await;
    assert_eq!(cluster.node(leader).status().term, term, "it unseated nobody");
    cluster.propose(leader, "without it").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_removed_hands_over_first() {
    let leader = 1;
    let cluster = Cluster::formed(quick_and_steady_but(leader)).await;
    assert_eq!(cluster.leader().await, leader);
    let mut commands = cluster.propose_many(leader, "before", 20).await;
    let aside = loop {
        match cluster.node(leader).remove(leader, TIMEOUT).await {
            // The successor may take longer than the leader waits for it.
            Err(ChangeError::NotNow) => {}
            done => break done,
        }
    };
    let Err(ChangeError::NotLeader { leader: Some(next) }) = aside else { panic!("{aside:?}") };
    assert_ne!(next.id, leader);
    assert_eq!(cluster.node(leader).members().voters.len(), 3);
    cluster.node(next.id).remove(leader, TIMEOUT).await.unwrap();
    let reason = timeout(TIMEOUT, cluster.node(leader).stopped()).await.unwrap();
    assert!(matches!(reason, StopReason::Removed), "{reason}");
    drop(cluster.take(leader));
    commands.extend(cluster.propose_many(next.id, "after", 5).await);
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_grows_to_five_and_shrinks_to_three_under_load_and_loses_nothing() {
    let mut cluster = Cluster::formed(quick).await;
    let writer = cluster.node(1).clone();
    let over = Arc::new(AtomicBool::new(false));
    let load = tokio::spawn({
        let over = Arc::clone(&over);
        async move {
            let mut acknowledged = Vec::new();
            for number in 0.. {
                if over.load(Ordering::Relaxed) {
                    break;
                }
                let command = format!("load-{number}");
                match writer.propose(command.clone(), TIMEOUT).await {
                    Ok(_) => acknowledged.push(command),
                    Err(error) => assert!(error.may_have_happened(), "{error}"),
                }
            }
            acknowledged
        }
    });
    for id in [4, 5] {
        let newcomer = cluster.newcomer(id).await;
        at_leader!(cluster, node => node.add_learner(newcomer.clone(), TIMEOUT)).unwrap();
        at_leader!(cluster, node => node.promote(id, TIMEOUT)).unwrap();
    }
    voters_are(&cluster, &[1, 2, 3, 4, 5]).await;
    for id in [2, 3] {
        at_leader!(cluster, node => node.remove(id, TIMEOUT)).unwrap();
        let reason = timeout(TIMEOUT, cluster.node(id).stopped()).await.unwrap();
        assert!(matches!(reason, StopReason::Removed), "{reason}");
        drop(cluster.take(id));
    }
    voters_are(&cluster, &[1, 4, 5]).await;
    over.store(true, Ordering::Relaxed);
    let acknowledged = load.await.unwrap();
    assert!(!acknowledged.is_empty());
    cluster.agree_on(&acknowledged).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_changes_at_the_same_time_one_wins_and_the_others_are_told() {
    let cluster = Cluster::formed_on_tcp(quick_and_steady).await;
    settled(&cluster).await;
    let leader = cluster.leader().await;
    let follower = cluster.follower().await;
    let absent = |id: NodeId| Member { id, address: format!("h:{id}"), ..Member::default() };
    let node = cluster.node(leader);
    let (first, second) =
        tokio::join!(node.add_learner(absent(4), TIMEOUT), node.add_learner(absent(5), TIMEOUT));
    let outcomes = [first, second];
    assert_eq!(outcomes.iter().filter(|outcome| outcome.is_ok()).count(), 1, "{outcomes:?}");
    let lost = outcomes.into_iter().find_map(Result::err).unwrap();
    assert!(matches!(lost, ChangeError::Busy) && !lost.may_have_happened(), "{lost}");
    assert_eq!(node.members().learners.len(), 1);
    let elsewhere = cluster.node(follower).add_learner(absent(6), TIMEOUT).await;
    let Err(ChangeError::NotLeader { leader: Some(hint) }) = elsewhere else {
        panic!("{elsewhere:?}")
    };
    assert_eq!(hint.id, leader);
    let learner = node.members().learners[0].member.id;
    let refused = node.transfer_leadership(Some(learner)).await;
    assert!(matches!(refused, Err(OperatorError::NoOtherVoter)), "{refused:?}");
}

/// Returns the error of a change that cannot be completed. If the timeout is too short to start the
/// change, retries with a longer one.
async fn once_begun<F: Future<Output = Result<Position, ChangeError>>>(
    change: impl Fn(Duration) -> F,
) -> ChangeError {
    let mut timeout = Duration::from_millis(300);
    loop {
        match change(timeout).await.unwrap_err() {
            error if error.may_have_happened() => return error,
            _ => timeout *= 2,
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_quorum_the_outcome_of_a_change_is_unknown_and_comes_out_later() {
    let cluster = Cluster::formed_on_tcp(quick_and_steady).await;
    settled(&cluster).await;
    let leader = cluster.leader().await;
    let others: Vec<NodeId> = (1..=3).filter(|id| *id != leader).collect();
    for id in &others {
        cluster.halt(*id).await;
    }
    let absent = Member { id: 4, address: "127.0.0.1:1".into(), ..Member::default() };
    let node = cluster.node(leader);
    let outcome = once_begun(|timeout| node.add_learner(absent.clone(), timeout)).await;
    assert!(matches!(outcome, ChangeError::Unknown), "{outcome:?}");
    assert!(cluster.node(leader).members().changing);
    for id in &others {
        cluster.start(*id).await;
    }
    until("the outcome", async || {
        let all = [1, 2, 3].map(|id| cluster.node(id).members());
        all.iter().all(|members| !members.changing && members.position == all[0].position)
    })
    .await;
    // The change may have been completed by now, or never will be.
    match at_leader!(cluster, node => node.add_learner(absent.clone(), TIMEOUT)) {
        Ok(_) | Err(ChangeError::Taken { what: UniqueField::Id, by: 4 }) => {}
        other => panic!("{other:?}"),
    }
}

/// The entry may already be on other members, which continue without the stopped node.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_stops_does_not_deny_a_change_that_is_under_way() {
    let cluster = Cluster::formed_on_tcp(quick_and_steady).await;
    settled(&cluster).await;
    let leader = cluster.leader().await;
    let node = cluster.node(leader).clone();
    for id in (1..=3).filter(|id| *id != leader) {
        cluster.halt(id).await;
    }
    let absent = Member { id: 4, address: "127.0.0.1:1".into(), ..Member::default() };
    let add = || node.add_learner(absent.clone(), TIMEOUT);
    let halt = async {
        until("the change", async || node.members().changing).await;
        node.halt().await;
    };
    let (outcome, ()) = tokio::join!(add(), halt);
    assert!(matches!(outcome, Err(ChangeError::Unknown)), "{outcome:?}");
    assert!(outcome.unwrap_err().may_have_happened());
    let refused = add().await.unwrap_err();
    assert!(matches!(refused, ChangeError::Stopped(_)), "{refused:?}");
    assert!(!refused.may_have_happened());
}

/// openraft#1802: an entry was committed although only two of five voters had it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_committed_that_fewer_than_a_majority_holds() {
    // The leader keeps accepting commands for this time after it has lost the others.
    let cluster = Cluster::prepare_on_tcp(5, |config| miss_after(config, SOON * 4)).await;
    cluster.start_all().await;
    cluster.node(1).bootstrap().await.unwrap();
    let leader = cluster.leader().await;
    let commands = cluster.propose_many(leader, "before", 5).await;
    cluster.agree_on(&commands).await;
    let others: Vec<NodeId> = (1..=5).filter(|id| *id != leader).collect();
    for id in &others[1..] {
        cluster.proxy(*id).set(Mode::Cut);
    }
    let held = cluster.node(leader).applied();
    let node = cluster.node(leader).clone();
    let proposal = tokio::spawn(async move { node.propose("held by two", TIMEOUT).await });
    until("the entry at two", async || cluster.node(others[0]).status().last_log > held).await;
    for id in &others[1..] {
        cluster.halt(*id).await;
        cluster.proxy(*id).set(Mode::Pass);
    }
    until("the end of its leadership", async || cluster.node(leader).status().role != Role::Leader)
        .await;
    // The leader also writes entries of its own, and one may have reached a majority just before
    // the cut. Only now is the command sure to be at this position or before it.
    let at = cluster.node(leader).status().last_log;
    until("the whole log at two", async || cluster.node(others[0]).status().last_log == at).await;
    for id in [leader, others[0]] {
        assert!(cluster.node(id).status().committed < at);
        assert!(!cluster.kept(id).contains("held by two"));
    }
    assert!(!proposal.is_finished());
    for id in &others[1..] {
        cluster.start(*id).await;
    }
    cluster.leader().await;
    let _ = proposal.await.unwrap();
    cluster.agree_on(&commands).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_was_removed_is_known_after_a_snapshot_and_a_restart_too() {
    let removed = 3;
    let mut cluster = Cluster::formed(move |config| {
        quick_and_steady_but(removed)(config);
        config.keep_entries = 0;
    })
    .await;
    at_leader!(cluster, node => node.remove(removed, TIMEOUT)).unwrap();
    timeout(TIMEOUT, cluster.node(removed).stopped()).await.unwrap();
    drop(cluster.take(removed));
    let commands = cluster.propose_many(cluster.leading().await, "after", 20).await;
    for id in cluster.running() {
        until("everything applied", async || commands.iter().all(|c| cluster.kept(id).contains(c)))
            .await;
        cluster.node(id).take_snapshot().await.unwrap();
        let gone = |line: &str| line.starts_with("raft_purged_index ") && !line.ends_with(" 0");
        until("an end of the log before it", async || cluster.node(id).metrics().lines().any(gone))
            .await;
    }
    // One member receives the removed ids with a snapshot, another reads them from its disk.
    let newcomer = cluster.newcomer(4).await;
    at_leader!(cluster, node => node.add_learner(newcomer.clone(), TIMEOUT)).unwrap();
    until("the snapshot", async || cluster.node(4).members().removed == [removed]).await;
    assert!(cluster.kept(4).with(|held| held.restores) > 0);
    let restarted = cluster.running()[0];
    cluster.halt(restarted).await;
    cluster.start(restarted).await;
    until("its members", async || cluster.node(restarted).members().removed == [removed]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whoever_is_unknown_taken_or_last_is_refused() {
    let cluster = Cluster::prepare_on_tcp(1, quick).await;
    cluster.start(1).await;
    cluster.node(1).bootstrap().await.unwrap();
    cluster.leader().await;
    let member = |id, address: &str| Member { id, address: address.into(), ..Member::default() };
    let ours = cluster.members[0].address.clone();
    let add = async |id, address: &str| {
        cluster.node(1).add_learner(member(id, address), TIMEOUT).await.unwrap_err()
    };
    assert!(matches!(add(1, "a:1").await, ChangeError::Taken { what: UniqueField::Id, by: 1 }));
    assert!(matches!(
        add(2, &ours).await,
        ChangeError::Taken { what: UniqueField::Address, by: 1 }
    ));
    assert!(matches!(add(0, "a:1").await, ChangeError::Unsuitable { id: 0, .. }));
    assert!(matches!(add(2, "").await, ChangeError::Unsuitable { id: 2, .. }));
    let remove = async |id| cluster.node(1).remove(id, TIMEOUT).await.unwrap_err();
    assert!(matches!(remove(1).await, ChangeError::LastVoter));
    assert!(matches!(remove(7).await, ChangeError::Unsuitable { id: 7, .. }));
    let promote = async |id| cluster.node(1).promote(id, TIMEOUT).await.unwrap_err();
    assert!(matches!(promote(1).await, ChangeError::Unsuitable { id: 1, .. }));
    assert!(matches!(promote(7).await, ChangeError::Unsuitable { id: 7, .. }));
    assert_eq!(cluster.node(1).members().voters.len(), 1);
    assert_eq!(cluster.node(1).cluster_id(), cluster_id(&cluster.members));
    until("nothing under way", async || !cluster.node(1).members().changing).await;
}
