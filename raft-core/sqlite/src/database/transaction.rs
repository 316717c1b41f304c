//! What a closure of [`Database::write`](crate::Database::write) works with. The calls have the
//! names and the meaning of rusqlite's, and the rows are rusqlite's own.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::ops::Deref;
use std::rc::Rc;

use rusqlite::{AndThenRows, CachedStatement, Error, MappedRows, Params, Result, Row, Rows};

use crate::database::command::{Step, Steps};
use crate::database::execution::Found;
use crate::database::mirror::Mirror;
use crate::database::statement::{Parsed, parse};
use crate::database::trial::Attempt;

/// A transaction, which is committed if its closure returns `Ok`.
///
/// Whatever a call returns must be the same when the transaction is applied, or the closure runs
/// again. So ask only for what you need: an insert that reads its rowid conflicts with every other
/// insert into that table.
pub struct Transaction<'a> {
    attempt: &'a dyn Recorder,
    mirror: &'a Mirror,
    changes: Cell<u64>,
    savepoints: Cell<u32>,
}

/// A statement from [`Transaction::prepare`].
pub struct Statement<'a> {
    transaction: &'a Transaction<'a>,
    parsed: Rc<Parsed>,
    /// Shows the rows of the last query.
    shown: Option<CachedStatement<'a>>,
}

/// A part of a transaction, which is undone unless it is committed. It has all calls of the
/// [`Transaction`].
#[derive(Debug)]
pub struct Savepoint<'a> {
    transaction: &'a Transaction<'a>,
    name: String,
    is_committed: bool,
}

/// Hides the lifetime of an attempt, so that a transaction needs only one.
pub(crate) trait Recorder {
    fn compile(&self, text: &str) -> Result<()>;

    fn run(&self, steps: &Steps, step: Step) -> Result<Found>;
}

impl Recorder for RefCell<Attempt<'_>> {
    fn compile(&self, text: &str) -> Result<()> {
        self.borrow_mut().compile(text).map(drop)
    }

    fn run(&self, steps: &Steps, step: Step) -> Result<Found> {
        self.borrow_mut().run(steps, step)
    }
}

impl<'a> Transaction<'a> {
    pub(crate) fn new(attempt: &'a dyn Recorder, mirror: &'a Mirror) -> Transaction<'a> {
        Transaction { attempt, mirror, changes: Cell::new(0), savepoints: Cell::new(0) }
    }

    /// Runs a statement, and returns the number of rows that it has changed.
    pub fn execute(&self, sql: &str, parameters: impl Params) -> Result<usize> {
        self.run(&*parse(sql)?, parameters, false).map(|found| found.effect.changed as usize)
    }

    /// Runs several statements that have no parameters.
    pub fn execute_batch(&self, sql: &str) -> Result<()> {
        self.execute(sql, ()).map(drop)
    }

    /// Converts the first row of a query or a `RETURNING`. Without one, it fails with
    /// `QueryReturnedNoRows`.
    pub fn query_row<T>(
        &self,
        sql: &str,
        parameters: impl Params,
        convert: impl FnOnce(&Row<'_>) -> Result<T>,
    ) -> Result<T> {
        self.query_row_and_then(sql, parameters, convert)
    }

    /// Works like [`query_row`](Transaction::query_row), with an error of your own.
    pub fn query_row_and_then<T, E: From<Error>>(
        &self,
        sql: &str,
        parameters: impl Params,
        convert: impl FnOnce(&Row<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        self.first_row(&*parse(sql)?, parameters, convert)
    }

    /// Checks a statement, and returns it for any number of runs.
    pub fn prepare(&self, sql: &str) -> Result<Statement<'_>> {
        let parsed = parse(sql)?;
        parsed.texts().try_for_each(|text| self.attempt.compile(text))?;
        Ok(Statement { transaction: self, parsed, shown: None })
    }

    /// Is the same as [`prepare`](Transaction::prepare), because every statement is cached.
    pub fn prepare_cached(&self, sql: &str) -> Result<Statement<'_>> {
        self.prepare(sql)
    }

    /// Returns the rowid of the last row that this transaction has inserted, or 0.
    pub fn last_insert_rowid(&self) -> i64 {
        // After a failure, nothing is committed, and the closure's value is dropped.
        let found = self.attempt.run(&Steps::default(), Step::LastRowId);
        found.map_or(0, |found| found.effect.changed.cast_signed())
    }

    /// Returns the number of rows that the last statement has changed.
    pub fn changes(&self) -> u64 {
        self.changes.get()
    }

    /// Begins a part that can be undone by itself.
    pub fn savepoint(&self) -> Result<Savepoint<'_>> {
        let name = format!("part_{}", self.savepoints.replace(self.savepoints.get() + 1));
        self.execute_batch(&format!("SAVEPOINT {name}"))?;
        Ok(Savepoint { transaction: self, name, is_committed: false })
    }

    /// Returns the rows of the last statement, and the changes of all.
    fn run(&self, parsed: &Parsed, parameters: impl Params, is_first_only: bool) -> Result<Found> {
        let mut steps = Steps::default();
        parsed.bind(parameters, &mut steps)?;

        let mut last = Found::default();
        for mut step in std::mem::take(&mut steps.list) {
            if let Step::Run(run) = &mut step {
                run.is_first_only = is_first_only;
            }
            let changed = last.effect.changed;
            last = self.attempt.run(&steps, step)?;
            if last.columns.is_empty() || last.effect.changed > 0 {
                self.changes.set(last.effect.changed);
            }
            last.effect.changed += changed;
        }
        Ok(last)
    }

    fn first_row<T, E: From<Error>>(
        &self,
        parsed: &Parsed,
        parameters: impl Params,
        convert: impl FnOnce(&Row<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut shown = self.mirror.show(&self.run(parsed, parameters, true)?)?;
        let mut rows = shown.raw_query();
        convert(rows.next()?.ok_or(Error::QueryReturnedNoRows)?)
    }
}

