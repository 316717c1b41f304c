//! State machine on disk: one redb file with the pairs and the records of raft-core.
//!
//! An acknowledged change is durable in the logs of a majority before it arrives here, so the file
//! need not be written with every change. After a crash, the file has the state of its last write.
//! Its records say up to which entry it is current, and raft-core applies the rest of the log
//! again.

use std::collections::BTreeMap;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver};
use std::thread::JoinHandle;
use std::{fmt, fs};

use bytes::Bytes;
use raft_core::command::codec;
use raft_core::error::MachineError;
use raft_core::query::QueryTypes;
use raft_core::state_machine::{
    Declaration, Entry, FreesSpace, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core_base::disk::{Disk as _, RealDisk};
use redb::{
    Database, DatabaseError, ReadTransaction, ReadableDatabase as _, ReadableTable as _,
    StorageError, TableDefinition, WriteTransaction,
};

use super::command::{KvCommand, Outcome, Value, execute, only_deletes};
use super::recent::{Changes, Layers, Recent};

const PAIRS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("pairs");
const RECORDS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("records");

/// A key and its value.
type Pair = (Vec<u8>, Vec<u8>);

/// Maximum size of the changes collected in memory, in bytes. A key that changes several times is
/// written once. The previous set of changes takes up to the same amount while it is written, and
/// afterwards as a cache. A snapshot that begins during that write adds a third set.
const GATHER_BYTES: usize = 64 << 20;

/// Maximum number of changes collected in memory, so that they can be reapplied within seconds
/// after a crash.
const GATHER_CHANGES: usize = 500_000;

/// Size of the file's page cache in bytes, including changed pages that are not written yet.
const CACHE_BYTES: usize = 128 << 20;

/// First bytes of an image: its type and format version.
const IMAGE_HEAD: [u8; 4] = *b"kv\0\x01";

/// Size of read and write buffers, in bytes.
const BUFFER_BYTES: usize = 64 << 10;

/// Maximum length of a key or value in an image, in bytes: more than any command can contain.
const LENGTH_MAX: u32 = 16 << 20;

/// The pairs as a state machine of raft-core.
pub(crate) struct Store {
    reader: Reader,
    /// Thread that writes the previous set of changes, once its predecessor has ended.
    writer: Option<JoinHandle<Result<(), redb::Error>>>,
    gather_bytes: usize,
    /// Whether the collected changes are incomplete, or earlier ones could not be written.
    failed: bool,
}

/// Reads pairs while the state machine changes them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Reader {
    database: Arc<Database>,
    recent: Recent,
}

impl Reader {
    /// Returns the current value of a key.
    pub(crate) fn get(&self, key: &str) -> Result<Option<Bytes>, redb::Error> {
        if let Some(left) = self.recent.read().get(key.as_bytes()) {
            return Ok(left.as_deref().map(Bytes::copy_from_slice));
        }
        // Changes that have left the memory in the meantime are in the file.
        let pairs = self.database.begin_read()?.open_table(PAIRS)?;
        Ok(pairs.get(key.as_bytes())?.map(|value| Bytes::copy_from_slice(value.value())))
    }
}

impl Store {
    /// Opens or creates the file. A damaged file is renamed, and raft-core fills a new one.
    pub(crate) fn open(path: &Path) -> Result<(Store, Reader), redb::Error> {
        let database = match create(path) {
            Err(error) if is_damage(&error) => {
                tracing::error!(%error, "the store is set aside");
                fs::rename(path, path.with_extension("damaged"))?;
                create(path)?
            }
            opened => opened?,
        };
        let database = Arc::new(database);
        // Create the tables, so that readers find them.
        let mut writing = database.begin_write()?;
        writing.set_quick_repair(true);
        writing.open_table(PAIRS)?;
        writing.open_table(RECORDS)?;
        writing.commit()?;
        let reader = Reader { database, recent: Recent::default() };
        let gather_bytes = GATHER_BYTES;
        Ok((Store { reader: reader.clone(), writer: None, gather_bytes, failed: false }, reader))
    }

    /// Sets the maximum size of the changes collected in memory.
    #[cfg(test)]
    pub(crate) fn buffering(self, gather_bytes: usize) -> Store {
        let mut store = self;
        store.gather_bytes = gather_bytes;
        store
    }

