//! Proposals that wait for their round, and commit notices that wait for entries. The tests run in
//! virtual time.

use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::poll;
use raft_core::error::ProposeError;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::membership::NodeId;
use raft_core::testing::{Cluster, LogKind, TypedCluster};
use raft_core::{Context, Node, Position, ReadLevel, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use super::ledger::Ledgers;
use crate::cluster::harness::metric;

const TIMEOUT: Duration = Duration::from_secs(60);

struct Three {
    cluster: Cluster,
    ledgers: Ledgers,
    leader_id: NodeId,
    leader: Node,
    follower_id: NodeId,
}

async fn three() -> Three {
    simulate_on_this_thread();
    let ledgers = Ledgers::default();
    let stored = ledgers.clone();
    let cluster = Cluster::of(3).log(LogKind::Simulated).start(move |id, _| stored.open(id)).await;
    let leader_id = cluster.leader().await;
    let leader = cluster.node(leader_id);
    // The cluster's own first entries are done by then, so that no round has waited in vain.
    sleep(Duration::from_secs(10)).await;
    leader.propose(Bytes::from("first"), TIMEOUT).await.unwrap();
    sleep(Duration::from_secs(10)).await;
    Three { cluster, ledgers, leader_id, leader, follower_id: leader_id % 3 + 1 }
}

/// Lets other tasks run, while the clock stands still.
async fn let_others_run() {
    for _ in 0..20 {
        yield_now().await;
    }
}

/// Starts a round that lasts for some time, so that the next proposals are queued.
async fn begin_slow_round(three: &Three) {
    three.cluster.delay(Duration::from_millis(5)..=Duration::from_millis(5));
    assert!(poll!(pin!(three.leader.propose(Bytes::from("slow"), TIMEOUT))).is_pending());
    let_others_run().await;
}

#[tokio::test(start_paused = true)]
async fn callers_who_arrive_during_a_round_share_one_append_and_keep_their_order() {
    let three = three().await;
    begin_slow_round(&three).await;
    let appends = metric(&three.leader, "raft_wal_appends_total");

    let mut calls = Vec::new();
    for number in 0..64 {
        let mut call = Box::pin(three.leader.propose(Bytes::from(number.to_string()), TIMEOUT));
        assert!(poll!(&mut call).is_pending());
        calls.push(call);
        let_others_run().await;
    }

    let applied = join_all(calls).await.into_iter().map(|it| it.unwrap().position.index);
    let indexes = Vec::from_iter(applied);
    assert_eq!(indexes, Vec::from_iter(indexes[0]..indexes[0] + 64));
    assert_eq!(metric(&three.leader, "raft_wal_appends_total"), appends + 1);
}

#[tokio::test(start_paused = true)]
async fn each_command_of_a_round_is_held_to_its_own_term() {
    let three = three().await;
    let leader = &three.leader;
    let term = leader.status().term;
    begin_slow_round(&three).await;

    let (current, stale, free) = tokio::join!(
        leader.internal().propose_in_term(term, Bytes::from("current"), TIMEOUT),
        leader.internal().propose_in_term(term - 1, Bytes::from("stale"), TIMEOUT),
        leader.propose(Bytes::from("free"), TIMEOUT),
    );
    assert!(matches!(stale, Err(ProposeError::NotLeader { .. })), "{stale:?}");
    assert_eq!(current.unwrap().position.index + 1, free.unwrap().position.index);
    assert!(!three.ledgers.holds(three.leader_id, "stale"));
}

#[tokio::test(start_paused = true)]
async fn a_queued_command_is_not_proposed_when_its_node_halts_and_its_caller_learns_that() {
    let three = three().await;
    begin_slow_round(&three).await;
    let mut queued = pin!(three.leader.propose(Bytes::from("queued"), TIMEOUT));
    assert!(poll!(&mut queued).is_pending());
    let_others_run().await;

    three.cluster.crash(three.leader_id).await;
    let outcome = queued.await;
    assert!(matches!(outcome, Err(ProposeError::Stopped { proposed: false, .. })), "{outcome:?}");

    three.cluster.start(three.leader_id).await;
    three.cluster.agree().await;
    assert!(!three.ledgers.holds(three.leader_id, "queued"));
}

#[tokio::test(start_paused = true)]
async fn a_queued_command_goes_to_the_next_leader_unless_it_names_a_term() {
    let three = three().await;
    let leader = &three.leader;
    begin_slow_round(&three).await;

    let (free, fenced, transferred) = tokio::join!(
        leader.propose(Bytes::from("free"), TIMEOUT),
        leader.internal().propose_in_term(leader.status().term, Bytes::from("fenced"), TIMEOUT),
        leader.transfer_leadership(Some(three.follower_id)),
    );
    transferred.unwrap();
    assert!(matches!(fenced, Err(ProposeError::NotLeader { .. })), "{fenced:?}");

    three.cluster.applied(three.follower_id, free.unwrap().position).await;
    let commands = three.ledgers.commands(three.follower_id).into_iter().map(|(_, it)| it);
    assert_eq!(Vec::from_iter(commands), ["first", "slow", "free"]);
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, amount: u8, _: &Context) {
        self.0 += u64::from(amount);
    }
}

