//! Presents a state machine of tables to the engine.

mod import;

use std::any::type_name;
use std::collections::BTreeSet;
use std::fmt;
use std::io::Read;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Once, OnceLock};

use bytes::Bytes;
use raft_core::command::Protocol;
use raft_core::command::codec::{Undecodable, Unencodable};
use raft_core::command::schema::Types;
use raft_core::error::MachineError;
use raft_core::internal::{
    ConcurrentQueries, MachineInternals, TypedSupport, answer_with, applied_in, outside_apply,
};
use raft_core::leader::WakeUp;
use raft_core::query::QueryTypes;
use raft_core::state_machine::{
    Declaration, Entry, FreesSpace, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
    StoreDisk,
};
use raft_core_base::disk::{Disk, RealDisk, remove_unsynced};
use raft_core_wire::codec::Variants;

use crate::batch::Batch;
use crate::binding::{numbers_of, row_types};
use crate::database::open_database;
use crate::file::{AllRecords, File, View};
use crate::image::{self, Image};
use crate::journal::total;
use crate::layout::cause;
use crate::machine::{RedbMachine, RedbQueries};
use crate::memory::{Budget, BufferSize, CACHE_BYTES, LEAST_BUFFER_BYTES};
use crate::reader::Reader;
use crate::stored::Stored;
use crate::strict::has_room_for_copy;
use crate::transaction::unbound;
use crate::types::{checked_schema, decode_state, image_checksum, types_of};
use crate::verification::empty_sum;

const FILE_NAME: &str = "tables.redb";

/// The file in which a build on trial rebuilds the tables.
const TRIAL_FILE_NAME: &str = "tables.trial";

/// The tables of one member. Choose the settings, then call [`start`](Store::start).
///
/// With a [`directory`](Store::directory), it is also an [`OnDiskStateMachine`]. The module
/// `testing` has shortcuts for raft-core's test kit.
#[must_use = "a store does nothing until its node is started"]
pub struct Store<M> {
    pub(crate) directory: Option<PathBuf>,
    /// Replaces the real disk in a test.
    pub(crate) disk: Option<Arc<dyn Disk>>,
    cache_bytes: usize,
    /// `None` unless the application has set it.
    buffer_bytes: Option<usize>,
    queries: Option<Queries<M>>,
    reader: Reader<M>,
    bad_wake_up: Once,
    support: OnceLock<Arc<TypedSupport>>,
    /// Checksums of the last batch, unless the tables were replaced since.
    checksums: Option<Vec<u64>>,
    /// Fields whose types have been searched for flaws.
    checked_tables: BTreeSet<usize>,
    /// Whether the open file is [`TRIAL_FILE_NAME`].
    is_aside: bool,
}

struct Queries<M> {
    types: fn() -> QueryTypes,
    answer: fn(Reader<M>) -> ConcurrentQueries,
}

impl<M: RedbMachine> Store<M> {
    /// Creates a store with the default settings. Touches no file.
    pub fn new() -> Store<M> {
        Store {
            directory: None,
            cache_bytes: CACHE_BYTES,
            buffer_bytes: None,
            queries: None,
            reader: Reader::closed(),
            bad_wake_up: Once::new(),
            disk: None,
            support: OnceLock::new(),
            checksums: None,
            checked_tables: BTreeSet::new(),
            is_aside: false,
        }
    }

    /// Sets the directory of the file `tables.redb`, which no other node may ever use. The default
    /// is the node's data directory.
    pub fn directory(mut self, path: impl Into<PathBuf>) -> Store<M> {
        self.directory = Some(path.into());
        self
    }

    /// Sets the size of the cache for read and changed pages, in bytes; default 16 MiB. Zero turns
    /// it off. Members may differ in it.
    pub fn cache_bytes(mut self, bytes: usize) -> Store<M> {
        self.cache_bytes = bytes;
        self
    }

    /// Sets the size of the [write buffer](crate#the-write-buffer), in bytes. Zero turns it off.
    /// Members may differ in it.
    ///
    /// By default, buffer and cache together take a sixteenth of the container's limit or of the
    /// machine's memory, and at most 320 MiB. The stores of a process that have no size share that
    /// amount, but each buffer has at least 48 MiB.
    pub fn write_buffer_bytes(mut self, bytes: usize) -> Store<M> {
        self.buffer_bytes = Some(bytes);
        self
    }

    /// Answers the queries of remote clients.
    pub fn with_queries(mut self) -> Store<M>
    where
        M: RedbQueries,
    {
        self.queries = Some(Queries {
            types: QueryTypes::of::<M::Query, M::Found>,
            answer: |reader: Reader<M>| {
                let variants = Variants::of::<M::Found>();
                Box::new(move |query| {
                    let found = reader.read(|it| answer_with(&variants, query, |q| it.query(q)));
                    reader.is_open().then(|| found.map_err(|error| cause(&error)))
                })
            },
        });
        self
    }

    /// Returns a reader of the local tables, which works while the node runs.
    #[must_use]
    pub fn reader(&self) -> Reader<M> {
        self.reader.clone()
    }

