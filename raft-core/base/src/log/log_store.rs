//! The interface between the consensus engine and the Raft log: the contract of a log store, in
//! bytes.
//!
//! This module depends neither on openraft nor on files. The engine's adapter encodes entries,
//! votes and committed pointers to bytes and maps openraft's storage calls one to one:
//!
//! | openraft | here |
//! |---|---|
//! | `append(entries, callback)` | [`LogStore::append`], `callback` called from the [`Durable`] |
//! | `save_vote`, `truncate_after`, `purge` | the same names, awaiting the [`Durable`] |
//! | `save_committed` | [`LogStore::save_committed`] |
//! | `get_log_state`, `read_vote`, `read_committed` | [`LogStore::state`] |
//! | `try_get_log_entries`, `limited_get_log_entries` | [`LogStore::read`] on a blocking thread, |
//! |  | or [`LogStore::read_cached`] first, which never touches the disk |
//!
//! Calls take effect in the order in which they are made. A read right after a call already sees
//! the change, and changes become durable in the same order. Two stores implement the interface:
//! the write-ahead log (`wal.rs`) and its in-memory counterpart (`memory_log.rs`).

use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;

use crate::metrics::histogram::Distribution;

/// Maximum size of an entry's payload, in bytes (32 MiB). It bounds the memory that recovery needs.
/// An entry holds a few commands; snapshots are sent as files, never as entries.
pub const PAYLOAD_MAX_BYTES: usize = 32 << 20;

/// Maximum size of a vote or committed pointer, in bytes (4 KiB). Both are repeated in every
/// segment.
pub const POINTER_MAX_BYTES: usize = 4 << 10;

/// Callback of a change. Called exactly once: with `Ok` when the change survives a power loss, with
/// the error if it may not. It may run on the log's own thread, or on the caller's thread before
/// the call returns, so it must not block and must not call back into the store.
pub type Durable = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Position of an entry in the log: its index and term (Raft paper §5.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct LogPosition {
    /// Index of the entry. The engine may start at 0 or 1.
    pub index: u64,
    /// Term of the leader that created the entry.
    pub term: u64,
}

/// An entry of the log. The payload is opaque: the engine's encoded entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Index of the entry.
    pub index: u64,
    /// Term of the leader that created the entry.
    pub term: u64,
    /// Encoded entry, at most [`PAYLOAD_MAX_BYTES`].
    pub payload: Bytes,
}

impl Record {
    /// Returns the index and term of the entry.
    #[must_use]
    pub fn position(&self) -> LogPosition {
        LogPosition { index: self.index, term: self.term }
    }
}

/// Current state of the store, including changes that are not yet durable.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogState {
    /// Last purged entry; all entries up to it are gone. `None` if nothing was ever purged.
    pub purged: Option<LogPosition>,
    /// Last entry, or `purged` if the log is empty, as openraft expects it.
    pub last: Option<LogPosition>,
    /// Last saved vote.
    pub vote: Option<Bytes>,
    /// Last saved committed pointer.
    pub committed: Option<Bytes>,
}

/// Counters since the store was opened, and its current size.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogStats {
    /// Number of accepted calls of [`LogStore::append`].
    pub appends: u64,
    /// Number of accepted entries.
    pub entries: u64,
    /// Number of write groups made durable, with one `fdatasync` each.
    pub groups: u64,
    /// Total number of `fdatasync` calls, including those for new segments.
    pub syncs: u64,
    /// Number of bytes written, headers included.
    pub bytes_written: u64,
    /// Time to write and sync a group; `None` if the store syncs nothing.
    pub sync: Option<Distribution>,
    /// Number of segment files on disk.
    pub segments: u64,
    /// Size of all segment files in bytes, excluding the unused end of the newest one.
    pub disk_bytes: u64,
    /// Size of the files of purged segments that are kept to be used again, in bytes.
    pub spare_bytes: u64,
    /// Number of segments that were created in such a file.
    pub recycled_segments: u64,
    /// Size of the cache of the log's tail, in bytes.
    pub cache_bytes: u64,
    /// Number of bytes submitted but not yet durable.
    pub backlog_bytes: u64,
    /// Number of entries that were read from disk instead of the cache.
    pub disk_reads: u64,
}

