//! Runs the steps of one write, in the same way for its trial and for its entry in the log.

use rusqlite::types::ValueRef;
use rusqlite::{CachedStatement, Connection, Result, ffi};
use sha2::{Digest as _, Sha256};

use crate::authorizer::Author;
use crate::bindings::{extended_code, parameter, replace_length_limit};
use crate::database::command::{Effect, Parameter, Run, Step, Steps};
use crate::error::{deterministic_code, failure};
use crate::guards::Guards;
use crate::value::{self, Value};
use crate::{limits, statistics, syntax};

/// Size of all the rows that a list of statements may return. Each member stores its replies.
const RETURNED_BYTES_MAX: u64 = 1 << 20;

/// Size of all the rows that an ordinary closure may read. Each member hashes them.
pub(crate) const READ_BYTES_MAX: u64 = 16 << 20;

/// Size that a returned value counts for at least, because even an empty one takes memory.
const VALUE_BYTES_MIN: u64 = 8;

/// Size of the longest text whose statement stays in a cache. It takes many times that there.
pub(crate) const CACHED_TEXT_BYTES: usize = 4096;

/// Beginnings of the errors of a statement that needs more than `connect` has added.
const NOT_CONNECTED: [&str; 3] =
    ["no such function", "no such collation sequence", "wrong number of arguments to function"];

/// What is known of the member on which the statements have compiled, with the present schema.
#[derive(Clone, Copy, Default)]
pub(crate) struct Proposer {
    pub(crate) has_compiled: bool,
    /// Whether it has another executable, or a newer SQLite.
    pub(crate) may_have_more: bool,
}

pub(crate) struct Execution {
    proposer: Proposer,
    /// Size of the largest value.
    pub(crate) value_bytes: u64,
    /// Size of the rows that may still be returned.
    room: u64,
    /// Present for a closure, which sees the errors of its statements, and may go on after them.
    digest: Option<Sha256>,
    /// Whether somebody wants the returned rows.
    keeps_rows: bool,
    /// For a list of statements, what each step has done.
    pub(crate) effects: Vec<Effect>,
    /// The step that has not had the rows that were expected of it, and their number.
    pub(crate) unexpected: Option<(u32, u64)>,
    has_long_text: bool,
}

/// What a step of a closure has returned.
#[derive(Default)]
pub(crate) struct Found {
    pub(crate) effect: Effect,
    pub(crate) columns: Vec<String>,
}

impl Execution {
    pub(crate) fn of_list(proposer: Proposer, value_bytes: u64) -> Execution {
        Execution {
            proposer,
            value_bytes,
            room: RETURNED_BYTES_MAX,
            digest: None,
            keeps_rows: true,
            effects: Vec::new(),
            unexpected: None,
            has_long_text: false,
        }
    }

    /// Turns it into one for a closure, which may read so many bytes.
    pub(crate) fn for_closure(self, room: u64, keeps_rows: bool) -> Execution {
        Execution { room, digest: Some(Sha256::new()), keeps_rows, ..self }
    }

    /// Returns the digest of what a closure's steps have returned so far.
    pub(crate) fn digest(&self) -> Option<[u8; 16]> {
        self.digest.clone()?.finalize().first_chunk().copied()
    }

    /// Runs all steps. An unexpected number of rows ends them, but is no error.
    pub(crate) fn run_all(
        &mut self,
        db: &Connection,
        guards: &Guards,
        steps: &Steps,
    ) -> Result<()> {
        let mut run = || {
            for (nth, step) in steps.list.iter().enumerate() {
                match self.step(db, guards, steps, step) {
                    Err(error) if !self.survives(db, guards, &error) => {
                        return Err(located(&error, nth, steps.list.len()));
                    }
                    _ if self.unexpected.is_some() => break,
                    _ => {}
                }
            }
            Ok(())
        };
        let result = run();
        self.tidy(db);
        result
    }

