//! The one connection that changes a node's database.

use std::fs::OpenOptions;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use raft_core::command::Protocol;
use raft_core::internal::applied_in;
use raft_core::state_machine::{Entry, MachineError, RecordChanges, Records};
use raft_core::{Context, Position};
use rusqlite::TransactionBehavior::Immediate;
use rusqlite::{Connection, Transaction};

use crate::authorizer::Author;
use crate::batch::{Batch, Findings};
use crate::error::{Error, Failure, Rejected};
use crate::file::File;
use crate::guards::Guards;
use crate::image::{self, Image};
use crate::machine::{Input, Migration, SqliteMachine, new_seed};
use crate::state::{self, State};
use crate::{checkpoint, schema, system};

/// For commands. Nothing is written before the commit, so `apply` never meets a full disk, whose
/// error it could ignore.
const IN_MEMORY: &str = "PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY";

/// For migrations, which may change more than fits into memory. SQLite cannot change this within a
/// transaction, so it also holds for the commands in their batch. Commands that carry their SQL
/// always spill, because they ignore no error.
const SPILLING: &str = "PRAGMA cache_spill = ON; PRAGMA temp_store = FILE";

pub(crate) struct Writer {
    pub(crate) db: Connection,
    guards: Guards,
    /// What the last transaction has left.
    pub(crate) state: State,
    /// SQLite's count of changes of the schema, when that was last found to be right.
    schema_version: i64,
    spills: bool,
    /// Whether the connection may differ from what the guards have last made of it.
    is_stale: bool,
}

impl Writer {
    /// Creates the database if it does not exist. Changes none that it refuses.
    pub(crate) fn open(file: &File) -> Result<Writer, Error> {
        // To open and close an existing file would release this process's locks on it.
        if !file.path.exists() {
            system::open_private(OpenOptions::new().create(true), &file.path).map_err(Error::io)?;
        }
        let mut db = file.open()?;
        let is_new = !state::exists(&db)?;
        if !is_new {
            state::check_format(&db)?;
        } else if !schema::objects(&db)?.is_empty() {
            return Err(Error::Unreplicated);
        }
        system::close_to_others(&file.path);

        // Without a WAL, snapshots and readers would block `apply`.
        if schema::texts(&db, "PRAGMA journal_mode = WAL", [])? != ["wal"] {
            return Err(Error::File("SQLite cannot use a WAL here; use a local disk".into()));
        }
        checkpoint::configure(&db)?;
        db.execute_batch(IN_MEMORY)?;

        let first = db.transaction_with_behavior(Immediate)?;
        if is_new {
            state::create(&first)?;
        }
        state::check_schema(&first)?;
        schema::drop_statistics(&first)?;
        // A file of 0.1.4 lacks these indexes.
        if schema::keep_rowids(&first)? {
            state::record_schema(&first)?;
        }
        let (state, schema_version) = (State::read(&first)?, schema_version(&first)?);
        first.commit()?;

        let commands =
            if file.definition.is_limited { Author::Statements } else { Author::Command };
        let guards = Guards::install(&mut db, commands)?;
        Ok(Writer { db, guards, state, schema_version, spills: false, is_stale: false })
    }

    pub(crate) fn apply<M, P>(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<(Vec<Bytes>, Findings), MachineError>
    where
        M: SqliteMachine,
        P: Protocol<Command = Input<M::Command>, Reply = Result<M::Reply, Rejected>>,
    {
        let may_migrate = entries.iter().any(|it| it.version > self.state.migrated.number);
        let mut findings = Findings::new(may_migrate || self.guards.commands == Author::Statements);

        // This ends, because each entry causes at most two repetitions, and spilling one more.
        let (replies, state, schema_version) = 'attempt: loop {
            let last = self.state;
            let mut batch = self.begin(&mut findings, may_migrate).map_err(MachineError::new)?;
            let mut replies = Vec::with_capacity(entries.len());
            for entry in entries {
                let at = Context::new(entry.position, entry.time_unix_ms, entry.version);
                replies.push(entry.apply_typed::<P, _>(|input| batch.apply::<M>(input, &at))?);
                if batch.db.is_autocommit() {
                    continue 'attempt;
                }
            }

            let position = entries.last().map_or(last.position, |entry| entry.position);
            let state = State { commits: last.commits + 1, position, migrated: batch.migrated };
            let committed = commit(batch.db, &state, &records(&replies));
            break (replies, state, committed.map_err(MachineError::new)?);
        };

        (self.state, self.schema_version) = (state, schema_version);
        self.is_stale = false;
        Ok((replies, findings))
    }

