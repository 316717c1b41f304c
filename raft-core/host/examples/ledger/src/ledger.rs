//! The tables and rules of the ledger. Replication changes nothing here.

use std::path::Path;

use rusqlite::{Connection, Result};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct Posting {
    /// The caller's name for this posting.
    pub reference: String,
    pub account: String,
    pub amount: i32,
}

#[derive(Serialize, Deserialize)]
pub enum Outcome {
    Balance(i64),
    Overdrawn,
    /// A posting with this reference was made before.
    Repeated,
}

pub fn open(path: &Path) -> Result<Connection> {
    let db = Connection::open(path)?;
    db.execute_batch(
        "CREATE TABLE IF NOT EXISTS postings (reference TEXT, account TEXT, amount INTEGER);
         CREATE INDEX IF NOT EXISTS by_account ON postings (account, amount);
         CREATE INDEX IF NOT EXISTS by_reference ON postings (reference);",
    )?;
    Ok(db)
}

/// A key is forgotten in time, so only this keeps a late repetition from counting twice.
pub fn post_once(db: &Connection, posting: &Posting) -> Result<Outcome> {
    let earlier = "SELECT 1 FROM postings WHERE reference = ?";
    if db.prepare_cached(earlier)?.exists([&posting.reference])? {
        return Ok(Outcome::Repeated);
    }
    post(db, posting)
}

pub fn post(db: &Connection, posting: &Posting) -> Result<Outcome> {
    let after = balance(db, &posting.account)? + i64::from(posting.amount);
    if after < 0 {
        return Ok(Outcome::Overdrawn);
    }
    insert(db, posting)?;
    Ok(Outcome::Balance(after))
}

pub fn balance(db: &Connection, account: &str) -> Result<i64> {
    let sum = "SELECT coalesce(sum(amount), 0) FROM postings WHERE account = ?";
    db.prepare_cached(sum)?.query_row([account], |row| row.get(0))
}

pub fn insert(db: &Connection, posting: &Posting) -> Result<()> {
    // With named columns, this build still works after a later one has added another.
    let insert = "INSERT INTO postings (reference, account, amount) VALUES (?, ?, ?)";
    let row = (&posting.reference, &posting.account, posting.amount);
    db.prepare_cached(insert)?.execute(row).map(drop)
}
