//! Gives a closure rusqlite's own rows.
//!
//! A row of the writer would keep it borrowed while the service's code runs. So each result is read
//! whole, and then shown again by a query on a database in memory.

use std::cell::Cell;

use rusqlite::{CachedStatement, Connection, Result, params_from_iter};

use crate::bindings::parameter;
use crate::database::execution::Found;
use crate::schema::quote;
use crate::value::Value;

/// Number of stored rows from which the database is given up, so that its memory is free again.
const ROWS_KEPT: u64 = 1000;

/// The same for their size.
const BYTES_KEPT: usize = 1 << 20;

pub(crate) struct Mirror {
    db: Connection,
    rows: Cell<u64>,
    bytes: Cell<usize>,
}

impl Mirror {
    pub(crate) fn new() -> Result<Mirror> {
        let db = Connection::open_in_memory()?;
        db.set_prepared_statement_cache_capacity(128);
        // Nothing is ever committed, which saves the work of that.
        db.execute_batch("BEGIN")?;
        Ok(Mirror { db, rows: Cell::new(0), bytes: Cell::new(0) })
    }

    /// Returns whether it has stored little enough to serve another closure.
    pub(crate) fn is_light(&self) -> bool {
        self.rows.get() < ROWS_KEPT && self.bytes.get() < BYTES_KEPT
    }

    /// Returns a query that is ready to return these rows.
    pub(crate) fn show(&self, Found { effect, columns }: &Found) -> Result<CachedStatement<'_>> {
        let list = |value: &dyn Fn(usize) -> String| {
            let named = columns
                .iter()
                .enumerate()
                .map(|(nth, name)| format!("{} AS {}", value(nth), quote(name)));
            Vec::from_iter(named).join(", ")
        };
        match &effect.rows[..] {
            _ if columns.is_empty() => self.db.prepare_cached("SELECT 0 WHERE 0"),
            [] => self.db.prepare_cached(&format!("SELECT {} WHERE 0", list(&|_| "NULL".into()))),
            [only] => {
                let mut query =
                    self.db.prepare_cached(&format!("SELECT {}", list(&|_| "?".into())))?;
                for (index, value) in (1_usize..).zip(only) {
                    query.raw_bind_parameter(index, parameter(value.as_ref()))?;
                }
                Ok(query)
            }
            rows => {
                let table = format!("rows_{}", columns.len());
                let last = self.store(&table, columns.len(), rows)?;
                let columns = list(&|nth| format!("{table}.c{nth}"));
                let range = format!("{table}.rowid > ?1 - ?2 AND {table}.rowid <= ?1");
                let mut query = self
                    .db
                    .prepare_cached(&format!("SELECT {columns} FROM {table} WHERE {range}"))?;
                query.raw_bind_parameter(1, last)?;
                query.raw_bind_parameter(2, rows.len() as i64)?;
                Ok(query)
            }
        }
    }

    /// Appends rows to a table whose columns have no affinity, and returns the last rowid.
    fn store(&self, table: &str, width: usize, rows: &[Vec<Value>]) -> Result<i64> {
        let insert = format!("INSERT INTO {table} VALUES ({})", vec!["?"; width].join(","));
        let mut insert = self.db.prepare_cached(&insert).or_else(|_| {
            let columns = Vec::from_iter((0..width).map(|nth| format!("c{nth}"))).join(",");
            self.db.execute_batch(&format!("CREATE TABLE {table} ({columns})"))?;
            self.db.prepare_cached(&insert)
        })?;

        for row in rows {
            insert.execute(params_from_iter(row.iter().map(|value| parameter(value.as_ref()))))?;
            let bytes = row.iter().filter_map(|value| value.as_ref().as_bytes().ok());
            self.bytes.set(self.bytes.get() + bytes.map(<[u8]>::len).sum::<usize>());
        }
        self.rows.set(self.rows.get() + rows.len() as u64);
        Ok(self.db.last_insert_rowid())
    }
}
