//! One executable whose `apply` reads a setting does not rewrite what was acknowledged.

use std::fs;
use std::sync::atomic::{AtomicU64, Ordering};

use raft_core::{Context, StateMachine};
use raft_core_redb::{MachineError, RedbMachine, Table};
use serde::{Deserialize, Serialize};
use tempfile::tempdir;

use super::member::{TIMEOUT, alone, assert_names, start, start_in_memory};
use super::office::{change_in, refused, sell};

const JOBS: [&str; 5] = ["a", "b", "c", "d", "e"];

static MEMORY_LIMIT: AtomicU64 = AtomicU64::new(100);

#[derive(Clone, Default, Serialize, Deserialize)]
struct InMemory(Vec<String>);

impl StateMachine for InMemory {
    type Command = String;
    /// Whether the job was taken.
    type Reply = bool;

    fn apply(&mut self, job: String, _: &Context) -> bool {
        let has_room = (self.0.len() as u64) < MEMORY_LIMIT.load(Ordering::Relaxed);
        self.0.extend(has_room.then_some(job));
        has_room
    }
}

#[tokio::test]
async fn a_lower_limit_drops_no_job_from_a_state_in_memory() {
    let root = tempdir().unwrap();
    let node = start_in_memory::<InMemory>(root.path()).await;
    let pushed = sell(node.node(), &JOBS).await;
    node.shutdown().await.unwrap();

    MEMORY_LIMIT.store(2, Ordering::Relaxed);
    for _ in 0..2 {
        let change = change_in(alone(root.path()).start::<InMemory>().await);
        assert_eq!((change.position, &*change.stored), (pushed[2], "true"));
        assert_names(change, "undo that change");
    }

    MEMORY_LIMIT.store(100, Ordering::Relaxed);
    let node = start_in_memory::<InMemory>(root.path()).await;
    assert_eq!(node.read(TIMEOUT, |it| it.0.clone()).await.unwrap().value, JOBS);
}

static TABLE_LIMIT: AtomicU64 = AtomicU64::new(100);

#[derive(Serialize, Deserialize)]
struct InTables(Table<String, ()>);

impl RedbMachine for InTables {
    type Command = String;
    type Reply = bool;

    fn apply(&mut self, job: String, _: &Context) -> Result<bool, MachineError> {
        Ok(self.0.len()? < TABLE_LIMIT.load(Ordering::Relaxed) && self.0.insert(&job, &())?)
    }
}

#[tokio::test]
async fn a_lower_limit_drops_no_job_from_tables_that_were_behind() {
    let root = tempdir().unwrap();
    let file = root.path().join("tables.redb");
    start::<InTables>(root.path()).await.shutdown().await.unwrap();
    let last_flush = fs::read(&file).unwrap();
    let node = start::<InTables>(root.path()).await;
    let pushed = sell(node.node(), &JOBS).await;
    node.shutdown().await.unwrap();
    fs::write(&file, last_flush).unwrap();

    TABLE_LIMIT.store(2, Ordering::Relaxed);
    for _ in 0..2 {
        assert_eq!(refused::<InTables>(root.path()).await.position, pushed[2]);
    }

    TABLE_LIMIT.store(100, Ordering::Relaxed);
    let node = start::<InTables>(root.path()).await;
    assert_eq!(node.read(TIMEOUT, |it| it.0.len()).await.unwrap().value, 5);
}
