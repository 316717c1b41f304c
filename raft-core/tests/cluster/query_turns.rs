//! Queries of a node's own callers, which share their turns on the state machine's thread.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use raft_core::command::codec;
use raft_core::query::{Queries, QueryError};
use raft_core::{Context, Node, ReadLevel, StateMachine, TypedNode};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::sync::oneshot;

use super::harness::TIMEOUT;

/// Number of answers to [`Query::Counted`].
static COUNTED: AtomicU64 = AtomicU64::new(0);

#[derive(Clone, Default, Serialize, Deserialize)]
struct Sum(u64);

#[derive(Serialize, Deserialize)]
enum Query {
    Plus(u64),
    /// Takes longer than a turn.
    Slow,
    Counted,
    Panic,
}

impl StateMachine for Sum {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, amount: u64, _: &Context) -> u64 {
        self.0 += amount;
        self.0
    }
}

impl Queries for Sum {
    type Query = Query;
    type Found = u64;

    fn query(&self, query: Query) -> u64 {
        match query {
            Query::Plus(more) => return self.0 + more,
            Query::Slow => std::thread::sleep(Duration::from_millis(20)),
            Query::Counted => drop(COUNTED.fetch_add(1, Ordering::SeqCst)),
            Query::Panic => panic!("on request"),
        }
        self.0
    }
}

async fn start() -> (TypedNode<Sum>, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let socket = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let builder = Node::builder(1).member(1, socket.local_addr().unwrap().to_string());
    let builder = builder.listener(socket).allow_plaintext().data_dir(directory.path());
    let member = builder.start_with_queries::<Sum>().await.unwrap();
    member.bootstrap().await.unwrap();
    member.propose(&1, TIMEOUT).await.unwrap();
    (member, directory)
}

/// Occupies the state machine's thread until the result is dropped.
async fn hold(member: &TypedNode<Sum>) -> mpsc::Sender<()> {
    let ((release, released), (begin, began)) = (mpsc::channel(), oneshot::channel());
    let (member, look) = (member.clone(), move |_: &Sum| (begin.send(()), released.recv()));
    tokio::spawn(async move { member.read_long(ReadLevel::Linearizable, TIMEOUT, look).await });
    began.await.unwrap();
    release
}

/// Asks at a level that the state has reached, so that the first poll queues the query.
async fn ask(member: &TypedNode<Sum>, query: Query) -> Result<u64, QueryError> {
    let level = ReadLevel::AtLeast(Default::default());
    ask_at(member, query, level).await
}

async fn ask_at(member: &TypedNode<Sum>, query: Query, at: ReadLevel) -> Result<u64, QueryError> {
    let answer = member.node().query(codec::encode(&query).unwrap(), at, TIMEOUT).await?;
    Ok(codec::decode(&answer.value).unwrap())
}

/// Polls a query once, which makes it wait.
fn begin<F: Future>(query: F) -> std::pin::Pin<Box<F>> {
    let mut query = Box::pin(query);
    assert!(tokio::task::unconstrained(&mut query).now_or_never().is_none());
    query
}

fn turns(member: &TypedNode<Sum>) -> u64 {
    let page = member.node().metrics();
    let count = page.lines().find_map(|it| it.strip_prefix("raft_query_turn_seconds_count "));
    count.unwrap().parse().unwrap()
}

#[tokio::test]
async fn waiting_queries_share_turns_and_each_gets_its_own_answer() {
    let (member, _directory) = start().await;
    let held = hold(&member).await;
    let failing = begin(ask(&member, Query::Panic));
    let waiting = Vec::from_iter((0..256).map(|more| begin(ask(&member, Query::Plus(more)))));
    drop(held);

    let (failed, answers) = tokio::join!(failing, join_all(waiting));
    assert!(matches!(failed, Err(QueryError::Failed(_))), "{failed:?}");
    assert!(answers.into_iter().map(Result::unwrap).eq(1..=256));
    assert!(turns(&member) <= 128, "257 queries took {} turns", turns(&member));
}

#[tokio::test]
async fn a_caller_that_gives_up_takes_only_its_own_query_away() {
    let (member, _directory) = start().await;
    let held = hold(&member).await;
    let with_the_turn = begin(ask(&member, Query::Plus(1)));
    let next = begin(ask(&member, Query::Counted));
    let last = begin(ask(&member, Query::Plus(2)));
    drop((with_the_turn, next));
    drop(held);

    assert_eq!(last.await.unwrap(), 3);
    assert_eq!(COUNTED.load(Ordering::SeqCst), 0);
}

#[tokio::test]
async fn a_command_does_not_wait_for_all_slow_queries() {
    let (member, _directory) = start().await;
    let held = hold(&member).await;
    // They would take over a minute.
    let waiting = Vec::from_iter((0..4000).map(|_| begin(ask(&member, Query::Slow))));
    drop(held);

    let written = tokio::select! {
        written = member.propose(&1, TIMEOUT) => written.unwrap(),
        _ = join_all(waiting) => panic!("all queries came first"),
    };
    assert_eq!(written.value, 2);
    assert!(turns(&member) < 2000, "the command came after {} queries", turns(&member));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_query_in_a_shared_turn_sees_every_acknowledged_command() {
    let (member, _directory) = start().await;
    let callers = (0..32).map(|_| {
        let member = member.clone();
        tokio::spawn(async move {
            for _ in 0..20 {
                let written = member.propose(&1, TIMEOUT).await.unwrap().value;
                let read = ask_at(&member, Query::Plus(0), ReadLevel::Linearizable).await.unwrap();
                assert!(read >= written, "{read} was read after {written} was acknowledged");
            }
        })
    });
    join_all(callers).await.into_iter().for_each(Result::unwrap);
}

#[tokio::test]
async fn waiting_queries_end_when_the_node_stops() {
    let (member, _directory) = start().await;
    let held = hold(&member).await;
    let waiting = Vec::from_iter((0..8).map(|_| begin(ask(&member, Query::Slow))));
    drop(held);
    member.node().halt().await;

    let last = join_all(waiting).await.pop().unwrap();
    assert!(matches!(&last, Err(QueryError::Unavailable(why)) if why.contains("stopped")));
}
