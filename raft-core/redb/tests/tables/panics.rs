//! A panic in `apply`, and the two ways out that the guide describes.

use std::path::Path;

use raft_core::error::StartError;
use raft_core::membership::Member;
use raft_core::offline::backup::backup_before;
use raft_core::offline::restore::{Restore, restore};
use raft_core::{Context, Node, Position, StateMachine};
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use serde::{Deserialize, Serialize};
use telegraph_test_support::this_test_program;

use super::member::{TIMEOUT, UNUSED, alone, assert_names};

/// Counts commands, and panics on a zero unless it is corrected.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Count<T, const IS_CORRECTED: bool>(T);

impl<const IS_CORRECTED: bool> StateMachine for Count<u64, IS_CORRECTED> {
    type Command = u8;
    type Reply = u64;

    fn apply(&mut self, number: u8, context: &Context) -> u64 {
        self.0 += 1;
        assert!(IS_CORRECTED || number > 0, "zero in <{}>", context.position);
        self.0
    }
}

impl<const IS_CORRECTED: bool> RedbMachine for Count<Table<(), u64>, IS_CORRECTED> {
    type Command = u8;
    type Reply = u64;

    fn apply(&mut self, number: u8, context: &Context) -> Result<u64, MachineError> {
        let before = self.0.get(&())?.unwrap_or(0);
        self.0.insert(&(), &(before + 1))?;
        Ok(Count::<u64, IS_CORRECTED>(before).apply(number, context))
    }
}

async fn start<const IS_CORRECTED: bool>(on_disk: bool, at: &Path) -> Result<Node, StartError> {
    let store = Store::<Count<Table<(), u64>, IS_CORRECTED>>::new();
    Ok(match on_disk {
        true => store.start(alone(at)).await?.node().clone(),
        false => alone(at).start::<Count<u64, IS_CORRECTED>>().await?.node().clone(),
    })
}

async fn count(node: &Node) -> u64 {
    node.propose(vec![1_u8], TIMEOUT).await.unwrap().answer().unwrap().value
}

/// Stops a new member with the fourth of six commands, and returns its reason.
async fn poisoned(on_disk: bool, directory: &Path) -> String {
    let node = start::<false>(on_disk, directory).await.unwrap();
    node.bootstrap().await.unwrap();
    count(&node).await;
    node.take_snapshot().await.unwrap();
    node.propose_batch([1_u8, 1, 0, 1, 1].map(|number| vec![number]), TIMEOUT).await;
    node.stopped().await.to_string()
}

/// Asserts that a report names the position that `apply` saw, and returns it.
fn assert_truthful(report: &str) -> Position {
    assert_names(report, "zero in <");
    let position = report.split_once("zero in <").unwrap().1.split('>').next().unwrap();
    assert_names(report, &format!("panicked on the command at {position}: zero in"));
    assert_names(report, "The stored data is intact");
    assert!(!report.contains("damaged"), "{report}");
    position.parse().unwrap()
}

#[tokio::test]
async fn a_panic_is_reported_truthfully_and_both_ways_out_work() {
    for on_disk in [false, true] {
        let directory = tempfile::tempdir().unwrap();
        let [old, file, new] = ["old", "backup", "new"].map(|name| directory.path().join(name));
        let position = assert_truthful(&poisoned(on_disk, &old).await);
        let (other, early) = (Position { term: 99, ..position }, Position::default());
        assert_names(backup_before(&old, &file, other).unwrap_err(), "has no entry");
        assert_names(backup_before(&old, &file, early).unwrap_err(), "snapshot already");
        backup_before(&old, &file, position).unwrap();
        let members = vec![Member::new(1, UNUSED)];
        restore(&file, &Restore { data_dir: new.clone(), node_id: 1, members, attempt: 0 })
            .unwrap();
        assert_eq!(count(&start::<false>(on_disk, &new).await.unwrap()).await, 4);

        // The commands after the fourth were never acknowledged, and may not have been logged.
        let corrected = start::<true>(on_disk, &old).await.unwrap();
        assert!((5..=7).contains(&count(&corrected).await));

        // A node that knows the command to be committed meets it during its start.
        corrected.shutdown().await.unwrap();
        assert_eq!(std::fs::remove_file(old.join("tables.redb")).is_ok(), on_disk);
        let error = start::<false>(on_disk, &old).await.unwrap_err();
        assert!(matches!(error, StartError::Machine(_)), "{error}");
        assert_eq!(assert_truthful(&error.to_string()), position);
    }
}

#[tokio::test]
async fn a_process_that_does_not_unwind_reports_the_same() {
    const DIRECTORY: &str = "PANICS_TEST_DIRECTORY";
    if let Some(directory) = std::env::var_os(DIRECTORY) {
        // Tests always unwind. With `panic = "abort"`, too, nothing runs after the hooks.
        std::panic::set_hook(Box::new(|_| std::process::exit(134)));
        poisoned(true, directory.as_ref()).await;
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut child = this_test_program();
    child.args(["does_not_unwind", "--nocapture"]).env(DIRECTORY, directory.path());
    let output = child.output().unwrap();
    assert_eq!(output.status.code(), Some(134));
    assert_truthful(&String::from_utf8_lossy(&output.stderr));
}
