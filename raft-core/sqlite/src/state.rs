//! The crate's own tables in a node's database. No image contains them.

use raft_core::Position;
use raft_core::state_machine::Records;
use rusqlite::{Connection, Result};

use crate::error::Error;
use crate::schema;

pub(crate) const TABLES: [&str; 7] = [
    "_raft_records",
    "_raft_state",
    "_raft_schema",
    "_raft_zero",
    "_raft_sequence",
    HASHES,
    STATISTICS,
];

/// The table of `history.rs`.
pub(crate) const HASHES: &str = "_raft_migrations";

/// The table of `statistics.rs`.
pub(crate) const STATISTICS: &str = "_raft_statistics";

/// The layout of these tables. Every later one must keep the column `format` of `_raft_state`.
const FORMAT: i64 = 1;

/// The layout once [`HASHES`] exists. 0.1.4 refuses it.
const FORMAT_WITH_HASHES: i64 = 2;

/// The layout while [`STATISTICS`] exists. 0.2.0 refuses it.
const FORMAT_WITH_STATISTICS: i64 = 3;

const CREATE: &str = "
    CREATE TABLE _raft_records (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID;
    CREATE TABLE _raft_state (commits, term, position, migrations, has_tables, format);
    CREATE TABLE _raft_schema (name, sql);
    CREATE TABLE _raft_zero (id INTEGER PRIMARY KEY);
    INSERT INTO _raft_zero VALUES (0)";

/// An empty table, with which every member has `sqlite_sequence`, also after a `VACUUM`.
pub(crate) const CREATE_SEQUENCE: &str =
    "CREATE TABLE _raft_sequence (id INTEGER PRIMARY KEY AUTOINCREMENT)";

/// Sets what `last_insert_rowid` and `changes` return. It rewrites equal bytes, and so no page.
pub(crate) const RESET_COUNTERS: &str = "REPLACE INTO _raft_zero VALUES (0)";

/// The schema, including our triggers, and without what `ANALYZE` and `VACUUM` change.
const SCHEMA: &str = "SELECT name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'";

/// How far the migrations have come. This part is replicated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Migrated {
    /// Number of the last applied migration.
    pub(crate) number: u32,
    /// Whether the database has ever had all migrations of a build. This tells a new or imported
    /// service, which is not ready yet, from one that is being upgraded.
    pub(crate) has_tables: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    /// Number of transactions that this file has had. It shows when the file is set back.
    pub(crate) commits: i64,
    /// Position of the last command or snapshot.
    pub(crate) position: Position,
    pub(crate) migrated: Migrated,
}

impl Migrated {
    /// Fails if a build with so many migrations does not know this schema.
    pub(crate) fn check(self, known: u32) -> Result<(), Error> {
        if self.number <= known {
            return Ok(());
        }
        Err(Error::File(format!(
            "the database has had {} migrations, but this build has only {known}; start it with a \
             newer program",
            self.number
        )))
    }
}

impl State {
    pub(crate) fn read(db: &Connection) -> Result<State> {
        schema::cached(db, "SELECT * FROM _raft_state")?.query_row([], |row| {
            let unsigned = |column: usize| row.get(column).map(i64::cast_unsigned);
            Ok(State {
                commits: row.get(0)?,
                position: Position { term: unsigned(1)?, index: unsigned(2)? },
                migrated: Migrated { number: row.get(3)?, has_tables: row.get(4)? },
            })
        })
    }

    /// Stores the state and the engine's records, in the transaction of the service's rows.
    pub(crate) fn write(&self, db: &Connection, records: &Records) -> Result<()> {
        let mut put = schema::cached(db, "REPLACE INTO _raft_records VALUES (?, ?)")?;
        let mut remove = schema::cached(db, "DELETE FROM _raft_records WHERE key = ?")?;
        for (key, value) in records {
            match value {
                Some(value) => put.execute((key, value))?,
                None => remove.execute([key])?,
            };
        }

        let update = "UPDATE _raft_state
            SET commits = ?, term = ?, position = ?, migrations = ?, has_tables = ?";
        let (term, index) = (self.position.term.cast_signed(), self.position.index.cast_signed());
        let row = (self.commits, term, index, self.migrated.number, self.migrated.has_tables);
        schema::cached(db, update)?.execute(row).map(drop)
    }

    /// Fails unless the database is still in this state.
    pub(crate) fn check(&self, db: &Connection) -> Result<(), Error> {
        if State::read(db)? == *self { Ok(()) } else { Err(replaced()) }
    }
}

pub(crate) fn replaced() -> Error {
    let why = "another program has replaced the content of the database; restart the node, which \
               then applies what is missing";
    Error::File(why.into())
}

/// Returns whether a node has written this database.
pub(crate) fn exists(db: &Connection) -> Result<bool> {
    schema::has_table(db, "_raft_state")
}

/// Fails if a later release has written this database of a node. Call it before any other use.
pub(crate) fn check_format(db: &Connection) -> Result<(), Error> {
    let format = schema::number(db, "SELECT format FROM _raft_state")?;
    if matches!(format, FORMAT..=FORMAT_WITH_STATISTICS) {
        return Ok(());
    }
    Err(Error::File(format!("the database has format {format}; open it with a newer program")))
}

pub(crate) fn create(db: &Connection) -> Result<()> {
    db.execute_batch(CREATE)?;
    db.execute("INSERT INTO _raft_state VALUES (0, 0, 0, 0, 0, ?)", [FORMAT])?;
    db.execute_batch(CREATE_SEQUENCE)?;
    record_schema(db)
}

pub(crate) fn records(db: &Connection) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    schema::rows(db, "SELECT key, value FROM _raft_records ORDER BY key", [])
}

pub(crate) fn remove_records(db: &Connection) -> Result<()> {
    db.execute_batch("DELETE FROM _raft_records")
}

/// Records the schema, and the format that follows from this crate's part of it.
pub(crate) fn record_schema(db: &Connection) -> Result<()> {
    let format = match (schema::has_table(db, STATISTICS)?, schema::has_table(db, HASHES)?) {
        (true, _) => FORMAT_WITH_STATISTICS,
        (false, true) => FORMAT_WITH_HASHES,
        (false, false) => FORMAT,
    };
    db.execute("UPDATE _raft_state SET format = ?", [format])?;
    db.execute_batch(&format!("DELETE FROM _raft_schema; INSERT INTO _raft_schema {SCHEMA}"))
}

/// Fails unless the schema is the recorded one. A rebuild would mend that too, but it would delete
/// a table that exists nowhere else.
pub(crate) fn check_schema(db: &Connection) -> Result<(), Error> {
    let changed = format!(
        "SELECT name FROM ({SCHEMA} EXCEPT SELECT * FROM _raft_schema)
         UNION SELECT name FROM (SELECT * FROM _raft_schema EXCEPT {SCHEMA})"
    );
    let changed = schema::texts(db, &changed, [])?;
    if changed.is_empty() {
        return Ok(());
    }
    Err(Error::File(format!(
        "something other than a migration has changed the schema, at {changed:?}. Undo that, or \
         move the file away with its -wal and -shm files, and the node rebuilds it at its start"
    )))
}
