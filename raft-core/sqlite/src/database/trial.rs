//! Runs writes on this member's own file, in a transaction that is undone afterwards.

use std::sync::Arc;

use raft_core::Position;
use raft_core::command::codec;
use raft_core::error::{CommandError, ProposeError};
use raft_core::internal::Room;
use rusqlite::{Connection, ErrorCode, ffi};

use crate::bindings::extended_code;
use crate::database::command::{Recording, Run, Step, Steps, Write};
use crate::database::compiler::{Form, Writing};
use crate::database::execution::{Execution, Found, Proposer, READ_BYTES_MAX, located};
use crate::database::member::Member;
use crate::database::plan::Cause;
use crate::database::watchdog::{Budget, Overrun, STEPS_BETWEEN_LOOKS, Watchdog};
use crate::database::writes;
use crate::disks::{self, Disks};
use crate::error::{Error, Rejected, deterministic_code, failure};
use crate::guards::Guards;
use crate::limits::Limit;
use crate::raw::HeapCap;
use crate::shared::{CLOSURE_TIME, Loan};
use crate::value::Blob;
use crate::{schema, statistics, syntax};

pub(crate) struct Trial<'a> {
    member: &'a Member,
    pub(crate) loan: Loan,
    guards: Guards,
    disks: Arc<Disks>,
    watchdog: Watchdog,
    /// The room of a turn, if this is one.
    room: Option<Room>,
    /// Index of the last entry that the file has had.
    pub(crate) base: u64,
    pub(crate) migrations: u32,
}

/// One write of a trial.
pub(crate) struct Attempt<'a> {
    trial: &'a Trial<'a>,
    write: Write,
    execution: Execution,
    budget: Budget,
    stop: Option<Stop>,
    writing: Writing,
    /// Size that its steps have at least.
    bytes: usize,
    /// Size of the data before an ordinary write, if the database has virtual tables.
    used_bytes: Option<u64>,
}

/// A write that has succeeded, and that the later ones of its trial see.
pub(crate) struct Kept {
    pub(crate) write: Write,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
    pub(crate) returned_bytes: usize,
    /// The room that the trial has needed so far; 0 outside a turn.
    pub(crate) needed_bytes: u64,
}

/// Why a write has not come to its end.
pub(crate) enum Stop {
    NeedsTurn(Cause),
    /// A statement does not compile, and may need a pending migration.
    NeedsMigration(rusqlite::Error),
    /// It has failed as it would in the log, on the data of the trial.
    Rejected(Error),
    /// It does not fit on the disk, together with the earlier writes of its trial.
    WithoutRoom(Error),
    Failed(Error),
}

