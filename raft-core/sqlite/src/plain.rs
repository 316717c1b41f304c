//! The way from a plain database into a cluster, and back.

use std::io::Read;
use std::panic::resume_unwind;
use std::path::Path;
use std::{fs, thread};

use bytes::Bytes;
use raft_core::Position;
use raft_core::internal::{applied_in, check_plain_name};
use raft_core::offline::backup::BackupSummary;
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use rusqlite::Connection;

use crate::error::Error;
use crate::file::File;
use crate::history::History;
use crate::machine::{Definition, SqliteMachine};
use crate::state::{self, Migrated, State};
use crate::store::Store;
use crate::{image, source, statistics, system};

/// Size of the stack on which rows are loaded. As on a node, an index may have a long `LIKE`.
const STACK_BYTES: usize = 16 << 20;

/// A database as the engine's import takes it. That only asks for the records and one snapshot.
struct Source {
    view: Option<Connection>,
    records: Vec<(Vec<u8>, Vec<u8>)>,
    migrated: Migrated,
    history: History,
    declaration: Declaration,
}

/// The number of migrations that a database is said to have had.
#[derive(Clone, Copy)]
pub(crate) struct Claim {
    pub(crate) number: u32,
    /// Whether it stands against the signs of another number.
    pub(crate) is_trusted: bool,
}

impl<M: SqliteMachine> Store<M> {
    /// Writes a whole database to a new backup file, which the operator then restores. Stop
    /// everything that writes to it first. It is only read, in bounded memory. Blocks.
    ///
    /// The import first loads the database as a node would, in a temporary directory beside the
    /// backup. That needs room for twice its size.
    ///
    /// `migrations` says how many of [`MIGRATIONS`](SqliteMachine::MIGRATIONS) the database has
    /// had. The cluster runs the others before it is ready. The backup has the hashes of the
    /// former, so a node refuses a build in which they have changed.
    ///
    /// # Errors
    /// If the database has anything that cannot be replicated; the error lists it all. Also if it
    /// does not fit that number, if one of the other migrations fails on it, and as
    /// [`raft_core::import::store`]. No file is created then.
    pub fn import(
        database: impl AsRef<Path>,
        migrations: u32,
        backup: impl AsRef<Path>,
    ) -> Result<BackupSummary, Error> {
        let claim = Claim { number: migrations, is_trusted: false };
        Store::<M>::import_as(Definition::of::<M>(), database.as_ref(), claim, backup.as_ref())
    }

    /// Works like [`import`](Store::import), but accepts a database whose `user_version` is another
    /// number, or that has an object which only a later migration creates. Blocks.
    pub fn import_trusting_number(
        database: impl AsRef<Path>,
        migrations: u32,
        backup: impl AsRef<Path>,
    ) -> Result<BackupSummary, Error> {
        let claim = Claim { number: migrations, is_trusted: true };
        Store::<M>::import_as(Definition::of::<M>(), database.as_ref(), claim, backup.as_ref())
    }

    pub(crate) fn import_as(
        build: Definition,
        database: &Path,
        claim: Claim,
        backup: &Path,
    ) -> Result<BackupSummary, Error> {
        let room =
            system::private_directory_beside(backup).map_err(|it| Error::io(it).at(backup))?;
        let source =
            on_large_stack(|| Source::open::<M>(&File::new(database, build)?, claim, room.path()));
        drop(room);

        let source = source.map_err(|error| error.at(database))?;
        raft_core::import::store(source, backup).map_err(|error| Error::File(error.to_string()))
    }

    /// Copies the database of a member to a new, plain database, and returns the number of its last
    /// migration. The member may be running: the copy shows one position. Blocks.
    pub fn export(database: impl AsRef<Path>, plain: impl AsRef<Path>) -> Result<u32, Error> {
        Ok(export(Definition::of::<M>(), database.as_ref(), plain.as_ref())?.migrations)
    }
}

/// The state that an export holds.
pub(crate) struct Exported {
    pub(crate) migrations: u32,
    #[cfg_attr(not(feature = "operator"), allow(dead_code, reason = "only operators see it"))]
    pub(crate) last: Position,
}