    /// Runs the next step. `steps` has its text.
    pub(crate) fn step(
        &mut self,
        db: &Connection,
        guards: &Guards,
        steps: &Steps,
        step: &Step,
    ) -> Result<Found> {
        let mut found = Found::default();
        match step {
            Step::Run(run) => found = self.run_guarded(db, guards, steps.text(run), run)?,
            Step::LastRowId => found.effect.changed = db.last_insert_rowid().cast_unsigned(),
            Step::DeferKeys => {
                guards.watch().defers_keys = true;
                db.execute_batch("PRAGMA defer_foreign_keys = ON")?;
            }
            Step::Statistics(all) => {
                guards.watch().has_analyzed = true;
                db.execute_batch("SAVEPOINT _raft_end")?;
                statistics::install(db, all)?;
                guards.study(db)?;
            }
        }

        match &mut self.digest {
            Some(digest) => {
                // No value hashes like this, so it also ends the step's rows.
                digest.update(found.effect.changed.to_le_bytes());
                digest.update(b"c");
            }
            None => self.effects.push(std::mem::take(&mut found.effect)),
        }
        Ok(found)
    }

    /// Returns whether the write goes on after an error of a step.
    pub(crate) fn survives(
        &self,
        db: &Connection,
        guards: &Guards,
        error: &rusqlite::Error,
    ) -> bool {
        self.digest.is_some()
            && deterministic_code(error).is_some_and(|code| code != ffi::SQLITE_TOOBIG)
            && guards.watch().broken.is_none()
            && !db.is_autocommit()
    }

    /// Frees the statements that are too long to keep. Call it after the last step.
    pub(crate) fn tidy(&self, db: &Connection) {
        if self.has_long_text {
            db.flush_prepared_statement_cache();
        }
    }

    fn run_guarded(
        &mut self,
        db: &Connection,
        guards: &Guards,
        text: &str,
        run: &Run,
    ) -> Result<Found> {
        let has_no_row =
            |it: &u32| self.effects.get(*it as usize).is_some_and(|it| it.rows.is_empty());
        if let Some(source) = run.sources().find(has_no_row) {
            self.unexpected = Some((source, 0));
            return Ok(Found::default());
        }

        let mut watch = guards.watch();
        let takes_notes = watch.tally.notes.is_some();
        watch.tally.replaces = takes_notes && syntax::replaces(text);
        let rows_before = watch.tally.rows;
        let author = watch.terms.author;
        drop(watch);

        // Migrations keep the connection's own limit, and `connect` may have set a lower one.
        let own_limit = replace_length_limit(db, self.value_bytes as i32)?;
        replace_length_limit(db, own_limit.min(self.value_bytes as i32))?;
        let result = guards.around(author, || {
            let statement = self.prepare(db, guards, text, author)?;
            self.run(db, statement, run)
        });
        replace_length_limit(db, own_limit)?;

        // Versions of SQLite word their errors differently.
        if let Some((digest, error)) = self.digest.as_mut().zip(result.as_ref().err()) {
            digest
                .update(i64::from(extended_code(error).unwrap_or(ffi::SQLITE_ERROR)).to_le_bytes());
            digest.update(b"e");
        }
        // No trigger tells which of the noted changes are undone.
        let tally = &mut guards.watch().tally;
        let has_failed_halfway = result.is_err() && tally.rows > rows_before;
        if let Some(notes) = &mut tally.notes
            && (has_failed_halfway || syntax::verb(text) == "rollback")
        {
            notes.forget_rows();
        }
        result
    }

