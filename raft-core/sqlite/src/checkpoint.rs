//! SQLite's checkpoints, which copy the WAL into the database.

use std::thread;
use std::time::{Duration, Instant};

use rusqlite::{Connection, Result};

use crate::file::LOCK_WAIT;
use crate::schema;

/// The first version in which a checkpoint cannot race with a write of another connection.
const FIRST_WITHOUT_RACE: i32 = 3_051_003;

/// Number of pages in the WAL at which a checkpoint is due. It is SQLite's default.
const PAGES: i64 = 1000;

/// Size above which the WAL is begun anew. Each time, commands wait for two syncs.
pub(crate) const LIMIT_BYTES: u64 = 48 << 20;

/// Time between two tries of a checkpoint that a reader blocks. Commands wait meanwhile.
const RETRY_PAUSE: Duration = Duration::from_millis(5);

fn can_run_beside_writes() -> bool {
    rusqlite::version_number() >= FIRST_WITHOUT_RACE
}

/// Sets up the writer's connection. With an older SQLite, its commits run the checkpoints.
pub(crate) fn configure(writer: &Connection) -> Result<()> {
    schema::number(writer, &format!("PRAGMA journal_size_limit = {LIMIT_BYTES}"))?;
    let pages = if can_run_beside_writes() { 0 } else { PAGES };
    schema::number(writer, &format!("PRAGMA wal_autocheckpoint = {pages}")).map(drop)
}

/// Runs a checkpoint that waits for nobody, if one is due and may run on this other connection.
pub(crate) fn run_beside_writes(db: &Connection) -> Result<()> {
    if !can_run_beside_writes() {
        return Ok(());
    }
    let waiting = |row: &rusqlite::Row<'_>| Ok(row.get::<_, i64>(1)? - row.get::<_, i64>(2)?);
    if db.query_row("PRAGMA wal_checkpoint(NOOP)", [], waiting)? >= PAGES {
        schema::number(db, "PRAGMA wal_checkpoint(PASSIVE)")?;
    }
    Ok(())
}

/// Copies the whole WAL, so that the next commit writes it from its beginning and cuts the file to
/// `bytes`. Returns `false` if readers prevent that for longer than `patience`.
pub(crate) fn restart(writer: &Connection, bytes: u64, patience: Duration) -> Result<bool> {
    schema::number(writer, &format!("PRAGMA journal_size_limit = {bytes}"))?;
    complete(writer, "PRAGMA wal_checkpoint(RESTART)", patience)
}

/// Copies the whole WAL and empties its file. Returns `false` if a reader prevents that for longer
/// than `patience`.
pub(crate) fn truncate(writer: &Connection, patience: Duration) -> Result<bool> {
    complete(writer, "PRAGMA wal_checkpoint(TRUNCATE)", patience)
}

/// Repeats the checkpoint instead of using SQLite's busy handler. That handler waits for the lock
/// of an old reader even after new readers have taken it over, and overlapping ones never free it.
fn complete(writer: &Connection, pragma: &str, patience: Duration) -> Result<bool> {
    let deadline = Instant::now() + patience;

    writer.busy_timeout(Duration::ZERO)?;
    let is_complete = loop {
        match schema::number(writer, pragma).map(|is_blocked| is_blocked == 0) {
            Ok(false) if Instant::now() < deadline => thread::sleep(RETRY_PAUSE),
            outcome => break outcome,
        }
    };
    writer.busy_timeout(LOCK_WAIT)?;
    is_complete
}
