//! The reply store: what became of each command of a typed state machine, for subscribers. Neither
//! the log nor a snapshot has the replies, or says which commands were skipped. It also has the
//! replies that are too long for a session, and each replay is compared with it.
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
//!    durable only with a snapshot, so its records are buffered for up to a second.
//! 4. Applying never waits for a sync. The files are synced before a snapshot is written, and at
//!    shutdown.

pub(crate) mod earlier;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub(crate) mod record;
pub(crate) mod restored;
mod segments;

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fmt, io};

use raft_core_base::log::LogStore;
use raft_core_wire::position::Position;

use crate::identity::text_file::DataFiles;
use crate::runtime::blocking::spawn_blocking;
use crate::runtime::task_errors::TaskErrors;
use crate::storage::disk_space::LowDisk;
use crate::storage::log_room::reply_floor;
use crate::storage::replies::earlier::EarlierReplies;
use crate::storage::replies::record::{Author, ReplyRecord};
use crate::storage::replies::segments::{
    DIRECTORY, Location, RECORD_MAX_BYTES, SEGMENT_BYTES, SUFFIX, Segments,
};

/// Size of the buffered records from which they are written, in bytes. It spreads the change to a
/// blocking thread over thousands of small commands.
const BUFFER_BYTES: usize = 256 << 10;

/// Size of the records that are written between two looks at the free space, in bytes. Tables write
/// theirs with each batch, for which a look would be too costly.
const LOOK_BYTES: u64 = 64 << 10;

/// Stands for the data directory in the salt of a running node's backup. It is the same on all
/// nodes, so that their pieces of the log can be joined.
const BACKUP_ORIGIN: u32 = 1;

/// What a store needs from its node.
pub(crate) struct ReplyStoreParts {
    pub(crate) files: DataFiles,
    pub(crate) log: Arc<dyn LogStore>,
    pub(crate) low_disk: Arc<LowDisk>,
    pub(crate) task_errors: TaskErrors,
    /// This and `edits` make the salt. Records with another salt are discarded.
    pub(crate) incarnation: [u8; 16],
    /// Stands for the edits of the replies' type that the schema check has not approved.
    pub(crate) edits: String,
    /// Identifies this executable and its state machine.
    pub(crate) build: u32,
    pub(crate) keep_bytes: u64,
}

impl ReplyStoreParts {
    /// Returns the replies of earlier runs, if this build reads them as they were meant. Blocks.
    pub(crate) fn earlier(&self) -> Option<EarlierReplies> {
        let earlier = EarlierReplies::open(&self.files, &self.incarnation)?;
        (earlier.salt == self.salt_from(earlier.origin)).then_some(earlier)
    }

    fn salt(&self) -> u32 {
        self.salt_from(crc32c::crc32c(&self.incarnation))
    }

    fn salt_from(&self, origin: u32) -> u32 {
        crc32c::crc32c_append(origin, self.edits.as_bytes())
    }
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
    /// Size of the records that were added since it was last taken.
    added_bytes: AtomicU64,
    /// Size of the records since the last look that has found room.
    unseen_bytes: AtomicU64,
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
    /// Opens the store, which stages its records until they are [published](ReplyStore::publish).
    /// Returns `None` if that fails. Blocks.
    pub(crate) fn open(parts: ReplyStoreParts) -> Option<Arc<ReplyStore>> {
        let directory = parts.files.directory().join(DIRECTORY);
        let disk = Arc::clone(parts.files.disk());
        let author = Author { build: parts.build, origin: None };
        let segments = Segments::stage(disk, directory, parts.salt(), author);
        parts.task_errors.record("replies", "open the store of replies", &segments);
        let segments = segments.inspect_err(warn).ok()?.into();
        Some(Arc::new(ReplyStore {
            parts,
            buffer: Mutex::default(),
            segments,
            has_warned: AtomicBool::default(),
            added_bytes: AtomicU64::default(),
            unseen_bytes: AtomicU64::default(),
        }))
    }

    /// Returns `false` if nothing is to be kept.
    pub(crate) fn is_wanted(&self) -> bool {
        self.parts.keep_bytes > 0
    }

    /// Lets the records of a replay replace the earlier ones after the index `applied`. Blocks.
    pub(crate) fn publish(&self, applied: u64) {
        self.write();
        self.change(|segments| segments.publish(if self.is_wanted() { applied } else { 0 }));
        self.trim();
    }

    /// Removes the records of a replay that has failed. Blocks.
    pub(crate) fn discard(&self) {
        self.change(|segments| segments.remove_staged());
    }

    /// Buffers the records of commands that follow all earlier ones.
    pub(crate) fn add(&self, mut records: Vec<ReplyRecord>) {
        records.retain(|record| record.encoded_len() <= RECORD_MAX_BYTES);
        let bytes: usize = records.iter().map(ReplyRecord::encoded_len).sum();
        self.added_bytes.fetch_add(bytes as u64, Ordering::Relaxed);

        let mut buffer = lock(&self.buffer);
        buffer.bytes += bytes;
        buffer.records.append(&mut records);
    }

    /// Returns the size of the records that were added since the last call.
    pub(crate) fn take_added_bytes(&self) -> u64 {
        self.added_bytes.swap(0, Ordering::Relaxed)
    }

    /// Returns the size of the published files that begin at one of these indexes. Blocks.
    pub(crate) fn published_bytes(&self, indexes: Range<u64>) -> u64 {
        let files = &self.parts.files;
        let listed = segments::list(&**files.disk(), &files.directory().join(DIRECTORY), SUFFIX);
        let listed = self.report(listed).unwrap_or_default();
        listed.iter().filter(|file| indexes.contains(&file.first)).map(|file| file.bytes).sum()
    }

    /// Writes the buffer if it is full.
    pub(crate) async fn write_if_full(self: &Arc<Self>) {
        if lock(&self.buffer).bytes >= BUFFER_BYTES {
            self.in_background(ReplyStore::write).await;
        }
    }

    /// Writes the buffer unless it is empty.
    pub(crate) async fn write_if_any(self: &Arc<Self>) {
        if lock(&self.buffer).bytes > 0 {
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
            let Buffer { records, bytes } = std::mem::take(&mut *lock(&self.buffer));
            if records.is_empty() {
                return Ok(false);
            }
            let appended = self.check_room(bytes as u64).and_then(|()| segments.append(records));
            self.parts.task_errors.record("replies", "keep replies on disk", &appended);
            appended
        });
        if has_new_file == Some(true) {
            self.trim();
        }
    }

    /// Fails if so many bytes of records would take the room of the log. Blocks.
    fn check_room(&self, bytes: u64) -> io::Result<()> {
        if self.unseen_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes < LOOK_BYTES {
            return Ok(());
        }

        let ReplyStoreParts { files, low_disk, .. } = &self.parts;
        reply_floor(files.disk(), files.directory(), low_disk.mark_bytes()).check(bytes)?;
        self.unseen_bytes.store(0, Ordering::Relaxed);
        Ok(())
    }

    /// Returns all replies that were added so far. Blocks.
    pub(crate) fn for_backup(&self) -> Option<EarlierReplies> {
        self.write();
        let mut replies = self.parts.earlier()?;
        replies.origin = BACKUP_ORIGIN;
        replies.salt = self.parts.salt_from(BACKUP_ORIGIN);
        Some(replies)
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
        let mut content = unless_removed(segments::read(&**self.parts.files.disk(), &path, bytes))?;
        let length = content.len();
        let salt = self.parts.salt();
        let records = std::iter::from_fn(|| ReplyRecord::take(salt, &mut content)).collect();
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