    fn change(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, redb::Error> {
        let mut layers = self.reader.recent.write();
        // The lock keeps the layers unchanged, so a single view of the file is sufficient.
        let file = self.reader.database.begin_read()?.open_table(PAIRS)?;
        let mut make = |change: KvCommand<'_>| -> Result<Outcome, redb::Error> {
            let (key, left) = match change {
                KvCommand::Put { key, value } => (key.as_bytes(), Some(value)),
                KvCommand::Delete { key } => (key.as_bytes(), None),
            };
            let known = match layers.put(key, left) {
                Some(known) => known,
                None => file.get(key)?.is_some(),
            };
            Ok(if known { Outcome::Known } else { Outcome::New })
        };
        let replies = entries.iter().map(|entry| execute(entry, &mut make));
        let replies = replies.collect::<Result<Vec<_>, _>>()?;
        layers.incoming.record(records(&replies));
        let incoming = &layers.incoming;
        let full = incoming.bytes() >= self.gather_bytes || incoming.count() >= GATHER_CHANGES;
        drop(layers);
        if full {
            // Bounds the memory if changes arrive faster than the file takes them.
            self.written()?;
            self.write_aside()?;
        }
        Ok(replies)
    }

    /// Starts to write the collected changes to the file, and collects further ones in a new set.
    /// Returns the resulting state of the file, without any later change. Fails if earlier changes
    /// could not be written, because later ones must not be written without them.
    ///
    /// Does not wait for an earlier write, because no command is applied meanwhile.
    fn write_aside(&mut self) -> Result<Receiver<ReadTransaction>, redb::Error> {
        if self.writer.as_ref().is_some_and(JoinHandle::is_finished) {
            self.written()?;
        }
        if self.failed {
            return Err(io::Error::other("earlier changes were not written").into());
        }
        // Reset as soon as the writer has the changes.
        self.failed = true;
        let (earlier, mut layers) = (self.writer.take(), self.reader.recent.write());
        let in_file = if earlier.is_none() { std::mem::take(&mut layers.left) } else { Vec::new() };
        let leaving = layers.leave();
        drop(layers);
        let database = Arc::clone(&self.reader.database);
        let (written, moment) = mpsc::sync_channel(1);
        let write = move || {
            // Freeing them takes time.
            drop(in_file);
            earlier.map_or(Ok(()), join)?;
            write_out(&database, &leaving)?;
            // Usually there is no receiver.
            let _ = written.send(database.begin_read()?);
            Ok(())
        };
        self.writer = Some(std::thread::Builder::new().name("kv-store".into()).spawn(write)?);
        self.failed = false;
        Ok(moment)
    }

    /// Waits until the current write ends.
    fn written(&mut self) -> Result<(), redb::Error> {
        let written = self.writer.take().map_or(Ok(()), join);
        self.failed |= written.is_err();
        written
    }

    /// Replaces the entire content in one synced transaction.
    fn replace(
        &mut self,
        records: &Records,
        fill: impl FnOnce(&WriteTransaction) -> Result<(), MachineError>,
    ) -> Result<(), MachineError> {
        self.written().map_err(failed)?;
        let mut writing = self.reader.database.begin_write().map_err(failed)?;
        writing.set_quick_repair(true);
        writing.delete_table(PAIRS).map_err(failed)?;
        writing.delete_table(RECORDS).map_err(failed)?;
        fill(&writing)?;
        let records = records.iter().map(|(key, value)| (key, value));
        put_records(&writing, records).map_err(failed)?;
        writing.open_table(PAIRS).map_err(failed)?;
        let mut layers = self.reader.recent.write();
        writing.commit().map_err(failed)?;
        *layers = Layers::default();
        self.failed = false;
        Ok(())
    }

    /// Returns all records, including those that are not in the file yet.
    fn all_records(&self) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, redb::Error> {
        let layers = self.reader.recent.read();
        let records = self.reader.database.begin_read()?.open_table(RECORDS)?;
        let mut found = BTreeMap::new();
        for record in records.iter()? {
            let (key, value) = record?;
            found.insert(key.value().to_vec(), value.value().to_vec());
        }
        let earlier = layers.left.iter().flat_map(|changes| changes.records());
        for (key, value) in earlier.chain(layers.incoming.records()) {
            match value {
                Some(value) => drop(found.insert(key.clone(), value.clone())),
                None => drop(found.remove(key)),
            }
        }
        Ok(found)
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        // This is only an optimization: after a kill, the log still has all changes.
        if let Err(error) = self.write_aside().and_then(|_| self.written()) {
            tracing::error!(%error, "what was gathered could not be written");
        }
    }
}

impl OnDiskStateMachine for Store {
    fn frees_space(&self) -> Option<FreesSpace> {
        Some(only_deletes)
    }

    fn records(&self) -> Result<Vec<Pair>, MachineError> {
        Ok(self.all_records().map_err(failed)?.into_iter().collect())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        let look = || Ok(self.reader.database.begin_read()?.open_table(PAIRS)?.first()?.is_some());
        look().map_err(|error: redb::Error| failed(error))
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        let changed = self.change(entries, records);
        // Changes must not be written without the records that belong to them.
        self.failed |= changed.is_err();
        changed.map_err(failed)
    }

