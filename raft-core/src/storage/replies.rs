//! The reply store: what became of each command of a typed state machine, for subscribers. Neither
//! the log nor a snapshot has the replies, or says which commands were skipped. It also has the
//! replies that are too long for a session.
//!
//! # Invariants
//!
//! 1. The store is no part of the replicated state. No rule of applying depends on it, and no
//!    failure of it stops the node.
//! 2. A record may be missing, but is never wrong. It is written only for a committed command, is
//!    found only by that command's term and index, and has a checksum. The salt keeps out the
//!    records of another node or history.
//! 3. A kill loses no record that a replay would not bring back. Tables may become durable with
//!    any batch, so their records are written before it is committed. A state in memory becomes
//!    durable only with a snapshot, so its records are buffered.
//! 4. Applying never waits for a sync. The files are synced before a snapshot is written, and at
//!    shutdown.

#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub(crate) mod record;
mod segments;

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fmt, io};

use bytes::Bytes;
use raft_core_disk::read_full;
use raft_core_log::LogStore;
use raft_core_types::position::Position;

use crate::identity::text_file::DataFiles;
use crate::runtime::blocking::spawn_blocking;
use crate::storage::disk_space::LowDisk;
use crate::storage::replies::record::ReplyRecord;
use crate::storage::replies::segments::{Location, SEGMENT_BYTES, Segments};

const DIRECTORY: &str = "feed-replies";

/// Size of the buffered records from which they are written, in bytes. It spreads the change to a
/// blocking thread over thousands of small commands.
const BUFFER_BYTES: usize = 256 << 10;

/// Size of the largest record that is stored, in bytes. It bounds the memory of a reader.
const RECORD_MAX_BYTES: usize = 16 << 20;

/// What a store needs from its node.
pub(crate) struct ReplyStoreParts {
    pub(crate) files: DataFiles,
    pub(crate) log: Arc<dyn LogStore>,
    pub(crate) low_disk: Arc<LowDisk>,
    /// Records that were written with another salt are discarded.
    pub(crate) salt: u32,
    pub(crate) keep_bytes: u64,
}

/// The stored replies of one node.
pub(crate) struct ReplyStore {
    parts: ReplyStoreParts,
    /// Never locked during I/O. Whoever needs both locks takes `segments` first.
    buffer: Mutex<Buffer>,
    /// Never locked during a sync.
    segments: Mutex<Segments>,
    /// Whether a failure has been logged since the last sync.
    has_warned: AtomicBool,
}

#[derive(Default)]
struct Buffer {
    records: Vec<ReplyRecord>,
    bytes: usize,
}

/// The records of one file, which a reader keeps between its lookups.
#[derive(Debug, Default)]
pub(crate) struct ReplyPage {
    /// Entries for which the store has no records but these.
    indexes: Range<u64>,
    records: Vec<ReplyRecord>,
}

impl ReplyStore {
    /// Opens the store for a state that contains the entries up to the index `applied`. Returns
    /// `None` if that fails, or if nothing is to be kept. Blocks.
    pub(crate) fn open(parts: ReplyStoreParts, applied: u64) -> Option<Arc<ReplyStore>> {
        let is_wanted = parts.keep_bytes > 0;
        let directory = parts.files.directory().join(DIRECTORY);
        let disk = Arc::clone(parts.files.disk());
        let segments =
            Segments::open(disk, directory, parts.salt, if is_wanted { applied } else { 0 });
        let segments = segments.inspect_err(warn).ok().filter(|_| is_wanted)?.into();
        let store =
            ReplyStore { parts, buffer: Mutex::default(), segments, has_warned: false.into() };
        store.trim();
        Some(store.into())
    }

    /// Buffers the records of commands that follow all earlier ones.
    pub(crate) fn add(&self, mut records: Vec<ReplyRecord>) {
        records.retain(|record| record.encoded_len() <= RECORD_MAX_BYTES);
        let mut buffer = lock(&self.buffer);
        buffer.bytes += records.iter().map(ReplyRecord::encoded_len).sum::<usize>();
        buffer.records.append(&mut records);
    }

    /// Writes the buffer if it is full.
    pub(crate) async fn write_if_full(self: &Arc<Self>) {
        if lock(&self.buffer).bytes >= BUFFER_BYTES {
            self.in_background(ReplyStore::write).await;
        }
    }