impl Statement<'_> {
    /// Runs it, and returns the number of rows that it has changed.
    pub fn execute(&mut self, parameters: impl Params) -> Result<usize> {
        let found = self.transaction.run(&self.parsed, parameters, false)?;
        Ok(found.effect.changed as usize)
    }

    /// Runs an insert of exactly one row, and returns its rowid.
    pub fn insert(&mut self, parameters: impl Params) -> Result<i64> {
        match self.execute(parameters)? {
            1 => Ok(self.transaction.last_insert_rowid()),
            changed => Err(Error::StatementChangedRows(changed)),
        }
    }

    /// Runs it, and returns its rows. All are read at once, so give a large query a `LIMIT`.
    pub fn query(&mut self, parameters: impl Params) -> Result<Rows<'_>> {
        self.shown = None;
        let found = self.transaction.run(&self.parsed, parameters, false)?;
        Ok(self.shown.insert(self.transaction.mirror.show(&found)?).raw_query())
    }

    /// Returns an iterator that converts each row.
    pub fn query_map<T, F: FnMut(&Row<'_>) -> Result<T>>(
        &mut self,
        parameters: impl Params,
        convert: F,
    ) -> Result<MappedRows<'_, F>> {
        Ok(self.query(parameters)?.mapped(convert))
    }

    /// Works like [`query_map`](Statement::query_map), with an error of your own.
    pub fn query_and_then<T, E: From<Error>, F: FnMut(&Row<'_>) -> Result<T, E>>(
        &mut self,
        parameters: impl Params,
        convert: F,
    ) -> Result<AndThenRows<'_, F>> {
        Ok(self.query(parameters)?.and_then(convert))
    }

    /// Converts the first row. Without one, it fails with `QueryReturnedNoRows`.
    pub fn query_row<T>(
        &mut self,
        parameters: impl Params,
        convert: impl FnOnce(&Row<'_>) -> Result<T>,
    ) -> Result<T> {
        self.transaction.first_row(&self.parsed, parameters, convert)
    }

    /// Returns whether it finds a row.
    pub fn exists(&mut self, parameters: impl Params) -> Result<bool> {
        let found = self.transaction.run(&self.parsed, parameters, true)?;
        Ok(!found.effect.rows.is_empty())
    }
}

impl Savepoint<'_> {
    /// Keeps its changes, as far as the transaction is committed.
    pub fn commit(mut self) -> Result<()> {
        self.is_committed = true;
        self.transaction.execute_batch(&format!("RELEASE {}", self.name))
    }

    /// Undoes its changes so far. It stays open.
    pub fn rollback(&mut self) -> Result<()> {
        self.transaction.execute_batch(&format!("ROLLBACK TO {}", self.name))
    }
}

impl<'a> Deref for Savepoint<'a> {
    type Target = Transaction<'a>;

    fn deref(&self) -> &Transaction<'a> {
        self.transaction
    }
}

impl Drop for Savepoint<'_> {
    fn drop(&mut self) {
        // These fail only if the transaction has, or if an outer savepoint has ended this one.
        if !self.is_committed && self.rollback().is_ok() {
            let _ = self.transaction.execute_batch(&format!("RELEASE {}", self.name));
        }
    }
}

impl fmt::Debug for Transaction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transaction").finish_non_exhaustive()
    }
}

impl fmt::Debug for Statement<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.parsed.texts()).finish()
    }
}