    /// Runs those of a build's migrations that are pending, and undoes them. Returns the first
    /// failure. `observe` sees the database after each one.
    pub(crate) fn rehearse(
        &mut self,
        migrations: &[&str],
        mut observe: impl FnMut(&Connection) -> rusqlite::Result<()>,
    ) -> Option<Failure> {
        let mut findings = Findings::new(true);
        let mut number = self.state.migrated.number + 1;
        let now_unix_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        let seed = new_seed();

        let mut attempt = || -> Result<Option<Option<Failure>>, Error> {
            let mut batch = self.begin(&mut findings, true)?;
            while let Some(next) = Migration::after(batch.migrated.number, migrations, seed) {
                number = next.number;
                let at =
                    Context::new(Position { term: 0, index: number.into() }, now_unix_ms, number);
                match batch.migrate(Author::Script, &next, &at)? {
                    Rejected::Migrated => observe(&batch.db)?,
                    _ => return Ok(batch.findings.failure.take().map(Some)),
                }
            }
            Ok(Some(None))
        };
        // As in `apply`, an attempt whose outcome is in doubt is repeated.
        let outcome = loop {
            if let Some(outcome) = attempt().transpose() {
                break outcome;
            }
        };
        // A full disk is a reason to keep the migration out of the log too.
        outcome.unwrap_or_else(|error| Some(Failure { number, why: error.to_string() }))
    }

    /// Replaces all content and all records in one transaction.
    pub(crate) fn replace(
        &mut self,
        file: &File,
        image: Option<Image<'_>>,
        records: &Records,
    ) -> Result<(), Error> {
        let present = records.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
        let state = State {
            commits: self.state.commits + 1,
            position: applied_in(&Vec::from_iter(present)),
            migrated: image.as_ref().map(|image| image.migrated).unwrap_or_default(),
        };

        // This connection has no guards, and spills.
        let mut loader = file.open()?;
        image::prepare_loading(&mut loader)?;
        let db = loader.transaction_with_behavior(Immediate)?;
        schema::clear(&db)?;
        image.as_ref().map(|image| image.history.clone()).unwrap_or_default().write(&db)?;
        image.map_or(Ok(()), |image| image.load(&db))?;
        schema::lock(&db)?;
        state::record_schema(&db)?;
        state::remove_records(&db)?;
        commit(db, &state, records)?;

        *self = Writer::open(file)?;
        Ok(())
    }

    /// Begins an attempt, unless another program has changed the database.
    fn begin<'a>(
        &'a mut self,
        findings: &'a mut Findings,
        may_migrate: bool,
    ) -> Result<Batch<'a>, Error> {
        if findings.spills != self.spills {
            // This may make SQLite forget the schema.
            self.is_stale = true;
            self.db.execute_batch(if findings.spills { SPILLING } else { IN_MEMORY })?;
            self.spills = findings.spills;
        }

        // SQLite waits for a lock only if a transaction takes it before its first read.
        let db = Transaction::new_unchecked(&self.db, Immediate)?;
        self.state.check(&db)?;
        if schema_version(&db)? != self.schema_version {
            self.is_stale = true;
            state::check_schema(&db)?;
            schema::drop_statistics(&db)?;
        }
        if self.is_stale {
            self.guards.study(&db)?;
        }

        // A migration, and the study itself, may be rolled back with this attempt. So may the rows
        // that a table has read after `Guards::end_command`, and it would not be told.
        self.is_stale |= may_migrate || self.guards.watch().traits.has_vocabulary;
        Ok(Batch { db, guards: &self.guards, migrated: self.state.migrated, findings })
    }
}

/// Returns the version of the committed schema.
fn commit(db: Transaction<'_>, state: &State, records: &Records) -> rusqlite::Result<i64> {
    state.write(&db, records)?;
    let version = schema_version(&db)?;
    db.commit().map(|()| version)
}

fn schema_version(db: &Connection) -> rusqlite::Result<i64> {
    schema::cached(db, "PRAGMA schema_version")?.query_row([], |row| row.get(0))
}
