//! Mistakes of an embedder, and their errors.

use std::cmp::Reverse;
use std::fs;

use raft_core::error::{ReplyError, StartError};
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core::{Command, Context};
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use serde::{Deserialize, Serialize};

use super::bank::{Bank, payment};
use super::book::{Book, Data};
use super::member::{TIMEOUT, alone, apply, assert_names, refusal, start};

#[derive(Serialize, Deserialize)]
struct Sparse {
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<u8>,
}

#[derive(Serialize, Deserialize)]
struct Careless<F, S> {
    rows: Table<Option<u8>, Sparse>,
    field: F,
    #[serde(skip)]
    _skipped: S,
}

impl<F: Data, S: Default + 'static> RedbMachine for Careless<F, S> {
    type Command = Option<u8>;
    type Reply = bool;

    fn apply(&mut self, note: Option<u8>, _: &Context) -> Result<bool, MachineError> {
        let is_stored = self.rows.insert(&note, &Sparse { note }).is_ok();
        assert_ne!(note, Some(13));
        Ok(is_stored)
    }
}

#[test]
fn types_that_cannot_work_are_refused_before_a_file_exists() {
    fn assert_refused<M: RedbMachine>(part: &str) {
        let directory = tempfile::tempdir().unwrap();
        assert_names(Store::<M>::new().directory(directory.path()).records().unwrap_err(), part);
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }
    assert_refused::<Careless<u64, ()>>("`Table<(), V>`");
    assert_refused::<Careless<(), u64>>("`Table<(), V>`");
    assert_refused::<Careless<Vec<Table<u8, u8>>, ()>>("must be a `Table`");
    assert_refused::<Book<u8, serde_json::Value>>("State.rows[].1 needs a self-describing");
    assert_refused::<Book<(u8, Reverse<u8>), u8>>("iter().rev()");
}

#[test]
fn a_row_that_cannot_be_read_back_fails_its_command_even_if_the_error_is_ignored() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::<Careless<(), ()>>::new().directory(directory.path());
    let replies = apply(&mut store, &[Some(1_u8), None, Some(2)]).unwrap();
    assert_eq!(replies, [&[0, 1][..], &[1], &[0, 1]]);
    assert_eq!(store.reader().read(|it| it.rows.len()).unwrap().value, 2);
}

#[tokio::test]
async fn a_panic_stops_the_node_and_leaves_no_half_command() {
    let directory = tempfile::tempdir().unwrap();
    let node = start::<Careless<(), ()>>(directory.path()).await;
    node.propose(&Some(1), TIMEOUT).await.unwrap();
    node.node().take_snapshot().await.unwrap();
    node.propose(&Some(13), TIMEOUT).await.unwrap_err();
    node.node().stopped().await;
    let store = Store::<Careless<(), ()>>::new().directory(directory.path());
    store.records().unwrap();
    assert_eq!(store.reader().read(|it| it.rows.len()).unwrap().value, 1);
}

#[tokio::test]
async fn bytes_that_are_no_command_change_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let node = start::<Bank>(directory.path()).await;
    let applied = node.node().propose(Command::new(vec![0xff_u8]), TIMEOUT).await.unwrap();
    assert!(matches!(applied.answer::<u64>(), Err(ReplyError::Undecodable { .. })));
    assert_eq!(node.propose(&payment(1), TIMEOUT).await.unwrap().value, 1);
    node.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_file_that_is_unusable_or_in_use_is_named_and_stays() {
    let [one, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    assert_names(Store::<Bank>::new().records().unwrap_err(), "`Store::start`");
    assert_names(Store::<Bank>::new().reader().read(Bank::audit).unwrap_err(), "not running");
    let node = start::<Bank>(one.path()).await;
    let twice = Store::<Bank>::new().start(alone(one.path())).await;
    assert!(matches!(twice, Err(StartError::Locked { .. })), "{twice:?}");
    let shared = Store::<Bank>::new().directory(one.path()).start(alone(other.path())).await;
    assert_names(shared.unwrap_err(), "tables.redb: Database already open");
    fs::create_dir(other.path().join("tables.redb")).unwrap();
    assert_names(refusal::<Bank>(other.path()).await, "tables.redb: ");
    assert_eq!(node.propose(&payment(1), TIMEOUT).await.unwrap().value, 1);
    node.shutdown().await.unwrap();
}

#[test]
fn a_directory_that_the_store_creates_is_private() {
    use raft_core_base::disk::{Disk as _, RealDisk};
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("on another/disk");
    Store::<Bank>::new().directory(&path).records().unwrap();
    assert!(path.join("tables.redb").exists() && !RealDisk.is_open_to_others(&path));
}

#[test]
#[cfg(unix)]
fn the_file_is_private_also_if_an_earlier_release_has_created_it() {
    use std::os::unix::fs::PermissionsExt as _;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("tables.redb");
    for _ in 0..2 {
        Store::<Bank>::new().directory(directory.path()).records().unwrap();
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
        fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    }
}
