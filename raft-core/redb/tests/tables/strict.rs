//! A cluster that began without strict mode keeps its behaviour until it is switched.

use std::io::Read;
use std::path::Path;

use bytes::Bytes;
use raft_core::error::StrictModeError;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::{Context, NodeBuilder};
use raft_core_redb::{MachineError, RedbMachine, RedbNode, Store, Table};
use serde::{Deserialize, Serialize};
use telegraph_test_support::retry;

use super::member::{TIMEOUT, Trio, alone, assert_names, fresh_key, start};
use super::ordinary_types::Price;
use super::process::{child_arguments, start_child};
use super::values::{Address, Agenda, at};

/// Hides strict mode from the engine, like a member that keeps no tables.
struct Earlier<M>(Store<M>);

impl<M: RedbMachine> OnDiskStateMachine for Earlier<M> {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        self.0.records()
    }

    fn apply(
        &mut self,
        all: &[Entry],
        with: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        self.0.apply(all, with)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        self.0.snapshot()
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        self.0.restore(from, records)
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        self.0.holds_data()
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.0.reset()
    }
}

async fn earlier<M: RedbMachine>(builder: NodeBuilder, directory: &Path) -> RedbNode<M> {
    let store = Store::new().directory(directory);
    let reader = store.reader();
    let node = RedbNode::attach(builder.start_on_disk(Earlier(store)).await.unwrap(), reader);
    node.bootstrap().await.unwrap();
    node
}

#[tokio::test]
async fn all_members_switch_at_one_position_and_replay_to_the_same_state() {
    let trio = Trio::new();
    let current = async |nth| Store::<Agenda>::new().start(trio.builder(nth)).await.unwrap();
    let mut nodes = vec![current(0).await, current(1).await];
    nodes.push(earlier(trio.builder(2), &trio.directory(2)).await);
    let (first, counts) =
        (nodes[0].clone(), |it: &Agenda| it.0.iter().map(|row| Ok(row?.1)).collect());
    let add = async |time| first.propose_once(fresh_key(), &at(time), TIMEOUT).await.unwrap().value;
    assert_eq!(add("10:00:00.250").await, 0, "as text, it comes before ten");
    let early = first.node().enable_strict_mode(TIMEOUT).await;
    assert!(matches!(early, Err(StrictModeError::NoTables(3))), "{early:?}");

    nodes[2].shutdown().await.unwrap();
    nodes[2] = current(2).await;
    assert_eq!(add("10:00:00").await, 1);
    for _ in 0..2 {
        retry(&[], || first.node().enable_strict_mode(TIMEOUT)).await.unwrap();
    }
    assert_eq!(add("10:30:00").await, 3);

    // One member returns with its file, one with only its log, and one with a snapshot.
    for (nth, node) in nodes.iter_mut().enumerate() {
        node.read(TIMEOUT, counts).await.unwrap();
        if nth == 2 {
            node.node().take_snapshot().await.unwrap();
        }
        node.shutdown().await.unwrap();
        if nth > 0 {
            std::fs::remove_file(trio.directory(nth).join("tables.redb")).unwrap();
        }
        *node = current(nth).await;
        let found: Vec<usize> = node.read(TIMEOUT, counts).await.unwrap().value;
        assert_eq!((found, node.node().status().rebuilds > 0), (vec![1, 0, 3], nth > 0));
    }
}

#[derive(Serialize, Deserialize)]
struct Offers(Table<Price, ()>, Table<Price, ()>);

impl RedbMachine for Offers {
    /// Adds a price to the second table, or removes it.
    type Command = Price;
    type Reply = u64;

    fn apply(&mut self, price: Price, _: &Context) -> Result<u64, MachineError> {
        if self.1.remove(&price)?.is_none() {
            self.1.insert(&price, &())?;
        }
        self.1.len()
    }
}

async fn toggle(node: &RedbNode<Offers>, price: &str) -> u64 {
    node.propose(&Price(price.parse().unwrap()), TIMEOUT).await.unwrap().value
}

#[tokio::test]
async fn the_start_warns_and_a_switch_that_would_lose_a_row_is_refused() {
    if let Some(arguments) = child_arguments() {
        tracing_subscriber::fmt().without_time().with_ansi(false).init();
        let _node = start::<Offers>(arguments[0].as_ref()).await;
        println!("started");
        return std::future::pending().await;
    }
    let directory = tempfile::tempdir().unwrap();
    let node = earlier(alone(directory.path()), directory.path()).await;
    assert_eq!([toggle(&node, "1.5").await, toggle(&node, "1.50").await], [1, 2]);
    node.shutdown().await.unwrap();
    let mut child = start_child("would_lose_a_row", &[directory.path().to_str().unwrap()]);
    child.says("started", 1).await;
    child.kill();
    for part in ["`Node::enable_strict_mode`", "::Price"] {
        assert_names(child.said(" WARN").concat(), part);
    }

    let node = start::<Offers>(directory.path()).await;
    assert_names(node.node().enable_strict_mode(TIMEOUT).await.unwrap_err(), "Price` are equal");
    assert_eq!(toggle(&node, "1.50").await, 1);
    node.node().enable_strict_mode(TIMEOUT).await.unwrap();
    assert_eq!(toggle(&node, "1.500").await, 0);
    assert!(node.read(TIMEOUT, |offers| offers.0.is_empty()).await.unwrap().value);
}

#[derive(Serialize, Deserialize)]
struct Edges(Table<(u8, Address), ()>, Table<Price, u8>);

impl RedbMachine for Edges {
    /// Whether the command is refused at its end.
    type Command = bool;
    type Reply = ();

    fn apply(&mut self, is_refused: bool, _: &Context) -> Result<(), MachineError> {
        for (group, price) in [(1, "1.5"), (2, "1.50"), (3, "1.500")] {
            assert!(self.0.insert(&(group, Address("/".into())), &())?);
            self.1.insert(&Price(price.parse().unwrap()), &group)?;
        }
        let (Price(key), value) = self.1.first()?.unwrap();
        assert_eq!((&*key.to_string(), value), ("1.5", 3));

        let before = |group| (group, Address(String::new()));
        let groups =
            |a, b| Vec::from_iter(self.0.range(before(a)..before(b)).map(|it| it.unwrap().0.0));
        assert_eq!([groups(2, 3), groups(2, 9), groups(8, 9)], [&[2][..], &[2, 3], &[]]);
        assert!(self.0.get(&before(1))?.is_none() && !self.0.can_store(&before(1), &())?);
        if is_refused { self.0.refuse("on request") } else { Ok(()) }
    }
}

#[tokio::test]
async fn equal_keys_and_invalid_bounds_work_as_in_a_btree_map() {
    let directory = tempfile::tempdir().unwrap();
    let node = start::<Edges>(directory.path()).await;
    assert_names(node.propose(&true, TIMEOUT).await.unwrap_err(), "changed nothing");
    node.propose(&false, TIMEOUT).await.unwrap();
}
