//! Presents the ledger to raft-core.

use raft_core::Context;
use raft_core_sqlite::SqliteMachine;
use rusqlite::{Result, Transaction};
use serde::{Deserialize, Serialize};

use crate::ledger::{self, Outcome, Posting};

/// A key is forgotten in time, so only this keeps a late repetition from counting twice.
const UNIQUE_REFERENCES: &str = "CREATE UNIQUE INDEX by_reference ON postings (reference)";

pub(crate) struct Ledger;

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Post(Posting),
}

impl SqliteMachine for Ledger {
    type Command = Command;
    type Reply = Outcome;

    const MIGRATIONS: &[&str] = &[ledger::SCHEMA, UNIQUE_REFERENCES];

    fn apply(db: &Transaction, command: Command, _: &Context) -> Result<Outcome> {
        match command {
            Command::Post(posting) => ledger::post(db, &posting),
        }
    }
}
