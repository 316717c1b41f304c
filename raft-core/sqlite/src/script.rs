//! Runs the statements of a migration as plain SQLite would, although they are within the
//! transaction of a batch.
//!
//! These rules are part of the log's format. Each replay must follow them, so a change that lets a
//! script succeed or fail differently needs a new level.

use rusqlite::config::DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY as FOREIGN_KEYS;
use rusqlite::{Connection, Result, ffi};

use crate::authorizer::Author;
use crate::error::{Rejected, deterministic_code, failure};
use crate::guards::{self, Guards};
use crate::orphans::Orphans;
use crate::schema::{self, quote};
use crate::syntax::{self, is_on, words};
use crate::vetting::Children;
use crate::{deferred, statistics};

/// Pragmas that change what later statements do. They last until the end of the script.
const SETTINGS: [&str; 3] =
    ["legacy_alter_table", "recursive_triggers", "ignore_check_constraints"];

/// Pragmas that change no row. They tune or check one member's file, which is this crate's task.
const SKIPPED: &str = "analysis_limit auto_vacuum busy_timeout cache_size cache_spill \
    encoding foreign_key_check incremental_vacuum integrity_check journal_mode \
    journal_size_limit locking_mode mmap_size page_size quick_check secure_delete \
    shrink_memory synchronous temp_store threads wal_autocheckpoint wal_checkpoint";

/// What a statement means to the script as a whole.
enum Step {
    Begin,
    Commit,
    Rollback,
    ForeignKeys(bool),
    Deferral(bool),
    Setting,
    Skipped,
    Analysis,
    /// It inserts, updates or deletes rows.
    Write,
    /// `ALTER TABLE` with a new `CHECK`, which SQLite tests with the built-in functions.
    UnguardedCheck,
    Other,
}

struct Script<'a> {
    db: &'a Connection,
    guards: &'a Guards,
    /// Whether the service's connections have foreign keys.
    has_keys: bool,
    /// What the script has last said about them.
    wants_keys: Option<bool>,
    /// What it had said when its transaction began.
    keys_at_begin: Option<bool>,
    wants_deferral: bool,
    is_in_transaction: bool,
    /// In a rehearsal, the rows that a `DROP TABLE` has taken along.
    children: Children,
}

/// Runs a script, and leaves the connection as it was. Fails if rows have lost their parents.
pub(crate) fn run(db: &Connection, guards: &Guards, sql: &str) -> Result<()> {
    let has_keys = db.db_config(FOREIGN_KEYS)?;
    let asks_for_keys =
        || syntax::statements(sql).any(|it| matches!(step(it.sql), Step::ForeignKeys(true)));
    let orphans = (has_keys || asks_for_keys()).then(|| Orphans::find(db)).transpose()?;
    let temporary = temporary_objects(db)?;
    let mut settings = String::from("PRAGMA defer_foreign_keys = OFF");
    for name in SETTINGS {
        settings +=
            &format!("; PRAGMA {name} = {}", schema::number(db, &format!("PRAGMA {name}"))?);
    }

    let mut script = Script {
        db,
        guards,
        has_keys,
        wants_keys: None,
        keys_at_begin: None,
        wants_deferral: false,
        is_in_transaction: false,
        children: Children::default(),
    };
    let result = syntax::statements(sql)
        .try_for_each(|statement| guards.locate(&statement, script.take(statement.whole)));
    db.execute_batch(&settings)?;
    // After a failure, the rollback does this.
    let result = result.and_then(|()| deferred::clear(db));
    db.set_db_config(FOREIGN_KEYS, false)?;
    let result = result.and_then(|()| drop_temporary_objects(db, &temporary));
    db.set_db_config(FOREIGN_KEYS, has_keys)?;
    result?;

    script.children.check_kept(db)?;
    orphans.map_or(Ok(()), |before| before.check_no_others(db))
}

