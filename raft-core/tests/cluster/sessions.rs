//! Exactly-once proposals in spite of lost replies, restarts and leader changes.

use std::time::Duration;

use bytes::Bytes;
use raft_core::Applied;
use raft_core::command::Session;
use raft_core::error::ProposeError;
use raft_core::membership::NodeId;
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{Cluster, TIMEOUT, eager, make_leader, purged, steady};
use super::proxy::Mode;

/// Checks that a reply belongs to a command. The journal replies with the number of the command.
fn assert_reply_to(cluster: &Cluster, applied: &Applied, command: &str) {
    let number: usize = std::str::from_utf8(&applied.reply).unwrap().parse().unwrap();
    let id = cluster.running()[0];
    let commands = cluster.kept(id).commands();
    let found = commands.iter().position(|held| held == command.as_bytes()).map(|at| at + 1);
    let status = cluster.node(id).status();
    assert_eq!(found, Some(number), "{command}: {applied:?}, looked up in {status:?}");
}

/// Waits until the leader has applied a command whose reply is discarded, and then breaks the
/// proposer's connection. The leader does not change.
async fn lose_the_reply(cluster: &Cluster, leader: NodeId, command: &str) {
    until("the command at the leader", async || cluster.kept(leader).contains(command)).await;
    cluster.proxy(leader).set(Mode::Cut);
    cluster.proxy(leader).set(Mode::Pass);
}

