//! The map as a table of SQLite, the same for all systems.

use bytes::Bytes;
use rusqlite::{Connection, OptionalExtension as _, Result};

pub(super) const CREATE: &str = "CREATE TABLE map (key TEXT PRIMARY KEY, value BLOB NOT NULL)";
pub(super) const PUT: &str =
    "INSERT INTO map VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2";
pub(super) const GET: &str = "SELECT value FROM map WHERE key = $1";

pub(super) fn put(db: &Connection, (key, value): (String, Bytes)) -> Result<()> {
    db.prepare_cached(PUT)?.execute((key, &value[..])).map(drop)
}

pub(super) fn get(db: &Connection, key: &str) -> Result<Option<Vec<u8>>> {
    db.query_row(GET, [key], |row| row.get(0)).optional()
}
