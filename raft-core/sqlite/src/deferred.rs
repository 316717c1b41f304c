//! Checks deferred foreign keys at the end of each command, although a batch has only one commit.
//!
//! SQLite counts the violations of a transaction. The count can fall below zero if a command gives
//! old orphans their parent. It would then hide a later command's orphan, or fail the commit, on
//! just those members that have both in one batch. So each command leaves it at zero.
//!
//! No call of every version sets or even reads the count. But SQLite tells whether it is positive,
//! adds one for each orphan that is inserted, and takes one off for each that is deleted, unless it
//! is zero. A temporary table supplies such orphans.

use rusqlite::config::DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY as FOREIGN_KEYS;
use rusqlite::{Connection, Result, ffi};

use crate::error::failure;
use crate::raw::has_deferred_violations;
use crate::schema;

pub(crate) const CREATE: &str = "
    CREATE TEMP TABLE IF NOT EXISTS _raft_parents (id INTEGER PRIMARY KEY);
    CREATE TEMP TABLE IF NOT EXISTS _raft_orphans
        (parent REFERENCES _raft_parents DEFERRABLE INITIALLY DEFERRED)";

const ADD_ORPHAN: &str = "INSERT INTO temp._raft_orphans VALUES (0)";
const DELETE_ORPHANS: &str = "DELETE FROM temp._raft_orphans";

/// Fails if the command has left a violation, as its own commit would.
pub(crate) fn check(db: &Connection) -> Result<()> {
    match has_deferred_violations(db) {
        true => Err(failure(ffi::SQLITE_CONSTRAINT_FOREIGNKEY, "FOREIGN KEY constraint failed")),
        false => Ok(()),
    }
}

/// Brings a count that is not positive to zero. `defer_foreign_keys` must be off.
pub(crate) fn settle(db: &Connection) -> Result<()> {
    if !db.db_config(FOREIGN_KEYS)? {
        return Ok(());
    }
    let mut add = schema::cached(db, ADD_ORPHAN)?;
    while !has_deferred_violations(db) {
        add.execute([])?;
    }
    schema::cached(db, DELETE_ORPHANS)?.execute([]).map(drop)
}

/// Brings any count to zero, and leaves foreign keys on. It is for a migration, which turns them on
/// and off, and has a check of its own.
pub(crate) fn clear(db: &Connection) -> Result<()> {
    while has_deferred_violations(db) {
        db.set_db_config(FOREIGN_KEYS, false)?;
        let mut add = db.prepare(ADD_ORPHAN)?;
        (0..1000).try_for_each(|_| add.execute([]).map(drop))?;
        db.set_db_config(FOREIGN_KEYS, true)?;
        db.execute_batch(DELETE_ORPHANS)?;
    }
    db.set_db_config(FOREIGN_KEYS, true)?;
    settle(db)
}
