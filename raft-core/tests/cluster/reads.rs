use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::poll;
use raft_core::error::ReadError;
use raft_core::membership::NodeId;
use raft_core::{Position, ReadLevel};
use telegraph_test_support::until;
use tokio::time::{Instant, timeout};

use super::harness::{Cluster, TIMEOUT, metric, steady};
use super::proxy::Mode;

/// A maximum age that no test reaches.
const ANY_AGE: ReadLevel = ReadLevel::Stale { max_age: Duration::from_secs(3600) };

/// Time for which a forbidden event must not occur.
const A_WHILE: Duration = Duration::from_millis(300);

fn rounds(cluster: &Cluster, id: NodeId) -> u64 {
    metric(&cluster.node(id), "raft_read_rounds_total")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_readers_share_few_rounds_on_the_leader_and_on_followers() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    let written = cluster.propose(leader, "seen by all").await.position;
    let before = [1, 2, 3].map(|id| rounds(&cluster, id));
    let readers = (0..3000).map(|number| {
        let node = cluster.node(number % 3 + 1).clone();
        tokio::spawn(async move { node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await })
    });
    for read in join_all(readers).await {
        assert!(read.unwrap().unwrap() >= written);
    }
    for (id, before) in (1..).zip(before) {
        let rounds = rounds(&cluster, id) - before;
        assert!((1..=100).contains(&rounds), "node {id} took {rounds} rounds for its readers");
        assert!(cluster.kept(id).contains("seen by all"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_at_least_as_new_as_a_reply_waits_until_its_entry_is_there() {
    let cluster = Cluster::formed_on_tcp(steady).await;
    let (leader, behind) = (cluster.leader().await, cluster.follower().await);
    cluster.proxy(behind).set(Mode::Cut);
    let written = cluster.propose(leader, "written").await.position;
    let level = ReadLevel::AtLeast(written);
    assert!(cluster.node(leader).wait_for_read(level, Duration::ZERO).await.unwrap() >= written);
    let early = cluster.node(behind).wait_for_read(level, A_WHILE).await;
    assert!(matches!(early, Err(ReadError::Timeout)), "{early:?}");
    let waiting = tokio::spawn({
        let node = cluster.node(behind).clone();
        async move { node.wait_for_read(level, TIMEOUT).await }
    });
    cluster.proxy(behind).set(Mode::Pass);
    assert!(waiting.await.unwrap().unwrap() >= written);
    assert!(cluster.kept(behind).contains("written"));
    // A read of entries that are already applied needs no other member.
    let any = ReadLevel::AtLeast(Position::default());
    assert!(cluster.node(behind).wait_for_read(any, Duration::ZERO).await.unwrap() >= written);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stale_read_needs_no_leader_while_its_bound_holds_and_fails_when_it_does_not() {
    let cluster = Cluster::formed(|_| {}).await;
    let reader = cluster.follower().await;
    let written = cluster.propose(reader, "written").await.position;
    cluster.node(reader).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    for id in (1..=3).filter(|id| *id != reader) {
        cluster.halt(id).await;
    }
    assert!(cluster.node(reader).wait_for_read(ANY_AGE, Duration::ZERO).await.unwrap() >= written);
    let strict = ReadLevel::Stale { max_age: Duration::from_millis(10) };
    // Reads succeed until the state is older than the limit.
    let refusal = async {
        loop {
            if let Err(refused) = cluster.node(reader).wait_for_read(strict, A_WHILE).await {
                return refused;
            }
            tokio::task::yield_now().await;
        }
    };
    match timeout(TIMEOUT, refusal).await {
        Ok(ReadError::TooOld { age: Some(age) }) => assert!(age >= A_WHILE, "{age:?}"),
        other => panic!("{other:?}"),
    }
    // A node that has had no contact with others since its start does not know the age of its
    // state.
    cluster.halt(reader).await;
    cluster.start(reader).await;
    let refused = cluster.node(reader).wait_for_read(ANY_AGE, A_WHILE).await;
    assert!(matches!(refused, Err(ReadError::TooOld { age: None })), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_hears_of_its_leader_but_lacks_entries_does_not_call_its_state_new() {
    let cluster = Cluster::formed_on_tcp(steady).await;
    let (leader, behind) = (cluster.leader().await, cluster.follower().await);
    cluster.node(behind).wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    // The member can send requests but receives nothing from the leader.
    cluster.proxy(behind).set(Mode::Cut);
    cluster.propose(leader, "missed").await;
    let young = ReadLevel::Stale { max_age: Duration::from_millis(1) };
    let refused = cluster.node(behind).wait_for_read(young, A_WHILE).await;
    let Err(error @ ReadError::TooOld { age: Some(age) }) = refused else { panic!("{refused:?}") };
    assert!(error.to_string().contains(&format!("{} ms ago", age.as_millis())), "{error}");
    cluster.proxy(behind).set(Mode::Pass);
    cluster.node(behind).wait_for_read(young, TIMEOUT).await.unwrap();
    assert!(cluster.kept(behind).contains("missed"));
}

#[tokio::test(start_paused = true)]
async fn stale_reads_share_confirmations_and_renew_them_ahead_of_time() {
    let cluster = Cluster::simulated(steady).await;
    let reader = cluster.follower().await;
    let max_age = Duration::from_secs(2);
    let level = ReadLevel::Stale { max_age };
    cluster.node(reader).wait_for_read(level, TIMEOUT).await.unwrap();
    let (before, began) = (rounds(&cluster, reader), Instant::now());
    for _ in 0..2000 {
        cluster.node(reader).wait_for_read(level, TIMEOUT).await.unwrap();
    }
    until("a renewal while readers come", async || {
        let node = cluster.node(reader).clone();
        tokio::spawn(async move { node.wait_for_read(level, TIMEOUT).await });
        rounds(&cluster, reader) > before
    })
    .await;
    // A confirmation is due after half of the maximum age; failed ones are repeated.
    let due = began.elapsed().as_millis() / (max_age / 2).as_millis();
    let rounds = rounds(&cluster, reader) - before;
    assert!(u128::from(rounds) < 2 * due + 20, "{rounds} rounds where {due} were due");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_under_way_ends_with_its_node() {
    let cluster = Cluster::formed(|_| {}).await;
    let reader = cluster.follower().await;
    let level = ReadLevel::AtLeast(Position { term: 99, index: 9999 });
    let node = cluster.node(reader).clone();
    let waiting = tokio::spawn(async move { node.wait_for_read(level, TIMEOUT * 10).await });
    cluster.halt(reader).await;
    let ended = timeout(TIMEOUT, waiting).await.unwrap().unwrap();
    assert!(matches!(ended, Err(ReadError::Stopped(_))), "{ended:?}");
}

/// Each reader gives up some of its reads after a few polls, as the first of its round or a later
/// one. The callers' runtime is not that of the nodes.
#[tokio::test]
async fn reads_are_linearizable_beside_callers_that_are_dropped_while_they_gather() {
    let cluster = Cluster::formed(steady).await;
    let leader = cluster.leader().await;
    // The latest position that a finished write or read has returned.
    let seen = Cell::new(Position::default());
    let is_writing = Cell::new(true);

    let writer = async {
        for number in 0..100 {
            let written = cluster.propose(leader, &format!("write {number}")).await.position;
            seen.set(seen.get().max(written));
        }
        is_writing.set(false);
    };
    let reader = async |number: u64| {
        let node = cluster.node(number % 3 + 1);
        for turn in (number..).take_while(|_| is_writing.get()) {
            let mut dropped = Box::pin(node.wait_for_read(ReadLevel::Linearizable, TIMEOUT));
            for _ in 0..turn % 4 {
                if poll!(&mut dropped).is_ready() {
                    break;
                }
                tokio::task::yield_now().await;
            }
            drop(dropped);

            let before = seen.get();
            let read = node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
            assert!(read >= before, "a read at {read:?} began after {before:?} was returned");
            seen.set(seen.get().max(read));
        }
    };
    tokio::join!(writer, join_all((0..24).map(reader)));
}
