//! One attempt to apply a batch, in which each entry succeeds or is rejected on its own.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::{Context, Position};
use rusqlite::{ErrorCode, Result, Transaction, ffi};

use crate::authorizer::Author;
use crate::error::{Failure, Rejected, deterministic_code, failure};
use crate::guards::Guards;
use crate::machine::{Input, Kind, Migration, Seed, SqliteMachine};
use crate::state::{self, Migrated};
use crate::{inspection, migration, schema, syntax};

/// Number of pages that no batch can add in memory, and that only a lowered `max_page_count` lacks.
const AMPLE_PAGES: i64 = 1 << 28;

/// What outlasts an attempt. `ROLLBACK` ends the whole transaction, so the batch is repeated.
#[derive(Default)]
pub(crate) struct Findings {
    /// Whether SQLite may write to the disk before the commit, as large migrations need.
    pub(crate) spills: bool,
    /// The entries that further attempts leave out.
    left_out: BTreeMap<Position, Rejected>,
    /// The entries that have hidden the cause of a rollback once.
    doubted: BTreeSet<Position>,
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

pub(crate) struct Batch<'a> {
    /// If it has ended after an entry, the batch must be repeated.
    pub(crate) db: Transaction<'a>,
    pub(crate) guards: &'a Guards,
    pub(crate) migrated: Migrated,
    pub(crate) findings: &'a mut Findings,
}

impl Batch<'_> {
    /// Applies one entry. The outer error stops the node.
    pub(crate) fn apply<M: SqliteMachine>(
        &mut self,
        Input(kind): Input<M::Command>,
        at: &Context,
    ) -> Result<Result<M::Reply, Rejected>> {
        if let Some(reason) = self.findings.left_out.get(&at.position) {
            return Ok(Err(*reason));
        }
        let (seed, command) = match kind {
            Kind::Command(command) => (None, command),
            Kind::Seeded(seed, command) => (Some(seed), command),
            Kind::Migration(old) => return self.migrate(Author::OldMigration, &old, at).map(Err),
            Kind::Script(script) => return self.migrate(Author::Script, &script, at).map(Err),
        };
        if at.version.max(1) > self.migrated.number {
            return Ok(Err(Rejected::NotMigrated));
        }

        let author = self.guards.commands;
        // A command that carries its SQL runs on any schema, and is told which one that is.
        let version = if author == Author::Statements { self.migrated.number } else { at.version };
        let context = Context::new(at.position, at.time_unix_ms, version);
        let outcome = self.undoable(author, at, seed, |it| {
            let reply = it.guards.around(author, || M::apply(&it.db, command, &context))?;
            it.check_command().map(|()| reply)
        })?;
        self.guards.end_command(&self.db)?;
        Ok(outcome)
    }

    fn check_command(&self) -> Result<()> {
        let watch = self.guards.watch();
        let has_autoincrement = watch.traits.has_autoincrement;
        let has_virtual_tables = !watch.traits.virtual_tables.is_empty();
        drop(watch);

        // FTS writes at the next savepoint, and that must be able to fail this command.
        if has_virtual_tables {
            self.execute("SAVEPOINT _raft_end")?;
        }
        // An ignored insert advances the sequence too, and no hook sees it.
        if has_autoincrement && inspection::has_exhausted_sequence(&self.db)? {
            return Err(self.guards.refuse(Rejected::HighestRowId));
        }
        Ok(())
    }

    /// Returns [`Rejected::Migrated`] if the database has the migration afterwards.
    pub(crate) fn migrate(
        &mut self,
        author: Author,
        migration: &Migration,
        at: &Context,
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
        let run = if author == Author::Script { migration::run } else { migration::run_old };
        let outcome =
            self.undoable(author, at, Some(seed), |it| run(&it.db, it.guards, migration))?;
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

    fn undoable<T>(
        &mut self,
        author: Author,
        at: &Context,
        seed: Option<Seed>,
        work: impl FnOnce(&Self) -> Result<T>,
    ) -> Result<Result<T, Rejected>> {
        self.execute("SAVEPOINT _raft")?;
        self.execute(state::RESET_COUNTERS)?;
        self.guards.begin(at, seed);
        let result = work(self);

        let broken = self.guards.watch().broken;
        let error = match (result, broken) {
            (Ok(value), None) => return self.execute("RELEASE _raft").map(|()| Ok(value)),
            (Ok(_), Some(reason)) => failure(ffi::SQLITE_ERROR, reason),
            (Err(error), _) => error,
        };
        self.reject(author, at.position, error).map(Err)
    }

    /// Undoes an entry and returns the reason, or returns an error that is this node's own.
    fn reject(&mut self, author: Author, at: Position, error: rusqlite::Error) -> Result<Rejected> {
        let watch = self.guards.watch();
        let (broken, is_rolled_back) = (watch.broken, watch.is_rolled_back);
        let may_exhaust = watch.traits.has_autoincrement;
        drop(watch);

        // SQLite also says "full" when an AUTOINCREMENT has no next value. Only an attempt that
        // writes nothing to the disk can tell the two apart.
        let is_full = error.sqlite_error_code() == Some(ErrorCode::DiskFull);
        let code = deterministic_code(&error);
        let (reason, is_certain) = match (broken, code) {
            (Some(reason @ Rejected::HighestRowId), None) if is_full => (reason, true),
            (_, None) if is_full && may_exhaust && self.has_ample_pages()? => {
                let has_spilled = std::mem::take(&mut self.findings.spills);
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
                (broken.unwrap_or(Rejected::Sqlite(code)), is_certain)
            }
        };

        if is_certain {
            let text = self.explain(if is_full { reason.to_string() } else { error.to_string() });
            self.findings.texts.insert(at, text);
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

    /// Adds what SQLite's own text leaves out: what was denied, and which statement has failed.
    fn explain(&self, error: String) -> String {
        let mut watch = self.guards.watch();
        let text =
            watch.denied.take().map_or(error, |denied| format!("{denied} cannot be replicated"));
        match watch.place.take() {
            Some(place) => format!("{}, in {place}", syntax::shortened(&text)),
            None => text,
        }
    }

    fn has_ample_pages(&self) -> Result<bool> {
        let limit = schema::number(&self.db, "PRAGMA max_page_count")?;
        Ok(limit - schema::number(&self.db, "PRAGMA page_count")? > AMPLE_PAGES)
    }

    fn execute(&self, sql: &str) -> Result<()> {
        schema::cached(&self.db, sql)?.execute([]).map(drop)
    }
}
