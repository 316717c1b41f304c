//! The tables and rules of the ledger. Replication changes nothing here.

use rusqlite::{Connection, Result};
use serde::{Deserialize, Serialize};

pub(crate) const SCHEMA: &str =
    "CREATE TABLE IF NOT EXISTS postings (reference TEXT, account TEXT, amount INTEGER);
     CREATE INDEX IF NOT EXISTS by_account ON postings (account, amount);";

#[derive(Serialize, Deserialize)]
pub(crate) struct Posting {
    /// The caller's name for this posting.
    pub(crate) reference: String,
    pub(crate) account: String,
    pub(crate) amount: i32,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Outcome {
    Balance(i64),
    Overdrawn,
}

pub(crate) fn post(db: &Connection, posting: &Posting) -> Result<Outcome> {
    let after = balance(db, &posting.account)? + i64::from(posting.amount);
    if after < 0 {
        return Ok(Outcome::Overdrawn);
    }

    let insert = "INSERT INTO postings (reference, account, amount) VALUES (?, ?, ?)";
    db.prepare_cached(insert)?.execute((&posting.reference, &posting.account, posting.amount))?;
    Ok(Outcome::Balance(after))
}

pub(crate) fn balance(db: &Connection, account: &str) -> Result<i64> {
    let sum = "SELECT coalesce(sum(amount), 0) FROM postings WHERE account = ?";
    db.prepare_cached(sum)?.query_row([account], |row| row.get(0))
}
