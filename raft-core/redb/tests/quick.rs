//! Types that are edited without a new version.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[path = "tables/book.rs"]
mod book;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "tables/member.rs"]
mod member;

use std::fs;
use std::num::NonZeroU32;
use std::path::Path;

use raft_core::Context;
use raft_core::command::codec;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core::testing::assert_types;
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use serde::{Deserialize, Serialize};

use crate::book::{Book, Data};
use crate::member::{TIMEOUT, assert_names, refusal, start};

#[derive(Serialize, Deserialize)]
struct Longer {
    rows: Table<u32, u32>,
    more: Table<u32, u32>,
}

impl RedbMachine for Longer {
    type Command = (Vec<u8>, Option<u8>);
    type Reply = Option<u8>;

    fn apply(&mut self, _: Self::Command, _: &Context) -> Result<Option<u8>, MachineError> {
        Ok(None)
    }
}

const ROWS: [(u32, u32); 3] = [(1, 0), (300, 70_000), (301, 5)];

/// Writes the rows, the first two into a snapshot.
async fn write(directory: &Path) {
    let node = start::<Book<u32, u32>>(directory).await;
    for row in ROWS {
        if row == ROWS[2] {
            node.node().take_snapshot().await.unwrap();
        }
        node.propose(&(codec::encode(&row).unwrap(), None), TIMEOUT).await.unwrap();
    }
    node.shutdown().await.unwrap();
}

/// Asserts that all rows are found, and returns whether the file was rebuilt.
async fn reopen<K: Data + Ord + From<u32>, V: Data + Into<u64>>(directory: &Path) -> bool {
    let node = start::<Book<K, V>>(directory).await;
    for (key, value) in ROWS {
        let found = node.read(TIMEOUT, move |book| book.rows.get(&key.into())).await.unwrap();
        assert_eq!(found.value.map(V::into), Some(u64::from(value)));
    }
    node.shutdown().await.unwrap();
    node.node().status().rebuilds > 0
}

#[tokio::test]
async fn an_edit_that_would_misread_is_refused_by_name_and_leaves_the_file_alone() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    write(path).await;
    let before = fs::read(path.join("tables.redb")).unwrap();
    assert_names(refusal::<Book<i32, u32>>(path).await, "State.rows[].0: u32 became i32");
    assert_names(refusal::<Book<u32, i32>>(path).await, "State.rows[].1: u32 became i32");
    assert_names(refusal::<Book<u32, u32, i8>>(path).await, "Command.1: u8 became i8");
    assert_names(refusal::<Book<u32, u32, u8, i8>>(path).await, "Reply: u8 became i8");
    assert_names(refusal::<Book<u32, u16>>(path).await, "u32 became u16, and the snapshot");
    assert_names(refusal::<Longer>(path).await, "State.more: was added");
    assert_names(refusal::<Longer>(path).await, "convert version 1 in decode_state");
    assert!(fs::read(path.join("tables.redb")).unwrap() == before);
    assert!(!reopen::<u32, u32>(path).await);
    assert_names(refusal::<Book<u32, NonZeroU32>>(path).await, "cannot be decoded");
    reopen::<u32, u32>(path).await;
}

#[tokio::test]
async fn wider_values_open_in_place_and_wider_keys_are_sorted_again() {
    let directory = tempfile::tempdir().unwrap();
    write(directory.path()).await;
    assert!(!reopen::<u32, u64>(directory.path()).await);
    assert!(reopen::<u64, u64>(directory.path()).await);
    assert!(!reopen::<u64, u64>(directory.path()).await);
    assert!(reopen::<u32, u32>(directory.path()).await, "a rollback");
}

#[test]
#[should_panic = "State.rows[].1: u32 became u16"]
fn a_recorded_description_catches_an_edit_in_a_test() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("schema.txt");
    assert_types(Store::<Book<u32, u32>>::new().declaration().unwrap().types(), &file);
    assert_types(Store::<Book<u32, u16>>::new().declaration().unwrap().types(), &file);
}
