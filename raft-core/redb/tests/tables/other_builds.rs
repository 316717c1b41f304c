//! Between builds, state travels as an image, and replies are compared.

use std::collections::{BTreeMap, HashMap};

use raft_core::command::codec::Json;
use raft_core::{Context, Node, StateMachine, TypedNode};
use raft_core_redb::Store;
use serde::{Deserialize, Serialize};
use telegraph_test_support::until;

use super::member::{TIMEOUT, Trio};
use super::office::{BUGGY, FIXED, InMemory, Office, SOLD, holders, sell};

async fn found<M: StateMachine>(trio: &Trio) -> TypedNode<M> {
    let leader = trio.founder().start::<M>().await.unwrap();
    leader.bootstrap().await.unwrap();
    leader
}

async fn join<M: StateMachine>(trio: &Trio, nth: usize, leader: &Node) -> TypedNode<M> {
    let node = trio.joiner(nth, leader).await.start::<M>().await.unwrap();
    node.read(TIMEOUT, |_| ()).await.unwrap();
    node
}

fn sample(node: &Node, name: &str) -> u64 {
    let page = node.metrics();
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_member_of_another_build_gets_the_acknowledged_tables() {
    for has_snapshot in [false, true] {
        let trio = Trio::new();
        let old = Store::<Office<BUGGY>>::new().start(trio.founder()).await.unwrap();
        old.bootstrap().await.unwrap();
        sell(old.node(), &SOLD).await;
        if has_snapshot {
            old.node().take_snapshot().await.unwrap();
        }

        let joiner = trio.joiner(1, old.node()).await;
        let new = Store::<Office<FIXED>>::new().start(joiner).await.unwrap();
        assert_eq!(holders(&new).await, SOLD);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn it_gets_its_snapshot_while_commands_go_on() {
    let trio = Trio::new();
    let old = found::<InMemory<BUGGY>>(&trio).await;
    sell(old.node(), &SOLD).await;

    let selling = Box::pin(async {
        loop {
            sell(old.node(), &["further"]).await;
        }
    });
    let joining = Box::pin(join::<InMemory<FIXED>>(&trio, 1, old.node()));
    let new = tokio::select! {
        new = joining => new,
        never = selling => never,
    };
    assert_eq!(new.read(TIMEOUT, |it| it.0[..4].to_vec()).await.unwrap().value, SOLD);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_equal_build_and_a_cluster_without_commands_need_no_snapshot() {
    let trio = Trio::new();
    let leader = Store::<Office<BUGGY>>::new().start(trio.founder()).await.unwrap();
    leader.bootstrap().await.unwrap();
    holders(&leader).await;
    let joiner = trio.joiner(1, leader.node()).await;
    let other = Store::<Office<FIXED>>::new().start(joiner).await.unwrap();
    holders(&other).await;

    sell(leader.node(), &["a"]).await;
    let joiner = trio.joiner(2, leader.node()).await;
    let equal = Store::<Office<BUGGY>>::new().start(joiner).await.unwrap();
    assert_eq!(holders(&equal).await, ["a"]);
    assert_eq!(leader.node().status().snapshot, None);
}

#[derive(Default, Serialize, Deserialize)]
struct Receipt {
    seat: u64,
}

#[derive(Default, Serialize, Deserialize)]
struct NotedReceipt {
    seat: u64,
    note: Option<String>,
}

/// Defines a state machine without a state. Its name keeps the audit from taking two for one build.
macro_rules! replying {
    ($name:ident, $reply:ty, $value:expr) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        struct $name;

        impl StateMachine for $name {
            type Command = String;
            type Reply = $reply;

            fn apply(&mut self, _: String, _: &Context) -> $reply {
                $value
            }
        }
    };
}

fn prices<M: FromIterator<(u8, u8)>>() -> M {
    (0..30).map(|seat| (seat, seat)).collect()
}

type Offer<R> = (u32, HashMap<u8, u8>, Json<R>);

replying!(First, Offer<Receipt>, (300, prices(), Json(Receipt::default())));
replying!(Noted, Offer<NotedReceipt>, (300, prices(), Json(NotedReceipt::default())));
replying!(Dearer, Offer<NotedReceipt>, (301, prices(), Json(NotedReceipt::default())));
replying!(
    Evolved,
    (u64, Box<BTreeMap<u8, u8>>, Json<Receipt>),
    (300, Box::new(prices()), Json(Receipt::default()))
);

/// Waits until a follower has compared the replies to all commands so far.
async fn until_compared(node: &Node) {
    node.wait_for_read(raft_core::ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    let comparisons = || sample(node, "raft_replica_comparisons_total");
    let before = comparisons();
    until("three comparisons", async || comparisons() >= before + 3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hash_maps_json_and_evolved_types_raise_no_alarm() {
    let trio = Trio::new();
    let leader = found::<First>(&trio).await;
    let noted = join::<Noted>(&trio, 1, leader.node()).await;
    let evolved = join::<Evolved>(&trio, 2, leader.node()).await;
    sell(leader.node(), &SOLD).await;
    for node in [noted.node(), evolved.node()] {
        until_compared(node).await;
        assert_eq!(sample(node, "raft_builds_differ"), 0);
        assert!(!node.task_errors().is_failing("builds"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_value_beside_json_is_reported_and_fences_nobody() {
    let trio = Trio::new();
    let leader = found::<First>(&trio).await;
    let dearer = join::<Dearer>(&trio, 1, leader.node()).await;
    let sale = sell(leader.node(), &["a"]).await[0];

    let node = dearer.node();
    until("the report", async || node.task_errors().is_failing("builds")).await;
    let report = node.task_errors().all()["builds"].clone().unwrap();
    for build in [node.internal().build_id(), leader.node().internal().build_id()] {
        assert!(report.contains(&format!("build {}", build.unwrap())), "{report}");
    }
    assert!(report.contains(&format!("up to {sale}")), "{report}");

    until_compared(node).await;
    assert_eq!(sample(node, "raft_builds_differ"), 1);
    assert!(!node.internal().is_fenced() && !node.storage_health().replica_differs);
    until("readiness", async || node.readiness().is_ready()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_that_was_missed_during_an_upgrade_is_compared_however_long_the_replay() {
    let trio = Trio::new();
    let leader = found::<InMemory<BUGGY>>(&trio).await;
    let old = join::<InMemory<BUGGY>>(&trio, 1, leader.node()).await;
    let many = vec!["a".to_owned(); 5000];
    assert!(leader.propose_batch(&many, TIMEOUT).await.iter().all(Result::is_ok));
    old.read(TIMEOUT, |_| ()).await.unwrap();
    old.shutdown().await.unwrap();

    let missed = sell(leader.node(), &[""]).await[0];
    let builder = trio.builder(1).cluster_id(leader.node().cluster_id());
    let new = builder.start::<InMemory<FIXED, 2>>().await.unwrap();
    let errors = new.node().task_errors();
    until("the report", async || errors.is_failing("builds")).await;
    let report = errors.all()["builds"].clone().unwrap();
    assert!(report.contains(&format!("up to {missed}")), "{report}");
}
