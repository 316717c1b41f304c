//! Opening a log: repairs the traces of a crash, after the log was read and judged (`checked.rs`).
//!
//! Everything is read and judged before anything is changed, so a rejected log stays intact for
//! examination. The repair has these steps, in this order. Each can be repeated after a crash in
//! the middle:
//!
//! 1. A segment whose creation was interrupted is removed. Its predecessor has no seal yet, so
//!    nothing in it was acknowledged.
//!    Spare files are removed as well.
//! 2. A torn tail is cut off, and so are zeros that were written ahead, and the old content of a
//!    recycled file.
//! 3. The last group is written again, byte for byte, and synced. After `kill -9` it may exist only
//!    in the page cache. After a failed sync the cache may hold it as clean although it never
//!    reached the disk (ATC'20). Everything before it is durable, as the group's header states.
//! 4. A recycled segment gets its end mark, unless the file is too short for it.

use std::path::{Path, PathBuf};

use crate::disk::{Disk, read_full};

use crate::log::wal::checked::{CheckedLog, Loaded, TornTail, examine};
use crate::log::wal::error::WalError;
use crate::log::wal::group::{GROUP_HEADER_BYTES, GroupHeader, GroupKind};
use crate::log::wal::index::{Run, SegmentRun};
use crate::log::wal::scan::Rebuilt;
use crate::log::wal::segment::{self, Carried, HEAD_BYTES, Head, Segment};
use crate::log::wal::spares;

/// Report about the log that was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// Whether the log is new: none existed, or its creation was interrupted. The caller knows
    /// whether that is plausible.
    pub created: bool,
    /// Number of entries in the log.
    pub entries: u64,
    /// Number of segment files.
    pub segments: u64,
    /// Total length of the segment files, in bytes.
    pub disk_bytes: u64,
    /// Unacknowledged remains of the last write, if a crash interrupted it.
    pub torn_tail: Option<TornTail>,
    /// Number of zero bytes that were cut off, written ahead by a log that was not closed. A last
    /// write of which nothing reached the disk looks the same; nothing in it was acknowledged
    /// either.
    pub zeros: u64,
    /// Segment whose creation a crash interrupted; it was removed.
    pub unfinished_segment: Option<PathBuf>,
}

/// A log that is ready for appends.
#[derive(Debug)]
pub(crate) struct Recovered {
    pub(crate) rebuilt: Rebuilt,
    pub(crate) active: Segment,
    /// Length of the active segment's head and opening group, in bytes.
    pub(crate) active_start_bytes: u64,
    pub(crate) next_group: u64,
    pub(crate) report: Recovery,
}

/// Reads, judges and repairs the log in `dir`, or creates a new one.
pub(crate) fn recover(disk: &dyn Disk, dir: &Path) -> Result<Recovered, WalError> {
    let CheckedLog { rebuilt, last, unfinished, torn_tail, zeros } = examine(disk, dir)?;
    let Some(last) = last else { return create_first(disk, dir, unfinished) };
    let active = mend(disk, dir, &last, unfinished.as_deref())?;
    let report = Recovery {
        created: false,
        entries: rebuilt.index.entries(),
        segments: rebuilt.index.segments.len() as u64,
        disk_bytes: rebuilt.index.segments.iter().map(|segment| segment.bytes).sum(),
        torn_tail,
        zeros,
        unfinished_segment: unfinished,
    };
    let active_start_bytes = start_bytes(&last);
    Ok(Recovered { rebuilt, active, active_start_bytes, next_group: last.found.next_group, report })
}

fn start_bytes(last: &Loaded) -> u64 {
    let opening = last.bytes.get(HEAD_BYTES..).unwrap_or(&[]);
    GroupHeader::decode(opening, last.found.head.nonce)
        .map_or(HEAD_BYTES as u64, |header| HEAD_BYTES as u64 + header.total_bytes())
}

