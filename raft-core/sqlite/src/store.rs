//! Presents a database to the engine.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::marker::PhantomData;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft_core::command::{Protocol, codec};
use raft_core::internal::{
    Level, MIGRATION_TASK, MachineInternals, Obstacle, StoreLink, TableSum, version_in,
};
use raft_core::leader::WakeUp;
use raft_core::metric::TaskErrors;
use raft_core::state_machine::{
    Declaration, Entry, FreesSpace, MachineError, OnDiskStateMachine, RecordChanges, Records,
    SnapshotWriter, StoreDisk,
};
use raft_core::{Command, Position};
use rusqlite::{Connection, ErrorCode};
use tokio::sync::{oneshot, watch};

use crate::batch::{Apply, Batch, Explain};
use crate::changes::{Feed, Notes};
use crate::disks::{AMPLE_WRITES, Disks};
use crate::error::{Error, Failure, Rejected};
use crate::file::{self, File};
use crate::history::History;
use crate::image::{self, Image};
use crate::machine::{
    Definition, Input, Kind, Migration, Seed, SqliteMachine, ZONE_IS_UTC, new_seed,
};
use crate::progress::Progress;
use crate::shared::Shared;
use crate::state::{self, State};
use crate::sums::Summing;
use crate::terms::Occasion;
use crate::upkeep::Upkeep;
use crate::writer::{Applied, Applying, Writer};
use crate::{indexes, schema};

/// Pause before a migration that has failed in the log enters it again, because each attempt holds
/// up all members.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The database of one member. [`Store::start`] runs a node on it.
///
/// It is the service's [`Protocol`], as in `operator.with_protocol::<Store<Ledger>>()`. It is also
/// an [`OnDiskStateMachine`], for raft-core's test kit.
pub struct Store<M> {
    pub(crate) file: File,
    /// These come first, so that their threads have ended when the writer closes the file.
    _upkeep: Upkeep,
    summing: Option<Summing>,
    pub(crate) feed: Arc<Feed>,
    /// The checksums of the last batch.
    effects: Vec<u32>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) progress: watch::Sender<Progress>,
    /// Number of the last migration, for the engine.
    migrations: watch::Sender<u32>,
    /// For the migrations that this member proposes.
    seed: Seed,
    /// Why the applied migrations are not those of this build.
    difference: Option<String>,
    /// Why a pending migration has failed, in its last rehearsal or in the log.
    failure: Option<Failure>,
    has_failed_in_log: bool,
    passed: Option<Passed>,
    apply: Apply,
    machine: PhantomData<fn() -> M>,
}

/// A rehearsal in which all pending migrations have succeeded.
struct Passed {
    level: Level,
    /// It stands while no command has been applied after this one.
    position: Position,
    /// It also stands for as long as it took. Otherwise a long rehearsal might cost each leader its
    /// lead, and be repeated by the next for ever.
    until: Instant,
}

impl<M: SqliteMachine> Store<M> {
    /// Opens the database of a member, or creates it. Blocks.
    ///
    /// # Errors
    /// If it is a plain database, if another program has changed its schema, if it has a later
    /// format or other migrations than this build, or if SQLite cannot write temporary files. Also
    /// if `connect` leaves a temporary object, or if `RUNS_IN_UTC` is not true of this process. Its
    /// rows are not changed then.
    pub fn open(path: impl AsRef<Path>) -> Result<Store<M>, Error> {
        Store::open_as(Definition::of::<M>(), Store::<M>::apply_entry, path.as_ref())
    }

    pub(crate) fn open_as(build: Definition, apply: Apply, path: &Path) -> Result<Store<M>, Error> {
        let opened = File::new(path, build).and_then(|file| Store::open_file(file, apply));
        opened.map_err(|error| error.at(path))
    }