impl Script<'_> {
    fn take(&mut self, sql: &str) -> Result<()> {
        let db = self.db;
        match step(sql) {
            // Scripts for tools that open a transaction themselves may end that, or begin another.
            Step::Begin if self.is_in_transaction => Ok(()),
            Step::Commit if !self.is_in_transaction => Ok(()),
            Step::Begin => {
                self.is_in_transaction = true;
                self.keys_at_begin = self.wants_keys;
                db.execute_batch("SAVEPOINT _raft_script")
            }
            Step::Commit => {
                self.is_in_transaction = false;
                db.execute_batch("RELEASE _raft_script")
            }
            Step::Rollback if self.is_in_transaction => {
                self.is_in_transaction = false;
                db.execute_batch("ROLLBACK TO _raft_script; RELEASE _raft_script")
            }
            Step::Rollback => Err(failure(ffi::SQLITE_ERROR, "no transaction is active")),
            // SQLite ignores the pragma there. Obeying `OFF` deletes nothing, but obeying `ON`
            // could.
            Step::ForeignKeys(true) if self.is_in_transaction => {
                self.wants_keys = self.keys_at_begin;
                Ok(())
            }
            Step::Deferral(wanted) => {
                self.wants_deferral = wanted;
                Ok(())
            }
            Step::ForeignKeys(wanted) => {
                self.wants_keys = Some(wanted);
                Ok(())
            }
            Step::Setting => db.execute_batch(sql),
            Step::Analysis if self.guards.watch().terms.has_new_rules() => {
                statistics::give_to_sqlite(db, &statistics::analyze(db, sql, false)?)?;
                // Later statements must not be planned with the samples that were just dropped.
                db.execute_batch("ANALYZE main.sqlite_master")?;
                statistics::give_to_sqlite(db, &statistics::in_use(db)?)
            }
            Step::Skipped | Step::Analysis => Ok(()),
            Step::Write => {
                let has_keys = self.wants_keys.map_or_else(|| self.can_have_keys(sql), Ok)?;
                self.execute(sql, has_keys)
            }
            Step::UnguardedCheck => {
                self.guards.note(Rejected::Unsupported);
                let why = "SQLite would test this constraint with each member's own clock or \
                           random values; create a new table that has it, and copy the rows";
                Err(failure(ffi::SQLITE_ERROR, why))
            }
            // With keys, the usual way to rebuild a table would delete its children.
            Step::Other => {
                let has_keys = self.wants_keys == Some(true);
                if has_keys && self.guards.watch().terms.is_rehearsal {
                    self.children.count_before(db, sql)?;
                }
                self.execute(sql, has_keys)
            }
        }
    }

    /// Returns whether a write has foreign keys if the script does not mention them. It cannot
    /// while a parent table is missing, as in the middle of a rebuild.
    fn can_have_keys(&self, sql: &str) -> Result<bool> {
        self.db.set_db_config(FOREIGN_KEYS, self.has_keys)?;
        match self.guards.around(Author::Script, || self.db.prepare(sql)) {
            Err(error) if deterministic_code(&error).is_some() => Ok(false),
            prepared => prepared.map(|_| self.has_keys),
        }
    }

    fn execute(&self, sql: &str, has_keys: bool) -> Result<()> {
        // Unless the script has asked for keys, children may come before their parents. The check
        // at the end covers all rows.
        let defers = self.wants_deferral || self.wants_keys != Some(true);
        self.db.execute_batch(&format!("PRAGMA defer_foreign_keys = {defers}"))?;
        // This pragma does nothing within a transaction.
        self.db.set_db_config(FOREIGN_KEYS, has_keys)?;
        self.guards.around(Author::Script, || {
            let mut statement = self.db.prepare(sql)?;
            let mut rows = statement.raw_query();
            while rows.next()?.is_some() {}
            Ok(())
        })
    }
}

fn step(sql: &str) -> Step {
    let has = |word: &str| words(sql).any(|it| it == word);
    match words(sql).next().unwrap_or_default().as_str() {
        _ if statistics::is_analysis(sql) => Step::Analysis,
        "begin" => Step::Begin,
        "commit" | "end" => Step::Commit,
        "rollback" if !has("to") => Step::Rollback,
        "pragma" => pragma(&syntax::tokens(sql)),
        "vacuum" if !has("into") => Step::Skipped,
        "insert" | "replace" | "update" | "delete" | "with" => Step::Write,
        "alter" if adds_unguarded_check(&syntax::tokens(sql)) => Step::UnguardedCheck,
        _ => Step::Other,
    }
}

fn pragma(tokens: &[String]) -> Step {
    let tokens = Vec::from_iter(tokens.iter().map(|it| it.trim_matches('\'')));
    let ([_, _, ".", rest @ ..] | [_, rest @ ..]) = &tokens[..] else { return Step::Other };
    match rest {
        ["foreign_keys", "=" | "(", value, ..] => Step::ForeignKeys(is_on(value)),
        ["defer_foreign_keys", "=" | "(", value, ..] => Step::Deferral(is_on(value)),
        [name, "=" | "(", ..] if SETTINGS.contains(name) => Step::Setting,
        ["foreign_keys" | "defer_foreign_keys", ..] => Step::Skipped,
        [name, ..] if SKIPPED.split(' ').any(|it| it == *name) => Step::Skipped,
        _ => Step::Other,
    }
}

/// SQLite tests the `CHECK` of a new column in another way, which uses the guarded functions.
fn adds_unguarded_check(tokens: &[String]) -> bool {
    let adds_check =
        tokens.windows(2).any(|it| it == ["add", "check"] || it == ["add", "constraint"]);
    let is_call = |it: &[String]| {
        guards::is_replaced(&it[0]) && (it[1] == "(" || it[0].starts_with("current_"))
    };
    adds_check && tokens.windows(2).any(is_call)
}

/// Lists the kinds and names, with the virtual tables before those behind them.
fn temporary_objects(db: &Connection) -> Result<Vec<(String, String)>> {
    let all = "SELECT type, name FROM sqlite_temp_schema WHERE name NOT GLOB 'sqlite_*'
        ORDER BY rootpage, rowid";
    schema::rows(db, all, [])
}

/// A restarted member would not have them. `kept` are those of the service's `connect`.
fn drop_temporary_objects(db: &Connection, kept: &[(String, String)]) -> Result<()> {
    for (kind, name) in temporary_objects(db)?.iter().filter(|it| !kept.contains(it)) {
        db.execute_batch(&format!("DROP {kind} IF EXISTS temp.{}", quote(name)))?;
    }
    Ok(())
}
