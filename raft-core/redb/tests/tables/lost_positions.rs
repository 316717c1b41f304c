//! A position that a restore or a new installation has lost is neither reached nor given out again.

use std::path::Path;

use raft_core::error::{ReadError, SubscriptionError};
use raft_core::offline::restore::restore;
use raft_core::query::{Queries, QueryError};
use raft_core::{Position, ReadLevel, TypedNode};
use tempfile::tempdir;

use super::member::{TIMEOUT, alone, assert_names};
use super::office::{BUGGY, InMemory, SOLD, as_only_member, sell};

type Office = InMemory<BUGGY>;

impl Queries for Office {
    type Query = ();
    type Found = u64;

    fn query(&self, (): ()) -> u64 {
        self.0.len() as u64
    }
}

async fn start(directory: &Path) -> TypedNode<Office> {
    let node = alone(directory).start_with_queries().await.unwrap();
    node.bootstrap().await.unwrap();
    node
}

async fn assert_lost(node: &TypedNode<Office>, position: Position) {
    let level = ReadLevel::AtLeast(position);
    let read = node.read_at(level, TIMEOUT, |it| it.0.clone()).await;
    assert!(matches!(read, Err(ReadError::LostPosition(at)) if at == position), "{read:?}");

    let answer = node.node().query("", level, TIMEOUT).await.unwrap_err();
    assert!(matches!(answer, QueryError::Failed(_)), "{answer:?}");
    assert_names(answer, "a restore has lost");

    let next = node.node().subscribe(Some(position)).next().await;
    assert!(matches!(next, Err(SubscriptionError::OtherLog { .. })), "{next:?}");
}

#[tokio::test]
async fn a_lost_write_is_refused_whether_or_not_the_new_log_is_as_long() {
    let root = tempdir().unwrap();
    let backup = root.path().join("backup");
    let old = start(&root.path().join("old")).await;
    let kept = sell(old.node(), &["kept"]).await[0];
    old.node().backup(&backup).await.unwrap();
    let lost = sell(old.node(), &SOLD).await;
    old.shutdown().await.unwrap();

    restore(&backup, &as_only_member(&root.path().join("restored"))).unwrap();
    for directory in ["restored", "empty"] {
        let node = start(&root.path().join(directory)).await;
        assert_lost(&node, lost[3]).await;

        let new = sell(node.node(), &SOLD.repeat(2)).await;
        assert!(new.iter().all(|position| !lost.contains(position)), "{new:?} and {lost:?}");
        for position in &lost {
            assert_lost(&node, *position).await;
        }

        let read = async |at| node.node().wait_for_read(ReadLevel::AtLeast(at), TIMEOUT).await;
        assert!(read(new[0]).await.is_ok() && read(Position::default()).await.is_ok());
        assert_eq!(read(kept).await.is_ok(), directory == "restored");
    }
}