pub(crate) fn export(build: Definition, database: &Path, plain: &Path) -> Result<Exported, Error> {
    check_plain_name(plain).map_err(|error| Error::File(error.to_string()))?;
    let open = || {
        let view = File::new(database, build)?.view()?;
        if !state::exists(&view)? {
            return Err(Error::File("it is not the database of a node".into()));
        }
        state::check_format(&view)?;
        let migrations = State::read(&view)?.migrated.number;
        let last = applied_in(&state::records(&view)?);
        Ok((Exported { migrations, last }, view))
    };
    let (exported, view) = open().map_err(|error| error.at(database))?;

    system::open_private(fs::OpenOptions::new().create_new(true), plain)
        .map_err(|error| Error::io(error).at(plain))?;
    if let Err(error) = on_large_stack(|| copy(view, &File::new(plain, build)?)) {
        let _ = fs::remove_file(plain);
        return Err(error.at(plain));
    }
    Ok(exported)
}

fn on_large_stack<T: Send>(work: impl FnOnce() -> Result<T, Error> + Send) -> Result<T, Error> {
    thread::scope(|scope| {
        let builder = thread::Builder::new().stack_size(STACK_BYTES);
        let working = builder.spawn_scoped(scope, work).map_err(Error::io)?;
        working.join().unwrap_or_else(|panic| resume_unwind(panic))
    })
}

fn copy(mut view: Connection, to: &File) -> Result<(), Error> {
    let mut loader = to.open()?;
    image::prepare_loading(&mut loader)?;
    let db = loader.transaction()?;
    db.execute_batch(state::CREATE_SEQUENCE)?;
    db.execute_batch("DROP TABLE _raft_sequence")?;

    let statistics = statistics::kept(&view)?;
    image::stream(&mut view, Migrated::default(), |image| image.load(&db))?;
    statistics::give_to_sqlite(&db, &statistics)?;
    Ok(db.commit()?)
}

impl Source {
    fn open<M: SqliteMachine>(file: &File, claim: Claim, room: &Path) -> Result<Source, Error> {
        let Claim { number, is_trusted } = claim;
        let build = file.definition;
        let migrated = Migrated { number, has_tables: number == build.version() };
        migrated.check(build.version())?;
        let mut view = source::open(file)?;

        // The file of a former member keeps its positions, log time, idempotency keys and hashes.
        let mut records = Vec::new();
        let mut history = History::of(&build.migrations[..number as usize]);
        let is_former_member = state::exists(&view)?;
        if is_former_member {
            state::check_format(&view)?;
            let had = State::read(&view)?.migrated.number;
            if had != number {
                return Err(Error::File(format!("it has had {had} migrations, not {number}")));
            }
            history = History::read(&view)?;
            history.check(&build).map_err(Error::File)?;
            records = state::records(&view)?;
        }

        source::check(&mut view, build, migrated, is_trusted || is_former_member, room)?;
        Ok(Source {
            view: Some(view),
            records,
            migrated,
            history,
            declaration: Store::<M>::declared(&build),
        })
    }
}

impl OnDiskStateMachine for Source {
    fn declaration(&self) -> Option<Declaration> {
        Some(self.declaration.clone())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(true)
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.records.clone())
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let (view, migrated) = (self.view.take().ok_or_else(only_read)?, self.migrated);
        let history = self.history.clone();
        Ok(Box::new(move |to| {
            image::write_with(&view, migrated, &history, to).map_err(MachineError::new)
        }))
    }

    fn apply(&mut self, _: &[Entry], _: RecordChanges<'_>) -> Result<Vec<Bytes>, MachineError> {
        Err(only_read())
    }

    fn restore(&mut self, _: &mut dyn Read, _: &Records) -> Result<(), MachineError> {
        Err(only_read())
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        Err(only_read())
    }
}

fn only_read() -> MachineError {
    MachineError::new("the source of an import is only read, and only once")
}