/// sorock#317, ra#145, redisraft#659: a retry after a lost reply was applied twice.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_whose_reply_was_lost_is_applied_once_and_gets_its_first_reply() {
    let cluster = Cluster::formed_on_tcp(steady).await;
    let leader = cluster.leader().await;
    let edge = cluster.follower().await;
    let session = cluster.node(edge).open_session(TIMEOUT).await.unwrap();
    session.propose("first", TIMEOUT).await.unwrap();

    cluster.proxy(leader).mute();
    let (applied, ()) = tokio::join!(
        session.propose("second", TIMEOUT),
        lose_the_reply(&cluster, leader, "second")
    );
    let applied = applied.unwrap();
    cluster.agree_on(&["first".into(), "second".into()]).await;
    assert_reply_to(&cluster, &applied, "second");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_session_a_lost_reply_is_an_unknown_outcome() {
    let cluster = Cluster::formed_on_tcp(steady).await;
    let leader = cluster.leader().await;
    let edge = cluster.follower().await;
    cluster.propose(edge, "over the kept stream").await;
    cluster.proxy(leader).mute();
    let node = cluster.node(edge);
    let (outcome, ()) = tokio::join!(
        timeout(TIMEOUT, node.propose("unknown", TIMEOUT * 2)),
        lose_the_reply(&cluster, leader, "unknown")
    );
    let error = outcome.expect("a stream that broke is noticed before the deadline").unwrap_err();
    assert!(matches!(error, ProposeError::Timeout { .. }), "{error:?}");
    assert!(error.may_have_happened());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_thousand_commands_are_applied_once_each_while_leaders_come_and_go() {
    let cluster = Cluster::formed_on_tcp(|_| {}).await;
    let edge = cluster.follower().await;
    let mut clients = Vec::new();
    for client in 0..10 {
        let session = cluster.node(edge).open_session(TIMEOUT).await.unwrap();
        clients.push(tokio::spawn(hundred(session, client)));
    }
    for _ in 0..3 {
        let leader = cluster.leader().await;
        if leader == edge {
            let _ = cluster.node(edge).transfer_leadership(None).await;
            continue;
        }
        cluster.halt(leader).await;
        cluster.start(leader).await;
        let leader = cluster.leader().await;
        cluster.proxy(leader).set(Mode::Cut);
        cluster.proxy(leader).set(Mode::Pass);
    }
    let mut done = Vec::new();
    for client in clients {
        done.extend(timeout(TIMEOUT * 2, client).await.unwrap().unwrap());
    }
    let commands: Vec<String> = done.iter().map(|(command, _)| command.clone()).collect();
    assert_eq!(commands.len(), 1000);
    cluster.agree_on(&commands).await;
    for (command, applied) in done {
        assert_reply_to(&cluster, &applied, &command);
    }
    assert_eq!(cluster.kept(edge).commands().len(), 1000, "nothing but these");
}

/// Proposes a hundred commands, ten at a time.
async fn hundred(session: Session, client: u64) -> Vec<(String, Applied)> {
    let mut done = Vec::new();
    for ten in 0..10 {
        let proposals = (0..10).map(|one| {
            let (session, command) = (session.clone(), format!("client-{client}-{ten}{one}"));
            async move {
                let applied = session.propose(command.clone(), TIMEOUT).await.unwrap();
                (command, applied)
            }
        });
        done.extend(futures_util::future::join_all(proposals).await);
    }
    done
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_outlives_a_restart_of_its_client_and_of_all_members() {
    let cluster = Cluster::formed(|_| {}).await;
    let session = cluster.node(1).open_session(TIMEOUT).await.unwrap();
    let mut replies = Vec::new();
    for command in ["one", "two", "three"] {
        replies.push(session.propose(command, TIMEOUT).await.unwrap());
    }
    assert_eq!(session.next_sequence(), 4);
    let id = session.id();
    drop(session);
    cluster.halt_each(1..=3).await;
    cluster.start_all().await;

    // The client has stored only the first two replies.
    let resumed = cluster.node(2).resume_session(id, 3);
    let again = resumed.propose("three", TIMEOUT).await.unwrap();
    let first = replies.remove(2);
    assert_eq!(again, Applied::new(first.position, first.reply, true));
    let next = resumed.propose("four", TIMEOUT).await.unwrap();
    assert!(next.position > again.position);
    let all = ["one", "two", "three", "four"].map(String::from);
    cluster.agree_on(&all).await;
    assert!((1..=3).all(|id| cluster.node(id).status().rebuilds == 0));

    // The reply to an acknowledged command is forgotten, but the command is never applied again.
    let behind = cluster.node(3).resume_session(id, 1);
    let error = behind.propose("one", TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::ReplyForgotten), "{error:?}");
    assert!(error.may_have_happened());
    cluster.agree_on(&all).await;

    // If a session is not open, its applied commands are unknown.
    let gone = cluster.node(1).resume_session([1; 16].into(), 7);
    let error = gone.propose("seven", TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::SessionExpired { proposed: true }), "{error:?}");
    let named = cluster.node(1).open_session_as([1; 16], TIMEOUT).await.unwrap();
    assert!(named.propose("one of another", TIMEOUT).await.unwrap().position > next.position);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_come_along_with_a_snapshot() {
    let cluster = Cluster::formed(|config| {
        eager(config);
        // The leader may hold on to its first snapshot for the member that is down.
        config.snapshot_after_entries = 70;
    })
    .await;
    let away = cluster.follower().await;
    cluster.halt(away).await;
    let leader = cluster.leader().await;
    let key = [7; 16];
    let once = cluster.node(leader).propose_once(key, "once", TIMEOUT).await.unwrap();
    let mut commands = vec!["once".to_owned()];
    commands.extend(cluster.propose_rounds(leader, 6).await);
    until("the leader to let go of what the node lacks", async || purged(&cluster, leader) > 50)
        .await;
    cluster.start(away).await;
    cluster.agree_on(&commands).await;
    assert!(cluster.kept(away).with(|held| held.restores) >= 1);

    // The member returns the stored reply from the snapshot it received, as leader, and again after
    // a rebuild from its own snapshot.
    for _ in 0..2 {
        make_leader(&cluster, away).await;
        let again = cluster.node(away).propose_once(key, "once", TIMEOUT).await.unwrap();
        assert!(again.replayed);
        assert_eq!((again.position, &again.reply), (once.position, &once.reply));
        cluster.node(away).take_snapshot().await.unwrap();
        cluster.halt(away).await;
        cluster.kept(away).with(|held| *held = Default::default());
        cluster.start(away).await;
        assert_eq!(cluster.node(away).status().rebuilds, 1);
        cluster.agree_on(&commands).await;
    }
    cluster.agree_on(&commands).await;
}

#[tokio::test(start_paused = true)]
async fn a_refusal_in_a_session_says_whether_it_is_certain() {
    let cluster = Cluster::simulated(|config| config.max_entry_bytes = 100).await;
    let session = cluster.node(1).open_session(TIMEOUT).await.unwrap();
    let large = session.propose(vec![0; 101], TIMEOUT).await.unwrap_err();
    assert!(matches!(large, ProposeError::TooLarge { bytes: 101, limit: 100 }), "{large:?}");
    assert!(!large.may_have_happened());
    // The sequence number of the refused command is released and does not block later ones.
    session.propose(Bytes::from_static(b"fits"), TIMEOUT).await.unwrap();
    cluster.halt_each([2, 3]).await;
    let lost = session.propose("lost", Duration::from_secs(2)).await.unwrap_err();
    assert!(
        matches!(lost, ProposeError::Timeout { .. } | ProposeError::NoLeader { .. }),
        "{lost:?}"
    );
    cluster.halt(1).await;
    let stopped = session.propose("stopped", TIMEOUT).await.unwrap_err();
    assert!(matches!(stopped, ProposeError::Stopped { proposed: false, .. }), "{stopped:?}");
}
