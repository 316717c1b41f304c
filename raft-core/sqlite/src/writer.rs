//! The one connection that changes a node's database.

use std::fs::OpenOptions;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use raft_core::Position;
use raft_core::internal::{Circumstances, Level, applied_in};
use raft_core::state_machine::{Entry, MachineError, RecordChanges, Records};
use rusqlite::TransactionBehavior::Immediate;
use rusqlite::{Connection, Transaction};

use crate::authorizer::Author;
use crate::batch::{Apply, Batch, Explain, Findings, Harvest};
use crate::changes::Notes;
use crate::disks::{self, Disks, WRITE_MEMORY_BYTES};
use crate::error::{Error, Failure, Rejected};
use crate::file::File;
use crate::guards::Guards;
use crate::image::{self, Image};
use crate::machine::{Definition, Migration, new_seed};
use crate::raw::HeapCap;
use crate::state::{self, State};
use crate::terms::Occasion;
use crate::{additions, checkpoint, free_pages, schema, statistics, system, vetting};

/// Memory for a batch that has met "full", and is repeated without the disk to learn the cause. An
/// exhausted sequence fails long before that, and a full disk must not become a full memory.
const DOUBT_BYTES: u64 = 128 << 20;

/// Number of batches that give each write a savepoint, after one in which a write was undone. A
/// batch that had none would run twice.
const CAREFUL_BATCHES: u32 = 16;

/// Longest wait for readers, when the WAL is emptied for lack of room.
const RELIEF_PATIENCE: Duration = Duration::from_millis(100);

/// For commands. Nothing is written before the commit, so `apply` never meets a full disk, whose
/// error it could ignore.
const IN_MEMORY: &str = "PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY";

/// For migrations, which may change more than fits into memory. SQLite cannot change this within a
/// transaction, so it also holds for the commands in their batch. Commands that carry their SQL
/// always spill, because they ignore no error.
const SPILLING: &str = "PRAGMA cache_spill = ON; PRAGMA temp_store = FILE";

pub(crate) struct Writer {
    pub(crate) db: Connection,
    pub(crate) guards: Guards,
    build: Definition,
    /// What the last transaction has left.
    pub(crate) state: State,
    /// SQLite's count of changes of the schema, when that was last found to be right.
    schema_version: i64,
    spills: bool,
    /// Whether the connection may differ from what the guards have last made of it.
    pub(crate) is_stale: bool,
    /// Whether a trial has begun, and the connection has not been tidied since.
    is_in_trial: bool,
    careful_batches: u32,
}

/// What a committed batch has done.
pub(crate) struct Applied {
    pub(crate) replies: Vec<Bytes>,
    pub(crate) findings: Findings,
    pub(crate) harvest: Harvest,
}

/// How the entries of one batch are applied.
pub(crate) struct Applying<'a> {
    pub(crate) apply: Apply,
    /// Whether somebody follows the changes.
    pub(crate) takes_notes: bool,
    pub(crate) explain: Explain<'a>,
}

impl Writer {
    /// Creates the database if it does not exist. Changes none that it refuses.
    pub(crate) fn open(file: &File) -> Result<Writer, Error> {
        // To open and close an existing file would release this process's locks on it.
        if !file.path.exists() {
            system::open_private(OpenOptions::new().create(true), &file.path).map_err(Error::io)?;
        }
        let mut db = file.open()?;
        additions::check_no_temporary_objects(&db)?;
        let is_new = !state::exists(&db)?;
        if !is_new {
            state::check_format(&db)?;
        } else if !schema::objects(&db)?.is_empty() {
            return Err(Error::Unreplicated);
        }
        system::close_to_others(&file.path);
        if is_new {
            free_pages::enable(&db)?;
        }

        // Without a WAL, snapshots and readers would block `apply`.
        if schema::texts(&db, "PRAGMA journal_mode = WAL", [])? != ["wal"] {
            return Err(Error::File("SQLite cannot use a WAL here; use a local disk".into()));
        }
        checkpoint::configure(&db)?;
        db.execute_batch(IN_MEMORY)?;
        disks::size_cache(&db)?;

        let first = db.transaction_with_behavior(Immediate)?;
        if is_new {
            state::create(&first)?;
        }
        state::check_schema(&first)?;
        statistics::restore(&first)?;
        // A file of 0.1.4 lacks these indexes.
        if schema::keep_rowids(&first)? {
            state::record_schema(&first)?;
        }
        let (state, schema_version) = (State::read(&first)?, schema_version(&first)?);
        first.commit()?;

        let guards = Guards::install(&mut db)?;
        Ok(Writer {
            db,
            guards,
            build: file.definition,
            state,
            schema_version,
            spills: false,
            is_stale: false,
            is_in_trial: false,
            careful_batches: 0,
        })
    }

    /// Returns the names of the service's tables.
    pub(crate) fn tables(&self) -> Arc<[Arc<str>]> {
        self.guards.watch().tables()
    }

