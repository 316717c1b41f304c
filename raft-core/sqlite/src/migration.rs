//! Changes the schema by the SQL of a migration, within the savepoint of its entry.

use rusqlite::config::DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY as FOREIGN_KEYS;
use rusqlite::{Connection, Result, ffi};

use crate::authorizer::Author;
use crate::error::{Rejected, deterministic_code, failure};
use crate::guards::Guards;
use crate::machine::Migration;
use crate::{history, inspection, schema, script, state, statistics, syntax, tally};

const COUNT_ORPHANS: &str = "SELECT count(*) FROM pragma_foreign_key_check";

pub(crate) fn run(db: &Connection, guards: &Guards, migration: &Migration) -> Result<()> {
    disconnect_virtual_tables(db)?;
    schema::unlock(db)?;
    tally::release_tables(db)?;
    script::run(db, guards, &migration.sql)?;
    // SQLite has dropped the statistics of what the script has dropped.
    statistics::install(db, &statistics::in_use(db)?)?;

    check_schema(db, guards)?;
    refuse(guards, &inspection::too_wide(db)?)?;

    history::add(db, migration.number, &history::hash(&migration.sql))?;
    schema::lock(db)?;
    state::record_schema(db)
}

/// Runs a migration that 0.1.4 has logged, by the rules of that release: all of it without foreign
/// keys, and without its own transactions or temporary tables.
pub(crate) fn run_old(db: &Connection, guards: &Guards, migration: &Migration) -> Result<()> {
    disconnect_virtual_tables(db)?;
    let has_keys = db.db_config(FOREIGN_KEYS)?;
    let orphans_before = if has_keys { count_orphans(db)? } else { None };
    schema::unlock(db)?;
    tally::release_tables(db)?;

    db.set_db_config(FOREIGN_KEYS, false)?;
    let result = syntax::statements(&migration.sql).try_for_each(|statement| {
        let result = guards.around(Author::OldMigration, || db.execute_batch(statement.whole));
        guards.locate(&statement, result)
    });
    db.set_db_config(FOREIGN_KEYS, has_keys)?;
    result?;

    check_schema(db, guards)?;
    // The count itself fails if a key no longer matches a unique key of its parent.
    if let Some(before) = orphans_before
        && schema::number(db, COUNT_ORPHANS)? > before
    {
        let text = "it leaves rows whose foreign keys have no parent";
        return Err(failure(ffi::SQLITE_CONSTRAINT_FOREIGNKEY, text));
    }

    schema::lock(db)?;
    state::record_schema(db)
}

/// A virtual table that is in use can outlive a table that it needs at its first use. This makes
/// that the same on every member.
fn disconnect_virtual_tables(db: &Connection) -> Result<()> {
    // The savepoint comes first, because it makes FTS write what it has in memory.
    db.execute_batch("SAVEPOINT _raft_end")?;
    schema::forget(db)
}

fn check_schema(db: &Connection, guards: &Guards) -> Result<()> {
    disconnect_virtual_tables(db)?;
    guards.study(db)?;
    guards.check_clocks()?;
    let level = guards.watch().terms.level;
    refuse(guards, &inspection::problems(db, level)?)
}

fn refuse(guards: &Guards, problems: &[String]) -> Result<()> {
    if problems.is_empty() {
        return Ok(());
    }
    guards.note(Rejected::Unsupported);
    Err(failure(ffi::SQLITE_ERROR, problems.join("; ")))
}

/// Counts the violations of foreign keys, unless a key is so defined that it cannot be checked.
fn count_orphans(db: &Connection) -> Result<Option<i64>> {
    match schema::number(db, COUNT_ORPHANS) {
        Err(error) if deterministic_code(&error).is_some() => Ok(None),
        count => count.map(Some),
    }
}
