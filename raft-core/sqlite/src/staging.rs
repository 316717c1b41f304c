//! Lets SQLite build the indexes of `UNIQUE` and `PRIMARY KEY` constraints by sorting, while an
//! image is loaded.
//!
//! SQLite creates these indexes with their table and fills them row by row, which writes each of
//! their pages many times. So the rows go into a stand-in, which stores them alike and has no
//! index. The two tables then exchange their root pages, and `REINDEX` builds the indexes and finds
//! any duplicate. The text of the schema and its order are never touched.
//!
//! A table with generated columns or without rowid stores its rows in another way, and takes them
//! itself.

use rusqlite::{Connection, Result, Statement};

use crate::schema::{self, quote};

/// Finds the table that was created last, if it needs a stand-in, and whether it is `STRICT`. The
/// indexes of its constraints follow it in the schema, and have no SQL.
const NEWEST_TABLE: &str = "SELECT t.name, t.strict
    FROM (SELECT * FROM sqlite_schema ORDER BY rowid DESC LIMIT 1) newest,
        pragma_table_list(newest.tbl_name) t
    WHERE newest.sql IS NULL AND t.schema = 'main' AND NOT t.wr
    AND NOT EXISTS (SELECT 1 FROM pragma_table_xinfo(t.name) WHERE hidden)";

/// Describes the columns of a table. A primary key without an index is the rowid.
const COLUMNS: &str = r#"SELECT name, type, "notnull",
        pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk')
    FROM pragma_table_info(?1) ORDER BY cid"#;

/// Runs the statements of an image, in a transaction that is rolled back after any error.
pub(crate) struct Staging<'a> {
    db: &'a Connection,
    /// The tables whose rows are in stand-ins.
    tables: Vec<String>,
}

impl<'a> Staging<'a> {
    pub(crate) fn new(db: &'a Connection) -> Staging<'a> {
        Staging { db, tables: Vec::new() }
    }

    /// Runs a statement that has no rows. Only further tables can do without the staged rows.
    pub(crate) fn execute(&mut self, sql: &str) -> Result<()> {
        if !sql.starts_with("CREATE TABLE ") {
            self.finish()?;
        }
        self.db.execute_batch(sql)
    }

    /// Prepares an insert. If its table has just been created, it may go to a stand-in.
    pub(crate) fn prepare(&mut self, insert: &str) -> Result<Statement<'a>> {
        let db = self.db;
        let newest: Option<(String, bool)> = schema::rows(db, NEWEST_TABLE, [])?.pop();
        if let Some((table, is_strict)) = newest
            && let Some((verb, target)) = insert.split_once(" INTO ")
            && let Some(columns) = target.strip_prefix(&format!("{} ", quote(&table)))
        {
            let insert = format!("{verb} INTO {} {columns}", quote(&stand_in(&table)));
            create_stand_in(db, &table, is_strict)?;
            self.tables.push(table);
            return db.prepare(&insert);
        }
        db.prepare(insert)
    }

    /// Gives all tables their rows. SQLite reads the whole schema again for that, which would be
    /// slow if it were done for each of many tables.
    pub(crate) fn finish(&mut self) -> Result<()> {
        if self.tables.is_empty() {
            return Ok(());
        }
        self.db.execute_batch("PRAGMA writable_schema = ON")?;
        for table in &self.tables {
            exchange_rows(self.db, table, &stand_in(table))?;
        }
        schema::forget(self.db)?;

        for table in self.tables.drain(..) {
            self.db.execute_batch(&format!("DROP TABLE {}", quote(&stand_in(&table))))?;
            // Without the name of the database, SQLite would prefer a collation of that name.
            self.db.execute_batch(&format!("REINDEX main.{}", quote(&table)))?;
        }
        Ok(())
    }
}

fn stand_in(table: &str) -> String {
    format!("_raft_rows {table}")
}

/// Creates a table with the same affinities, which refuses the same nulls and types.
fn create_stand_in(db: &Connection, table: &str, is_strict: bool) -> Result<()> {
    let define = |(name, declared, is_required, is_rowid): (String, String, bool, bool)| {
        let declared = match declared.as_str() {
            _ if is_rowid => "INTEGER PRIMARY KEY".to_owned(),
            // In quotes, even an empty type has an affinity.
            "" => String::new(),
            other => quote(other),
        };
        let constraint = if is_required { "NOT NULL" } else { "" };
        // Without a default, some builds of SQLite leave out the nulls at the end of a row. The
        // real table would show its own defaults in their place.
        format!("{} {declared} {constraint} DEFAULT 0", quote(&name))
    };
    let columns = Vec::from_iter(schema::rows(db, COLUMNS, [table])?.into_iter().map(define));

    let name = quote(&stand_in(table));
    let options = if is_strict { "STRICT" } else { "" };
    db.execute_batch(&format!("CREATE TABLE {name} ({}) {options}", columns.join(", ")))
}

/// The connection sees the exchange once it has read the schema again. Other connections do so
/// after the commit, because the creation of the tables has changed the version of the schema.
fn exchange_rows(db: &Connection, one: &str, other: &str) -> Result<()> {
    let select = "SELECT rootpage FROM sqlite_schema WHERE type = 'table' AND name = ?";
    let update = "UPDATE sqlite_schema SET rootpage = ? WHERE type = 'table' AND name = ?";
    let root_of = |name: &str| db.query_row(select, [name], |row| row.get::<_, i64>(0));

    for (root, name) in [(root_of(one)?, other), (root_of(other)?, one)] {
        db.execute(update, (root, name))?;
    }
    Ok(())
}
