//! A cluster that began without strict mode keeps its behaviour until its leader switches it.

use std::io::Read;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use raft_core::error::StrictModeError;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::{Context, Node, NodeBuilder, Position};
use raft_core_redb::{MachineError, RedbMachine, RedbNode, Store, Table};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{retry, until, until_some};
use tokio::time::sleep;

use super::member::{TIMEOUT, Trio, alone, assert_names, fresh_key, start};
use super::ordinary_types::Price;
use super::values::{Address, Agenda, at};
use crate::mounted::{MIB, Room};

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
    assert_eq!(add("10:00:00").await, 1);

    nodes[2].shutdown().await.unwrap();
    nodes[2] = current(2).await;
    until("the switch", async || first.reader().is_strict().unwrap()).await;
    retry(&[], || first.node().enable_strict_mode(TIMEOUT)).await.unwrap();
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

/// The same tables in another build.
#[derive(Serialize, Deserialize)]
struct NextOffers(Table<Price, ()>, Table<Price, ()>);

impl RedbMachine for NextOffers {
    type Command = Price;
    type Reply = u64;

    fn apply(&mut self, price: Price, _: &Context) -> Result<u64, MachineError> {
        if self.1.remove(&price)?.is_none() {
            self.1.insert(&price, &())?;
        }
        self.1.len()
    }
}

async fn failure(node: &Node) -> String {
    let failure = async || node.task_errors().all().remove("strict-mode").flatten();
    until_some("a failing task", failure).await
}

/// Counts the entries that were applied after a position, other than those that begin a term.
fn entries_since(node: &Node, earlier: Position) -> u64 {
    let applied = node.applied();
    (applied.index - earlier.index) - (applied.term - earlier.term)
}

#[tokio::test]
async fn equal_keys_fail_one_attempt_of_each_build_and_lose_no_row() {
    let directory = tempfile::tempdir().unwrap();
    let node = earlier(alone(directory.path()), directory.path()).await;
    assert_eq!([toggle(&node, "1.5").await, toggle(&node, "1.50").await], [1, 2]);
    node.shutdown().await.unwrap();

    let node = start::<Offers>(directory.path()).await;
    assert_names(failure(node.node()).await, "Price` are equal");
    let tried = node.node().applied();
    node.shutdown().await.unwrap();

    let node = start::<Offers>(directory.path()).await;
    assert_names(failure(node.node()).await, "Price` are equal");
    assert_eq!(entries_since(node.node(), tried), 0);
    assert_names(node.node().enable_strict_mode(TIMEOUT).await.unwrap_err(), "Price` are equal");
    assert_eq!(toggle(&node, "1.50").await, 1);
    node.shutdown().await.unwrap();

    let node = start::<NextOffers>(directory.path()).await;
    until("the switch", async || node.reader().is_strict().unwrap()).await;
    let equal = Price("1.500".parse().unwrap());
    assert_eq!(node.propose(&equal, TIMEOUT).await.unwrap().value, 0);
}

#[tokio::test]
async fn the_command_ends_the_failing_task_once_the_keys_are_merged() {
    let directory = tempfile::tempdir().unwrap();
    let node = earlier(alone(directory.path()), directory.path()).await;
    assert_eq!([toggle(&node, "1.5").await, toggle(&node, "1.50").await], [1, 2]);
    node.shutdown().await.unwrap();

    let node = start::<Offers>(directory.path()).await;
    assert_names(failure(node.node()).await, "upgrade strict");
    assert_eq!(toggle(&node, "1.50").await, 1);
    node.node().enable_strict_mode(TIMEOUT).await.unwrap();
    until("no failure", async || !node.node().task_errors().is_failing("strict-mode")).await;
}

#[tokio::test]
async fn the_leader_waits_until_all_members_run_its_build() {
    let trio = Trio::new();
    let starts =
        (0..3).map(async |nth| earlier::<Offers>(trio.builder(nth), &trio.directory(nth)).await);
    let nodes = join_all(starts).await;
    let price = Price("1.5".parse().unwrap());
    nodes[0].propose_once(fresh_key(), &price, TIMEOUT).await.unwrap();
    for node in nodes {
        node.shutdown().await.unwrap();
    }

    let current = async |nth| Store::<Offers>::new().start(trio.builder(nth)).await.unwrap();
    let nodes = [current(0).await, current(1).await];
    let next = Store::<NextOffers>::new().start(trio.builder(2)).await.unwrap();
    next.read(TIMEOUT, |_| Ok(())).await.unwrap();
    // No signal says that nothing happens. This is more than two rounds of the leader.
    sleep(Duration::from_secs(5)).await;
    assert!(!nodes[0].reader().is_strict().unwrap());

    next.shutdown().await.unwrap();
    let last = current(2).await;
    until("the switch", async || last.reader().is_strict().unwrap()).await;
}

#[tokio::test]
#[ignore = "needs root to mount: .ci/run root-tests"]
async fn the_leader_waits_for_room_to_copy_the_tables() {
    let root = tempfile::tempdir().unwrap();
    let tables = root.path().join("tables");
    let room = Room::mount(&tables, 64 * MIB);
    let node = earlier(alone(&root.path().join("data")), &tables).await;
    toggle(&node, "1.5").await;
    node.shutdown().await.unwrap();
    room.fill(4 * MIB);

    let builder = alone(&root.path().join("data")).configure(|it| it.low_disk_bytes = 4 * MIB);
    let node = Store::<Offers>::new().directory(&tables).start(builder).await.unwrap();
    assert_names(failure(node.node()).await, "member 1 lacks the disk space");
    assert!(!node.reader().is_strict().unwrap());

    room.clear();
    until("the switch", async || node.reader().is_strict().unwrap()).await;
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