impl<'a> Trial<'a> {
    /// Waits for the writer. `room` is that of a turn. Blocks.
    pub(crate) fn begin(member: &'a Member, room: Option<Room>) -> Result<Trial<'a>, Error> {
        let shared = member.shared()?;
        let disks = Arc::clone(&shared.disks);
        let loan = shared.lend();
        let begun = loan.with(|writer| {
            if room.is_some() {
                writer.relieve(&disks)?;
                disks.measure(None)?;
            }
            writer.begin_trial()?;

            // The leader knows of this member's room only what it was a moment ago.
            let own = disks.room().unwrap_or_default();
            let room = room.map(|least| Room {
                store_bytes: least.store_bytes.min(own.store_bytes),
                temporary_bytes: least.temporary_bytes.min(own.temporary_bytes),
                memory_bytes: least.memory_bytes.min(own.memory_bytes),
                ..least
            });
            let watchdog = Watchdog::new(Arc::clone(&disks), room.unwrap_or(own));
            if room.is_some() {
                watchdog.measure_from(&writer.db)?;
            }
            Ok::<_, Error>((writer.guards.clone(), writer.state, watchdog, room))
        });
        let (guards, state, watchdog, room) = begun.ok_or_else(overdue)??;

        // The store hears of no entry of the engine, and the engine learns of a commit later.
        let base = member.node.node().internal().applied().index.max(state.position.index);
        let migrations = state.migrated.number;
        Ok(Trial { member, loan, guards, disks, watchdog, room, base, migrations })
    }

    /// Returns whether a failure has ended the transaction, or the loan.
    pub(crate) fn is_over(&self) -> bool {
        self.loan.with(|writer| writer.db.is_autocommit()).unwrap_or(true)
    }

    /// Begins a write.
    pub(crate) fn attempt(
        &self,
        budget: Budget,
        is_closure: bool,
        term: Option<u64>,
    ) -> Attempt<'_> {
        let mut write = self.member.write(Steps::default(), term);
        write.now_unix_ms = Some(self.member.node.node().internal().date_unix_ms());
        write.is_tried = budget.is_tried;

        // Nothing can stop the one step that makes a value, and stores it.
        let room = self.room.filter(|_| write.is_tried);
        let fitting = room.map_or(u64::MAX, |it| (it.memory_bytes / 2).min(it.store_bytes / 4));
        let value_bytes = writes::value_bytes(&write, &self.guards).min(fitting.max(1 << 20));
        let mut execution = Execution::of_list(Proposer::default(), value_bytes);
        if is_closure {
            execution =
                execution.for_closure(room.map_or(READ_BYTES_MAX, |it| it.memory_bytes / 8), true);
        }

        self.watchdog.begin_write(budget.clone());
        self.loan.renew();
        let terms = writes::terms_of(&write, Position::default());
        let begun = self.loan.with(|writer| {
            self.guards.begin(&writer.db, terms)?;
            let has_virtual_tables = !self.guards.watch().traits.virtual_tables.is_empty();
            let is_measured = has_virtual_tables && !write.is_tried;
            is_measured.then(|| disks::used_bytes(&writer.db)).transpose()
        });
        let (used_bytes, stop) = match begun {
            Some(Ok(used_bytes)) => (used_bytes, None),
            Some(Err(error)) => (None, Some(Stop::Failed(error.into()))),
            None => (None, Some(Stop::Failed(overdue()))),
        };

        let writing = Writing::Nothing;
        Attempt { trial: self, write, execution, budget, stop, writing, bytes: 0, used_bytes }
    }
}

