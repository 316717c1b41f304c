//! Read-only access to a stored log, for operators while no node is running.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Disk, DiskLock};

use crate::log::log_store::{LogPosition, LogState, Record};
use crate::log::wal::checked::{CheckedLog, TornTail, examine, read_whole};
use crate::log::wal::error::WalError;
use crate::log::wal::group::{GroupHeader, GroupKind};
use crate::log::wal::index::LogIndex;
use crate::log::wal::opening::LOCK_NAME;
use crate::log::wal::reader::{ReadResult, Reader, damaged};
use crate::log::wal::record::{Frame, Kind};
use crate::log::wal::scan::{Rebuilt, scan_with};
use crate::log::wal::segment::{self, Carried, Head, Purge};

/// Maximum number of entries looked up at once.
const EXTENT_MAX_ENTRIES: usize = 1024;

/// An intact log on disk.
#[derive(Debug)]
pub struct ReadOnlyLog {
    index: LogIndex,
    carried: Carried,
    reader: Reader,
    /// Remains of an interrupted write. Nothing in them was acknowledged.
    pub torn_tail: Option<TornTail>,
    /// A segment whose creation was interrupted; nothing in it counts.
    pub unfinished: Option<PathBuf>,
}

/// An item found in a segment.
#[derive(Debug)]
pub enum RawLogItem<'a> {
    /// A segment file.
    Segment {
        /// Number of the segment.
        number: u64,
        /// Length of the file, in bytes.
        bytes: u64,
    },
    /// A group: the unit that one write made durable.
    Group {
        /// Number of the group.
        number: u64,
        /// `opening`, `changes`, `seal` or `end mark`.
        kind: &'static str,
        /// Length in bytes, header included.
        bytes: u64,
        /// Number of records in the group.
        records: u32,
    },
    /// An entry, with its encoded payload.
    Entry(LogPosition, &'a [u8]),
    /// The vote, encoded.
    Vote(&'a [u8]),
    /// The committed pointer, encoded.
    Committed(&'a [u8]),
    /// A truncation: all entries from this index on are dropped.
    Truncated(u64),
    /// A purge: all entries up to this position are dropped, and all segments before that number.
    Purged {
        /// The last entry dropped.
        upto: LogPosition,
        /// The oldest segment still needed.
        oldest_segment: u64,
    },
    /// The rest of the segment is unreadable, for the given reason.
    Unreadable(String),
}

/// Receives each item with its file and the offset in it.
type Visit<'a> = dyn FnMut(&Path, u64, RawLogItem<'_>) + 'a;

/// Locks the log in `dir`, so that no node can open it while the lock is held.
///
/// # Errors
/// [`WalError::Locked`] if a node has the log open.
pub fn lock(disk: &dyn Disk, dir: &Path) -> Result<DiskLock, WalError> {
    let path = dir.join(LOCK_NAME);
    match disk.lock(&path) {
        Ok(Some(lock)) => Ok(lock),
        Ok(None) => Err(WalError::Locked { path }),
        Err(source) => Err(WalError::Io { operation: "lock", path, source }),
    }
}

impl ReadOnlyLog {
    /// Reads and judges the whole log in `dir`; `None` if there is none.
    ///
    /// # Errors
    /// If the log is damaged or cannot be read.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<Option<ReadOnlyLog>, WalError> {
        let CheckedLog { rebuilt, last, unfinished, torn_tail, .. } = examine(&*disk, dir)?;
        let Rebuilt { index, carried } = rebuilt;
        let reader = Reader::new(disk, dir.to_owned());
        Ok(last.map(|_| ReadOnlyLog { index, carried, reader, torn_tail, unfinished }))
    }

    /// Returns the purge point, the last entry, the vote and the committed pointer.
    pub fn state(&self) -> LogState {
        LogState {
            purged: self.index.purged,
            last: self.index.last(),
            vote: self.carried.vote.clone(),
            committed: self.carried.committed.clone(),
        }
    }

    /// Position of the first entry.
    pub fn first(&self) -> Option<LogPosition> {
        self.index.position(self.index.first_index()?)
    }

    /// Number of entries.
    pub fn entries(&self) -> u64 {
        self.index.entries()
    }

    /// Number of segments, and their total length in bytes.
    pub fn segments(&self) -> (u64, u64) {
        let segments = &self.index.segments;
        (segments.len() as u64, segments.iter().map(|segment| segment.bytes).sum())
    }

    /// Returns entries with `from <= index < to`, until their payloads exceed `max_bytes`; at least
    /// one if the range is not empty.
    pub fn read(&self, from: u64, to: u64, max_bytes: usize) -> io::Result<Vec<Record>> {
        let Some(last) = self.index.last_index() else { return Ok(Vec::new()) };
        let to = to.min(last.saturating_add(1));
        let mut found =
            ReadResult::new(from.max(self.index.first_index().unwrap_or(from)), max_bytes);
        while found.next < to {
            let extent = self.index.extent(found.next, to, EXTENT_MAX_ENTRIES);
            let extent =
                extent.ok_or_else(|| damaged("no segment file holds a requested log entry"))?;
            let wanted = extent.first + extent.offsets.len() as u64;
            self.reader.read(&extent, &mut found)?;
            if found.next < wanted {
                break;
            }
        }
        Ok(found.records)
    }
}

