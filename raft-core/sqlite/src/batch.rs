//! One attempt to apply a batch, in which each entry succeeds or is rejected on its own.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raft_core::state_machine::{Entry, MachineError};
use raft_core::{Context, Position};
use rusqlite::{ErrorCode, Result, Transaction, ffi};

use crate::authorizer::Author;
use crate::changes::Notes;
use crate::error::{Error, Failure, Rejected, deterministic_code, failure};
use crate::guards::Guards;
use crate::machine::{Definition, Input, Kind, Migration, Seed, SqliteMachine};
use crate::state::Migrated;
use crate::terms::{Occasion, Terms};
use crate::{migration, schema};

/// Applies one entry to a batch, and returns its reply. An error stops the node.
pub(crate) type Apply = fn(&mut Batch<'_>, &Entry, Explain<'_>) -> Result<Bytes, MachineError>;

/// Adds the cure to such an error.
pub(crate) type Explain<'a> = &'a dyn Fn(Error) -> Error;

/// The position of an entry, and the number of a write within it.
type Place = (Position, usize);

/// Number of pages that no batch can add in memory, and that only a lowered `max_page_count` lacks.
const AMPLE_PAGES: i64 = 1 << 28;

/// What outlasts an attempt. `ROLLBACK` ends the whole transaction, so the batch is repeated.
#[derive(Default)]
pub(crate) struct Findings {
    /// Whether SQLite may write to the disk before the commit, as large migrations need.
    pub(crate) spills: bool,
    /// Whether it may not, because an attempt has to show what "full" has meant.
    pub(crate) doubts_full: bool,
    /// Whether an attempt has studied the schema, which its rollback would undo.
    pub(crate) has_studied: bool,
    /// Whether plain writes get no savepoint, in the hope that none of them is undone.
    pub(crate) is_hopeful: bool,
    /// Whether a write was undone.
    pub(crate) has_undone: bool,
    /// The writes that further attempts leave out.
    left_out: BTreeMap<Place, Rejected>,
    /// Those that have hidden the cause of a rollback once.
    doubted: BTreeSet<Place>,
    /// Why commands were rejected.
    pub(crate) texts: BTreeMap<Position, String>,
    /// Why a migration was rejected.
    pub(crate) failure: Option<Failure>,
}

impl Findings {
    pub(crate) fn new(spills: bool) -> Findings {
        Findings { spills, ..Findings::default() }
    }
}

/// What the kept commands of an attempt have done.
#[derive(Default)]
pub(crate) struct Harvest {
    /// A checksum of what each entry has stored.
    pub(crate) effects: Vec<u32>,
    /// Present while somebody follows the changes.
    pub(crate) notes: Option<Notes>,
    /// Whether one was without a limit, and so may have filled the WAL.
    pub(crate) is_large: bool,
}

pub(crate) struct Batch<'a> {
    /// If it has ended after an entry, the batch must be repeated.
    pub(crate) db: Transaction<'a>,
    pub(crate) guards: &'a Guards,
    pub(crate) build: Definition,
    pub(crate) migrated: Migrated,
    pub(crate) findings: &'a mut Findings,
    pub(crate) harvest: Harvest,
    pub(crate) is_rehearsal: bool,
}