    fn query_types(&self) -> Option<QueryTypes> {
        Some(QueryTypes::of::<String, Option<Vec<u8>>>())
    }

    fn answer_query(&self, query: &[u8]) -> Result<Bytes, MachineError> {
        let key = codec::decode(query).map_err(MachineError::new)?;
        let value = self.reader.get(key).map_err(failed)?;
        codec::encode(&value.as_deref().map(Value)).map(Bytes::from).map_err(MachineError::new)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        // The log may be purged up to this point, because the file will not be older.
        let moment = self.write_aside().map_err(failed)?;
        Ok(Box::new(move |to| {
            let unwritten = |_| MachineError::new("what was gathered could not be written");
            // A read transaction keeps its view of the file and blocks no other access.
            write_image(&moment.recv().map_err(unwritten)?, to)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        self.replace(records, |writing| {
            let mut pairs = writing.open_table(PAIRS).map_err(failed)?;
            let mut from = BufReader::with_capacity(BUFFER_BYTES, from);
            let mut head = [0; IMAGE_HEAD.len()];
            from.read_exact(&mut head)?;
            if head != IMAGE_HEAD {
                return Err(MachineError::new("a snapshot of another service, or another format"));
            }
            while let Some(key) = read_bytes(&mut from)? {
                let value = read_bytes(&mut from)?.ok_or(io::ErrorKind::UnexpectedEof);
                let value = value.map_err(io::Error::from)?;
                pairs.insert(key.as_slice(), value.as_slice()).map_err(failed)?;
            }
            Ok(())
        })
    }

    /// The commands are raw bytes.
    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.replace(&[], |_| Ok(()))
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").finish_non_exhaustive()
    }
}

fn join(writer: JoinHandle<Result<(), redb::Error>>) -> Result<(), redb::Error> {
    let panicked = |_| Err(io::Error::other("the writer of the store panicked").into());
    writer.join().unwrap_or_else(panicked)
}

fn create(path: &Path) -> Result<Database, DatabaseError> {
    // redb would create the file for all to read.
    match RealDisk.create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => RealDisk.restrict_dir(path),
        created => drop(created?),
    }
    Database::builder().set_cache_size(CACHE_BYTES).create(path)
}

/// Returns whether the file could be read but is not a valid database.
fn is_damage(error: &DatabaseError) -> bool {
    match error {
        DatabaseError::Storage(StorageError::Io(error)) => {
            error.kind() == io::ErrorKind::InvalidData
        }
        DatabaseError::Storage(StorageError::Corrupted(_)) => true,
        _ => false,
    }
}

/// Writes changes in one synced transaction.
fn write_out(database: &Database, changes: &Changes) -> Result<(), redb::Error> {
    let mut writing = database.begin_write()?;
    writing.set_quick_repair(true);
    {
        let mut pairs = writing.open_table(PAIRS)?;
        for (key, left) in changes.sorted() {
            match left {
                Some(value) => drop(pairs.insert(key, value)?),
                None => drop(pairs.remove(key)?),
            }
        }
    }
    put_records(&writing, changes.records())?;
    writing.commit()?;
    Ok(())
}

fn put_records<'a>(
    writing: &WriteTransaction,
    records: impl IntoIterator<Item = (&'a Vec<u8>, &'a Option<Vec<u8>>)>,
) -> Result<(), redb::Error> {
    let mut kept = writing.open_table(RECORDS)?;
    for (key, value) in records {
        match value {
            Some(value) => kept.insert(key.as_slice(), value.as_slice())?,
            None => kept.remove(key.as_slice())?,
        };
    }
    Ok(())
}

/// Writes the header, then all keys and values in key order, each preceded by its length.
fn write_image(moment: &ReadTransaction, to: &mut dyn Write) -> Result<(), MachineError> {
    let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
    to.write_all(&IMAGE_HEAD)?;
    let pairs = moment.open_table(PAIRS).map_err(failed)?;
    for pair in pairs.iter().map_err(failed)? {
        let (key, value) = pair.map_err(failed)?;
        for bytes in [key.value(), value.value()] {
            let length = u32::try_from(bytes.len()).map_err(MachineError::new)?;
            to.write_all(&length.to_be_bytes())?;
            to.write_all(bytes)?;
        }
    }
    Ok(to.flush()?)
}

/// Reads the next key or value of an image; `None` at the end.
fn read_bytes(from: &mut BufReader<&mut dyn Read>) -> io::Result<Option<Vec<u8>>> {
    use std::io::BufRead as _;
    if from.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let mut length = [0; 4];
    from.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length);
    if length > LENGTH_MAX {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut bytes = vec![0; length as usize];
    from.read_exact(&mut bytes)?;
    Ok(Some(bytes))
}

fn failed(error: impl Into<redb::Error>) -> MachineError {
    MachineError::new(error.into())
}