    fn support(&self) -> &Arc<TypedSupport> {
        self.support.get_or_init(|| {
            let mut support = TypedSupport::new::<Self>(M::VERSION, true);
            (support.has_strict_mode, support.image_checksum) = (true, image_checksum::<M>);
            support.has_room_to_sort = Some(Box::new(self.room_to_sort()));
            support.queries = self.queries.as_ref().map(|it| (it.answer)(self.reader()));
            support.into()
        })
    }

    fn room_to_sort(&self) -> impl Fn(u64) -> bool + Send + Sync + use<M> {
        let disk = self.disk();
        let file = self.path(FILE_NAME).unwrap_or_default();
        move |spare_bytes| {
            // Keys that are compared as bytes stay where they are.
            let is_sorted =
                row_types::<M>().is_ok_and(|it| it.iter().all(|of| of.compare.is_none()));
            is_sorted || has_room_for_copy(&*disk, &file, spare_bytes)
        }
    }

    fn show_mode(&self, view: &View) {
        self.support().is_strict.store(view.transaction.is_strict(), Ordering::Relaxed);
    }

    /// Checks the types of each table that has received its first row since the start.
    fn report_flaws(&mut self) -> Result<(), MachineError> {
        let (reader, support) = (self.reader(), Arc::clone(self.support()));
        reader.with_file(|file| {
            for (nth, table) in file.sums().iter().enumerate() {
                let find_flaws = table.find_flaws.filter(|_| self.checked_tables.insert(nth));
                for flaw in find_flaws.into_iter().flat_map(outside_apply) {
                    tracing::warn!(
                        %flaw,
                        "some values of a type cannot be stored; change the type as `flaw` says \
                         (see \"Your types\" in raft-core's guide)"
                    );
                    let _ = support.flaw.set(flaw);
                }
            }
            Ok(())
        })
    }

    fn buffer_size(&self) -> BufferSize {
        let is_in_service = self.support().is_in_service.load(Ordering::Relaxed);
        match self.buffer_bytes {
            Some(bytes) => BufferSize::Fixed(bytes),
            None if is_in_service => Budget::of_process().admit(self.cache_bytes),
            // A trial may run in the container of its service, and tests run side by side.
            None => BufferSize::Fixed(LEAST_BUFFER_BYTES),
        }
    }

    /// Opens the file at its first use. By then the engine has locked the directory, made room on
    /// a full disk, and accepted the types.
    fn opened(&self) -> Result<&Reader<M>, MachineError> {
        if !self.reader.is_open() {
            let path = self.path(if self.is_aside { TRIAL_FILE_NAME } else { FILE_NAME })?;
            let (schema, row_types) = (checked_schema::<M>()?, row_types::<M>()?);
            // A killed start may have left it.
            self.remove_trial_file()?;
            let database = open_database(self.disk.as_deref(), &path, self.cache_bytes)
                .map_err(|error| MachineError::new(format!("{}: {error}", path.display())))?;
            let mut file = File::open(
                database,
                type_name::<M>(),
                schema,
                row_types.into(),
                M::BEGAN_IN_MEMORY,
            )?;
            let size = self.buffer_size();
            if size.bytes() > 0 {
                file.start_buffer(self.disk(), &path, size)?;
            }
            // A file that cannot be read is rebuilt.
            file.read().iter().for_each(|view| self.show_mode(view));
            self.reader.set_file(Some(file));
        }
        Ok(&self.reader)
    }
}

impl<M> Store<M> {
    fn disk(&self) -> Arc<dyn Disk> {
        self.disk.clone().unwrap_or_else(|| Arc::new(RealDisk))
    }

    fn path(&self, name: &str) -> Result<PathBuf, MachineError> {
        let homeless = "the store has no directory; use `Store::start`, or set `Store::directory`";
        Ok(self.directory.as_ref().ok_or_else(|| MachineError::new(homeless))?.join(name))
    }

    fn remove_trial_file(&self) -> Result<(), MachineError> {
        Ok(remove_unsynced(&*self.disk(), &self.path(TRIAL_FILE_NAME)?)?)
    }
}

