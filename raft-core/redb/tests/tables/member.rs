//! Starts members, and drives stores without one.

use std::path::Path;
use std::time::Duration;

use raft_core::command::codec;
use raft_core::state_machine::{Entry, OnDiskStateMachine};
use raft_core::{Node, NodeBuilder, Position};
use raft_core_redb::{MachineError, RedbMachine, RedbNode, Store};
use serde::Serialize;

pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

/// Address of a cluster's only member, which is never called.
pub(super) const UNUSED: &str = "127.0.0.1:7001";

/// Returns the builder of a cluster of one, whose snapshots replace the whole log.
pub(super) fn alone(directory: &Path) -> NodeBuilder {
    let builder = Node::builder(1).data_dir(directory).member(1, UNUSED);
    builder.allow_plaintext().configure(|config| config.keep_entries = 0)
}

pub(super) async fn start<M: RedbMachine>(directory: &Path) -> RedbNode<M> {
    let node = Store::new().start(alone(directory)).await.unwrap();
    node.bootstrap().await.unwrap();
    node
}

/// Returns the error of a start.
pub(super) async fn refusal<M: RedbMachine>(directory: &Path) -> String {
    Store::<M>::new().start(alone(directory)).await.unwrap_err().to_string()
}

/// Applies commands in one batch, from position T2-I7 on.
pub(super) fn apply<C: Serialize>(
    store: &mut impl OnDiskStateMachine,
    commands: &[C],
) -> Result<(), MachineError> {
    let entries = (7..).zip(commands).map(|(index, command)| {
        Entry::new(Position { term: 2, index }, 0, 1, codec::encode(command).unwrap().into())
    });
    store.apply(&Vec::from_iter(entries), &|_| vec![(vec![1], Some(vec![2]))]).map(drop)
}

pub(super) fn image(store: &mut impl OnDiskStateMachine) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.snapshot().unwrap()(&mut bytes).unwrap();
    bytes
}

pub(super) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(2 * TIMEOUT, waiting).await.expect(what);
}

#[track_caller]
pub(super) fn assert_names(error: impl ToString, part: &str) {
    assert!(error.to_string().contains(part), "no `{part}` in: {}", error.to_string());
}
