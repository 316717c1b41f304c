//! Presents the SQLite file to raft-core.

use std::io::{BufRead as _, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use raft_core::command::Protocol;
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use rusqlite::Connection;

use crate::ledger::{self, Outcome, Posting};

pub struct Store {
    db: Connection,
    path: PathBuf,
}

impl Store {
    pub fn open(path: &Path) -> rusqlite::Result<Store> {
        let db = ledger::open(path)?;
        // Without WAL, a snapshot would block `apply`. Raft's log makes each write durable.
        db.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL")?;
        db.execute("CREATE TABLE IF NOT EXISTS raft (key BLOB PRIMARY KEY, value BLOB)", [])?;
        Ok(Store { db, path: path.into() })
    }
}

impl Protocol for Store {
    type Command = Posting;
    type Reply = Outcome;
}

impl OnDiskStateMachine for Store {
    fn declaration(&self) -> Option<Declaration> {
        Some(Declaration::of::<Store>(1))
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        attempt(|| Ok(self.db.prepare("SELECT 1 FROM postings")?.exists([])?))
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        let mut all =
            attempt(|| Ok(self.db.prepare("SELECT key, value FROM raft ORDER BY key")?))?;
        attempt(|| Ok(all.query_map([], |row| row.try_into())?.collect::<Result<_, _>>()?))
    }

    fn apply(&mut self, all: &[Entry], changes: RecordChanges) -> Result<Vec<Bytes>, MachineError> {
        let db = self.db.transaction().map_err(MachineError::new)?;
        let mut replies = Vec::new();
        for entry in all {
            replies.push(entry.apply_typed::<Store, _>(|posting| ledger::post(&db, &posting))?);
        }
        commit(db, &changes(&replies)).map_err(MachineError::new)?;
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let view = Connection::open(&self.path).map_err(MachineError::new)?;
        // Only its first read fixes what a transaction sees, so that must happen now.
        view.execute_batch("BEGIN; SELECT 1 FROM raft").map_err(MachineError::new)?;
        Ok(Box::new(move |to| attempt(|| export(&view, BufWriter::new(to)))))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        attempt(|| {
            let db = self.db.transaction()?;
            db.execute_batch("DELETE FROM postings; DELETE FROM raft")?;
            for line in BufReader::new(from).lines() {
                ledger::insert(&db, &serde_json::from_str(&line?)?)?;
            }
            Ok(commit(db, records)?)
        })
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.restore(&mut std::io::empty(), &[])
    }
}

/// Commits the engine's records together with the rows, so that no crash separates them.
fn commit(db: rusqlite::Transaction, records: &Records) -> rusqlite::Result<()> {
    for (key, value) in records {
        match value {
            Some(value) => db.execute("REPLACE INTO raft VALUES (?, ?)", (key, value))?,
            None => db.execute("DELETE FROM raft WHERE key = ?", [key])?,
        };
    }
    db.commit()
}

fn export(db: &Connection, mut to: impl Write) -> anyhow::Result<()> {
    let mut all = db.prepare("SELECT reference, account, amount FROM postings ORDER BY rowid")?;
    for row in all.query_map([], |row| row.try_into())? {
        let (reference, account, amount) = row?;
        writeln!(to, "{}", serde_json::to_string(&Posting { reference, account, amount })?)?;
    }
    Ok(to.flush()?)
}

fn attempt<T>(work: impl FnOnce() -> anyhow::Result<T>) -> Result<T, MachineError> {
    work().map_err(MachineError::new)
}

#[test]
fn the_store_obeys_the_laws() {
    use raft_core::testing::{MachineSuite, Random};

    let open = |directory: &Path| Store::open(&directory.join("ledger.db")).unwrap();
    let posting = |random: &mut Random| {
        let account = random.below(4).to_string();
        let amount = random.below(9) as i32 - 3;
        raft_core::command::codec::encode(&Posting { reference: "r".into(), account, amount })
            .unwrap()
    };
    MachineSuite::new(open, posting).check().unwrap();
}