/// A durable Raft log with its vote and committed pointer.
///
/// Guarantees of an implementation:
/// - Changes become durable in the order of the calls, and each [`Durable`] is called exactly once,
///   even if the disk fails.
/// - A change is visible to [`state`](LogStore::state) and [`read`](LogStore::read) when its call
///   returns. A truncated or purged entry is never returned after that.
/// - The first failed write or sync fails the store permanently. The [`Durable`] of that call,
///   every pending and every later one get an error, and reads fail too, so that no lost change is
///   taken for durable. A failed sync is never retried (ATC'20, "Can Applications Recover from
///   fsync Failures?").
/// - A call that breaks the log's rules (a gap, a payload that is too long) is rejected with
///   [`io::ErrorKind::InvalidInput`]. It changes nothing and does not affect other calls.
pub trait LogStore: fmt::Debug + Send + Sync + 'static {
    /// Returns the current state of the log, durable or not.
    fn state(&self) -> LogState;

    /// Appends entries after the last one. Indexes must be contiguous, except that the first entry
    /// of an empty log may have any index above the purge point.
    ///
    /// The entries are readable when the call returns; `done` is called when they are durable.
    /// Never waits for the disk, unless the caller has ignored [`LogStore::when_room`] for a long
    /// time.
    fn append(&self, records: Vec<Record>, done: Durable);

    /// Saves the vote (Raft paper §5.2). The caller must not answer its RPC before `done`.
    fn save_vote(&self, vote: Bytes, done: Durable);

    /// Saves the committed pointer with the next change that is synced, or at close. A crash may
    /// lose the last pointer. That is safe, because an older pointer only lags.
    fn save_committed(&self, committed: Bytes);

    /// Drops all entries with an index above `keep`, or all entries after the purge point if it is
    /// `None`. Rejects a `keep` below the purge point.
    fn truncate_after(&self, keep: Option<u64>, done: Durable);

    /// Drops all entries up to and including `upto`. If `upto` is beyond the last entry, because a
    /// snapshot was installed, the log is empty and continues after it. A purge below the purge
    /// point does nothing. The disk space is freed shortly after `done`.
    fn purge(&self, upto: LogPosition, done: Durable);

    /// Reads entries with `from <= index < to_exclusive`, in order and without a gap, until their
    /// payloads exceed `max_bytes`; returns at least one if there is any. Purged entries are
    /// skipped, so the first entry returned may be later than `from`.
    ///
    /// Blocks on the disk if the range is not in the tail cache. Fails on an I/O error, on damaged
    /// bytes ([`io::ErrorKind::InvalidData`]) and if the store has failed.
    fn read(&self, from: u64, to_exclusive: u64, max_bytes: usize) -> io::Result<Vec<Record>>;

    /// Works like [`LogStore::read`], but returns `None` if that would need the disk. Never blocks.
    fn read_cached(
        &self,
        from: u64,
        to_exclusive: u64,
        max_bytes: usize,
    ) -> io::Result<Option<Vec<Record>>>;

    /// Returns the last entry known to be durable, or the purge point. Entries up to it may be
    /// applied. A truncation moves it back at once.
    fn durable_last(&self) -> Option<LogPosition>;

    /// Calls `wake` once the backlog is small enough for another append, possibly at once. Awaiting
    /// it before each append bounds the memory.
    fn when_room(&self, wake: Box<dyn FnOnce() + Send>);

    /// Returns the error that failed the store, if any.
    fn failed(&self) -> Option<Arc<io::Error>>;

    /// Frees disk space that is held only for speed, shortly after the call. May block like an
    /// append. Does nothing by default.
    fn release_space(&self) {}

    /// Returns about how many bytes the written entries from `from` to `to_exclusive` take. By
    /// default it reads them, and fails like [`LogStore::read`].
    fn bytes_between(&self, mut from: u64, to_exclusive: u64) -> io::Result<u64> {
        let mut bytes = 0;
        while from < to_exclusive {
            let records = self.read(from, to_exclusive, 1 << 20)?;
            bytes += records.iter().map(|record| record.payload.len() as u64).sum::<u64>();
            from = records.last().map_or(to_exclusive, |last| last.index + 1);
        }
        Ok(bytes)
    }

    /// Returns counters and sizes, for metrics.
    fn stats(&self) -> LogStats;

    /// Abandons the log as a killed process would: writes nothing more, and rejects every pending
    /// and later change. [`LogStore::close`] must still be called.
    fn abandon(&self);

    /// Makes all accepted changes durable and closes the log, so that it can be opened again.
    /// Blocks. Later changes are rejected; reads still work. Returns the log's error if it failed
    /// before everything was durable.
    fn close(&self) -> io::Result<()>;
}

