//! Starts members, and drives stores without one.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raft_core::command::{IdempotencyKey, codec};
use raft_core::membership::Member;
use raft_core::state_machine::{Entry, OnDiskStateMachine};
use raft_core::{Node, NodeBuilder, Position, StateMachine, TypedNode};
use raft_core_redb::{MachineError, RedbMachine, RedbNode, Store};
use serde::Serialize;
use telegraph_test_support::retry;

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
) -> Result<Vec<bytes::Bytes>, MachineError> {
    let entries = (7..).zip(commands).map(|(index, command)| {
        Entry::new(Position { term: 2, index }, 0, 1, codec::encode(command).unwrap().into())
    });
    store.apply(&Vec::from_iter(entries), &|_| vec![(vec![1], Some(vec![2]))])
}

pub(super) fn image(store: &mut impl OnDiskStateMachine) -> Vec<u8> {
    let mut bytes = Vec::new();
    store.snapshot().unwrap()(&mut bytes).unwrap();
    bytes
}

#[track_caller]
pub(super) fn assert_names(error: impl ToString, part: &str) {
    assert!(error.to_string().contains(part), "no `{part}` in: {}", error.to_string());
}

pub(super) async fn start_in_memory<M: StateMachine>(directory: &Path) -> TypedNode<M> {
    let node = alone(directory).start().await.unwrap();
    node.bootstrap().await.unwrap();
    node
}

/// Three members on sockets that stay reserved, so that each can return as another build.
pub(super) struct Trio {
    directory: tempfile::TempDir,
    sockets: [TcpListener; 3],
}

impl Trio {
    pub(super) fn new() -> Trio {
        let sockets = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        Trio { directory: tempfile::tempdir().unwrap(), sockets }
    }

    pub(super) fn directory(&self, nth: usize) -> PathBuf {
        self.directory.path().join(nth.to_string())
    }

    pub(super) fn builder(&self, nth: usize) -> NodeBuilder {
        let addresses = self.sockets.iter().map(|it| it.local_addr().unwrap().to_string());
        let builder = Node::builder(nth as u64 + 1).data_dir(self.directory(nth));
        let builder = builder.members((1..).zip(addresses).map(|(id, at)| Member::new(id, at)));
        builder.listener(self.sockets[nth].try_clone().unwrap()).allow_plaintext()
    }

    pub(super) fn member(&self, nth: usize) -> Member {
        Member::new(nth as u64 + 1, self.sockets[nth].local_addr().unwrap().to_string())
    }

    /// Returns the first member as a cluster of one, which the others can join.
    pub(super) fn founder(&self) -> NodeBuilder {
        self.builder(0).configure(|config| config.members.truncate(1))
    }

    /// Adds a learner to such a cluster, and returns its builder.
    pub(super) async fn joiner(&self, nth: usize, leader: &Node) -> NodeBuilder {
        let adding = retry(&["is under way"], || leader.add_learner(self.member(nth), TIMEOUT));
        adding.await.unwrap();
        self.builder(nth).cluster_id(leader.cluster_id())
    }

    pub(super) async fn form<M: RedbMachine>(&self) -> Vec<RedbNode<M>> {
        let mut nodes = Vec::new();
        for nth in 0..3 {
            nodes.push(Store::new().start(self.builder(nth)).await.unwrap());
        }
        nodes[0].bootstrap().await.unwrap();
        nodes
    }
}

/// Returns a new idempotency key, with which a command outlasts an election.
pub(super) fn fresh_key() -> IdempotencyKey {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed).to_string().as_str().into()
}

pub(super) fn differs(node: &Node) -> bool {
    node.metrics().lines().any(|line| line == "raft_replica_differs 1")
}
