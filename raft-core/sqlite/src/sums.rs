//! Sums all rows of a database at one position, table by table, for a comparison of the members.
//!
//! Only what every healthy member has alike may count. So a virtual table counts by what it shows,
//! and not by the tables behind it, which depend on a member's batches. Each table and its indexes
//! are also checked for damage. All of it runs on a thread of its own, with pauses.

use std::panic::{AssertUnwindSafe, RefUnwindSafe};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use raft_core::internal::TableSum;
use rusqlite::{Connection, ErrorCode, Result};
use tokio::sync::{oneshot, watch};

use crate::error::{Error, deterministic_code};
use crate::gate::Pass;
use crate::progress::Progress;
use crate::schema::{self, Key, Object, quote};
use crate::shared::Shared;
use crate::state::STATISTICS;
use crate::{inspection, syntax, value};

/// Time of work between two pauses, each of which takes three times as long.
const WORK_SLICE: Duration = Duration::from_millis(4);

/// As on the thread of the state machine, an index may have a long `LIKE`.
const STACK_BYTES: usize = 16 << 20;

/// The names of the objects. Their SQL is left out, because versions of SQLite rewrite it
/// otherwise.
const NAMES: &str = "SELECT type, name FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'
    AND name NOT GLOB '_raft*' AND name NOT GLOB 'raft_keeps_rowids *'
    AND tbl_name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')";