/// Rejects an append with a gap, an index at or below the purge point, or a payload that is too
/// long. `last` is the last entry, `None` if the log is empty.
pub(crate) fn check_append(
    records: &[Record],
    last: Option<u64>,
    purged: Option<u64>,
) -> io::Result<()> {
    let mut previous = last;
    for record in records {
        if let Some(previous) = previous {
            if previous.checked_add(1) != Some(record.index) {
                return refuse(format!(
                    "cannot append: entry {} does not follow {previous}",
                    record.index
                ));
            }
        } else if purged.is_some_and(|purged| record.index <= purged) {
            return refuse(format!(
                "cannot append: entry {} is not above the purge point",
                record.index
            ));
        }
        if record.payload.len() > PAYLOAD_MAX_BYTES {
            return refuse(format!(
                "cannot append: entry {} is too large ({} bytes)",
                record.index,
                record.payload.len()
            ));
        }
        // The range [index, index + 1) must be representable, so the maximum index is not used.
        if record.index == u64::MAX {
            return refuse("the entry index overflows".into());
        }
        previous = Some(record.index);
    }
    Ok(())
}

/// Rejects a vote or committed pointer that is too long to be repeated in every segment.
pub(crate) fn check_pointer(pointer: &Bytes) -> io::Result<()> {
    if pointer.len() > POINTER_MAX_BYTES {
        return refuse(format!(
            "a vote or committed pointer of {} bytes is too long",
            pointer.len()
        ));
    }
    Ok(())
}

/// Rejects a truncation below the purge point.
pub(crate) fn check_truncate(keep: Option<u64>, purged: Option<u64>) -> io::Result<()> {
    match (keep, purged) {
        (Some(keep), Some(purged)) if keep < purged => refuse(format!(
            "cannot truncate the log after entry {keep}: it is already purged up to {purged}"
        )),
        _ => Ok(()),
    }
}

fn refuse<T>(why: String) -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::InvalidInput, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(index: u64, bytes: usize) -> Record {
        Record { index, term: 1, payload: Bytes::from(vec![0; bytes]) }
    }

    #[test]
    fn an_append_must_follow_the_last_entry_without_a_gap() {
        assert!(check_append(&[record(5, 1), record(6, 1)], Some(4), None).is_ok());
        assert!(check_append(&[record(6, 1)], Some(4), None).is_err());
        assert!(check_append(&[record(4, 1)], Some(4), None).is_err());
        assert!(check_append(&[record(5, 1), record(7, 1)], Some(4), None).is_err());
        assert!(check_append(&[record(u64::MAX, 1)], Some(u64::MAX - 1), None).is_err());
    }

    #[test]
    fn an_empty_log_starts_anywhere_above_the_purge_point() {
        assert!(check_append(&[record(0, 1)], None, None).is_ok());
        assert!(check_append(&[record(9, 1)], None, None).is_ok());
        assert!(check_append(&[record(9, 1)], None, Some(8)).is_ok());
        assert!(check_append(&[record(9, 1)], None, Some(9)).is_err());
    }

    #[test]
    fn what_is_too_long_is_refused() {
        assert!(check_append(&[record(1, PAYLOAD_MAX_BYTES)], None, None).is_ok());
        assert!(check_append(&[record(1, PAYLOAD_MAX_BYTES + 1)], None, None).is_err());
        assert!(check_pointer(&Bytes::from(vec![0; POINTER_MAX_BYTES])).is_ok());
        assert!(check_pointer(&Bytes::from(vec![0; POINTER_MAX_BYTES + 1])).is_err());
    }

    #[test]
    fn a_truncation_never_reaches_below_the_purge_point() {
        assert!(check_truncate(Some(4), Some(4)).is_ok());
        assert!(check_truncate(None, Some(4)).is_ok());
        assert!(check_truncate(Some(3), Some(4)).is_err());
    }
}
