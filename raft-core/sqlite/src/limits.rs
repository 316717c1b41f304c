//! The limits of a command that carries its SQL. No later build could correct such a command, so it
//! must not be able to keep the members busy for good.
//!
//! Time and SQLite's steps differ between members, and so do the pages that a statement changes.
//! Rows and their values do not, so `tally.rs` counts those. The limits are part of the log's
//! format, because each replay must reject the same commands.

use rusqlite::types::ValueRef;
use rusqlite::{Result, ffi};

use crate::error::failure;

/// Size of the largest value.
pub(crate) const BYTES_MAX: u64 = 256 << 20;

/// Size of the largest value that an ordinary write may handle, even in passing. SQLite may copy
/// several to a temporary file before any limit sees them.
pub(crate) const ORDINARY_VALUE_BYTES: u64 = 2 << 20;

/// What a command may change, including cascades and triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Limit {
    /// Number of the rows that it inserts, updates or deletes.
    pub(crate) rows: u64,
    /// Size of the rows that it inserts or updates.
    pub(crate) bytes: u64,
}

impl Limit {
    /// For a write that has not been tried.
    pub(crate) const ORDINARY: Limit = Limit { rows: 1000, bytes: 1 << 20 };

    /// For the commands of 0.2.0, and those of a cluster in which a member still runs it.
    pub(crate) const WITHOUT_TURNS: Limit = Limit { rows: 1_000_000, bytes: BYTES_MAX };

    pub(crate) fn check(self, rows: u64, bytes: u64) -> Result<()> {
        if rows <= self.rows && bytes <= self.bytes {
            return Ok(());
        }
        let text = format!(
            "a write may change {} rows and {} MiB; do this in parts, or in a migration",
            self.rows,
            self.bytes >> 20
        );
        Err(failure(ffi::SQLITE_TOOBIG, text))
    }
}

pub(crate) fn size(value: ValueRef<'_>) -> u64 {
    value.as_bytes().map_or(8, |bytes| bytes.len() as u64)
}
