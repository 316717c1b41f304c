//! Which of SQLite's result codes reject a command, and which stop its node.

use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_sqlite::Rejected;
use rusqlite::ffi::*;

use crate::script::{Command, Member, Step, sql};

/// Every member gets these, from the statements and the data or from the service's own code.
const REJECTING: &[i32] = &[
    SQLITE_ERROR,
    SQLITE_ABORT,
    SQLITE_BUSY,
    SQLITE_LOCKED,
    SQLITE_READONLY,
    SQLITE_NOTFOUND,
    SQLITE_EMPTY,
    SQLITE_TOOBIG,
    SQLITE_CONSTRAINT,
    SQLITE_MISMATCH,
    SQLITE_MISUSE,
    SQLITE_AUTH,
    SQLITE_FORMAT,
    SQLITE_RANGE,
    SQLITE_NOTICE,
    SQLITE_WARNING,
    SQLITE_ROW,
    SQLITE_DONE,
    SQLITE_ERROR | 1 << 8, // ERROR_MISSING_COLLSEQ
    SQLITE_ABORT_ROLLBACK,
    SQLITE_LOCKED | 2 << 8, // LOCKED_VTAB
    SQLITE_CORRUPT_VTAB,
    SQLITE_CONSTRAINT_UNIQUE,
    SQLITE_CONSTRAINT_VTAB,
];

/// These tell of one machine, of its files or of its other programs.
const STOPPING: &[i32] = &[
    SQLITE_INTERNAL,
    SQLITE_PERM,
    SQLITE_NOMEM,
    SQLITE_INTERRUPT,
    SQLITE_IOERR,
    SQLITE_CORRUPT,
    SQLITE_FULL,
    SQLITE_CANTOPEN,
    SQLITE_PROTOCOL,
    SQLITE_SCHEMA,
    SQLITE_NOLFS,
    SQLITE_NOTADB,
    SQLITE_BUSY_RECOVERY,
    SQLITE_BUSY_SNAPSHOT,
    SQLITE_BUSY | 3 << 8, // BUSY_TIMEOUT
    SQLITE_LOCKED_SHAREDCACHE,
    SQLITE_READONLY_RECOVERY,
    SQLITE_READONLY_DBMOVED,
    SQLITE_READONLY | 6 << 8, // READONLY_DIRECTORY
    SQLITE_IOERR_READ,
    SQLITE_IOERR_FSYNC,
    SQLITE_CORRUPT | 3 << 8, // CORRUPT_INDEX
    SQLITE_CORRUPT | 2 << 8, // CORRUPT_SEQUENCE
];

/// A code that a later SQLite may have.
const UNKNOWN: i32 = 99;

const INSERT: &str = "INSERT INTO t VALUES (1)";

fn batch_with(code: i32) -> [Step; 2] {
    [sql(INSERT), Step::Command(Command::Fail(INSERT.into(), code))]
}

#[test]
fn each_primary_code_is_decided() {
    for code in (SQLITE_ERROR..=SQLITE_WARNING).chain([SQLITE_ROW, SQLITE_DONE]) {
        assert_ne!(REJECTING.contains(&code), STOPPING.contains(&code), "{code}");
    }
}

#[test]
fn a_code_that_every_member_gets_rejects_only_its_command() {
    let mut member = Member::with("CREATE TABLE t (n)");
    for &code in REJECTING {
        let expected = [Ok(String::new()), Err(Rejected::Sqlite(code))];
        assert_eq!(member.try_batch(&batch_with(code)).ok(), Some(expected.into()), "{code}");
    }
    assert_eq!(member.ask("SELECT count(*) FROM t"), REJECTING.len().to_string());
}

#[test]
fn an_error_of_this_node_fails_the_batch_and_changes_nothing() {
    let mut member = Member::with("CREATE TABLE t (n)");
    let before = (member.image(), member.store.records().unwrap());
    for &code in STOPPING.iter().chain(&[UNKNOWN]) {
        assert!(member.try_batch(&batch_with(code)).is_err(), "{code}");
        member = member.restart();
        assert!((member.image(), member.store.records().unwrap()) == before, "{code}");
    }
}
