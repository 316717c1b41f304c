use futures_util::StreamExt as _;
use raft_core::Position;
use raft_core::command::{AppliedCommand, Subscription};
use raft_core::error::{ProposeError, SubscriptionError};
use raft_core::membership::NodeId;
use telegraph_test_support::until;
use tokio::time::timeout;

use super::harness::{Cluster, TIMEOUT, eager_and_steady, metric, steady};
use super::proxy::Mode;

async fn next(subscription: &mut Subscription) -> AppliedCommand {
    timeout(TIMEOUT, subscription.next()).await.unwrap().unwrap().unwrap()
}

/// Returns the next `count` commands. They must arrive in order, each exactly once.
async fn following(subscription: &mut Subscription, count: usize) -> Vec<String> {
    let mut found = Vec::new();
    for _ in 0..count {
        let before = subscription.position();
        let change = next(subscription).await;
        assert!(change.position > before);
        assert_eq!(subscription.position(), change.position);
        found.push(String::from_utf8(change.payload.to_vec()).unwrap());
    }
    found
}

fn applied(cluster: &Cluster, id: NodeId) -> Vec<String> {
    let commands = cluster.kept(id).commands();
    commands.iter().map(|command| String::from_utf8(command.to_vec()).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_member_tells_the_same_commands_in_the_same_order_across_a_change_of_leaders() {
    let cluster = Cluster::formed(steady).await;
    let mut all: Vec<Subscription> =
        (1..=3).map(|id| cluster.node(id).subscribe(Some(Position::default()))).collect();
    let first = cluster.leader().await;
    let mut commands = cluster.propose_many(cluster.follower().await, "before", 50).await;
    cluster.node(first).transfer_leadership(None).await.unwrap();
    assert_ne!(cluster.leader().await, first);
    commands.extend(cluster.propose_many(first, "after", 50).await);
    cluster.agree_on(&commands).await;
    let expected = applied(&cluster, 1);
    for subscription in &mut all {
        assert_eq!(following(subscription, expected.len()).await, expected);
    }
    // No command is repeated: the next one is new.
    cluster.propose(first, "last").await;
    for subscription in &mut all {
        assert_eq!(following(subscription, 1).await, ["last"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_subscriber_is_served_from_disk_while_writes_go_on() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.segment_bytes = 1 << 20;
    })
    .await;
    let leader = cluster.leader().await;
    let node = cluster.node(leader).clone();
    let mut slow = node.subscribe(None);
    // Twice the size of the log's cache, and more is written during the read.
    let large = |number: u32| {
        let mut command = vec![0; 256 << 10];
        command[..4].copy_from_slice(&number.to_be_bytes());
        bytes::Bytes::from(command)
    };
    for number in 0..128 {
        node.propose(large(number), TIMEOUT).await.unwrap();
    }
    assert!(metric(&node, "raft_wal_cache_bytes") < 24 << 20);
    let writer = {
        let node = node.clone();
        tokio::spawn(async move {
            for number in 128..192 {
                node.propose(large(number), TIMEOUT).await.unwrap();
            }
        })
    };
    let before = metric(&node, "raft_wal_disk_reads_total");
    for number in 0..192_u32 {
        assert_eq!(next(&mut slow).await.payload[..4], number.to_be_bytes());
    }
    writer.await.unwrap();
    assert!(metric(&node, "raft_wal_disk_reads_total") > before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_subscription_is_resumed_on_another_member_and_after_a_restart() {
    let cluster = Cluster::formed(steady).await;
    let reader = cluster.follower().await;
    let mut subscription = cluster.node(reader).subscribe(Some(Position::default()));
    let commands = cluster.propose_many(reader, "first", 40).await;
    cluster.agree_on(&commands).await;
    let expected = applied(&cluster, reader);
    let half = expected.len() / 2;
    assert_eq!(following(&mut subscription, half).await, expected[..half]);
    let seen = subscription.position();

    let other = (1..=3).find(|id| *id != reader).unwrap();
    let mut elsewhere = cluster.node(other).subscribe(Some(seen));
    assert_eq!(following(&mut elsewhere, expected.len() - half).await, expected[half..]);

    cluster.halt(reader).await;
    let rest = timeout(TIMEOUT, subscription.into_stream().collect::<Vec<_>>()).await.unwrap();
    assert!(rest.iter().all(Result::is_ok), "it ends with its node");
    cluster.start(reader).await;
    let mut resumed = cluster.node(reader).subscribe(Some(seen));
    assert_eq!(following(&mut resumed, expected.len() - half).await, expected[half..]);
    cluster.propose(reader, "later").await;
    assert_eq!(following(&mut resumed, 1).await, ["later"]);
}

/// This also holds after a restart, when the log alone does not contain this information.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_that_a_session_repeats_or_refuses_is_not_told() {
    let cluster = Cluster::formed(|_| {}).await;
    let leader = cluster.leader().await;
    let node = cluster.node(leader).clone();
    let session = node.open_session_as([7; 16], TIMEOUT).await.unwrap();
    session.propose("applied", TIMEOUT).await.unwrap();
    let again = node.resume_session([7; 16].into(), 1).propose("again", TIMEOUT).await.unwrap();
    assert!(again.replayed);
    let stranger = node.resume_session([9; 16].into(), 1);
    let refused = stranger.propose("refused", TIMEOUT).await.unwrap_err();
    assert!(matches!(refused, ProposeError::SessionExpired { .. }), "{refused}");
    let last = session.propose("last", TIMEOUT).await.unwrap().position;
    until("all members", async || (1..=3).all(|id| cluster.node(id).applied() >= last)).await;
    for id in 1..=3 {
        let mut all = cluster.node(id).subscribe(Some(Position::default()));
        assert_eq!(following(&mut all, 2).await, ["applied", "last"]);
    }
    drop(node);
    cluster.halt_each(1..=3).await;
    cluster.start_all().await;
    cluster.propose_once(1, "later").await;
    for id in 1..=3 {
        let mut all = cluster.node(id).subscribe(Some(Position::default()));
        assert_eq!(following(&mut all, 3).await, ["applied", "last", "later"]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_subscriber_learns_what_the_log_has_let_go_of() {
    let cluster = Cluster::formed(eager_and_steady).await;
    let leader = cluster.leader().await;
    let mut behind = cluster.node(leader).subscribe(Some(Position::default()));
    cluster.propose_rounds(leader, 6).await;
    until("a purge", async || metric(&cluster.node(leader), "raft_purged_index") > 50).await;
    let oldest = |refused: SubscriptionError| match refused {
        SubscriptionError::Purged { resume_from } => resume_from,
        other => panic!("{other}"),
    };
    let mut from = oldest(behind.next().await.unwrap_err());
    assert!(from.index > 50 && from <= cluster.node(leader).applied());
    cluster.propose(leader, "after the purge").await;
    let (mut resumed, first) = loop {
        let mut resumed = cluster.node(leader).subscribe(Some(from));
        match resumed.next().await {
            Ok(first) => break (resumed, first.unwrap()),
            // More of the log has been purged in the meantime.
            Err(refused) => from = oldest(refused),
        }
    };
    assert_eq!(first.position.index, from.index + 1);
    let mut last = first;
    while last.payload != "after the purge" {
        last = next(&mut resumed).await;
    }
}

/// The log still has these commands, but the information which of them were applied was lost with
/// the state machine.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_whose_machine_was_filled_from_a_snapshot_does_not_tell_what_was_before() {
    let cluster = Cluster::formed(|config| {
        steady(config);
        config.snapshot_after_entries = 50;
    })
    .await;
    let follower = cluster.follower().await;
    let commands = cluster.propose_many(follower, "before", 60).await;
    cluster.agree_on(&commands).await;
    let node = cluster.node(follower);
    until("a snapshot", async || metric(&node, "raft_snapshot_index") > 0).await;
    assert_eq!(metric(&node, "raft_purged_index"), 0);
    cluster.halt(follower).await;
    cluster.kept(follower).with(|held| *held = <_>::default());
    cluster.start(follower).await;
    let mut all = cluster.node(follower).subscribe(Some(Position::default()));
    let refused = all.next().await.unwrap_err();
    let SubscriptionError::Purged { resume_from } = refused else { panic!("{refused}") };
    assert!(resume_from.index > 0);
    cluster.propose(follower, "after").await;
    let mut resumed = cluster.node(follower).subscribe(Some(resume_from));
    while next(&mut resumed).await.payload != "after" {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_subscriber_of_a_member_that_gets_a_snapshot_does_not_leap_silently() {
    let cluster = Cluster::formed_on_tcp(eager_and_steady).await;
    let behind = cluster.follower().await;
    let mut subscription = cluster.node(behind).subscribe(None);
    let start = subscription.position();
    let leader = cluster.leader().await;
    cluster.proxy(behind).set(Mode::Cut);
    cluster.propose_rounds(leader, 6).await;
    until("a purge", async || {
        metric(&cluster.node(leader), "raft_purged_index") > start.index + 20
    })
    .await;
    cluster.proxy(behind).set(Mode::Pass);
    until("a snapshot", async || cluster.kept(behind).with(|held| held.restores) > 0).await;
    let outcome = loop {
        match timeout(TIMEOUT, subscription.next()).await.unwrap() {
            Ok(change) => assert!(change.unwrap().position.index < start.index + 20),
            Err(error) => break error,
        }
    };
    assert!(matches!(outcome, SubscriptionError::Purged { .. }), "{outcome}");
}