impl Batch<'_> {
    /// Applies one entry. The outer error stops the node.
    pub(crate) fn apply<M: SqliteMachine>(
        &mut self,
        Input(kind): Input<M::Command>,
        at: &Occasion,
    ) -> Result<Result<M::Reply, Rejected>> {
        match kind {
            Kind::Command(command) => self.command::<M>(command, None, at),
            Kind::Seeded(seed, command) => self.command::<M>(command, Some(seed), at),
            Kind::Migration(old) => self.migrate(Author::OldMigration, &old, at).map(Err),
            Kind::Script(script) => self.migrate(Author::Script, &script, at).map(Err),
        }
    }

    fn command<M: SqliteMachine>(
        &mut self,
        command: M::Command,
        seed: Option<Seed>,
        at: &Occasion,
    ) -> Result<Result<M::Reply, Rejected>> {
        if at.version.max(1) > self.migrated.number {
            return Ok(Err(Rejected::NotMigrated));
        }

        let mut terms = at.terms(Author::Command, seed);
        terms.is_utc = terms.has_new_rules() && self.build.runs_in_utc;
        let context = Context::new(at.position, at.time_unix_ms, at.version);
        self.write(0, terms, |it| {
            let reply =
                it.guards.around(Author::Command, || M::apply(&it.db, command, &context))?;
            it.guards.check_command(&it.db).map(|()| reply)
        })
    }

    /// Runs the `nth` write of an entry, and undoes it if it fails.
    pub(crate) fn write<T>(
        &mut self,
        nth: usize,
        mut terms: Terms,
        work: impl FnOnce(&Self) -> Result<T>,
    ) -> Result<Result<T, Rejected>> {
        terms.takes_notes = self.harvest.notes.is_some();
        let outcome = match terms.is_plain && self.may_omit_savepoint() {
            true => self.hopeful(terms, work)?,
            false => self.undoable(nth, terms, work)?,
        };
        self.findings.has_undone |= outcome.is_err() || self.guards.watch().is_undone;
        self.findings.has_studied |= self.guards.watch().has_analyzed;
        self.guards.end_command(&self.db)?;

        let mut watch = self.guards.watch();
        let notes = watch.tally.notes.take().filter(|_| outcome.is_ok());
        if let Some((all, notes)) = self.harvest.notes.as_mut().zip(notes) {
            all.append(notes);
        }
        // Members of 0.2.0 have no such checksum to compare.
        if outcome.is_ok()
            && watch.terms.has_new_rules()
            && let Some(effect) = self.harvest.effects.last_mut()
        {
            *effect = effect.rotate_left(1) ^ watch.tally.checksum();
        }
        Ok(outcome)
    }

    /// Returns [`Rejected::Migrated`] if the database has the migration afterwards.
    pub(crate) fn migrate(
        &mut self,
        author: Author,
        migration: &Migration,
        at: &Occasion,
    ) -> Result<Rejected> {
        let &Migration { number, is_last, seed, ref sql } = migration;
        // Only the version shows that all voters know this migration.
        if at.version < number {
            return Ok(Rejected::Forbidden);
        } else if number <= self.migrated.number {
            return Ok(Rejected::Migrated);
        } else if number > self.migrated.number + 1 {
            return Ok(Rejected::NotMigrated);
        }

        // It may exhaust a sequence that it has created itself.
        self.guards.watch().traits.has_autoincrement |=
            sql.to_ascii_lowercase().contains("autoincrement");
        let mut terms = at.terms(author, Some(seed));
        // The rehearsals have kept it out of the log unless the members run in UTC.
        terms.is_utc = terms.has_new_rules() && (!self.is_rehearsal || self.build.is_utc());
        terms.is_rehearsal = self.is_rehearsal;
        self.harvest.is_large = true;

        let run = if author == Author::Script { migration::run } else { migration::run_old };
        let outcome = self.undoable(0, terms, |it| run(&it.db, it.guards, migration))?;
        self.guards.study(&self.db)?;
        if let Err(reason) = outcome {
            // Without a text, the failure is in doubt, and the next attempt may succeed.
            if let Some(why) = self.findings.texts.remove(&at.position) {
                self.findings.failure = Some(Failure { number, why });
            }
            return Ok(reason);
        }
        self.findings.failure.take_if(|earlier| earlier.number == number);
        self.migrated = Migrated { number, has_tables: self.migrated.has_tables || is_last };
        Ok(Rejected::Migrated)
    }

    /// Modules and deferred keys do work at savepoints, so their outcomes could depend on them.
    /// After a large write, a second attempt would cost more than they do.
    fn may_omit_savepoint(&self) -> bool {
        let traits = &self.guards.watch().traits;
        let is_hopeful =
            self.findings.is_hopeful && self.findings.left_out.is_empty() && !self.harvest.is_large;
        is_hopeful && traits.virtual_tables.is_empty() && !traits.has_deferred_keys
    }

    /// Runs a write without a savepoint. Unless it succeeds, this attempt ends without a verdict,
    /// and the next one has savepoints.
    fn hopeful<T>(
        &mut self,
        terms: Terms,
        work: impl FnOnce(&Self) -> Result<T>,
    ) -> Result<Result<T, Rejected>> {
        self.guards.begin_without_savepoint(&self.db, terms)?;
        if let Ok(value) = work(self)
            && self.guards.watch().broken.is_none()
        {
            return Ok(Ok(value));
        }

        self.findings.is_hopeful = false;
        if !self.db.is_autocommit() {
            self.execute("ROLLBACK")?;
        }
        Ok(Err(Rejected::RolledBack))
    }

    fn undoable<T>(
        &mut self,
        nth: usize,
        terms: Terms,
        work: impl FnOnce(&Self) -> Result<T>,
    ) -> Result<Result<T, Rejected>> {
        let place = (terms.position, nth);
        if let Some(reason) = self.findings.left_out.get(&place) {
            return Ok(Err(*reason));
        }
        self.guards.begin(&self.db, terms)?;
        let result = work(self);

        let broken = self.guards.watch().broken;
        let error = match (result, broken) {
            (Ok(value), None) => return self.execute("RELEASE _raft").map(|()| Ok(value)),
            (Ok(_), Some(reason)) => failure(ffi::SQLITE_ERROR, reason),
            (Err(error), _) => error,
        };
        self.reject(place, error).map(Err)
    }

    /// Undoes an entry and returns the reason, or returns an error that is this node's own.
    fn reject(&mut self, at: Place, error: rusqlite::Error) -> Result<Rejected> {
        let watch = self.guards.watch();
        let (broken, is_rolled_back) = (watch.broken, watch.is_rolled_back);
        let may_exhaust = watch.traits.has_autoincrement;
        let Terms { author, keeps_codes, .. } = watch.terms;
        drop(watch);

        // SQLite also says "full" when an AUTOINCREMENT has no next value. Only an attempt that
        // writes nothing to the disk can tell the two apart.
        let is_full = error.sqlite_error_code() == Some(ErrorCode::DiskFull);
        let code = deterministic_code(&error);
        let (reason, is_certain) = match (broken, code) {
            (Some(reason @ Rejected::HighestRowId), None) if is_full => (reason, true),
            (_, None) if is_full && may_exhaust && self.has_ample_pages()? => {
                let has_spilled = std::mem::take(&mut self.findings.spills);
                self.findings.doubts_full |= has_spilled;
                // "Full" itself may roll back.
                let earlier = broken.filter(|it| *it != Rejected::RolledBack);
                (earlier.unwrap_or(Rejected::HighestRowId), !has_spilled)
            }
            (_, None) => return Err(error),
            (_, Some(code)) => {
                // A failed read also rolls back, and `apply` may have ignored that error.
                let is_explained = code & 0xff == ffi::SQLITE_CONSTRAINT
                    && code != ffi::SQLITE_CONSTRAINT_COMMITHOOK;
                let is_certain =
                    !is_rolled_back || is_explained || !self.findings.doubted.insert(at);
                // So does a full disk, which the repetition must not meet before its commit.
                if !is_certain && author == Author::Command {
                    self.findings.spills = false;
                }
                let broken = broken.filter(|it| !(keeps_codes && *it == Rejected::RolledBack));
                (broken.unwrap_or(Rejected::Sqlite(code)), is_certain)
            }
        };

        if is_certain {
            let text = if is_full { reason.to_string() } else { error.to_string() };
            self.findings.texts.insert(at.0, self.guards.explain(text));
            self.findings.left_out.insert(at, reason);
        }
        if is_certain && !is_rolled_back {
            self.execute("ROLLBACK TO _raft")?;
            self.execute("RELEASE _raft")?;
        } else if !self.db.is_autocommit() {
            self.execute("ROLLBACK")?;
        }
        Ok(reason)
    }

    fn has_ample_pages(&self) -> Result<bool> {
        let limit = schema::number(&self.db, "PRAGMA max_page_count")?;
        Ok(limit - schema::number(&self.db, "PRAGMA page_count")? > AMPLE_PAGES)
    }

    fn execute(&self, sql: &str) -> Result<()> {
        schema::cached(&self.db, sql)?.execute([]).map(drop)
    }
}
