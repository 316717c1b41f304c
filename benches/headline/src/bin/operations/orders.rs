//! A plain database of orders, from which the operator's cases start. Its unique tokens are
//! scattered, which makes their index expensive to build.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use raft_core::testing::Random;
use raft_core_sqlite::Service;
use rusqlite::Connection;
use rusqlite::backup::{Backup, StepResult};

use crate::bench::{Bench, seconds};

const SCHEMA: &str = "
    CREATE TABLE orders (id INTEGER PRIMARY KEY, token TEXT UNIQUE, customer INTEGER, note TEXT);
    CREATE INDEX by_customer ON orders (customer)";

pub(crate) const MIGRATIONS: &[&str] = &[SCHEMA];
pub(crate) const INSERT: &str = "INSERT INTO orders VALUES (?, ?, ?, ?)";
pub(crate) const COUNT: &str = "SELECT count(*) AS count FROM orders";

pub(crate) const ORDERS: Service = Service::new("orders", MIGRATIONS);

/// Name of the baseline that [`copy_seconds`] measures.
pub(crate) const BACKUP_API: &str = "SQLite's backup API";

/// Returns the row with this id, which has about 300 bytes with its indexes.
pub(crate) fn order(id: u64) -> (i64, String, i64, String) {
    let mut random = Random::new(id);
    let token = format!("{:016x}{id:016x}", random.number());
    let customer = random.below(100_000).cast_signed();
    (id.cast_signed(), token, customer, format!("{id:020}").repeat(10))
}

pub(crate) fn insert(db: &Connection, id: u64) -> rusqlite::Result<()> {
    db.prepare_cached(INSERT)?.execute(order(id)).map(drop)
}

/// Returns the path of the database. The first case of each size creates it.
pub(crate) fn plain(bench: &Bench) -> Result<PathBuf> {
    let path = bench.shared.join("orders.db");
    if !path.exists() {
        let mut db = Connection::open(&path)?;
        // The fill is many times faster if the indexes stay in memory.
        db.execute_batch("PRAGMA cache_size = -1000000")?;
        let transaction = db.transaction()?;
        transaction.execute_batch(SCHEMA)?;
        (1..=bench.rows()).try_for_each(|id| insert(&transaction, id))?;
        transaction.commit()?;
    }
    Ok(path)
}

/// Returns the path of a backup with that database, which is also created once.
pub(crate) fn imported(bench: &Bench) -> Result<PathBuf> {
    let path = bench.shared.join("orders.backup");
    if !path.exists() {
        ORDERS.import(plain(bench)?, 1, &path)?;
    }
    Ok(path)
}

/// Describes the database as the input of a figure.
pub(crate) fn size(bench: &Bench) -> Result<String> {
    Ok(format!("{} MB", fs::metadata(plain(bench)?)?.len() / 1_000_000))
}

/// Copies a database with SQLite's backup API. The copy is durable when this returns.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<Connection> {
    let source = Connection::open(from)?;
    let mut copy = Connection::open(to)?;
    let step = Backup::new(&source, &mut copy)?.step(-1)?;
    ensure!(step == StepResult::Done, "the backup API has stopped with {step:?}");
    Ok(copy)
}

/// Returns the shortest time of three such copies, because one sync varies widely.
pub(crate) fn copy_seconds(bench: &Bench) -> Result<f64> {
    let plain = plain(bench)?;
    let mut shortest = f64::INFINITY;
    for _ in 0..3 {
        let scratch = bench.scratch()?;
        shortest = shortest.min(seconds(|| copy(&plain, &scratch.path().join("copy.db")))?);
    }
    Ok(shortest)
}

/// Fails unless a database has so many orders.
pub(crate) fn check(database: &Path, rows: u64) -> Result<()> {
    let found: i64 = Connection::open(database)?.query_row(COUNT, [], |row| row.get(0))?;
    ensure!(found == rows.cast_signed(), "{} has {found} of {rows} rows", database.display());
    Ok(())
}
