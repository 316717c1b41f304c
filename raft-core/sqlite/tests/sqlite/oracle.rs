//! Plain SQLite on a plain connection, which tells what each step must give.

use std::fs;
use std::path::Path;

use raft_core_sqlite::{Rejected, SqliteMachine as _};
use rusqlite::{Connection, ffi};
use tempfile::TempDir;

use crate::script::{Outcome, Script, Step, query, run};

pub(crate) struct Oracle {
    db: Connection,
    directory: TempDir,
}

impl Oracle {
    pub(crate) fn new() -> Oracle {
        let directory = tempfile::tempdir().unwrap();
        Oracle { db: open(&directory.path().join("plain.db")), directory }
    }

    /// Takes the next step. Migrations must come in their order.
    pub(crate) fn step(&mut self, step: &Step) -> Outcome {
        match step {
            Step::Command(command) | Step::Seeded(_, command) => {
                self.transact(|db| run(db, command.clone()))
            }
            Step::Migration { sql, .. } => {
                Err(self.migrate(&format!("PRAGMA foreign_keys = OFF; {sql}")))
            }
            Step::Script { sql, .. } => Err(self.migrate(sql)),
        }
    }

    pub(crate) fn rows(&self) -> Vec<String> {
        rows(&self.db)
    }

    /// Commits what `work` has done, unless it fails.
    pub(crate) fn transact(
        &self,
        work: impl FnOnce(&Connection) -> rusqlite::Result<String>,
    ) -> Outcome {
        self.db.execute_batch("BEGIN").unwrap();
        let result = work(&self.db);
        if self.db.is_autocommit() {
            return Err(Rejected::RolledBack);
        }
        let result = result.and_then(|rows| self.db.execute_batch("COMMIT").map(|()| rows));
        result.map_err(|error| {
            self.db.execute_batch("ROLLBACK").unwrap();
            rejection(&error)
        })
    }

    /// Runs a script as a careful operator would: after a copy of the file, which comes back if the
    /// script fails or leaves orphans.
    fn migrate(&mut self, sql: &str) -> Rejected {
        let [path, copy] = ["plain.db", "copy.db"].map(|name| self.directory.path().join(name));
        fs::copy(&path, &copy).unwrap();

        let orphans = || query(&self.db, "SELECT count(*) FROM pragma_foreign_key_check");
        let outcome = match self.db.execute_batch(sql).and_then(|()| orphans()) {
            Ok(count) if count == "0" => Rejected::Migrated,
            Ok(_) => Rejected::Sqlite(ffi::SQLITE_CONSTRAINT_FOREIGNKEY),
            Err(error) => rejection(&error),
        };

        // The script's settings and temporary tables end with its connection.
        self.db = Connection::open_in_memory().unwrap();
        if outcome != Rejected::Migrated {
            fs::rename(copy, &path).unwrap();
        }
        self.db = open(&path);
        outcome
    }
}

fn open(path: &Path) -> Connection {
    let mut db = Connection::open(path).unwrap();
    Script::connect(&mut db).unwrap();
    db.execute_batch("PRAGMA foreign_keys = ON; PRAGMA synchronous = OFF").unwrap();
    query(&db, "PRAGMA journal_mode = MEMORY").unwrap();
    db
}

pub(crate) fn rejection(error: &rusqlite::Error) -> Rejected {
    Rejected::Sqlite(
        error.sqlite_error().map(|it| it.extended_code.into()).unwrap_or(ffi::SQLITE_ERROR),
    )
}

/// Returns the names of a service's objects, and the rows of its tables with their rowids. The
/// tables behind a virtual one are left out, because they depend on when its module writes.
pub(crate) fn rows(db: &Connection) -> Vec<String> {
    let ask = |sql: &str| query(db, sql).unwrap();
    let own = "name NOT GLOB '_raft*' AND name NOT GLOB 'raft_*' AND name NOT GLOB 'sqlite_*'";
    let mut all = vec![
        ask("SELECT * FROM pragma_user_version"),
        ask(&format!("SELECT name FROM sqlite_schema WHERE {own} ORDER BY name")),
        // A plain database may lack this table.
        query(db, "SELECT * FROM sqlite_sequence ORDER BY name").unwrap_or_default(),
    ];

    let tables = ask(&format!(
        "SELECT name, wr FROM pragma_table_list
         WHERE {own} AND type IN ('table', 'virtual') ORDER BY name"
    ));
    for (name, lacks_rowid) in tables.split(',').filter_map(|table| table.split_once('|')) {
        let id = if lacks_rowid == "1" { "" } else { "_rowid_," };
        all.push(format!("{name}: {}", ask(&format!("SELECT {id} * FROM {name} ORDER BY 1"))));
    }
    all
}
