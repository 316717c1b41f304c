//! A state machine whose commands cost a chosen time and size, and the ways to offer them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use raft_core::testing::TypedCluster;
use raft_core::{Context, ReadLevel, StateMachine};
use raft_core_client::request::KeyedRequest;
use raft_core_client::{Client, ClientConfig, Command, CommandError, Packer, ProposeError, codec};
use raft_core_net::discovery::Discovery;
use raft_core_wire::rpc::propose::{Propose, propose, propose_batch};
use raft_core_wire::rpc::session::{open_session, propose_once, try_propose_once};
use serde::{Deserialize, Serialize};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

use crate::real_member::TIMEOUT;

/// The numbers of all operations that were applied.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Numbers(Vec<u64>);

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Operation {
    number: u64,
    sleeps: Duration,
    padding: String,
}

impl StateMachine for Numbers {
    type Command = Vec<Operation>;
    type Reply = Vec<u64>;

    fn apply(&mut self, operations: Vec<Operation>, _: &Context) -> Vec<u64> {
        std::thread::sleep(operations.iter().map(|operation| operation.sleeps).sum());
        let numbers = Vec::from_iter(operations.iter().map(|operation| operation.number));
        self.0.extend(&numbers);
        numbers
    }
}

/// What each operation costs.
#[derive(Clone, Copy, Default)]
pub(super) struct Cost {
    pub(super) sleeps: Duration,
    pub(super) bytes: usize,
}

impl Cost {
    fn operation(self) -> Operation {
        static NUMBERS: AtomicU64 = AtomicU64::new(0);
        let number = NUMBERS.fetch_add(1, Ordering::Relaxed);
        Operation { number, sleeps: self.sleeps, padding: "x".repeat(self.bytes) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Plain,
    Batch,
    Key,
    /// With a key, and without another attempt after a refusal, as in the host.
    KeyTriedOnce,
    Session,
    Pack,
}

/// The number of an operation, and what its caller was told.
pub(super) type Told = (u64, Result<(), CommandError>);

type Call = dyn Fn(Operation) -> BoxFuture<'static, Result<(), CommandError>> + Send + Sync;

/// Makes calls of one kind, with one timeout.
pub(super) struct Caller(Box<Call>);

impl Caller {
    pub(super) async fn new<P: Propose>(way: &P, kind: Kind, timeout: Duration) -> Caller {
        let session = open_session(way, TIMEOUT).await.unwrap();
        let of_packs = session.clone();
        let packer = Packer::<Operation, u64>::new(10, timeout, move |pack: Arc<Vec<_>>, left| {
            let session = of_packs.clone();
            async move { Ok(session.propose(encode(&pack), left).await?.answer()?) }
        });

        let way = way.clone();
        Caller(Box::new(move |operation| {
            let (way, session, packer) = (way.clone(), session.clone(), packer.clone());
            Box::pin(async move {
                let key = KeyedRequest::new(&operation.number.to_string(), "");
                let command = encode(std::slice::from_ref(&operation));
                let applied = match kind {
                    Kind::Plain => propose(&way, command, timeout).await,
                    Kind::Batch => propose_batch(&way, [command], timeout).await.remove(0),
                    Kind::Key => propose_once(&way, key, command, timeout).await,
                    Kind::KeyTriedOnce => try_propose_once(&way, key, command, timeout).await,
                    Kind::Session => session.propose(command, timeout).await,
                    Kind::Pack => return packer.propose(operation).await.map(drop),
                };
                assert_eq!(applied?.answer::<Vec<u64>>()?.value, [operation.number]);
                Ok(())
            })
        }))
    }

    pub(super) fn call(&self, cost: Cost) -> JoinHandle<Told> {
        let operation = cost.operation();
        let (number, outcome) = (operation.number, self.0(operation));
        tokio::spawn(async move { (number, outcome.await) })
    }

    pub(super) fn burst(&self, calls: usize, cost: Cost) -> Vec<JoinHandle<Told>> {
        (0..calls).map(|_| self.call(cost)).collect()
    }

    /// Calls at a fixed rate, whatever becomes of the earlier calls.
    pub(super) async fn offer(&self, rate: u32, seconds: u32, cost: Cost) -> Vec<JoinHandle<Told>> {
        let began = Instant::now();
        let mut calls = Vec::new();
        for nth in 0..rate * seconds {
            sleep_until(began + Duration::from_secs(1) * nth / rate).await;
            calls.push(self.call(cost));
        }
        calls
    }
}

fn encode(operations: &[Operation]) -> Command {
    Command::new(codec::encode(operations).unwrap())
}

/// The numbers of operations, by what their callers were told.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) acknowledged: Vec<u64>,
    pub(super) overloaded: Vec<u64>,
    pub(super) unknown: Vec<u64>,
    /// Certain failures other than `Overloaded`.
    pub(super) failed: Vec<u64>,
}

impl Tally {
    pub(super) async fn of(calls: Vec<JoinHandle<Told>>) -> Tally {
        let mut tally = Tally::default();
        for (number, told) in join_all(calls).await.into_iter().map(Result::unwrap) {
            match told {
                Ok(()) => tally.acknowledged.push(number),
                Err(error) if error.may_have_happened() => tally.unknown.push(number),
                Err(CommandError::Propose(ProposeError::Overloaded)) => {
                    tally.overloaded.push(number);
                }
                Err(_) => tally.failed.push(number),
            }
        }
        tally
    }

    /// Returns how many were acknowledged, overloaded, unknown and failed.
    pub(super) fn counts(&self) -> [usize; 4] {
        [&self.acknowledged, &self.overloaded, &self.unknown, &self.failed].map(Vec::len)
    }

    /// Asserts that no operation was applied twice, and that no caller was told an untruth.
    pub(super) async fn assert_true(&self, cluster: &TypedCluster<Numbers>, member: u64) {
        let member = cluster.member(member);
        member.node().wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
        let all = member.read_local(|numbers| numbers.0.clone()).await.unwrap().value;
        let applied = BTreeSet::from_iter(all.iter());
        assert_eq!(applied.len(), all.len(), "an operation was applied twice");
        assert!(self.acknowledged.iter().all(|number| applied.contains(number)));
        assert!(!self.overloaded.iter().chain(&self.failed).any(|number| applied.contains(number)));
    }
}

/// Connects a remote client from the host `client`.
pub(super) async fn client(cluster: &TypedCluster<Numbers>) -> Client {
    let discovery = Discovery::fixed(cluster.members().iter().map(|it| it.address.clone()));
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    let host = cluster.network().host("client");
    Client::connect_simulated(config, move |to| host.connect(to), TIMEOUT).await.unwrap()
}