impl Attempt<'_> {
    pub(crate) fn steps(&self) -> &Steps {
        &self.write.steps
    }

    /// Runs a list of statements until one fails.
    pub(crate) fn run_list(&mut self, steps: &Steps) {
        for (nth, step) in steps.list.iter().enumerate() {
            let ran = self.run(steps, step.clone());
            if let Some(Stop::Rejected(Error::Rejected { text: Some(text), .. })) = &mut self.stop {
                *text =
                    located(&failure(ffi::SQLITE_ERROR, &text), nth, steps.list.len()).to_string();
            }
            if let Some((statement, rows)) = self.execution.unexpected {
                let statement = statement as usize;
                self.stop = Some(Stop::Rejected(Error::UnexpectedRows { statement, rows }));
            }
            if ran.is_err() || self.stop.is_some() {
                return;
            }
        }
    }

    /// Returns the form of a statement, unless it does not compile.
    pub(crate) fn compile(&mut self, text: &str) -> rusqlite::Result<Arc<Form>> {
        let Trial { member, migrations, .. } = *self.trial;
        if let Some(form) = member.compiler.known(text, migrations) {
            return Ok(form);
        }
        match member.compiler.compile(&[text])?.forms {
            Ok(mut forms) => Ok(forms.remove(0)),
            Err((_, error)) if migrations < member.node.version() => {
                Err(self.halt(Stop::NeedsMigration(error)))
            }
            Err((_, error)) => Err(error),
        }
    }

    /// Runs and records one step, whose text is in `steps`.
    pub(crate) fn run(&mut self, steps: &Steps, step: Step) -> rusqlite::Result<Found> {
        if let Some(stop) = &self.stop {
            return Err(stop.for_closure());
        }
        let mut form = None;
        match step {
            Step::Run(run) => form = self.record(steps.text(&run), run)?,
            other => self.write.steps.list.push(other),
        }

        let found = self.call(|db, guards, execution, steps| {
            steps
                .list
                .last()
                .map_or(Ok(Found::default()), |step| execution.step(db, guards, steps, step))
        });
        if found.is_ok() && !self.write.is_tried {
            self.check_virtual_tables()?;
            form.inspect(|form| form.note_quick());
        }
        found
    }

    /// No limit in the log can count what a module stores, because that depends on the batches.
    fn check_virtual_tables(&mut self) -> rusqlite::Result<()> {
        let hidden_rows = self.trial.guards.watch().hidden_rows;
        let Some(before) = self.used_bytes.filter(|_| hidden_rows > 0) else { return Ok(()) };
        let grown = self.call(|db, _, _, _| disks::used_bytes(db))?.saturating_sub(before);

        // A row of a virtual table has a few behind it.
        match Limit::ORDINARY.check(hidden_rows / 4, grown / 2) {
            Ok(()) => Ok(()),
            Err(_) => Err(self.halt(Stop::NeedsTurn(Cause::Large))),
        }
    }

    pub(crate) fn has_written(&self) -> bool {
        self.writing > Writing::Nothing
    }

    /// Ends the write, and keeps it. `value` is that of a closure.
    pub(crate) fn keep(mut self, value: Vec<u8>) -> Result<Kept, Stop> {
        let Trial { watchdog, room, guards, .. } = self.trial;
        let checked = self.call(|db, guards, _, _| {
            guards.check_command(db)?;
            room.map_or(Ok(0), |_| watchdog.needed_bytes(db))
        });
        if let (Err(error), None) = (&checked, &self.stop) {
            self.stop = Some(self.rejection(error));
        }
        let (rows, bytes) = {
            let tally = &guards.watch().tally;
            (tally.rows, tally.bytes)
        };
        self.end(self.stop.is_none());

        let closure =
            self.execution.digest().map(|digest| Recording { digest, value: Blob(value) });
        let effects = &self.execution.effects;
        let returned_bytes = codec::encode(effects).map_or(0, |encoded| encoded.len());
        let write = Write { closure, ..self.write };
        let needed_bytes = checked.unwrap_or(0);
        self.stop.map_or(Ok(Kept { write, rows, bytes, returned_bytes, needed_bytes }), Err)
    }

    /// Ends the write, and undoes it. Returns why it had stopped, if it had.
    pub(crate) fn undo(mut self) -> Option<Stop> {
        self.end(false);
        self.stop
    }

    pub(crate) fn has_stopped(&self) -> bool {
        self.stop.is_some()
    }

    fn end(&mut self, is_kept: bool) {
        let Trial { loan, guards, .. } = self.trial;
        let ended = loan.with(|writer| {
            self.execution.tidy(&writer.db);
            writer.is_stale |= guards.watch().has_analyzed;
            if writer.db.is_autocommit() {
                return Ok(());
            }
            if !is_kept {
                guards.undo(&writer.db)?;
            }
            schema::cached(&writer.db, "RELEASE _raft")?.execute([])?;
            guards.end_command(&writer.db)
        });
        if let Some(error) = ended.map_or(Some(overdue()), |ended| ended.err().map(Error::from)) {
            // Later writes must not see what is left of this one.
            loan.with(|writer| writer.end_trial(&self.trial.disks));
            self.stop = Some(Stop::Failed(error));
        }
    }

    /// Adds a statement to the write, if that may have it. An analysis is replaced by its result.
    fn record(&mut self, text: &str, run: Run) -> rusqlite::Result<Option<Arc<Form>>> {
        let is_new = self.write.steps.texts.last().is_none_or(|last| last != text);
        let limit = self.trial.member.node.node().internal().max_entry_bytes();
        if self.bytes + run.least_bytes() + if is_new { text.len() } else { 0 } > limit {
            let bytes = self.bytes + run.least_bytes() + text.len();
            let error = CommandError::from(ProposeError::TooLarge { bytes, limit });
            return Err(self.halt(Stop::Failed(error.into())));
        }

        let form = self.compile(text)?;
        form.check_counters(self.writing)?;
        self.writing = self.writing.max(form.writing);
        match form.cause() {
            Some(cause) if !self.write.is_tried => return Err(self.halt(Stop::NeedsTurn(cause))),
            Some(Cause::Statistics) => {
                let found = self.call(|db, guards, _, _| analyze(db, guards, text))?;
                self.write.steps.list.push(Step::Statistics(found));
                return Ok(None);
            }
            _ => {}
        }

        let texts = self.write.steps.texts.len();
        self.bytes += run.least_bytes();
        self.write.steps.push(text, run);
        self.bytes += (self.write.steps.texts.len() - texts) * text.len();
        Ok(Some(form))
    }

    /// Calls the writer under the eyes of the watchdog.
    fn call<T>(
        &mut self,
        work: impl FnOnce(&Connection, &Guards, &mut Execution, &Steps) -> rusqlite::Result<T>,
    ) -> rusqlite::Result<T> {
        if let Some(stop) = &self.stop {
            return Err(stop.for_closure());
        }
        let Trial { loan, guards, watchdog, room, .. } = self.trial;
        let called = loan.with(|writer| {
            let cap =
                room.filter(|_| self.write.is_tried).map(|it| HeapCap::new(2 * it.memory_bytes));
            let _ = writer.db.progress_handler(STEPS_BETWEEN_LOOKS, Some(watchdog.resume()));
            let result = work(&writer.db, guards, &mut self.execution, &self.write.steps);
            let _ = writer.db.progress_handler(0, None::<fn() -> bool>);
            drop(cap);

            let stop = match (watchdog.pause(), &result) {
                (Some(overrun), _) => Some(self.exceeded(&writer.db, overrun)),
                (None, Err(error)) if self.execution.survives(&writer.db, guards, error) => None,
                (None, Err(error)) => Some(self.failed(&writer.db, error)),
                // A hook cannot fail its statement.
                (None, Ok(_)) => {
                    let broken = guards.watch().broken;
                    broken.map(|it| self.rejection(&failure(ffi::SQLITE_ERROR, it)))
                }
            };
            (result, stop)
        });
        match called {
            Some((result, None)) => result,
            Some((_, Some(stop))) => Err(self.halt(stop)),
            None => Err(self.halt(Stop::Failed(overdue()))),
        }
    }

    /// Keeps the first reason to stop, and returns the error that the closure sees.
    fn halt(&mut self, stop: Stop) -> rusqlite::Error {
        self.stop.get_or_insert(stop).for_closure()
    }

    fn failed(&self, db: &Connection, error: &rusqlite::Error) -> Stop {
        let broken = self.trial.guards.watch().broken;
        let is_too_big = broken == Some(Rejected::Sqlite(ffi::SQLITE_TOOBIG));
        match error.sqlite_error_code() {
            Some(ErrorCode::OutOfMemory) => self.exceeded(db, Overrun::Memory),
            code if (is_too_big || code == Some(ErrorCode::TooBig)) && !self.write.is_tried => {
                Stop::NeedsTurn(Cause::Large)
            }
            Some(ErrorCode::TooBig) if error.to_string() == "string or blob too big" => {
                let why = format!(
                    "{error}: with the members' memory and disks, a value or a row may have {} MiB",
                    self.execution.value_bytes >> 20
                );
                Stop::Failed(Error::Limit(why))
            }
            Some(ErrorCode::DiskFull) if broken != Some(Rejected::HighestRowId) => {
                self.exceeded(db, Overrun::Disk(1.0))
            }
            _ if broken.is_some() || deterministic_code(error).is_some() => self.rejection(error),
            _ => Stop::Failed(Error::File(error.to_string())),
        }
    }

    fn rejection(&self, error: &rusqlite::Error) -> Stop {
        let guards = &self.trial.guards;
        let broken = guards.watch().broken.filter(|it| *it != Rejected::RolledBack);
        let code = extended_code(error).unwrap_or(ffi::SQLITE_ERROR);
        let reason = broken.unwrap_or(Rejected::Sqlite(code));
        let text =
            if reason == Rejected::HighestRowId { reason.to_string() } else { error.to_string() };
        Stop::Rejected(Error::Rejected { reason, text: Some(guards.explain(text)) })
    }

    fn exceeded(&self, db: &Connection, overrun: Overrun) -> Stop {
        let Some(room) = self.trial.room.filter(|_| self.write.is_tried) else {
            return Stop::NeedsTurn(if overrun == Overrun::Time {
                Cause::Slow
            } else {
                Cause::Large
            });
        };

        if overrun == Overrun::Time && self.budget.is_shortened {
            return Stop::Failed(CommandError::from(ProposeError::Overloaded).into());
        }

        let disks = &self.trial.disks;
        let (limit, cure) = match overrun {
            Overrun::Time => (
                format!("{:.1?}, a third of what its timeout had left", self.budget.time),
                "check its joins and recursions, raise the timeout, or",
            ),
            Overrun::Memory => {
                (format!("{} MiB of memory", room.memory_bytes >> 20), "use smaller values, or")
            }
            Overrun::Disk(_) => (
                format!(
                    "the {} MiB that a member can spare for {}",
                    room.store_bytes >> 20,
                    disks.directory.display()
                ),
                "enlarge that disk, or",
            ),
            Overrun::TemporaryDisk => (
                format!(
                    "the {} MiB that a member can spare for {}",
                    room.temporary_bytes >> 20,
                    disks.temporary.display()
                ),
                "set SQLITE_TMPDIR to a larger disk, or",
            ),
        };

        // The room varies, and later parts may lie on more pages.
        let share = if let Overrun::Disk(times) = overrun { 0.25 / times } else { 0.25 };
        let rows = (self.trial.guards.watch().tally.rows as f64 * share) as u64;
        let last = self.write.steps.runs().last().map(|run| self.write.steps.text(run));
        let parts = last.and_then(|text| deletion_in_parts(db, text, rows.max(1)));
        let parts = parts.map_or_else(String::new, |sql| {
            format!(". Repeat this until it changes no row: {sql}")
        });

        let why = format!(
            "nothing was changed, because the write needs more than {limit}; {cure} do it in \
             parts{parts}"
        );
        match overrun {
            Overrun::Disk(_) => Stop::WithoutRoom(Error::Limit(why)),
            _ => Stop::Failed(Error::Limit(why)),
        }
    }
}