    /// Stops the node if its build lacks something that the proposer's has. The members with that
    /// build apply the write, so a rejection here would lose it after it was acknowledged.
    fn prepare<'a>(
        &mut self,
        db: &'a Connection,
        guards: &Guards,
        sql: &str,
        author: Author,
    ) -> Result<CachedStatement<'a>> {
        self.has_long_text |= sql.len() > CACHED_TEXT_BYTES;
        // The authorizer does not see a statement that is in the cache, and allows these more.
        let prepared = match author {
            Author::Tried => db.prepare_cached(&["/* tried */ ", sql].concat()),
            _ => db.prepare_cached(sql),
        };
        prepared.map_err(|error| {
            // The statement may have secrets, and the reason for a stop is logged.
            let why = error.to_string().replace(sql, "the statement");
            let Proposer { has_compiled, may_have_more } = self.proposer;
            let is_lacking =
                may_have_more || NOT_CONNECTED.iter().any(|words| why.starts_with(words));
            let is_refused = guards.watch().broken.is_some();
            let code = extended_code(&error).unwrap_or(ffi::SQLITE_ERROR);
            if !has_compiled || !is_lacking || is_refused || code & 0xff != ffi::SQLITE_ERROR {
                return error;
            }

            let text = format!(
                "this build cannot compile a statement that another member has written ({why}); \
                 start this member with that build, or with one that has its functions and SQLite"
            );
            failure(ffi::SQLITE_INTERNAL, text)
        })
    }

    fn run(
        &mut self,
        db: &Connection,
        mut statement: CachedStatement<'_>,
        run: &Run,
    ) -> Result<Found> {
        self.bind(&mut statement, run)?;

        // A write must reach its end, at which it may still fail.
        let is_query = statement.readonly();
        let mut found = Found::default();
        let mut count = 0;
        let mut query = statement.raw_query();
        while let Some(row) = query.next()? {
            found.effect.rows.extend(self.take_row(row)?);
            count += 1;
            if run.is_first_only && is_query {
                break;
            }
        }
        drop(query);

        if self.keeps_rows && self.digest.is_some() {
            let name = |nth| statement.column_name(nth).map(String::from);
            found.columns = (0..statement.column_count()).map(name).collect::<Result<_>>()?;
        }
        found.effect.changed = if is_query { 0 } else { db.changes() };
        let counted = if is_query { count } else { found.effect.changed };
        if run.expected_rows.is_some_and(|expected| expected != counted) {
            self.unexpected = Some((self.effects.len() as u32, counted));
        }
        Ok(found)
    }

    fn bind(&self, statement: &mut CachedStatement<'_>, run: &Run) -> Result<()> {
        if statement.parameter_count() != run.parameters.len() {
            let given = run.parameters.len();
            return Err(rusqlite::Error::InvalidParameterCount(given, statement.parameter_count()));
        }
        // SQLite copies a returned value for each parameter that stands for it.
        let mut bound_bytes = 0;
        for (index, given) in (1_usize..).zip(&run.parameters) {
            let value = self.value_of(given)?;
            bound_bytes += limits::size(value);
            if bound_bytes > self.value_bytes {
                let text =
                    format!("a statement's parameters may have {} MiB", self.value_bytes >> 20);
                return Err(failure(ffi::SQLITE_TOOBIG, text));
            }
            statement.raw_bind_parameter(index, parameter(value))?;
        }
        Ok(())
    }

    fn value_of<'a>(&'a self, parameter: &'a Parameter) -> Result<ValueRef<'a>> {
        match parameter {
            Parameter::Value(value) => Ok(value.as_ref()),
            &Parameter::Returned { statement, column } => {
                let row = self.effects.get(statement as usize).and_then(|it| it.rows.first());
                row.and_then(|row| row.get(column as usize)).map(Value::as_ref).ok_or_else(|| {
                    let text = format!("no earlier statement {statement} has a column {column}");
                    failure(ffi::SQLITE_RANGE, text)
                })
            }
        }
    }

    fn take_row(&mut self, row: &rusqlite::Row<'_>) -> Result<Option<Vec<Value>>> {
        let mut kept = self.keeps_rows.then(Vec::new);
        for value in (0..).map_while(|column: usize| row.get_ref(column).ok()) {
            let bytes = limits::size(value).max(VALUE_BYTES_MIN);
            self.room = self.room.checked_sub(bytes).ok_or_else(|| {
                let text = match self.digest {
                    Some(_) => "the rows that the closure reads do not fit into memory; read fewer",
                    None => "a write may return 1 MiB; read the rows afterwards",
                };
                failure(ffi::SQLITE_TOOBIG, text)
            })?;
            if let Some(digest) = &mut self.digest {
                value::hash(value, |bytes| digest.update(bytes));
            }
            kept.iter_mut().for_each(|values| values.push(value.into()));
        }
        Ok(kept)
    }
}

/// Names the statement in its error, if a transaction has several.
pub(crate) fn located(error: &rusqlite::Error, index: usize, count: usize) -> rusqlite::Error {
    let code = extended_code(error).unwrap_or(ffi::SQLITE_ERROR);
    match count {
        1 => failure(code, error),
        _ => failure(code, format_args!("statement {index}: {error}")),
    }
}