    /// Runs one of the blocking methods on a thread that may block, and waits for it.
    pub(crate) async fn in_background(self: &Arc<Self>, method: fn(&ReplyStore)) {
        let store = Arc::clone(self);
        let node = tracing::Span::current();
        let _ = spawn_blocking(move || node.in_scope(|| method(&store))).await;
    }

    /// Writes the buffer without a sync. Blocks.
    pub(crate) fn write(&self) {
        let has_new_file = self.change(|segments| {
            let records = std::mem::take(&mut *lock(&self.buffer)).records;
            segments.append(records)
        });
        if has_new_file == Some(true) {
            self.trim();
        }
    }

    /// Removes the files that are beyond the limit, or whose commands the log has purged. Blocks.
    pub(crate) fn trim(&self) {
        let ReplyStoreParts { log, low_disk, keep_bytes, .. } = &self.parts;
        let room = if low_disk.is_low() { SEGMENT_BYTES } else { u64::MAX };
        let purged = log.state().purged.map_or(0, |purged| purged.index);
        self.change(|segments| segments.trim(room.min(*keep_bytes), purged));
    }

    /// Makes all records durable. Blocks.
    pub(crate) fn sync(&self) {
        self.has_warned.store(false, Ordering::Relaxed);
        self.write();
        let Some(paths) = self.change(|segments| Ok(segments.take_unsynced())) else { return };
        let disk = self.parts.files.disk();
        for path in paths {
            let synced = disk.open_writable(&path).and_then(|file| file.sync_data());
            self.report(unless_removed(synced));
        }
        self.report(disk.sync_dir(&self.parts.files.directory().join(DIRECTORY)));
    }

    /// Returns the record of an applied entry, and loads another `page` if necessary. Cancel safe.
    pub(crate) async fn find(
        self: &Arc<Self>,
        at: Position,
        page: &mut ReplyPage,
    ) -> io::Result<Option<ReplyRecord>> {
        if !page.indexes.contains(&at.index) {
            let store = Arc::clone(self);
            *page =
                spawn_blocking(move || store.load(at.index)).await.map_err(io::Error::other)??;
        }
        let nth = page.records.binary_search_by_key(&at, |record| record.position);
        Ok(nth.ok().map(|nth| page.records[nth].clone()))
    }

    fn load(&self, index: u64) -> io::Result<ReplyPage> {
        self.write();
        let Location { indexes, path, bytes } = lock(&self.segments).locate(index);
        let Some(path) = path else { return Ok(ReplyPage { indexes, records: Vec::new() }) };
        let mut content = vec![0; bytes.min(SEGMENT_BYTES + RECORD_MAX_BYTES as u64) as usize];
        let file = self.parts.files.disk().open(&path);
        let length = unless_removed(file.and_then(|file| read_full(&*file, &mut content, 0)))?;
        let mut content = Bytes::from(content).slice(..length);
        let records =
            std::iter::from_fn(|| ReplyRecord::take(self.parts.salt, &mut content)).collect();
        if !content.is_empty() {
            let offset = length - content.len();
            let why = format!("{} is torn or damaged at byte {offset}", path.display());
            self.report::<()>(Err(io::Error::other(why)));
        }
        Ok(ReplyPage { indexes, records })
    }

    /// Changes the files, unless the node has released its directory.
    fn change<T>(&self, change: impl FnOnce(&mut Segments) -> io::Result<T>) -> Option<T> {
        let _held = self.parts.files.hold().ok()?;
        self.report(change(&mut lock(&self.segments)))
    }

    fn report<T>(&self, result: io::Result<T>) -> Option<T> {
        if let Err(error) = &result
            && !self.has_warned.swap(true, Ordering::Relaxed)
        {
            warn(error);
        }
        result.ok()
    }
}

impl fmt::Debug for ReplyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReplyStore").finish_non_exhaustive()
    }
}

/// Ignores that a file was trimmed meanwhile.
fn unless_removed<T: Default>(result: io::Result<T>) -> io::Result<T> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        other => other,
    }
}

fn warn(error: &io::Error) {
    tracing::warn!(
        %error,
        "failed to keep replies on disk; the state is unaffected, but subscribers of this node may \
         miss older replies. Check the disk, unless it has lost power"
    );
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic can only leave records missing.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
