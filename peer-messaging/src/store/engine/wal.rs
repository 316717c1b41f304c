//! Write-ahead log: the commits since the last checkpoint.
//!
//! A record is its generation and its length (8 bytes each) and its encrypted changes, which are
//! bound to generation and offset. Each checkpoint begins a generation, whose records overwrite the
//! older ones. A record starts at a block of its own, and only after the one before it was synced.
//! So only the last can be torn: an invalid record before a valid one is damage, and is refused.

use std::sync::Arc;

use redb::StorageBackend as _;
use zeroize::Zeroizing;

use crate::store::engine::database::{LockedFile, failed};
use crate::store::error::StoreError;
use crate::store::rows::sealer::Sealer;
use crate::store::rows::table::{Table, first, pair, second};

/// Size from which a checkpoint is made. It also bounds the changes that are held in memory.
const CAPACITY_BYTES: usize = if cfg!(test) { 64 << 10 } else { 8 << 20 };
/// Size of changes that are not worth writing twice.
const MAX_CHANGE_BYTES: usize = CAPACITY_BYTES / 16;
const BLOCK_BYTES: usize = 4096;
const HEADER_BYTES: usize = 16;

/// Open log.
pub(crate) struct Wal {
    file: LockedFile,
    sealer: Arc<Sealer>,
    generation: u64,
    end: usize,
    /// Changes that wait for the next record.
    unwritten: Vec<u8>,
}

impl Wal {
    /// Opens the log of a generation, and returns its changes. They are durable afterwards.
    pub(crate) fn open(
        file: LockedFile,
        sealer: Arc<Sealer>,
        generation: u64,
    ) -> Result<(Self, Vec<u8>), StoreError> {
        let length = file.len().map_err(failed)?.min((CAPACITY_BYTES + BLOCK_BYTES) as u64);
        let mut bytes = vec![0; length as usize];
        file.read(0, &mut bytes).map_err(failed)?;
        let mut wal = Self { file, sealer, generation, end: 0, unwritten: Vec::new() };
        let (mut changes, mut last) = (Vec::new(), 0..0);
        for at in (0..bytes.len()).step_by(BLOCK_BYTES) {
            let Some((found, end, plain)) = wal.record_at(&bytes, at) else { continue };
            if (found, at) != (generation, wal.end) {
                return Err(StoreError::Damaged("changes before those in its log are missing"));
            }
            changes.extend_from_slice(&plain);
            (wal.end, last) = (end.next_multiple_of(BLOCK_BYTES), at..end);
        }
        // The last record may be only in the cache of the system, even marked as clean if its sync
        // has failed.
        if !last.is_empty() {
            wal.write(last.start, &bytes[last])?;
        }
        Ok((wal, changes))
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.end == 0 && self.unwritten.is_empty()
    }

    pub(crate) fn has_room(&self, changes: &[u8]) -> bool {
        changes.len() <= MAX_CHANGE_BYTES
            && self.end + self.unwritten.len() + changes.len() <= CAPACITY_BYTES
    }

    /// Adds changes to the next record.
    pub(crate) fn defer(&mut self, changes: &[u8]) {
        self.unwritten.extend_from_slice(changes);
    }

    /// Returns when these changes and the deferred ones are on disk (fdatasync).
    pub(crate) fn append(&mut self, changes: &[u8]) -> Result<(), StoreError> {
        let plain = [&self.unwritten, changes].concat();
        if !plain.is_empty() {
            let sealed =
                self.sealer.seal(Table::Meta, &pair(self.generation, self.end as u64), &plain)?;
            let mut record =
                [&pair(self.generation, sealed.len() as u64), sealed.as_slice()].concat();
            record.resize(record.len().next_multiple_of(BLOCK_BYTES), 0);
            self.write(self.end, &record)?;
            self.end += record.len();
            self.unwritten.clear();
        }
        Ok(())
    }

    /// Begins the next generation, after a checkpoint.
    pub(crate) fn restart(&mut self) {
        (self.generation, self.end) = (self.generation + 1, 0);
        self.unwritten.clear();
    }

    /// Gives the space of an empty log back.
    pub(crate) fn truncate(&self) -> Result<(), StoreError> {
        assert!(self.is_empty(), "a checkpoint comes first");
        self.file.set_len(0).map_err(failed)
    }

    fn write(&self, at: usize, record: &[u8]) -> Result<(), StoreError> {
        self.file.write(at as u64, record).and_then(|()| self.file.sync_data()).map_err(failed)
    }

    /// Returns generation, end and changes of a valid record that no checkpoint contains.
    fn record_at(&self, bytes: &[u8], at: usize) -> Option<(u64, usize, Zeroizing<Vec<u8>>)> {
        let (header, rest) = bytes[at..].split_at_checked(HEADER_BYTES)?;
        let generation = first(header).ok().filter(|found| *found >= self.generation)?;
        let sealed = rest.get(..usize::try_from(second(header).ok()?).ok()?)?;
        let plain = self.sealer.open(Table::Meta, &pair(generation, at as u64), sealed).ok()?;
        Some((generation, at + HEADER_BYTES + sealed.len(), plain))
    }
}