fn mend(
    disk: &dyn Disk,
    dir: &Path,
    last: &Loaded,
    unfinished: Option<&Path>,
) -> Result<Segment, WalError> {
    let Loaded { bytes, found } = last;
    // The name may reappear until the directory is synced below. The file counts as unfinished
    // then, too.
    if let Some(path) = unfinished {
        disk.remove(path).map_err(|source| io("remove", path, source))?;
    }
    spares::remove_leftovers(disk, dir).map_err(|source| io("clean", dir, source))?;
    let (path, number) = (&found.path, found.head.number);
    if found.last_group_start == 0
        && let Some(before) = number.checked_sub(1)
    {
        sync_again(disk, &segment::path(dir, before))?;
    }
    let file = disk.open_writable(path).map_err(|source| io("open", path, source))?;
    // The end mark overwrites bytes that exist, so that it needs no free space.
    let is_marked = found.head.is_recycled && found.bytes >= found.end + GROUP_HEADER_BYTES;
    let kept = found.end + if is_marked { GROUP_HEADER_BYTES } else { 0 };
    if found.bytes > kept {
        file.cut(kept as u64).map_err(|source| io("cut", path, source))?;
    }
    let again = bytes.get(found.last_group_start..found.end).unwrap_or(&[]);
    file.write_at(again, found.last_group_start as u64)
        .map_err(|source| io("write", path, source))?;
    file.sync_data().map_err(|source| io("sync", path, source))?;
    disk.sync_dir(dir).map_err(|source| io("sync", dir, source))?;
    let mut active =
        Segment { head: found.head, file, bytes: found.end as u64, file_bytes: kept as u64 };
    if is_marked {
        let marked = active.write_empty(GroupKind::EndMark, found.next_group);
        marked.map_err(|source| io("write", path, source))?;
    }
    Ok(active)
}

/// Writes the seal of the previous segment again, if that segment still exists. The seal was the
/// last write if the newest segment has no changes yet.
fn sync_again(disk: &dyn Disk, path: &Path) -> Result<(), WalError> {
    let rewrite = || {
        let file = disk.open_writable(path)?;
        let Some(at) = file.length()?.checked_sub(GROUP_HEADER_BYTES as u64) else {
            return Ok(());
        };
        let mut seal = [0; GROUP_HEADER_BYTES];
        if read_full(&*file, &mut seal, at)? == seal.len() {
            file.write_at(&seal, at)?;
        }
        file.sync_data()
    };
    match rewrite() {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(source) => Err(io("sync", path, source)),
        Ok(()) => Ok(()),
    }
}

/// Creates segment 1, and removes the remains of an earlier attempt (`torn`) first.
fn create_first(disk: &dyn Disk, dir: &Path, torn: Option<PathBuf>) -> Result<Recovered, WalError> {
    if let Some(path) = &torn {
        disk.remove(path).map_err(|source| io("remove", path, source))?;
    }
    let head = Head {
        number: 1,
        nonce: disk.nonce(),
        previous_nonce: 0,
        previous_bytes: 0,
        first_group: 1,
        last_index: None,
        is_recycled: false,
    };
    let active = segment::create(disk, dir, (head, &Carried::default()), None)
        .map_err(|source| io("create", &segment::path(dir, 1), source))?;
    let mut rebuilt = Rebuilt::default();
    let (number, bytes, run) = (1, active.bytes, Run::default());
    rebuilt.index.segments.push_back(SegmentRun { number, bytes, run });
    let report = Recovery {
        created: true,
        segments: 1,
        disk_bytes: active.bytes,
        unfinished_segment: torn,
        ..Recovery::default()
    };
    let active_start_bytes = active.bytes;
    Ok(Recovered { rebuilt, active, active_start_bytes, next_group: 2, report })
}

fn io(operation: &'static str, path: &Path, source: std::io::Error) -> WalError {
    WalError::Io { operation, path: path.to_owned(), source }
}
