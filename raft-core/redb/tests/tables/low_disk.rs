//! The write buffer hides no rows from the guard of a low disk.

use raft_core::Context;
use raft_core::error::{CommandError, ProposeError};
use raft_core_redb::{MachineError, RedbMachine, Table};
use serde::{Deserialize, Serialize};
use telegraph_test_support::until;

use super::member::{TIMEOUT, start};
use crate::mounted::{MIB, Room};

const ROWS_PER_COMMAND: u64 = 200;

#[derive(Serialize, Deserialize)]
struct Rows(Table<u64, String>);

#[derive(Serialize, Deserialize)]
enum Command {
    Grow,
    Shrink,
}

impl RedbMachine for Rows {
    type Command = Command;
    type Reply = u64;

    fn apply(&mut self, command: Command, _: &Context) -> Result<u64, MachineError> {
        for _ in 0..ROWS_PER_COMMAND {
            let rows = self.0.len()?;
            match command {
                Command::Grow => _ = self.0.insert(&rows, &"x".repeat(3000))?,
                Command::Shrink => _ = self.0.remove(&(rows - 1))?,
            }
        }
        self.0.len()
    }

    fn frees_space(command: &Command) -> bool {
        matches!(command, Command::Shrink)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root to mount: .ci/run root-tests"]
async fn a_small_volume_refuses_in_time_takes_a_deletion_and_restarts() {
    let root = tempfile::tempdir().unwrap();
    let room = Room::mount(root.path(), 512 * MIB);
    let data = root.path().join("data");
    let mut node = start::<Rows>(&data).await;
    node.propose(&Command::Grow, TIMEOUT).await.unwrap();
    room.fill(34 * MIB);

    // The node looks at its disk once a second, and the mark is at 5 %.
    while room.free_bytes() > 25 * MIB && !node.node().storage_health().is_low {
        match node.propose(&Command::Grow, TIMEOUT).await {
            Ok(rows) => assert!(rows.value * 3000 < 24 * MIB, "the buffer outgrows the disk"),
            Err(error) => assert!(matches!(error, CommandError::Propose(ProposeError::LowDisk))),
        }
    }
    until("the refusal", async || node.node().storage_health().refuses_proposals).await;
    let rows = node.propose(&Command::Shrink, TIMEOUT).await.unwrap().value;
    let backup = node.node().begin_fresh_backup(TIMEOUT).await.unwrap();
    assert!(backup.why_no_image().unwrap().contains("does not fit"));
    drop(backup);

    for _ in 0..3 {
        node.shutdown().await.unwrap();
        node = start(&data).await;
        assert_eq!(node.read(TIMEOUT, |it| it.0.len()).await.unwrap().value, rows);
    }
    room.clear();
}