/// A running sum. It is given up when this is dropped.
pub(crate) struct Summing {
    is_given_up: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Summing {
    /// Sums what `view` sees in its transaction.
    #[allow(unused_mut, reason = "newer versions of rusqlite need it")]
    pub(crate) fn start(
        mut view: Connection,
        pass: Pass,
        shared: Arc<Shared>,
        progress: watch::Receiver<Progress>,
    ) -> Result<(Summing, oneshot::Receiver<Vec<TableSum>>), Error> {
        let is_given_up = Arc::new(AtomicBool::new(false));
        let _ = view.progress_handler(1000, Some(pace(Arc::clone(&is_given_up), shared, progress)));

        let (sender, sums) = oneshot::channel();
        let sum = move || {
            let summed = sum_all(&view);
            drop((view, pass));
            match summed {
                Ok(sums) => _ = sender.send(sums),
                Err(error) => tracing::info!(%error, "gave up a comparison of all rows"),
            }
        };
        let builder = thread::Builder::new().name("raft-compare".into()).stack_size(STACK_BYTES);
        let thread = builder.spawn(sum).map_err(Error::io)?;
        Ok((Summing { is_given_up, thread: Some(thread) }, sums))
    }
}

impl Drop for Summing {
    fn drop(&mut self) {
        self.is_given_up.store(true, Relaxed);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// Returns a handler of SQLite's progress, which pauses while the member applies writes, and says
/// when to stop.
fn pace(
    is_given_up: Arc<AtomicBool>,
    shared: Arc<Shared>,
    progress: watch::Receiver<Progress>,
) -> impl FnMut() -> bool + Send + RefUnwindSafe {
    let mut watched = AssertUnwindSafe((shared, progress));
    let mut resumed = Instant::now();
    move || {
        let (shared, progress) = &mut *watched;
        if resumed.elapsed() >= WORK_SLICE {
            // A migration or a large write shows no progress until it ends, while all others wait.
            if progress.borrow_and_update().has_changed() || shared.is_writing() {
                thread::sleep(WORK_SLICE * 3);
            }
            resumed = Instant::now();

            // The WAL grows for as long as this reads.
            let disks = &shared.disks;
            if disks.spaces().is_some_and(|it| disks.wal_bytes() > it.store.free_bytes) {
                return true;
            }
        }
        is_given_up.load(Relaxed)
    }
}

fn sum_all(db: &Connection) -> Result<Vec<TableSum>> {
    // Rows may be older than their checks.
    db.execute_batch("PRAGMA query_only = OFF; PRAGMA ignore_check_constraints = ON")?;
    let hidden = "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow'";
    let hidden = schema::texts(db, hidden, [])?;
    let mut sums = vec![
        sum_table(db, "sqlite_schema", true, || sum_rows(db, NAMES))?,
        sum_table(db, "sqlite_sequence", true, || sum_rows(db, "SELECT * FROM sqlite_sequence"))?,
    ];
    if schema::has_table(db, STATISTICS)? {
        let all = format!("SELECT * FROM {STATISTICS}");
        sums.push(sum_table(db, STATISTICS, true, || sum_rows(db, &all))?);
    }

    for Object { kind, name, sql } in schema::objects(db)? {
        let owns = |table: &String| table.rsplit_once('_').is_some_and(|it| it.0 == name);
        sums.push(match kind.as_str() {
            "table" if hidden.contains(&name) => sum_table(db, &name, true, || Ok(0))?,
            "table" => sum_table(db, &name, true, || sum_ordinary(db, &name))?,
            // Without tables behind it, it has no rows of its own.
            "virtual" if hidden.iter().any(owns) => {
                sum_table(db, &name, false, || sum_virtual(db, &name, &sql))?
            }
            _ => continue,
        });
    }

    // FTS4 creates some of the tables behind it only when it first needs them.
    sums.retain(|it| it.is_damaged || !hidden.contains(&it.name));
    sums.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(sums)
}

fn sum_table(
    db: &Connection,
    name: &str,
    has_pages: bool,
    sum: impl FnOnce() -> Result<u64>,
) -> Result<TableSum> {
    let check = || Result::<bool>::Ok(has_pages && schema::damage(db, name)?.is_some());
    let (sum, is_damaged) = match sum().and_then(|sum| Ok((sum, check()?))) {
        Ok(found) => found,
        // Every member fails alike, as for a module that none has.
        Err(error) if deterministic_code(&error).is_some() => (u64::MAX, false),
        Err(error) if error.sqlite_error_code() == Some(ErrorCode::DatabaseCorrupt) => (0, true),
        Err(error) => return Err(error),
    };
    Ok(TableSum { name: name.into(), sum, is_damaged })
}

/// Leaves out the generated columns, as an image does.
fn sum_ordinary(db: &Connection, name: &str) -> Result<u64> {
    let schema::Table { stored: mut columns, key, .. } = schema::table(db, name)?;
    let order = key.order().unwrap_or_default();
    if let Key::RowId(id) = key {
        columns.push(id.into());
    }
    sum_rows(db, &format!("SELECT {} FROM {} {order}", columns.join(","), quote(name)))
}

fn sum_virtual(db: &Connection, name: &str, sql: &str) -> Result<u64> {
    let name = quote(name);
    let terms = match inspection::module(&syntax::tokens(sql)) {
        "fts5" => Some(format!("fts5vocab(main, {name}, row)")),
        "fts3" | "fts4" => Some(format!("fts4aux(main, {name})")),
        _ => None,
    };
    // A table without content cannot be read, but has its index of terms.
    let rows = match sum_rows(db, &format!("SELECT rowid, * FROM {name}")) {
        Err(error) if deterministic_code(&error).is_some() => 0,
        rows => rows?,
    };
    let Some(terms) = terms else { return Ok(rows) };

    db.execute_batch(&format!(
        "DROP TABLE IF EXISTS temp._raft_terms; CREATE VIRTUAL TABLE temp._raft_terms USING {terms}"
    ))?;
    Ok(rows.wrapping_add(sum_rows(db, "SELECT * FROM temp._raft_terms")?))
}

fn sum_rows(db: &Connection, select: &str) -> Result<u64> {
    let mut select = db.prepare(select)?;
    let mut rows = select.query([])?;
    let mut sum = 0_u64;
    while let Some(row) = rows.next()? {
        let values = (0..).map_while(|column: usize| row.get_ref(column).ok());
        sum = sum.wrapping_add(value::checksum(values));
    }
    Ok(sum)
}