    fn open_file(file: File, apply: Apply) -> Result<Store<M>, Error> {
        if file.definition.runs_in_utc && !*ZONE_IS_UTC {
            return Err(Error::File("the service has `RUNS_IN_UTC`; start it with TZ=UTC".into()));
        }
        file::check_temporary_files()?;
        let writer = Writer::open(&file)?;
        writer.state.migrated.check(file.definition.version())?;
        History::read(&writer.db)?.check(&file.definition).map_err(Error::File)?;

        let progress =
            Progress { state: writer.state, tables: writer.tables(), ..Progress::default() };
        let progress = watch::Sender::new(progress);
        let migrations = watch::Sender::new(writer.state.migrated.number);
        let shared = Arc::new(Shared::new(writer, Disks::new(&file)?));
        Ok(Store {
            _upkeep: Upkeep::start(&file, &shared, progress.subscribe())?,
            summing: None,
            feed: Arc::default(),
            effects: Vec::new(),
            file,
            shared,
            progress,
            migrations,
            seed: new_seed(),
            difference: None,
            failure: None,
            has_failed_in_log: false,
            passed: None,
            apply,
            machine: PhantomData,
        })
    }

    /// Is the [`Apply`] of a typed service.
    pub(crate) fn apply_entry(
        batch: &mut Batch<'_>,
        entry: &Entry,
        explain: Explain<'_>,
    ) -> Result<Bytes, MachineError> {
        entry.apply_typed::<Store<M>, _>(|input| {
            batch.apply::<M>(input, &Occasion::of(entry)).map_err(|error| explain(error.into()))
        })
    }

    pub(crate) fn declared(build: &Definition) -> Declaration {
        Declaration::of::<Store<M>>(build.version()).accepting(M::ACCEPTED_CHANGES)
    }

    fn state(&self) -> State {
        self.progress.borrow().state
    }

    /// Tells the handles of a committed change.
    fn publish(&self, writer: &Writer, texts: BTreeMap<Position, String>) {
        let state = writer.state;
        self.progress.send_modify(|progress| {
            if state.migrated != progress.state.migrated {
                progress.tables = writer.tables();
            }
            progress.state = state;
            texts.iter().for_each(|(position, text)| progress.keep_text(*position, text));
        });
    }

    /// Takes note that the database has had other migrations than before.
    fn follow_migrations(&mut self) -> Result<(), Error> {
        let state = self.state();
        self.announce_tables();
        self.migrations.send_replace(state.migrated.number);

        let history = History::read(&self.shared.writer().db)?;
        self.difference = history.check(&self.file.definition).err();
        self.failure = None;
        self.has_failed_in_log = false;
        self.report();
        Ok(())
    }

    /// Tells the followers of changes to read all tables again.
    fn announce_tables(&self) {
        let progress = self.progress.borrow();
        self.feed.publish(&Notes::of_tables(&progress.tables, progress.state.position));
    }

    /// Reports the room after a batch, unless the thread of `upkeep.rs` is soon enough.
    fn measure(&self, writer: &Writer, is_large: bool) -> rusqlite::Result<()> {
        let disks = &self.shared.disks;
        if is_large {
            writer.relieve(disks)?;
        }
        if is_large || disks.room().is_some_and(|room| room.ordinary_commands < AMPLE_WRITES) {
            disks.measure(Some(&writer.db))?;
        }
        Ok(())
    }

    /// Adds the cure to an error that stops the node.
    fn explain(&self, error: Error) -> Error {
        let Error::Sqlite(cause) = &error else { return error };
        let advice = match cause.sqlite_error_code() {
            Some(ErrorCode::DiskFull | ErrorCode::OutOfMemory) => self.shared.disks.describe(),
            Some(ErrorCode::DatabaseCorrupt) => format!(
                "move {} away with its -wal and -shm files, and the node rebuilds it",
                self.file.path.display()
            ),
            _ => return error,
        };
        Error::File(format!("{error}; {advice}"))
    }

    fn obstacle(&self) -> Option<Obstacle> {
        let fails = |it: &Failure| Obstacle::Fails { version: it.number, why: it.to_string() };
        self.difference.clone().map(Obstacle::Differs).or(self.failure.as_ref().map(fails))
    }

    /// Tells the handles, the operator and the log what keeps the next migration back.
    fn report(&self) {
        let obstacle = self.obstacle();
        let problem = obstacle.as_ref().map(|obstacle| self.with_advice(obstacle));
        self.progress.send_modify(|it| it.obstacle = obstacle.map(|it| it.to_string()));
        if self.shared.report(MIGRATION_TASK, problem.as_deref()) {
            tracing::error!(why = problem, "the database cannot be migrated; do as `why` says");
        }
    }

