//! Presents a state machine of tables to the engine.

use std::fmt;
use std::io::Read;
use std::path::PathBuf;
use std::sync::{Arc, Once};

use bytes::Bytes;
use raft_core::command::codec;
use raft_core::command::schema::Types;
use raft_core::error::{MachineError, StartError};
use raft_core::leader::WakeUp;
use raft_core::query::QueryTypes;
use raft_core::state_machine::{Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter};
use raft_core::{Context, NodeBuilder};
use raft_core_types::typed_reply::TypedReply;

use crate::binding::{numbers_of, row_types};
use crate::file::{AllRecords, File};
use crate::image::{self, Image};
use crate::machine::{RedbMachine, RedbQueries};
use crate::node::RedbNode;
use crate::reader::Reader;
use crate::stored::Stored;
use crate::types::{check_version, checked_schema, decode_state, encode_wake_up, types_of};

/// Default size of the cache, in bytes. The system's own cache holds more where there is room.
const CACHE_BYTES: usize = 64 << 20;

/// The tables of one member. Choose the settings, then call [`start`](Store::start).
///
/// With a [`directory`](Store::directory), it is also an [`OnDiskStateMachine`] for raft-core's
/// test kit, whose `Config::readable_version` must then be the machine's `VERSION`.
#[must_use = "a store does nothing until its node is started"]
pub struct Store<M> {
    directory: Option<PathBuf>,
    cache_bytes: usize,
    queries: Option<Queries<M>>,
    reader: Reader<M>,
    bad_wake_up: Once,
}

struct Queries<M> {
    types: fn() -> QueryTypes,
    answer: fn(&M, &[u8]) -> Result<Bytes, MachineError>,
}

impl<M: RedbMachine> Store<M> {
    /// Creates a store with the default settings. Touches no file.
    pub fn new() -> Store<M> {
        Store {
            directory: None,
            cache_bytes: CACHE_BYTES,
            queries: None,
            reader: Reader::closed(),
            bad_wake_up: Once::new(),
        }
    }

    /// Sets the directory of the file `tables.redb`, which no other node may ever use. The default
    /// is the node's data directory.
    pub fn directory(mut self, path: impl Into<PathBuf>) -> Store<M> {
        self.directory = Some(path.into());
        self
    }

    /// Sets the size of the cache for read and changed pages, in bytes; default 64 MiB. Zero turns
    /// it off. Members may differ in it.
    pub fn cache_bytes(mut self, bytes: usize) -> Store<M> {
        self.cache_bytes = bytes;
        self
    }

    /// Answers the queries of remote clients.
    pub fn with_queries(mut self) -> Store<M>
    where
        M: RedbQueries,
    {
        self.queries = Some(Queries {
            types: QueryTypes::of::<M::Query, M::Found>,
            answer: |tables: &M, query| {
                let found = tables.query(codec::decode(query).map_err(MachineError::new)?)?;
                codec::encode(&found).map(Bytes::from).map_err(MachineError::new)
            },
        });
        self
    }

    /// Returns a reader of the local tables, which works while the node runs.
    #[must_use]
    pub fn reader(&self) -> Reader<M> {
        self.reader.clone()
    }

    /// Starts the node, like [`NodeBuilder::start`]. Also fails if the file cannot be opened, if
    /// `M` has a field that is no table, or if a table's types cannot be stored.
    pub async fn start(mut self, builder: NodeBuilder) -> Result<RedbNode<M>, StartError> {
        let (schema, reader) = (checked_schema::<M>()?, self.reader());
        let builder = builder.configure(|config| {
            config.readable_version = M::VERSION;
            self.directory.get_or_insert_with(|| config.data_dir.clone());
        });
        Ok(RedbNode::new(Box::pin(builder.start_on_disk(self)).await?, reader, schema))
    }

    /// Opens the file at its first use. By then the engine has locked the directory, made room on
    /// a full disk, and accepted the types.
    fn opened(&self) -> Result<&Reader<M>, MachineError> {
        if !self.reader.is_open() {
            let homeless = || MachineError::new("use `Store::start`, or set `Store::directory`");
            let directory = self.directory.as_ref().ok_or_else(homeless)?;
            let (schema, row_types) = (checked_schema::<M>()?, row_types::<M>()?);
            self.reader.set_file(Some(File::open(directory, self.cache_bytes, schema, row_types)?));
        }
        Ok(&self.reader)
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
        self.opened()?.with_file(|file| {
            let mut view = file.write()?;
            let (mut tables, mut replies) = (view.tables::<M>()?, Vec::new());
            for entry in entries {
                replies.push(apply_one(&mut tables, entry)?.encode());
                view.head.position = entry.position;
            }
            // A command may have swapped two tables.
            view.head.tables = numbers_of(&tables)?;
            file.commit(view, &records(&replies))?;
            Ok(replies)
        })
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let view = self.opened()?.with_file(|file| file.sync().and_then(|()| file.read()))?;
        Ok(Box::new(move |to| image::write(&view, M::VERSION, to)))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let image = Image::open(from)?;
        let Image { version, position, .. } = image;
        self.opened()?.with_file(|file| {
            file.replace(records, |view| {
                let mut stored = Stored::of_image(image, Arc::downgrade(&view.transaction));
                view.head.tables = numbers_of(&decode_state::<M>(version, &mut stored)?)?;
                view.head.position = position;
                Ok(())
            })
        })
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.opened()?.with_file(|file| file.replace(&[], |_| Ok(())))
    }

    fn types(&self) -> Option<Types> {
        Some(types_of::<M>())
    }

    fn paces_snapshots(&self) -> bool {
        true
    }

    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        let next = self.opened()?.read(M::next_wake_up)?.value;
        let Some((time_unix_ms, command)) = next else { return Ok(None) };
        // An error would stop every member, and again at each start.
        let command = encode_wake_up::<M>(&command).inspect_err(|why| {
            self.bad_wake_up.call_once(|| tracing::error!(%why, "a wake-up is left out"));
        });
        Ok(command.ok().map(|command| WakeUp::new(time_unix_ms, command)))
    }

    fn query_types(&self) -> Option<QueryTypes> {
        self.queries.as_ref().map(|queries| (queries.types)())
    }

    fn answer_query(&self, query: &[u8]) -> Result<Bytes, MachineError> {
        let unsupported = || MachineError::new("queries need `Store::with_queries`");
        let answer = self.queries.as_ref().ok_or_else(unsupported)?.answer;
        Ok(self.opened()?.read(|tables| answer(tables, query))?.value)
    }
}

fn apply_one<M: RedbMachine>(
    tables: &mut M,
    entry: &Entry,
) -> Result<TypedReply<M::Reply>, MachineError> {
    let &Entry { position, time_unix_ms, version, .. } = entry;
    check_version::<M>(version, "command")?;
    let context = Context::new(position, time_unix_ms, version);
    match entry.decode(M::decode_command)? {
        Ok(command) => tables.apply(command, &context).map(TypedReply::Reply),
        Err(error) => {
            tracing::warn!(%position, version, %error, "no command: refused");
            Ok(TypedReply::Undecodable)
        }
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
    }
}

impl<M> fmt::Debug for Store<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("directory", &self.directory).finish_non_exhaustive()
    }
}
