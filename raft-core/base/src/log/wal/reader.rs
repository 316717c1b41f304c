//! Reads entries of one segment back from its file, and checks each against its index and term.

use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::disk::{Disk, DiskFile, read_full};
use crate::log::log_store::Record;
use crate::log::wal::index::Extent;
use crate::log::wal::record::{self, Kind, RECORD_HEADER_BYTES};
use crate::log::wal::segment;
use crate::log::wal::state::WalState;

/// Size of one read, unless an entry is longer (256 KiB: the read-ahead of most disks).
const READ_BYTES: u64 = 256 << 10;

/// Size of one read beyond the caller's limit, so that headers and a little more fit (4 KiB).
const CHUNK_MIN_BYTES: u64 = 4 << 10;

/// Maximum number of files kept open for the next read. Each reader follows the log in order, one
/// file at a time, and a cluster has as many readers as it has lagging members.
const FILES_MAX: usize = 8;

/// Opens segments for reading and keeps the most recent ones open.
#[derive(Debug)]
pub(crate) struct Reader {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    files: Mutex<OpenFiles>,
}

/// Invariants:
/// - no segment below `oldest` is kept: its file is removed, and an open handle would keep its
///   space in use.
#[derive(Debug, Default)]
struct OpenFiles {
    oldest: u64,
    kept: VecDeque<(u64, Arc<dyn DiskFile>)>,
}

impl Reader {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf) -> Reader {
        Reader { disk, dir, files: Mutex::default() }
    }

    /// Closes a removed segment and all before it, which were removed earlier.
    pub(crate) fn forget(&self, number: u64) {
        let mut files = self.files();
        files.oldest = files.oldest.max(number.saturating_add(1));
        let oldest = files.oldest;
        files.kept.retain(|(kept, _)| *kept >= oldest);
    }

    fn file(&self, number: u64) -> io::Result<Arc<dyn DiskFile>> {
        if let Some((_, file)) = self.files().kept.iter().find(|(kept, _)| *kept == number) {
            return Ok(Arc::clone(file));
        }
        let file = self.disk.open(&segment::path(&self.dir, number))?;
        let mut files = self.files();
        if number >= files.oldest && files.kept.iter().all(|(kept, _)| *kept != number) {
            if files.kept.len() >= FILES_MAX {
                files.kept.pop_front();
            }
            files.kept.push_back((number, Arc::clone(&file)));
        }
        Ok(file)
    }

    /// Numbers of the segments that are kept open.
    #[cfg(test)]
    pub(crate) fn open_segments(&self) -> Vec<u64> {
        self.files().kept.iter().map(|(number, _)| *number).collect()
    }

    fn files(&self) -> MutexGuard<'_, OpenFiles> {
        // Every change is complete when the lock is released, even by a panic.
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the entries of `extent` into `found`.
    pub(crate) fn read(&self, extent: &Extent, found: &mut ReadResult) -> io::Result<()> {
        let file = self.file(extent.segment)?;
        let wanted = found.max_bytes.saturating_sub(found.bytes) as u64;
        let mut window = Window {
            file: &*file,
            end: extent.end,
            chunk_bytes: wanted.saturating_add(CHUNK_MIN_BYTES).min(READ_BYTES),
            start: 0,
            bytes: Vec::new(),
        };
        let places = extent.offsets.iter().zip(&extent.terms);
        for (index, (offset, term)) in (extent.first..=u64::MAX).zip(places) {
            let payload = window.entry(u64::from(*offset), index, *term).map_err(|error| {
                let file = segment::path(&self.dir, extent.segment);
                io::Error::new(error.kind(), format!("{} at {offset}: {error}", file.display()))
            })?;
            if !found.push(Record { index, term: *term, payload }) {
                break;
            }
        }
        Ok(())
    }
}

/// A part of a segment in memory.
struct Window<'a> {
    file: &'a dyn DiskFile,
    /// Upper bound of the reads, as an offset in the segment.
    end: u64,
    /// Size of one read in bytes, unless an entry is longer.
    chunk_bytes: u64,
    start: u64,
    bytes: Vec<u8>,
}

impl Window<'_> {
    /// Returns the payload of the entry at `offset`, after checking its kind, index and term.
    fn entry(&mut self, offset: u64, index: u64, term: u64) -> io::Result<Bytes> {
        let header = self.bytes_at(offset, RECORD_HEADER_BYTES)?;
        let length = record::claimed_bytes(header).map_err(damaged)?;
        let frame = record::decode(self.bytes_at(offset, length)?).map_err(damaged)?;
        if (frame.kind, frame.index, frame.term) != (Kind::Entry, index, term) {
            return Err(damaged("expected a log entry, but found another record"));
        }
        Ok(Bytes::copy_from_slice(frame.payload))
    }

    /// Returns `length` bytes at `offset`.
    fn bytes_at(&mut self, offset: u64, length: usize) -> io::Result<&[u8]> {
        let end = offset.saturating_add(length as u64);
        if end > self.end {
            return Err(damaged("a log entry extends beyond its recorded length"));
        }
        let held = self.start..self.start + self.bytes.len() as u64;
        if offset < held.start || end > held.end {
            let size = (self.end - offset).min(self.chunk_bytes).max(length as u64);
            self.bytes.resize(usize::try_from(size).map_err(io::Error::other)?, 0);
            let filled = read_full(self.file, &mut self.bytes, offset)?;
            self.bytes.truncate(filled);
            self.start = offset;
        }
        let from = usize::try_from(offset - self.start).map_err(io::Error::other)?;
        let bytes = self.bytes.get(from..).and_then(|rest| rest.get(..length));
        bytes.ok_or_else(|| damaged("the log file was truncated"))
    }
}

/// Entries that a read has collected so far, within its size limit.
pub(crate) struct ReadResult {
    pub(crate) records: Vec<Record>,
    bytes: usize,
    max_bytes: usize,
    /// Index of the next entry to read.
    pub(crate) next: u64,
}

impl ReadResult {
    pub(crate) fn new(from: u64, max_bytes: usize) -> ReadResult {
        ReadResult { records: Vec::new(), bytes: 0, max_bytes, next: from }
    }

    /// Adds a record; returns `false` if it exceeds the limit. The first record always fits.
    fn push(&mut self, record: Record) -> bool {
        let bytes = self.bytes.saturating_add(record.payload.len());
        if bytes > self.max_bytes && !self.records.is_empty() {
            return false;
        }
        self.bytes = bytes;
        self.next = record.index + 1;
        self.records.push(record);
        true
    }

    /// Adds the cached entries of `next..to`; returns `true` if the read is complete then.
    pub(crate) fn push_cached(&mut self, state: &WalState, to: u64) -> bool {
        let mut any = false;
        for record in state.cache.records_from(self.next) {
            if record.index >= to || !self.push(record.clone()) {
                return true;
            }
            any = true;
        }
        any
    }
}

/// Error for bytes that differ from what was written.
pub(crate) fn damaged(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
