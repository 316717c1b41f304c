//! Presents a database to the engine.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::marker::PhantomData;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft_core::command::{Protocol, codec};
use raft_core::internal::{MIGRATION_TASK, MachineInternals, Obstacle, version_in};
use raft_core::leader::WakeUp;
use raft_core::metric::TaskErrors;
use raft_core::state_machine::{
    Declaration, Entry, FreesSpace, MachineError, OnDiskStateMachine, RecordChanges, Records,
    SnapshotWriter, StoreDisk,
};
use raft_core::{Command, Position};
use rusqlite::Connection;
use tokio::sync::watch;

use crate::error::{Error, Failure, Rejected};
use crate::file::{self, File};
use crate::history::History;
use crate::image::{self, Image};
use crate::machine::{Definition, Input, Kind, Migration, Seed, SqliteMachine, new_seed};
use crate::progress::Progress;
use crate::schema;
use crate::shared::Shared;
use crate::state::{self, State};
use crate::upkeep::Upkeep;
use crate::writer::Writer;

/// Pause before a migration that has failed in the log enters it again, because each attempt holds
/// up all members.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The database of one member. [`Store::start`] runs a node on it.
///
/// It is the service's [`Protocol`], as in `operator.with_protocol::<Store<Ledger>>()`. It is also
/// an [`OnDiskStateMachine`], for raft-core's test kit.
pub struct Store<M> {
    pub(crate) file: File,
    /// It comes first, so that its thread has ended when the writer closes the file.
    _upkeep: Upkeep,
    pub(crate) shared: Arc<Shared>,
    pub(crate) progress: watch::Sender<Progress>,
    /// For the migrations that this member proposes.
    seed: Seed,
    /// Why the applied migrations are not those of this build.
    difference: Option<String>,
    /// Why a pending migration has failed, in its last rehearsal or in the log.
    failure: Option<Failure>,
    has_failed_in_log: bool,
    passed: Option<Passed>,
    machine: PhantomData<fn() -> M>,
}

/// A rehearsal in which all pending migrations have succeeded.
struct Passed {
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
    /// format or other migrations than this build, or if SQLite cannot write temporary files. Its
    /// rows are not changed then.
    pub fn open(path: impl AsRef<Path>) -> Result<Store<M>, Error> {
        Store::open_as(Definition::of::<M>(), path.as_ref())
    }

    pub(crate) fn open_as(build: Definition, path: &Path) -> Result<Store<M>, Error> {
        File::new(path, build).and_then(Store::open_file).map_err(|error| error.at(path))
    }

    fn open_file(file: File) -> Result<Store<M>, Error> {
        file::check_temporary_files()?;
        let writer = Writer::open(&file)?;
        writer.state.migrated.check(file.definition.version())?;
        History::read(&writer.db)?.check(&file.definition).map_err(Error::File)?;

        let progress = watch::Sender::new(Progress { state: writer.state, ..Progress::default() });
        let target = file.path.canonicalize().map_err(Error::io)?;
        let disk = StoreDisk::new(target.parent().unwrap_or(&target));
        let shared = Arc::new(Shared::new(writer, disk));
        Ok(Store {
            _upkeep: Upkeep::start(&file, &shared, progress.subscribe())?,
            file,
            shared,
            progress,
            seed: new_seed(),
            difference: None,
            failure: None,
            has_failed_in_log: false,
            passed: None,
            machine: PhantomData,
        })
    }

    pub(crate) fn declared(build: &Definition) -> Declaration {
        Declaration::of::<Store<M>>(build.version()).accepting(M::ACCEPTED_CHANGES)
    }

    fn state(&self) -> State {
        self.progress.borrow().state
    }

    /// Tells the handles of a committed change.
    fn publish(&self, state: State, texts: BTreeMap<Position, String>) {
        self.progress.send_modify(|progress| {
            progress.state = state;
            texts.iter().for_each(|(position, text)| progress.keep_text(*position, text));
        });
    }

    /// Takes note that the database has had other migrations than before.
    fn follow_migrations(&mut self) -> Result<(), Error> {
        let history = History::read(&self.shared.writer().db)?;
        self.difference = history.check(&self.file.definition).err();
        self.failure = None;
        self.has_failed_in_log = false;
        self.report();
        Ok(())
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

        let mut writer = self.shared.writer();
        writer.replace(&self.file, image, records)?;
        self.publish(writer.state, BTreeMap::new());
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
        let (replies, findings) = writer.apply::<M, Store<M>>(entries, records)?;
        let state = writer.state;
        self.publish(state, findings.texts);
        drop(writer);

        if state.migrated.number > before.migrated.number {
            tracing::info!(migration = state.migrated.number, "the database has been migrated");
            // A pass has covered all pending migrations, so it outlasts each of them.
            let passed = self.passed.take().filter(|it| it.position == before.position);
            self.passed = passed.map(|it| Passed { position: state.position, ..it });
            self.follow_migrations().map_err(|error| self.failed(error))?;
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
        Ok(Box::new(move |to| {
            let _pass = pass;
            image::write(&view, migrated, to).map_err(MachineError::new)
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

    fn rehearse(&mut self) -> Option<Obstacle> {
        let State { position, migrated, .. } = self.state();
        let is_pending = migrated.number < self.file.definition.version();
        let stands = |it: &Passed| it.position == position || Instant::now() < it.until;

        if is_pending && !self.passed.as_ref().is_some_and(stands) && self.difference.is_none() {
            tracing::debug!(migration = migrated.number + 1, "rehearsing the pending migrations");
            let began = Instant::now();
            self.failure =
                self.shared.writer().rehearse(self.file.definition.migrations, |_| Ok(()));
            let passed = Passed { position, until: Instant::now() + began.elapsed() };
            self.passed = self.failure.is_none().then_some(passed);
            self.report();
        }
        self.obstacle()
    }
}

impl<M> fmt::Debug for Store<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("path", &self.file.path).finish_non_exhaustive()
    }
}