    fn with_advice(&self, obstacle: &Obstacle) -> String {
        let Obstacle::Fails { why, .. } = obstacle else { return obstacle.to_string() };
        let logged = self.records().map_or(u32::MAX, |records| version_in(&records));
        let applied = self.state().migrated;
        let way_back =
            match applied.has_tables && logged <= applied.number && !self.has_failed_in_log {
                true => ", or go back to the previous build and correct the data with that",
                false => "",
            };
        format!(
            "{why}. It has changed nothing. Roll out a build in which that migration is corrected \
             or mends the data first{way_back}"
        )
    }

    /// Returns a connection that keeps seeing the present content.
    fn view(&self) -> Result<Connection, Error> {
        let view = self.file.reader()?;
        view.execute_batch("BEGIN")?;
        // The first read fixes the view. What another program has changed must reach no backup.
        self.state().check(&view)?;
        state::check_schema(&view)?;
        Ok(view)
    }

    fn replace(&mut self, from: Option<&mut dyn Read>, records: &Records) -> Result<(), Error> {
        let image = from.map(Image::open).transpose()?;
        image.iter().try_for_each(|image| image.migrated.check(self.file.definition.version()))?;

        self.summing = None;
        let mut writer = self.shared.writer();
        writer.replace(&self.file, image, records)?;
        self.measure(&writer, true)?;
        self.publish(&writer, BTreeMap::new());
        drop(writer);

        self.passed = None;
        self.follow_migrations()
    }

    fn failed(&self, error: impl Into<Error>) -> MachineError {
        MachineError::new(error.into().at(&self.file.path))
    }
}

impl<M: SqliteMachine> Protocol for Store<M> {
    type Command = Input<M::Command>;
    type Reply = Result<M::Reply, Rejected>;

    fn version_of(input: &Input<M::Command>) -> u32 {
        match &input.0 {
            Kind::Command(command) | Kind::Seeded(_, command) => M::version_of(command).max(1),
            Kind::Migration(migration) | Kind::Script(migration) => migration.number,
        }
    }

    /// A migration carries its SQL, which would give a client the whole database. Its bytes do not
    /// depend on the type of the commands, so none of the application's code has to run.
    fn is_for_members(bytes: &[u8]) -> bool {
        matches!(codec::decode::<Kind<()>>(bytes), Ok(Kind::Migration(_) | Kind::Script(_)))
    }
}

