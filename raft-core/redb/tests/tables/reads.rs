//! Local reads and remote queries.

use std::net::TcpListener;
use std::sync::{Arc, Barrier};
use std::time::Duration;

use raft_core::error::ReadError;
use raft_core::{Context, Node, ReadLevel};
use raft_core_client::discovery::Discovery;
use raft_core_client::query::QueryClient;
use raft_core_client::{Client, ClientConfig};
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Store, Table, TableReadError};
use tokio::task::{JoinSet, spawn_blocking};

use super::bank::{Bank, payment};
use super::member::{TIMEOUT, alone, assert_names, start};

#[tokio::test]
async fn slow_readers_see_one_position_and_hold_up_only_further_readers() {
    let directory = tempfile::tempdir().unwrap();
    let node = start::<Bank>(directory.path()).await;
    let first = node.propose(&payment(1), TIMEOUT).await.unwrap();
    let (barrier, mut readers) = (Arc::new(Barrier::new(33)), JoinSet::new());
    let meet = move || {
        barrier.wait();
    };
    for _ in 0..32 {
        let (node, meet) = (node.clone(), meet.clone());
        let look = move |bank: &Bank| {
            meet();
            meet();
            bank.audit()
        };
        readers.spawn(async move { node.read(TIMEOUT, look).await.unwrap() });
    }
    spawn_blocking(meet.clone()).await.unwrap();
    let second = node.propose(&payment(2), TIMEOUT).await;
    let snapshot = node.node().take_snapshot().await;
    let level = ReadLevel::AtLeast(first.position);
    let surplus = node.read_at(level, Duration::from_millis(20), Bank::audit).await;
    spawn_blocking(meet).await.unwrap();
    snapshot.unwrap();
    assert!(matches!(surplus, Err(TableReadError::Node(ReadError::Timeout))), "{surplus:?}");
    let between = first.position..second.unwrap().position;
    for seen in readers.join_all().await {
        assert!(seen.value == 1 && between.contains(&seen.position), "{seen:?}");
    }
    let seen = node.read(Duration::MAX, Bank::audit).await.unwrap();
    assert!(seen.value == 2 && seen.position >= between.end, "{seen:?}");
    node.shutdown().await.unwrap();
    let late = node.read_at(level, TIMEOUT, Bank::audit).await;
    assert!(matches!(late, Err(TableReadError::Node(ReadError::Stopped(_)))), "{late:?}");
}

#[tokio::test]
async fn queries_are_answered_once_enabled_and_a_failed_one_harms_nothing() {
    for (store, answers) in [(Store::<Bank>::new(), false), (Store::new().with_queries(), true)] {
        let directory = tempfile::tempdir().unwrap();
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap().to_string();
        let builder = Node::builder(1).data_dir(directory.path()).member(1, &address);
        let node = store.start(builder.listener(socket).allow_plaintext()).await.unwrap();
        node.bootstrap().await.unwrap();
        let discovery = Discovery::fixed([address]);
        let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
        let bank = QueryClient::<String, i64>::new(Client::connect(config, TIMEOUT).await.unwrap());
        let ask = async |it: &str| bank.query(&it.into(), ReadLevel::Linearizable, TIMEOUT).await;
        if answers {
            assert_names(ask("shop").await.unwrap_err(), "no such account");
            assert_names(ask("").await.unwrap_err(), "failed");
            let paid = node.propose(&("shop".into(), -5), TIMEOUT).await.unwrap();
            let found = ask("shop").await.unwrap();
            assert!(found.value == -5 && found.position >= paid.position, "{found:?}");
        } else {
            assert_names(ask("shop").await.unwrap_err(), "unsupported");
        }
        node.shutdown().await.unwrap();
    }
}

/// Its query meets the test when it has begun, and again before it reads.
#[derive(serde::Serialize, serde::Deserialize)]
struct Slow(Table<u8, ()>);

static MEETING: Barrier = Barrier::new(2);

impl RedbMachine for Slow {
    type Command = u8;
    type Reply = bool;

    fn apply(&mut self, key: u8, _: &Context) -> Result<bool, MachineError> {
        self.0.insert(&key, &())
    }
}

impl RedbQueries for Slow {
    type Query = ();
    type Found = u64;

    fn query(&self, (): ()) -> Result<u64, MachineError> {
        MEETING.wait();
        MEETING.wait();
        self.0.len()
    }
}

#[tokio::test]
async fn a_slow_query_holds_up_no_command_and_sees_one_position() {
    let directory = tempfile::tempdir().unwrap();
    let slow = Store::<Slow>::new().with_queries().start(alone(directory.path())).await.unwrap();
    slow.bootstrap().await.unwrap();
    let first = slow.propose(&1, TIMEOUT).await.unwrap().position;
    let (found, second) =
        tokio::join!(slow.node().query("", ReadLevel::Linearizable, TIMEOUT), async {
            spawn_blocking(|| MEETING.wait()).await.unwrap();
            let second = slow.propose(&2, TIMEOUT).await;
            spawn_blocking(|| MEETING.wait()).await.unwrap();
            second.unwrap().position
        });
    let found = found.unwrap();
    assert!(found.value[..] == [1] && (first..second).contains(&found.position), "{found:?}");
}
