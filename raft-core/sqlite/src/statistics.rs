//! The statistics of the query planner. They decide in which order a query finds its rows, so they
//! are part of the replicated state.
//!
//! SQLite reads them from `sqlite_stat1`, which another program's `ANALYZE` could change. So they
//! are kept in a table of this crate, and copied from there. The samples in `sqlite_stat4` are left
//! out, because only some builds of SQLite have them.

use rusqlite::{Connection, Result};

use crate::bindings::parameter;
use crate::state::{self, STATISTICS};
use crate::value::Value;
use crate::{schema, syntax};

/// The first version in which `PRAGMA optimize` can look at tables that it has not queried.
const FIRST_OPTIMIZING_ALL: i32 = 3_046_000;

/// The rows of `sqlite_stat1`: a table, an index, and their numbers.
pub(crate) type Statistics = Vec<Vec<Value>>;

/// Returns whether a statement is an `ANALYZE` or a `PRAGMA optimize`.
pub(crate) fn is_analysis(sql: &str) -> bool {
    let words = Vec::from_iter(syntax::words(sql).take(4));
    let words = Vec::from_iter(words.iter().map(String::as_str));
    matches!(
        words[..],
        ["analyze", ..] | ["pragma", "optimize", ..] | ["pragma", _, ".", "optimize"]
    )
}

/// Runs such a statement, and returns the statistics after it. Unless `is_sample`, it reads whole
/// indexes, and so gives every member the same.
pub(crate) fn analyze(db: &Connection, sql: &str, is_sample: bool) -> Result<Statistics> {
    let (limit, sql) = match syntax::verb(sql).as_str() {
        "analyze" => (0, sql),
        _ if !is_sample => (0, "ANALYZE main"),
        _ if rusqlite::version_number() < FIRST_OPTIMIZING_ALL => (2000, "ANALYZE main"),
        _ => (2000, "PRAGMA main.optimize(0x10002)"),
    };
    schema::number(db, &format!("PRAGMA analysis_limit = {limit}"))?;
    // Without the name, it would take the temporary and attached databases too.
    db.execute_batch(if syntax::words(sql).count() == 1 { "ANALYZE main" } else { sql })?;
    in_use(db)
}

/// Returns the statistics that SQLite has for the service's tables.
pub(crate) fn in_use(db: &Connection) -> Result<Statistics> {
    read(db, "sqlite_stat1")
}

/// Returns those that a database should have.
pub(crate) fn kept(db: &Connection) -> Result<Statistics> {
    read(db, if state::exists(db)? { STATISTICS } else { "sqlite_stat1" })
}

/// Keeps these statistics, and gives them to SQLite. It uses them once it has read the schema
/// again.
pub(crate) fn install(db: &Connection, statistics: &Statistics) -> Result<()> {
    db.execute_batch(&format!("DROP TABLE IF EXISTS {STATISTICS}"))?;
    if !statistics.is_empty() {
        db.execute_batch(&format!("CREATE TABLE {STATISTICS} (tbl, idx, stat)"))?;
        write(db, STATISTICS, statistics)?;
    }
    state::record_schema(db)?;
    give_to_sqlite(db, statistics)
}

/// Undoes what another program's `ANALYZE` has done.
pub(crate) fn restore(db: &Connection) -> Result<()> {
    let kept = kept(db)?;
    let expected = if kept.is_empty() { &[][..] } else { &["sqlite_stat1"] };
    if tables(db)? == expected && in_use(db)? == kept {
        return Ok(());
    }
    give_to_sqlite(db, &kept)
}

/// Replaces SQLite's tables. That changes the schema, so all other connections read them again.
pub(crate) fn give_to_sqlite(db: &Connection, statistics: &Statistics) -> Result<()> {
    let drop = |name: &String| db.execute_batch(&format!("DROP TABLE main.{name}"));
    tables(db)?.iter().try_for_each(drop)?;
    if statistics.is_empty() {
        return Ok(());
    }

    // Only this statement can create them.
    db.execute_batch("ANALYZE main.sqlite_master")?;
    tables(db)?.iter().filter(|name| *name != "sqlite_stat1").try_for_each(drop)?;
    write(db, "sqlite_stat1", statistics)
}

fn tables(db: &Connection) -> Result<Vec<String>> {
    schema::texts(db, "SELECT name FROM sqlite_schema WHERE name GLOB 'sqlite_stat[1-4]'", [])
}

fn read(db: &Connection, table: &str) -> Result<Statistics> {
    if !schema::has_table(db, table)? {
        return Ok(Statistics::new());
    }
    // The tables behind a virtual one may depend on a member's batches.
    let all = format!(
        "SELECT tbl, idx, stat FROM main.{table} WHERE tbl IN ({})
         AND ifnull(idx, '') NOT GLOB 'raft_keeps_rowids *' ORDER BY 1, 2, 3",
        schema::ORDINARY_TABLES
    );
    let values = |row: &rusqlite::Row<'_>| (0..3).map(|nth| Ok(row.get_ref(nth)?.into())).collect();
    db.prepare(&all)?.query_map([], values)?.collect()
}

fn write(db: &Connection, table: &str, statistics: &Statistics) -> Result<()> {
    let mut insert = db.prepare(&format!("INSERT INTO main.{table} VALUES (?, ?, ?)"))?;
    for row in statistics {
        let values = row.iter().map(|value| parameter(value.as_ref()));
        insert.execute(rusqlite::params_from_iter(values))?;
    }
    Ok(())
}