impl<M: RedbMachine> OnDiskStateMachine for Store<M> {
    fn records(&self) -> Result<AllRecords, MachineError> {
        self.opened()?.with_file(File::records)
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        let (replies, checksums) = self.opened()?.with_file(|file| {
            let batch = Batch::apply::<M>(file, self.support(), entries)?;
            self.show_mode(&batch.view);
            let command_bytes =
                entries.iter().map(|it| size_of::<Entry>() + it.payload.len()).sum();
            file.commit(batch.view, &records(&batch.replies), command_bytes)?;
            Ok((batch.replies, batch.checksums))
        })?;
        self.checksums = Some(checksums);
        self.report_flaws()?;
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let reader = self.opened()?;
        let types = reader.with_file(|file| Ok(Arc::clone(&file.row_types)))?;
        let flushed = reader.with_file(File::flush)?;
        Ok(Box::new(move |to| {
            // The log may be purged after the image, so the file must be durable before.
            let view = View::of(flushed.recv().map_err(|_| unbound())??)?;
            image::write(&view, &types, M::VERSION, to)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let image = Image::open(from)?;
        let Image { version, position, is_strict, .. } = image;
        let present = records.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)));
        let position = position.unwrap_or_else(|| applied_in(&Vec::from_iter(present)));
        self.checksums = None;
        self.opened()?.with_file(|file| {
            file.replace(records, |view| {
                if is_strict {
                    view.transaction.make_strict();
                }
                if version == M::VERSION {
                    let sums = (0..).zip(&*file.row_types).map(|(nth, of)| empty_sum(nth, of));
                    view.transaction.journal().tables = sums.collect();
                }
                let mut stored = Stored::of_image(image, Arc::downgrade(&view.transaction));
                view.head.tables = numbers_of(&decode_state::<M>(version, &mut stored)?)?;
                view.head.position = position;
                self.show_mode(view);
                Ok(())
            })
        })
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.checksums = None;
        // A savepoint would not outlast a kill, and would keep every page of a long replay. So a
        // build on trial rebuilds the tables in a file of its own.
        if self.opened()?.with_file(|file| Ok(file.take_savepoint().is_some()))? {
            self.reader.set_file(None);
            self.is_aside = true;
        }
        self.opened()?.with_file(|file| file.replace(&[], |_| Ok(())))
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        self.opened()?.with_file(File::has_rows)
    }

    fn declaration(&self) -> Option<Declaration> {
        Some(Declaration::of::<Self>(M::VERSION).with_types(types_of::<M>()))
    }

    fn disk(&self) -> Option<StoreDisk> {
        self.directory.as_ref().map(StoreDisk::new)
    }

    fn frees_space(&self) -> Option<FreesSpace> {
        Some(|version, bytes| M::decode_command(version, bytes).is_ok_and(|it| M::frees_space(&it)))
    }

    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        let next = self.opened()?.read(M::next_wake_up)?.value;
        // An error would stop every member, and again at each start.
        let wake_up = self.support().wake_up::<Self>(next).inspect_err(|why| {
            self.bad_wake_up.call_once(|| {
                tracing::error!(
                    %why,
                    "failed to encode a wake-up command; its timer will not fire until \
                     `next_wake_up` is corrected"
                );
            });
        });
        Ok(wake_up.unwrap_or_default())
    }

    fn query_types(&self) -> Option<QueryTypes> {
        self.queries.as_ref().map(|queries| (queries.types)())
    }

    fn answer_query(&self, query: &[u8]) -> Result<Bytes, MachineError> {
        let unsupported =
            || MachineError::new("queries are not enabled; call `Store::with_queries`");
        let answer = self.support().queries.as_ref().ok_or_else(unsupported)?;
        self.opened()?;
        Ok(answer(query).ok_or_else(unbound)?.map_err(MachineError::new)?.value)
    }

    fn internal(&mut self) -> &mut dyn MachineInternals {
        self
    }
}

impl<M: RedbMachine> MachineInternals for Store<M> {
    fn typed_support(&self) -> Option<Arc<TypedSupport>> {
        Some(Arc::clone(self.support()))
    }

    fn unusable_records(&mut self) -> Option<AllRecords> {
        self.reader.with_file(|file| Ok(file.unusable_records())).ok()?
    }

    fn begin_trial(&mut self) -> Result<(), MachineError> {
        self.opened()?.with_file(File::set_savepoint)
    }

    fn pass_trial(&mut self) -> Result<(), MachineError> {
        self.opened()?.with_file(|file| Ok(file.take_savepoint()))?;
        if self.is_aside {
            let path = self.path(FILE_NAME)?;
            self.disk().rename(&self.path(TRIAL_FILE_NAME)?, &path)?;
            self.is_aside = false;
            self.disk().sync_dir(path.parent().unwrap_or(&path))?;
        }
        Ok(())
    }

    fn state_checksums(&mut self) -> Vec<u64> {
        let present = |file: &File| Ok(total(file.sums().iter().map(|table| table.sum)));
        self.checksums.clone().unwrap_or_else(|| Vec::from_iter(self.reader.with_file(present)))
    }
}

impl<M: RedbMachine> Protocol for Store<M> {
    type Command = M::Command;
    type Reply = M::Reply;

    fn version_of(command: &M::Command) -> u32 {
        M::version_of(command)
    }

    fn decode_command(version: u32, bytes: &[u8]) -> Result<M::Command, Undecodable> {
        M::decode_command(version, bytes)
    }

    fn encode_command(version: u32, command: &M::Command) -> Result<Option<Vec<u8>>, Unencodable> {
        M::encode_command(version, command)
    }

    fn stored_types() -> Option<Types> {
        Some(types_of::<M>())
    }
}

impl<M: RedbMachine> Default for Store<M> {
    fn default() -> Store<M> {
        Store::new()
    }
}

impl<M> Drop for Store<M> {
    fn drop(&mut self) {
        self.reader.set_file(None);
        if self.is_aside {
            // The next start tries again.
            let _ = self.remove_trial_file();
        }
    }
}

impl<M> fmt::Debug for Store<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("directory", &self.directory).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