    pub(crate) fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
        Applying { apply, takes_notes, explain }: Applying<'_>,
    ) -> Result<Applied, MachineError> {
        let may_migrate = entries.iter().any(|it| it.version > self.state.migrated.number);
        let mut findings = Findings::new(may_migrate || self.build.is_limited);
        findings.is_hopeful = self.careful_batches == 0 && !may_migrate;
        let failed = |error: Error| MachineError::new(explain(error));

        // This ends, because each write causes at most two repetitions, and spilling and the lack
        // of savepoints one more each.
        let (replies, harvest, state, schema_version) = 'attempt: loop {
            let last = self.state;
            let _cap =
                findings.doubts_full.then(|| HeapCap::new(DOUBT_BYTES.min(*WRITE_MEMORY_BYTES)));
            let mut batch = self.begin(&mut findings, may_migrate).map_err(failed)?;
            batch.harvest.notes = takes_notes.then(Notes::default);

            let mut replies = Vec::with_capacity(entries.len());
            for entry in entries {
                batch.harvest.effects.push(0);
                replies.push(apply(&mut batch, entry, explain)?);
                if batch.db.is_autocommit() {
                    continue 'attempt;
                }
            }

            let position = entries.last().map_or(last.position, |entry| entry.position);
            let state = State { commits: last.commits + 1, position, migrated: batch.migrated };
            let committed = commit(batch.db, &state, &records(&replies));
            break (replies, batch.harvest, state, committed.map_err(|it| failed(it.into()))?);
        };

        (self.state, self.schema_version) = (state, schema_version);
        self.is_stale = false;
        self.careful_batches = match findings.has_undone {
            true => CAREFUL_BATCHES,
            false => self.careful_batches.saturating_sub(1),
        };
        Ok(Applied { replies, findings, harvest })
    }

    /// Runs those of a build's migrations that are pending, and undoes them. Returns the first
    /// failure. `observe` sees the database after each one.
    pub(crate) fn rehearse(
        &mut self,
        migrations: &[&str],
        level: Level,
        mut observe: impl FnMut(&Connection) -> rusqlite::Result<()>,
    ) -> Option<Failure> {
        let mut findings = Findings::new(true);
        let mut number = self.state.migrated.number + 1;
        let time_unix_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        let circumstances =
            Circumstances { level, date_unix_ms: time_unix_ms, has_mixed_builds: false };
        let is_utc = self.build.is_utc();
        let seed = new_seed();

        let mut attempt = || -> Result<Option<Option<Failure>>, Error> {
            let mut batch = self.begin(&mut findings, true)?;
            batch.is_rehearsal = true;
            let known = vetting::of_own_schema(&batch.db, batch.guards, is_utc)?;
            while let Some(next) = Migration::after(batch.migrated.number, migrations, seed) {
                number = next.number;
                if let Some(why) = vetting::of_text(&next.sql) {
                    return Err(Error::File(why.into()));
                }
                let position = Position { term: 0, index: number.into() };
                let at = Occasion { position, time_unix_ms, version: number, circumstances };
                match batch.migrate(Author::Script, &next, &at)? {
                    Rejected::Migrated => observe(&batch.db)?,
                    _ => return Ok(batch.findings.failure.take().map(Some)),
                }
            }

            // What is wrong already must not keep back the migration that mends something else.
            let found = vetting::of_own_schema(&batch.db, batch.guards, is_utc)?;
            let why = Vec::from_iter(found.difference(&known).map(String::as_str)).join("; ");
            Ok(Some((!why.is_empty()).then_some(Failure { number, why })))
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

    /// Begins a transaction that [`end_trial`](Writer::end_trial) rolls back.
    pub(crate) fn begin_trial(&mut self) -> Result<(), Error> {
        // Within the transaction, each trial would have to repeat this.
        self.set_spills(true)?;
        if self.is_stale {
            self.guards.study(&self.db)?;
            self.is_stale = false;
        }

        self.is_in_trial = true;
        let mut findings = Findings::new(true);
        let mut batch = self.begin(&mut findings, false)?;
        batch.db.set_drop_behavior(rusqlite::DropBehavior::Ignore);
        Ok(())
    }

    /// Undoes the trial, if one has begun. After a failure, the next batch stops the node.
    pub(crate) fn end_trial(&mut self, disks: &Disks) {
        if !std::mem::take(&mut self.is_in_trial) {
            return;
        }
        if !self.db.is_autocommit() {
            let _ = schema::cached(&self.db, "ROLLBACK").and_then(|mut it| it.execute([]));
        }
        let _ = self.relieve(disks);
    }

    /// Empties a WAL that is large for its disk. Its file would otherwise keep the room.
    pub(crate) fn relieve(&self, disks: &Disks) -> rusqlite::Result<()> {
        let bytes = disks.wal_bytes();
        if bytes > 1 << 18 && disks.spaces().is_some_and(|it| bytes > it.store.free_bytes / 8) {
            checkpoint::truncate(&self.db, RELIEF_PATIENCE)?;
            disks.measure(None)?;
        }
        Ok(())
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
        let statistics = image.as_ref().map(|image| image.statistics.clone()).unwrap_or_default();
        image.map_or(Ok(()), |image| image.load(&db))?;
        schema::lock(&db)?;
        statistics::install(&db, &statistics)?;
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
        self.set_spills(findings.spills)?;
        self.is_stale |= findings.has_studied;

        // SQLite waits for a lock only if a transaction takes it before its first read.
        let db = Transaction::new_unchecked(&self.db, Immediate)?;
        self.state.check(&db)?;
        if schema_version(&db)? != self.schema_version {
            self.is_stale = true;
            state::check_schema(&db)?;
            statistics::restore(&db)?;
        }
        if self.is_stale {
            self.guards.study(&db)?;
        }

        // A migration, and the study itself, may be rolled back with this attempt. So may the rows
        // that a table has read after `Guards::end_command`, and it would not be told.
        self.is_stale |= may_migrate || self.guards.watch().traits.has_vocabulary;
        Ok(Batch {
            db,
            guards: &self.guards,
            build: self.build,
            migrated: self.state.migrated,
            findings,
            harvest: Harvest::default(),
            is_rehearsal: false,
        })
    }

    fn set_spills(&mut self, spills: bool) -> rusqlite::Result<()> {
        if spills != self.spills {
            // This makes SQLite drop the temporary objects.
            self.is_stale = true;
            self.db.execute_batch(if spills { SPILLING } else { IN_MEMORY })?;
            self.spills = spills;
        }
        Ok(())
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