/// Passes every item in the segments of `dir` to `visit`, with its file and the offset in it, even
/// after damage: when a segment becomes unreadable, the dump continues with the next one.
///
/// # Errors
/// If a file cannot be read. Damage is passed to `visit`, not returned.
pub fn dump(disk: &dyn Disk, dir: &Path, visit: &mut Visit<'_>) -> Result<(), WalError> {
    let names = disk.list(dir).map_err(|source| WalError::Io {
        operation: "list",
        path: dir.to_owned(),
        source,
    })?;
    let mut numbers: Vec<u64> =
        names.iter().filter_map(|entry| segment::number_of(&entry.name)).collect();
    numbers.sort_unstable();
    for number in numbers {
        let path = segment::path(dir, number);
        let bytes = read_whole(disk, &path, Vec::new())?;
        visit(&path, 0, RawLogItem::Segment { number, bytes: bytes.len() as u64 });
        let Ok(head) = Head::decode(&bytes) else {
            let why = "the segment header is unreadable".into();
            visit(&path, 0, RawLogItem::Unreadable(why));
            continue;
        };
        // Scanned onto an empty log, because the state before this segment does not matter here.
        let scanned = scan_with(&path, &bytes, head, &mut Rebuilt::default(), &mut |at, frames| {
            show_group(&path, at, frames, visit);
        });
        match scanned {
            Ok(found) => {
                if let Some((offset, why)) = found.stop {
                    visit(&path, offset as u64, RawLogItem::Unreadable(why.into()));
                }
            }
            Err(WalError::Corrupt { offset, why, .. }) => {
                visit(&path, offset, RawLogItem::Unreadable(why));
            }
            Err(other) => return Err(other),
        }
    }
    Ok(())
}

fn show_group(
    path: &Path,
    header: &GroupHeader,
    frames: &[(usize, Frame<'_>)],
    visit: &mut Visit<'_>,
) {
    let GroupHeader { offset, number, records, .. } = *header;
    let kind = match header.kind {
        GroupKind::Opening => "opening",
        GroupKind::Changes => "changes",
        GroupKind::Seal => "seal",
        GroupKind::EndMark => "end mark",
    };
    visit(path, offset, RawLogItem::Group { number, kind, bytes: header.total_bytes(), records });
    for (offset, frame) in frames {
        let position = LogPosition { index: frame.index, term: frame.term };
        let item = match frame.kind {
            Kind::Entry => RawLogItem::Entry(position, frame.payload),
            Kind::Vote => RawLogItem::Vote(frame.payload),
            Kind::Committed => RawLogItem::Committed(frame.payload),
            Kind::Truncate => RawLogItem::Truncated(frame.index),
            Kind::Purge => match Purge::decode(frame) {
                Some(Purge { upto, oldest_segment }) => RawLogItem::Purged { upto, oldest_segment },
                None => RawLogItem::Unreadable("a purge names no segment".into()),
            },
        };
        visit(path, *offset as u64, item);
    }
}