impl Stop {
    /// Returns the error of a call within the closure.
    fn for_closure(&self) -> rusqlite::Error {
        match self {
            Stop::NeedsTurn(_) => {
                failure(ffi::SQLITE_INTERRUPT, "the closure will run again, in a turn")
            }
            Stop::NeedsMigration(error) => failure(ffi::SQLITE_ERROR, error),
            Stop::Rejected(error @ Error::Rejected { text: Some(text), .. }) => {
                failure(error.sqlite_code().unwrap_or(ffi::SQLITE_ERROR), text)
            }
            Stop::Rejected(error) | Stop::WithoutRoom(error) | Stop::Failed(error) => {
                failure(ffi::SQLITE_INTERRUPT, error)
            }
        }
    }
}

/// Returns the error of a closure that has kept the writer for too long.
pub(crate) fn overdue() -> Error {
    Error::Limit(format!(
        "nothing was changed, because the closure has spent more than {CLOSURE_TIME:?} outside \
         SQLite; do slow work before the transaction"
    ))
}

fn analyze(
    db: &Connection,
    guards: &Guards,
    sql: &str,
) -> rusqlite::Result<statistics::Statistics> {
    guards.watch().has_analyzed = true;
    db.execute_batch("SAVEPOINT _raft_analysis")?;
    let found = statistics::analyze(db, sql, true);
    if !db.is_autocommit() {
        db.execute_batch("ROLLBACK TO _raft_analysis; RELEASE _raft_analysis")?;
    }
    found
}

/// Rewrites a plain `DELETE` so that it takes at most so many rows. The bundled SQLite has no
/// `LIMIT` for it.
fn deletion_in_parts(db: &Connection, sql: &str, rows: u64) -> Option<String> {
    let words = Vec::from_iter(syntax::unquoted(sql));
    let is =
        |nth: usize, word: &str| words.get(nth).is_some_and(|it| it.eq_ignore_ascii_case(word));
    if !is(0, "delete") || (0..words.len()).any(|nth| is(nth, "returning")) {
        return None;
    }

    let table = words.get(if is(3, ".") { 4 } else { 2 })?;
    let key = schema::primary_key(db, table).ok()?.join(", ");
    let rest = sql[sql.substr_range(words[1])?.end..].trim_start();
    let table = schema::quote(table);
    Some(format!("DELETE FROM {table} WHERE ({key}) IN (SELECT {key} FROM {rest} LIMIT {rows})"))
}
