//! The limits of a command that carries its SQL. No later build could correct such a command, so it
//! must not be able to keep the members busy for good.
//!
//! Time and SQLite's steps differ between members, and so do the pages that a statement changes.
//! Rows and their values do not, so temporary triggers count those. The limits are part of the
//! log's format, because each replay must reject the same commands.

use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result, ffi};

use crate::error::failure;
use crate::schema::{self, quote};

/// Number of rows that a command may insert, update or delete, including cascades and triggers.
const ROWS_MAX: u64 = 1_000_000;

/// Size of all the rows that a command inserts or updates, and so of any single value.
pub(crate) const BYTES_MAX: u64 = 256 << 20;

/// The function that the triggers call, with a number of rows and some of their new values.
pub(crate) const COUNTER: &str = "raft_count_change";

/// Number of values in one call of it. Older versions of SQLite allow 127 arguments.
const VALUES_PER_CALL: usize = 100;

/// What a command has changed so far.
#[derive(Default)]
pub(crate) struct Changes {
    rows: u64,
    bytes: u64,
}

impl Changes {
    /// Fails once a limit is exceeded.
    pub(crate) fn add(&mut self, rows: u64, bytes: u64) -> Result<()> {
        self.rows += rows;
        self.bytes += bytes;
        if self.rows <= ROWS_MAX && self.bytes <= BYTES_MAX {
            return Ok(());
        }
        let text = format!(
            "a write may change {ROWS_MAX} rows and {} MiB; do this in parts, or in a migration",
            BYTES_MAX >> 20
        );
        Err(failure(ffi::SQLITE_TOOBIG, text))
    }
}

pub(crate) fn size(value: ValueRef<'_>) -> u64 {
    value.as_bytes().map_or(8, |bytes| bytes.len() as u64)
}

/// Gives each ordinary table its triggers, in place of any earlier ones.
pub(crate) fn watch_tables(db: &Connection) -> Result<()> {
    release_tables(db)?;
    for table in schema::ordinary_tables(db)? {
        let columns = schema::table(db, &table)?.stored;
        let values = Vec::from_iter(columns.iter().map(|column| format!("new.{column}")));
        let calls = values.chunks(VALUES_PER_CALL).enumerate().map(|(nth, values)| {
            format!("SELECT {COUNTER}({}, {});", u8::from(nth == 0), values.join(", "))
        });
        let with_values = String::from_iter(calls);
        let without_values = format!("SELECT {COUNTER}(1);");

        let bodies =
            [("INSERT", &with_values), ("UPDATE", &with_values), ("DELETE", &without_values)];
        for (verb, body) in bodies {
            let name = quote(&format!("_raft_limit {verb} {table}"));
            let table = quote(&table);
            db.execute_batch(&format!(
                "CREATE TEMP TRIGGER {name} AFTER {verb} ON main.{table} BEGIN {body} END"
            ))?;
        }
    }
    Ok(())
}

/// Drops the triggers, which would limit a migration, and keep it from dropping a column.
pub(crate) fn release_tables(db: &Connection) -> Result<()> {
    let ours = "SELECT name FROM sqlite_temp_schema WHERE name GLOB '_raft_limit *'";
    let drop = |name: &String| db.execute_batch(&format!("DROP TRIGGER temp.{}", quote(name)));
    schema::texts(db, ours, [])?.iter().try_for_each(drop)
}
