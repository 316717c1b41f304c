//! Presents a database to the engine.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::marker::PhantomData;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use raft_core::command::{Protocol, codec};
use raft_core::leader::WakeUp;
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::{Command, Position};
use rusqlite::Connection;
use tokio::sync::watch;

use crate::error::{Error, Rejected};
use crate::file::{self, File};
use crate::image::{self, Image};
use crate::machine::{Input, Kind, Migration, Seed, SqliteMachine, new_seed};
use crate::schema;
use crate::state::{self, State};
use crate::writer::Writer;

/// Number of rejections whose texts are kept. Their proposers ask within milliseconds.
const TEXTS_KEPT: usize = 1024;

/// Longest text that is kept, in bytes. It may quote a caller's value.
const TEXT_BYTES_MAX: usize = 1024;

/// Pause before a failed migration is tried again, because each attempt holds up all commands.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The database of one member. [`Store::start`] runs a node on it.
///
/// It is the service's [`Protocol`], as in `operator.with_protocol::<Store<Ledger>>()`. It is also
/// an [`OnDiskStateMachine`], for raft-core's test kit.
pub struct Store<M> {
    pub(crate) file: File,
    writer: Writer,
    pub(crate) progress: watch::Sender<Progress>,
    /// For the migrations that this member proposes.
    seed: Seed,
    machine: PhantomData<fn() -> M>,
}

/// What the handles of a node know of its database.
#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) state: State,
    /// Why the next migration has failed, if it was tried since the start.
    pub(crate) failure: Option<String>,
    /// Why the latest rejected commands have failed.
    pub(crate) texts: BTreeMap<Position, String>,
}

impl<M: SqliteMachine> Store<M> {
    /// Opens the database of a member, or creates it. Blocks.
    ///
    /// # Errors
    /// If it is a plain database, if another program has changed its schema, if it has a later
    /// format or more migrations than this build knows, or if SQLite cannot write temporary files.
    /// The file is not changed then.
    pub fn open(path: impl AsRef<Path>) -> Result<Store<M>, Error> {
        const { assert!(!M::MIGRATIONS.is_empty(), "a service needs at least one migration") };
        let open = || {
            let file = File::new::<M>(path.as_ref())?;
            file::check_temporary_files()?;
            let writer = Writer::open(&file)?;
            writer.state.migrated.check(M::MIGRATIONS.len())?;
            let progress = Progress { state: writer.state, ..Progress::default() };
            let progress = watch::Sender::new(progress);
            Ok(Store { file, writer, progress, seed: new_seed(), machine: PhantomData })
        };
        open().map_err(|error: Error| error.at(path.as_ref()))
    }

    pub(crate) fn declared() -> Declaration {
        Declaration::of::<Store<M>>(M::MIGRATIONS.len() as u32).accepting(M::ACCEPTED_CHANGES)
    }

    /// Tells the handles and the log of a committed change.
    fn publish(&self, texts: BTreeMap<Position, String>, failure: Option<String>) {
        let state = self.writer.state;
        let is_migrated = self.progress.borrow().state.migrated.number < state.migrated.number;
        if is_migrated {
            tracing::info!(migration = state.migrated.number, "the database has been migrated");
        }
        if let Some(why) = &failure {
            tracing::error!(
                why,
                "a migration has changed nothing, and will be tried again; correct the data with \
                 commands, or roll out a build with corrected SQL"
            );
        }

        self.progress.send_modify(|progress| {
            progress.state = state;
            if is_migrated || failure.is_some() {
                progress.failure = failure;
            }
            for (position, text) in texts {
                let text = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
                tracing::debug!(%position, text, "a command was rejected");
                progress.texts.insert(position, text.to_owned());
                if progress.texts.len() > TEXTS_KEPT {
                    progress.texts.pop_first();
                }
            }
        });
    }

    /// Returns a connection that keeps seeing the present content.
    fn view(&self) -> Result<Connection, Error> {
        let view = self.file.reader()?;
        view.execute_batch("BEGIN")?;
        // The first read fixes the view. What another program has changed must reach no backup.
        self.writer.state.check(&view)?;
        state::check_schema(&view)?;
        Ok(view)
    }

    fn replace(&mut self, from: Option<&mut dyn Read>, records: &Records) -> Result<(), Error> {
        let image = from.map(Image::open).transpose()?;
        image.iter().try_for_each(|image| image.migrated.check(M::MIGRATIONS.len()))?;
        self.writer.replace(&self.file, image, records)?;
        self.publish(BTreeMap::new(), None);
        Ok(())
    }

    fn failed(&self, error: impl Into<Error>) -> MachineError {
        MachineError::new(error.into().at(&self.file.path))
    }
}

impl<M: SqliteMachine> Protocol for Store<M> {
    type Command = Input<M::Command>;
    type Reply = Result<M::Reply, Rejected>;

    fn command_version(input: &Input<M::Command>) -> u32 {
        match &input.0 {
            Kind::Command(command) | Kind::Seeded(_, command) => M::version_of(command).max(1),
            Kind::Migration(migration) => migration.number,
        }
    }

    /// A migration carries its SQL, which would give a client the whole database. Its bytes do not
    /// depend on the type of the commands, so none of the application's code has to run.
    fn is_for_members(bytes: &[u8]) -> bool {
        matches!(codec::decode::<Kind<()>>(bytes), Ok(Kind::Migration(_)))
    }
}

impl<M: SqliteMachine> OnDiskStateMachine for Store<M> {
    fn declaration(&self) -> Option<Declaration> {
        Some(Store::<M>::declared())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(!schema::objects(&self.writer.db).map_err(|error| self.failed(error))?.is_empty())
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        state::records(&self.writer.db).map_err(|error| self.failed(error))
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        let (replies, findings) = self.writer.apply::<M, Store<M>>(entries, records)?;
        self.publish(findings.texts, findings.failure);
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let view = self.view().map_err(|error| self.failed(error))?;
        let migrated = self.writer.state.migrated;
        Ok(Box::new(move |to| image::write(&view, migrated, to).map_err(MachineError::new)))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        self.replace(Some(from), records).map_err(|error| self.failed(error))
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.replace(None, &[]).map_err(|error| self.failed(error))
    }

    /// Proposes the next migration. The engine holds it back until all voters read its version.
    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        let done = self.writer.state.migrated.number;
        let Some(sql) = M::MIGRATIONS.get(done as usize) else { return Ok(None) };
        let number = done + 1;
        let is_last = number as usize == M::MIGRATIONS.len();
        let migration = Migration { number, is_last, seed: self.seed, sql: (*sql).to_owned() };
        let input = Input::<M::Command>(Kind::Migration(migration));

        let payload = codec::encode(&input).map_err(MachineError::new)?;
        let has_failed = self.progress.borrow().failure.is_some();
        let pause = if has_failed { RETRY_PAUSE } else { Duration::ZERO };
        Ok(Some(WakeUp::new(0, Command::new(payload).with_version(number)).at_most_every(pause)))
    }
}

impl<M> fmt::Debug for Store<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("path", &self.file.path).finish_non_exhaustive()
    }
}