impl<M: SqliteMachine> OnDiskStateMachine for Store<M> {
    fn declaration(&self) -> Option<Declaration> {
        Some(Store::<M>::declared(&self.file.definition))
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        let objects = schema::objects(&self.shared.writer().db);
        Ok(!objects.map_err(|error| self.failed(error))?.is_empty())
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        state::records(&self.shared.writer().db).map_err(|error| self.failed(error))
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        if let Some(fault) = self.shared.fault.get() {
            return Err(self.failed(Error::File(fault.clone())));
        }
        let before = self.state();
        let mut writer = self.shared.writer();
        let applying = Applying {
            apply: self.apply,
            takes_notes: self.feed.has_followers(),
            explain: &|error| self.explain(error),
        };
        let Applied { replies, findings, harvest } = writer.apply(entries, records, applying)?;
        let state = writer.state;
        self.publish(&writer, findings.texts);
        self.measure(&writer, harvest.is_large).map_err(|error| self.failed(error))?;
        drop(writer);

        self.effects = harvest.effects;
        match harvest.notes {
            Some(notes) => self.feed.publish(&notes),
            // Somebody has begun to follow during the batch.
            None if !entries.is_empty() && self.feed.has_followers() => self.announce_tables(),
            None => {}
        }

        if state.migrated.number > before.migrated.number {
            tracing::info!(migration = state.migrated.number, "the database has been migrated");
            // A pass has covered all pending migrations, so it outlasts each of them.
            let passed = self.passed.take().filter(|it| it.position == before.position);
            self.passed = passed.map(|it| Passed { position: state.position, ..it });
            self.follow_migrations().map_err(|error| self.failed(error))?;
            self.shared.disks.link.get().inspect(|it| it.compare_rows_after(state.position.index));
        }
        if let Some(failure) = findings.failure {
            self.failure = Some(failure);
            self.has_failed_in_log = true;
            self.passed = None;
            self.report();
        }
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        // A checkpoint that has the writer must end first, or it would wait for this snapshot.
        let writer = self.shared.writer();
        let pass = self.shared.gate.admit_snapshot();
        drop(writer);

        let view = self.view().map_err(|error| self.failed(error))?;
        let migrated = self.state().migrated;
        let disks = Arc::clone(&self.shared.disks);
        Ok(Box::new(move |to| {
            let _pass = pass;
            disks.is_writing_snapshot.store(true, Relaxed);
            let written = image::write(&view, migrated, to);
            disks.is_writing_snapshot.store(false, Relaxed);
            written.map_err(MachineError::new)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        self.replace(Some(from), records).map_err(|error| self.failed(error))
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.replace(None, &[]).map_err(|error| self.failed(error))
    }

    /// Proposes the next migration. The engine holds it back until all members read it, and it has
    /// been rehearsed.
    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        let done = self.state().migrated.number;
        let Some(migration) = Migration::after(done, self.file.definition.migrations, self.seed)
        else {
            return Ok(None);
        };
        let version = migration.number;
        let input = Input::<M::Command>(Kind::Script(migration));

        let command = Command::new(codec::encode(&input).map_err(MachineError::new)?);
        let pause = if self.has_failed_in_log { RETRY_PAUSE } else { Duration::ZERO };
        Ok(Some(WakeUp::new(0, command.with_version(version)).at_most_every(pause).migrating()))
    }

    fn frees_space(&self) -> Option<FreesSpace> {
        Some(|version, bytes| {
            let input = Store::<M>::decode_command(version, bytes);
            input.is_ok_and(|input| input.command().is_some_and(M::frees_space))
        })
    }

    fn disk(&self) -> Option<StoreDisk> {
        Some(self.shared.disk.clone())
    }

    fn internal(&mut self) -> &mut dyn MachineInternals {
        self
    }
}

impl<M: SqliteMachine> MachineInternals for Store<M> {
    fn report_to(&mut self, errors: TaskErrors) {
        errors.clear(MIGRATION_TASK);
        let _ = self.shared.errors.set(errors);
    }

    fn link_to(&mut self, link: Arc<StoreLink>) -> Result<bool, MachineError> {
        indexes::mend(&self.file, link.is_new_build).map_err(|error| self.failed(error))?;
        let _ = link.migrations.set(self.migrations.subscribe());
        let _ = self.shared.disks.link.set(link);
        self.measure(&self.shared.writer(), true).map_err(|error| self.failed(error))?;
        Ok(true)
    }

    fn effects(&mut self) -> Vec<u32> {
        std::mem::take(&mut self.effects)
    }

    fn sum_rows(&mut self) -> Option<oneshot::Receiver<Vec<TableSum>>> {
        self.summing = None;
        // As for a snapshot, a checkpoint that has the writer must end first.
        let writer = self.shared.writer();
        let pass = self.shared.gate.admit_snapshot();
        drop(writer);

        let shared = Arc::clone(&self.shared);
        let progress = self.progress.subscribe();
        let started = self.view().and_then(|view| Summing::start(view, pass, shared, progress));
        let problem = started.as_ref().err().map(Error::to_string);
        self.shared.report("rows-sum", problem.as_deref());
        let (summing, sums) = started.ok()?;
        self.summing = Some(summing);
        Some(sums)
    }

    fn rehearse(&mut self, level: Level) -> Option<Obstacle> {
        let State { position, migrated, .. } = self.state();
        let is_pending = migrated.number < self.file.definition.version();
        let stands = |it: &Passed| {
            it.level == level && (it.position == position || Instant::now() < it.until)
        };

        if is_pending && !self.passed.as_ref().is_some_and(stands) && self.difference.is_none() {
            tracing::debug!(migration = migrated.number + 1, "rehearsing the pending migrations");
            let began = Instant::now();
            self.failure =
                self.shared.writer().rehearse(self.file.definition.migrations, level, |_| Ok(()));
            let passed = Passed { level, position, until: Instant::now() + began.elapsed() };
            self.passed = self.failure.is_none().then_some(passed);
            self.report();
        }
        self.obstacle()
    }
}

impl<M> Drop for Store<M> {
    /// A closure that hangs must not keep the file locked for the next node.
    fn drop(&mut self) {
        drop(self.shared.writer());
    }
}

impl<M> fmt::Debug for Store<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("path", &self.file.path).finish_non_exhaustive()
    }
}
