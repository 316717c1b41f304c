//! Presents the SQLite file to raft-core.

use std::fs::{self, File, Permissions};
use std::io::{BufRead as _, BufReader, BufWriter, Read, Write};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use bytes::Bytes;
use raft_core::command::Protocol;
use raft_core::command::codec::{self, Undecodable};
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use rusqlite::{Connection, Transaction, TransactionBehavior};
use serde::{Deserialize, Serialize};

use crate::ledger::{self, Outcome, Posting};

/// The columns that `export` writes.
const EXPORTED: [&str; 3] = ["postings.reference", "postings.account", "postings.amount"];

/// An enum, so that a later release can append variants.
#[derive(Serialize, Deserialize)]
pub enum Command {
    Post(Posting),
}

pub struct Store {
    db: Connection,
    path: PathBuf,
    /// Number of transactions that the file has had.
    commits: i64,
}

impl Store {
    pub fn open(path: &Path) -> anyhow::Result<Store> {
        keep_private(path)?;
        let mut db = ledger::open(path)?;
        check_exported(&db)?;

        // SQLite waits for another program's lock only if a transaction asks for it at once.
        db.set_transaction_behavior(TransactionBehavior::Immediate);
        db.busy_timeout(Duration::from_secs(3600))?;
        // Without WAL, a snapshot would block `apply`. Raft's log makes each write durable.
        db.execute_batch(
            "PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
             CREATE TABLE IF NOT EXISTS raft (key BLOB PRIMARY KEY, value BLOB);
             CREATE TABLE IF NOT EXISTS raft_commits AS SELECT 0 AS count",
        )?;
        Ok(Store { commits: commits(&db)?, db, path: path.into() })
    }
}

/// SQLite would let every user read the file. It gives a new WAL the same mode.
fn keep_private(path: &Path) -> std::io::Result<()> {
    if !path.exists() {
        File::options().write(true).create_new(true).mode(0o600).open(path)?;
    }
    for ending in ["", "-wal", "-shm"] {
        let mut file = path.to_owned();
        file.as_mut_os_string().push(ending);
        let mode = file.metadata().map_or(0, |it| it.mode());
        if mode & 0o007 != 0 {
            fs::set_permissions(file, Permissions::from_mode(mode & 0o770))?;
        }
    }
    Ok(())
}

impl Protocol for Store {
    type Command = Command;
    type Reply = Outcome;

    // This is the third version of the ledger, whose first proposed a bare `Posting`. A new service
    // needs neither method.
    fn version_of(_: &Command) -> u32 {
        3
    }

    fn decode_command(version: u32, bytes: &[u8]) -> Result<Command, Undecodable> {
        if version == 1 { codec::decode(bytes).map(Command::Post) } else { codec::decode(bytes) }
    }
}

impl OnDiskStateMachine for Store {
    fn declaration(&self) -> Option<Declaration> {
        Some(Declaration::of::<Store>(3))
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
        attempt(|| check_commits(&db, self.commits))?;

        let mut replies = Vec::new();
        for entry in all {
            replies.push(entry.apply_typed::<Store, _>(|command| match command {
                // Earlier versions took a reference twice, and their entries must replay alike.
                Command::Post(posting) if entry.version < 3 => ledger::post(&db, &posting),
                Command::Post(posting) => ledger::post_once(&db, &posting),
            })?);
        }
        self.commits = commit(db, &changes(&replies)).map_err(MachineError::new)?;
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let view = Connection::open(&self.path).map_err(MachineError::new)?;
        view.execute_batch("BEGIN").map_err(MachineError::new)?;
        // Only its first read fixes what a transaction sees, so that must happen now.
        attempt(|| check_commits(&view, self.commits))?;
        Ok(Box::new(move |to| attempt(|| export(&view, BufWriter::new(to)))))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        attempt(|| {
            let db = self.db.transaction()?;
            db.execute_batch("DELETE FROM postings; DELETE FROM raft")?;
            for line in BufReader::new(from).lines() {
                ledger::insert(&db, &serde_json::from_str(&line?)?)?;
            }
            self.commits = commit(db, records)?;
            Ok(())
        })
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.restore(&mut std::io::empty(), &[])
    }
}

/// Commits the engine's records together with the rows, so that no crash separates them. Returns
/// the number of commits.
fn commit(db: Transaction, records: &Records) -> rusqlite::Result<i64> {
    for (key, value) in records {
        match value {
            Some(value) => db.execute("REPLACE INTO raft VALUES (?, ?)", (key, value))?,
            None => db.execute("DELETE FROM raft WHERE key = ?", [key])?,
        };
    }
    db.execute("UPDATE raft_commits SET count = count + 1", [])?;
    let count = commits(&db)?;
    db.commit().map(|()| count)
}

fn commits(db: &Connection) -> rusqlite::Result<i64> {
    db.prepare_cached("SELECT count FROM raft_commits")?.query_row([], |row| row.get(0))
}

/// The engine compares the records with its log only at a start. Until then, a batch would write
/// the present position into an older copy.
fn check_commits(db: &Connection, expected: i64) -> anyhow::Result<()> {
    ensure!(commits(db)? == expected, "another program has replaced the store; restart the node");
    Ok(())
}

fn export(db: &Connection, mut to: impl Write) -> anyhow::Result<()> {
    check_exported(db)?;
    let mut all = db.prepare("SELECT reference, account, amount FROM postings ORDER BY rowid")?;
    for row in all.query_map([], |row| row.try_into())? {
        let (reference, account, amount) = row?;
        writeln!(to, "{}", serde_json::to_string(&Posting { reference, account, amount })?)?;
    }
    Ok(to.flush()?)
}

/// Refuses data that new nodes and all backups would lack. An empty table or an unused column, as
/// a later release leaves behind at its rollback, does no harm.
fn check_exported(db: &Connection) -> anyhow::Result<()> {
    let mut columns = db.prepare(
        "SELECT t.name, c.name, ifnull(c.dflt_value, 'NULL')
         FROM sqlite_schema t, pragma_table_info(t.name) c WHERE t.type = 'table'
         AND t.name NOT IN ('raft', 'raft_commits') AND t.name NOT GLOB 'sqlite_*'",
    )?;
    for row in columns.query_map([], |row| row.try_into())? {
        let (table, column, default): (String, String, String) = row?;
        let name = format!("{table}.{column}");
        let used = format!(
            "SELECT 1 FROM [{table}] WHERE [{column}] IS NOT ({default}) OR ? <> 'postings'"
        );
        ensure!(
            EXPORTED.contains(&name.as_str()) || !db.prepare(&used)?.exists([table])?,
            "{name} has data that no snapshot would have; add it to `export` and `restore`, or \
             move it to another database"
        );
    }
    Ok(())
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
        let reference = random.below(1000).to_string();
        let command = Command::Post(Posting { reference, account, amount });
        raft_core::Command::new(codec::encode(&command).unwrap()).with_version(3)
    };
    MachineSuite::new(open, posting).check().unwrap();
}
