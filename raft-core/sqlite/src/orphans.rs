//! Finds the rows that a migration has left without their parents.
//!
//! A database may have had such rows before, and those may stay. They are known by their table and
//! the values of their keys, which outlast a rebuild. A new table may be one that was renamed.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use rusqlite::{Connection, Result, ffi};

use crate::error::{deterministic_code, failure};
use crate::schema::{self, Key, quote};

const KEYS: &str =
    "SELECT DISTINCT t.name FROM pragma_table_list t, pragma_foreign_key_list(t.name)
    WHERE t.schema = 'main' AND t.type = 'table' ORDER BY 1";

type Counts = HashMap<Vec<u8>, u64>;

/// The rows without a parent before a migration.
#[derive(Default)]
pub(crate) struct Orphans {
    /// Number of rows with each key, for each table that has foreign keys.
    tables: HashMap<String, Counts>,
    /// Number of tables whose keys match no unique key of a parent, and so cannot be checked.
    unchecked: u64,
}

impl Orphans {
    pub(crate) fn find(db: &Connection) -> Result<Orphans> {
        let mut found = Orphans::default();
        for table in schema::texts(db, KEYS, [])? {
            let counts = found.tables.entry(table.clone()).or_default();
            let checked = visit(db, &table, |_, key| {
                *counts.entry(key).or_default() += 1;
                Ok(())
            });
            match checked {
                Err(error) if deterministic_code(&error).is_some() => found.unchecked += 1,
                other => other?,
            }
        }
        Ok(found)
    }

    /// Fails if the database now has others, or a further table that cannot be checked.
    pub(crate) fn check_no_others(mut self, db: &Connection) -> Result<()> {
        let tables = schema::texts(db, KEYS, [])?;
        let mut of_former_tables = Counts::new();
        for (key, count) in
            self.tables.extract_if(|name, _| !tables.contains(name)).flat_map(|it| it.1)
        {
            *of_former_tables.entry(key).or_default() += count;
        }

        for table in tables {
            let counts = self.tables.get_mut(&table).unwrap_or(&mut of_former_tables);
            let mut is_new = false;
            let checked = visit(db, &table, |parent, key| {
                if let Some(count @ 1..) = counts.get_mut(&key) {
                    *count -= 1;
                    return Ok(());
                }
                is_new = true;
                let text = format!("it leaves rows in {table} without their parents in {parent}");
                Err(failure(ffi::SQLITE_CONSTRAINT_FOREIGNKEY, text))
            });
            match checked {
                Err(error)
                    if !is_new && self.unchecked > 0 && deterministic_code(&error).is_some() =>
                {
                    self.unchecked -= 1;
                }
                other => other?,
            }
        }
        Ok(())
    }
}

/// Calls `each` with the parent table and the key of each row of a table that lacks its parent.
fn visit(
    db: &Connection,
    table: &str,
    mut each: impl FnMut(&str, Vec<u8>) -> Result<()>,
) -> Result<()> {
    let mut check =
        db.prepare("SELECT parent, fkid, \"rowid\" FROM pragma_foreign_key_check(?)")?;
    let mut orphans = check.query([table])?;
    let mut queries = HashMap::new();
    while let Some(orphan) = orphans.next()? {
        let parent: String = orphan.get(0)?;
        let id: i64 = orphan.get(1)?;
        let rowid: Option<i64> = orphan.get(2)?;

        let query = match queries.entry(id) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(db.prepare(&query_of_key(db, table, id)?)?),
        };
        each(&parent, query.query_row([rowid], |row| row.get(0))?)?;
    }
    Ok(())
}

/// Returns the query for the values of one foreign key in a row. SQLite does not say which rows of
/// a table without rowid lack their parents, so those all count as alike.
fn query_of_key(db: &Connection, table: &str, id: i64) -> Result<String> {
    let Key::RowId(rowid) = schema::table(db, table)?.key else {
        return Ok("SELECT ifnull(?, x'')".into());
    };
    let columns = "SELECT \"from\" FROM pragma_foreign_key_list(?) WHERE id = ? ORDER BY seq";
    let columns = schema::texts(db, columns, (table, id))?;
    let values = Vec::from_iter(columns.iter().map(|it| quote(it))).join(" || ',' || ");
    Ok(format!("SELECT CAST({values} AS BLOB) FROM {} WHERE {rowid} = ?", quote(table)))
}