/// The delay of a commit notice for a member with readers, including the timer's rounding.
const PROMPTLY: Duration = Duration::from_millis(2);

/// Starts three typed members on which nobody has read yet, and returns the leader's id too.
async fn unread() -> (TypedCluster<Sum>, NodeId) {
    simulate_on_this_thread();
    let cluster = Cluster::of(3).log(LogKind::Simulated).start_typed().await;
    let leader = cluster.leader().await;
    sleep(Duration::from_secs(10)).await;
    (cluster, leader)
}

/// Writes a few commands 4 ms apart, and returns the position of the last.
async fn spaced_writes(leader: &Node) -> Position {
    let command = Bytes::from(raft_core::command::codec::encode(&1_u8).unwrap());
    let mut last = Position::default();
    for _ in 0..5 {
        sleep(Duration::from_millis(4)).await;
        last = leader.propose(command.clone(), TIMEOUT).await.unwrap().position;
    }
    last
}

/// Returns the members that do not apply the last of such commands promptly.
async fn late_members(cluster: &Cluster, leader: NodeId) -> BTreeSet<NodeId> {
    let applied = |id| cluster.node(id).status().applied;
    let mut late = BTreeSet::new();

    // A heartbeat may carry the news by chance, but not each time.
    for _ in 0..5 {
        let last = spaced_writes(&cluster.node(leader)).await;
        sleep(PROMPTLY + Duration::from_millis(1)).await;
        late.extend((1..=3).filter(|id| applied(*id) < last));
        sleep(Duration::from_millis(10)).await;
        assert_eq!([1, 2, 3].map(applied), [last; 3]);
    }
    late
}

#[tokio::test(start_paused = true)]
async fn only_a_follower_without_readers_waits_for_the_next_entries_to_learn_of_a_commit() {
    let (cluster, leader) = unread().await;
    let followed = leader % 3 + 1;
    let _feed = cluster.node(followed).subscribe(None);
    assert_eq!(late_members(&cluster, leader).await, [followed % 3 + 1].into());
}

#[tokio::test(start_paused = true)]
async fn a_store_whose_readers_the_engine_cannot_see_learns_of_each_commit_promptly() {
    let three = three().await;
    assert_eq!(late_members(&three.cluster, three.leader_id).await, [].into());
}

#[tokio::test(start_paused = true)]
async fn even_the_first_reader_of_a_follower_does_not_wait_for_the_next_entries() {
    for level in [ReadLevel::AtLeast, |_| ReadLevel::Linearizable] {
        let (cluster, leader) = unread().await;
        let follower = cluster.node(leader % 3 + 1);
        let last = spaced_writes(&cluster.node(leader)).await;
        let_others_run().await;

        let began = Instant::now();
        assert_eq!(follower.wait_for_read(level(last), TIMEOUT).await.unwrap(), last);
        assert!(began.elapsed() <= PROMPTLY, "{:?}", began.elapsed());
    }
}
