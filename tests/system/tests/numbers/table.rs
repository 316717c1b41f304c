//! The table and the requests of the services on SQLite.

use axum::Json;
use axum::http::StatusCode;
use rusqlite::Connection;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The rowid of a number is its place. That table has no key, so the store gives it an
/// index.
///
/// Each command also replaces a long text, so that a checkpoint is due every few seconds. With the
/// index of these texts, `integrity_check` compares each of their pages.
pub(crate) const SCHEMA: &str = "CREATE TABLE numbers (number INTEGER);
    CREATE TABLE padding (slot INTEGER PRIMARY KEY, text TEXT UNIQUE)";

pub(crate) const APPEND: &str = "INSERT INTO numbers VALUES (?)";
pub(crate) const PAD: &str = "REPLACE INTO padding VALUES (?, ?)";

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Command {
    Append(i64),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    Place(i64),
}

#[derive(Deserialize)]
pub(crate) enum Query {
    /// So many numbers from the end of the list, with their places.
    Last(u64),
}

pub(crate) type Failure = (StatusCode, Json<Value>);

/// Returns the parameters of [`PAD`].
pub(crate) fn padding(place: i64, number: i64) -> (i64, String) {
    (place % 16, format!("{number:>16}").repeat(1000))
}

pub(crate) fn last(db: &Connection, count: u64) -> rusqlite::Result<Vec<(i64, i64)>> {
    let limit = i64::try_from(count).unwrap_or(i64::MAX);
    let mut last = db.prepare("SELECT rowid, number FROM numbers ORDER BY rowid DESC LIMIT ?")?;
    last.query_map([limit], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
}

pub(crate) fn check_integrity(db: &Connection) -> rusqlite::Result<Vec<String>> {
    db.prepare("PRAGMA integrity_check")?.query_map([], |row| row.get(0))?.collect()
}

pub(crate) fn problem(status: StatusCode, detail: &str, may_have_happened: bool) -> Failure {
    (status, Json(json!({ "detail": detail, "may_have_happened": may_have_happened })))
}
