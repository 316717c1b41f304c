//! Commands and readers that hold a typed state for long.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use raft_core::error::ReadError;
use raft_core::testing::{Cluster, LogKind, TypedCluster};
use raft_core::{Context, ReadLevel, StateMachine, TypedNode};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use super::harness::{TIMEOUT, metric};

/// Number of members that are applying a 0. They go on when it is reset.
static HELD: AtomicUsize = AtomicUsize::new(0);

#[derive(Clone, Default, Serialize, Deserialize)]
struct Sum<const INLINE: bool>(u64);

impl<const INLINE: bool> StateMachine for Sum<INLINE> {
    type Command = u64;
    type Reply = u64;

    const APPLIES_INLINE: bool = INLINE;

    fn apply(&mut self, amount: u64, _: &Context) -> u64 {
        if amount == 0 {
            HELD.fetch_add(1, Ordering::SeqCst);
            let began = Instant::now();
            while HELD.load(Ordering::SeqCst) > 0 {
                assert!(began.elapsed() < TIMEOUT, "the runtime stands still");
                std::thread::sleep(Duration::from_millis(5));
            }
        }
        self.0 += amount;
        self.0
    }
}

async fn three<const INLINE: bool>() -> TypedCluster<Sum<INLINE>> {
    Cluster::of(3).log(LogKind::Memory).start_typed().await
}

/// Starts a long read, which lasts until the result is dropped.
async fn hold<M: StateMachine>(member: TypedNode<M>) -> mpsc::Sender<()> {
    let ((release, released), (begin, began)) = (mpsc::channel(), oneshot::channel());
    let look = move |_: &M| (begin.send(()), released.recv());
    tokio::spawn(async move { member.read_long(ReadLevel::Linearizable, TIMEOUT, look).await });
    began.await.unwrap();
    release
}

#[tokio::test]
async fn readers_that_wait_for_a_slow_command_stop_no_heartbeat() {
    let cluster = three::<false>().await;
    let leader = cluster.member(cluster.leader().await);
    let propose = |amount| {
        let leader = leader.clone();
        tokio::spawn(async move { leader.propose(&amount, TIMEOUT).await.unwrap() })
    };
    let slow = propose(0);
    cluster.wait("the slow command", || HELD.load(Ordering::SeqCst) == 3).await;
    let readers = [(); 8].map(|()| {
        let leader = leader.clone();
        tokio::spawn(async move { leader.read_local(|sum| sum.0).await.unwrap() })
    });
    cluster.wait("its commit", || leader.status().committed > leader.node().applied()).await;
    let before = leader.status();
    let next = propose(5);
    cluster.wait("another commit", || leader.status().committed > before.committed).await;
    assert!(readers.iter().all(|reader| !reader.is_finished()));
    HELD.store(0, Ordering::SeqCst);
    let (slow, next) = (slow.await.unwrap(), next.await.unwrap());
    for reader in readers {
        let read = reader.await.unwrap();
        assert!(read.position >= slow.position);
        assert_eq!(read.value, if read.position < next.position { 0 } else { 5 });
    }
    assert_eq!(leader.status().term, before.term);
}

#[tokio::test]
async fn a_long_read_holds_up_neither_commits_nor_short_reads() {
    commits_beside_a_long_read(20).await;
}

#[tokio::test]
#[ignore = "needs a quarter of a minute of processor time"]
async fn followers_that_apply_nothing_keep_their_leader_through_thousands_of_commits() {
    // More than openraft reads ahead and queues by default.
    commits_beside_a_long_read(2200).await;
}

async fn commits_beside_a_long_read(commits: u64) {
    let plan = Cluster::of(2).log(LogKind::Memory);
    let plan = plan.configure(|_, config| config.max_pending_proposals = 16);
    let cluster = plan.start_typed::<Sum<true>>().await;
    let id = cluster.leader().await;
    let (leader, follower) = (cluster.member(id), cluster.member(3 - id));
    let (held, term) = (hold(follower.clone()).await, leader.status().term);
    for _ in 0..commits {
        leader.propose(&1, TIMEOUT).await.unwrap();
    }
    assert_eq!(follower.read_local(|sum| sum.0).await.unwrap().value, 0);
    drop(held);
    assert_eq!(cluster.agree_on_state(|sum| sum.0).await, commits);
    assert_eq!(leader.status().term, term);
}

#[tokio::test]
async fn a_leader_whose_state_machine_alone_hangs_hands_over() {
    let cluster = three::<true>().await;
    let id = cluster.leader().await;
    let (held, stuck) = (hold(cluster.member(id)).await, cluster.member(id));
    tokio::spawn(async move { stuck.propose(&2, TIMEOUT).await });
    let others: Vec<u64> = (1..=3).filter(|other| *other != id).collect();
    let next = cluster.member(cluster.leader_of(&others).await);
    assert_eq!(next.propose(&3, TIMEOUT).await.unwrap().value, 5);
    drop(held);
    assert_eq!(cluster.agree_on_state(|sum| sum.0).await, 5);
}

#[tokio::test]
async fn long_reads_take_turns_and_a_panic_reaches_only_its_caller() {
    let cluster = Cluster::of(1).start_typed::<Sum<true>>().await;
    let (member, level) = (cluster.member(1), ReadLevel::Linearizable);
    let written = member.propose(&4, TIMEOUT).await.unwrap();
    let held = hold(member.clone()).await;
    let late = member.read_long(level, Duration::from_millis(50), |_| ()).await;
    assert!(matches!(late, Err(ReadError::Timeout)), "{late:?}");
    drop(held);
    let reader = member.clone();
    let panics = async move { reader.read_long(level, TIMEOUT, |sum| assert_eq!(sum.0, 0)).await };
    assert!(tokio::spawn(panics).await.unwrap_err().is_panic());
    let read = member.read_long(level, TIMEOUT, |sum| sum.0).await.unwrap();
    assert!(read.value == 4 && read.position >= written.position, "{read:?}");
    member.shutdown().await.unwrap();
    assert!(matches!(member.read_long(level, TIMEOUT, |_| ()).await, Err(ReadError::Stopped(_))));
}

/// Counts commands that take some milliseconds each.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Costly(u64);

impl StateMachine for Costly {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, millis: u64, _: &Context) -> u64 {
        std::thread::sleep(Duration::from_millis(millis));
        self.0 += 1;
        self.0
    }
}

#[tokio::test]
async fn the_replay_at_a_start_takes_costly_commands_a_few_at_a_time() {
    let cluster = Cluster::of(1).start_typed::<Costly>().await;
    for outcome in cluster.member(1).propose_batch(&[5; 300], TIMEOUT).await {
        outcome.unwrap();
    }
    cluster.crash(1).await;
    cluster.start(1).await;

    assert_eq!(cluster.agree_on_state(|costly| costly.0).await, 300);
    let batches = metric(&cluster.node(1), "raft_apply_batch_entries_count");
    assert!(batches >= 20, "{batches} batches");
}
