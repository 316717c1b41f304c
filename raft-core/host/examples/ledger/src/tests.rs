//! The store beside other programs and other releases.

use std::time::Duration;

use raft_core::Position;
use raft_core::command::codec;
use raft_core::state_machine::{Entry, MachineError, OnDiskStateMachine as _};
use rusqlite::Connection;
use tempfile::TempDir;

use crate::ledger::{self, Posting};
use crate::store::Store;

/// Returns a store, and another program's connection to its file.
fn open() -> (TempDir, Store, Connection) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ledger.db");
    (directory, Store::open(&path).unwrap(), Connection::open(&path).unwrap())
}

/// Applies a command of version 1.
fn post(store: &mut Store) -> Result<(), MachineError> {
    let posting = Posting { reference: "r".into(), account: "cash".into(), amount: 1 };
    let entry = Entry::new(Position::default(), 0, 1, codec::encode(&posting).unwrap().into());
    store.apply(&[entry], &|_| Vec::new()).map(drop)
}

#[test]
fn data_that_a_snapshot_would_lack_is_refused() {
    for (change, name) in [
        ("CREATE TABLE customers (name); INSERT INTO customers VALUES (NULL)", "customers"),
        ("ALTER TABLE postings ADD note; UPDATE postings SET note = 'n'", "postings.note"),
    ] {
        let (directory, mut store, other) = open();
        post(&mut store).unwrap();
        other.execute_batch(change).unwrap();

        let error = store.snapshot().unwrap()(&mut Vec::new()).unwrap_err();
        assert!(error.to_string().contains(name), "{error}");
        let error = Store::open(&directory.path().join("ledger.db")).err().unwrap();
        assert!(error.to_string().contains(name), "{error}");
    }
}

#[test]
fn a_later_release_can_be_rolled_back() {
    let (directory, mut store, other) = open();
    post(&mut store).unwrap();
    other.execute_batch("ALTER TABLE postings ADD note DEFAULT ''; CREATE TABLE new (n)").unwrap();

    let mut store = Store::open(&directory.path().join("ledger.db")).unwrap();
    post(&mut store).unwrap();
    store.snapshot().unwrap()(&mut Vec::new()).unwrap();
    assert_eq!(ledger::balance(&other, "cash").unwrap(), 2);
}

#[test]
fn a_batch_waits_for_a_lock() {
    let (_directory, mut store, other) = open();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let holder = std::thread::spawn(move || {
        std::thread::sleep(Duration::from_millis(300));
        other.execute_batch("ROLLBACK").unwrap();
    });
    post(&mut store).unwrap();
    holder.join().unwrap();
}

#[test]
fn a_store_that_was_set_back_stops_its_node() {
    let (_directory, mut store, other) = open();
    post(&mut store).unwrap();
    other.execute_batch("DELETE FROM postings; UPDATE raft_commits SET count = 0").unwrap();
    assert!(post(&mut store).unwrap_err().to_string().contains("restart the node"));
    assert!(store.snapshot().is_err());
}
