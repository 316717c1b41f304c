//! Reads a log without changing it: scans every segment and judges the end of the log.

use std::path::{Path, PathBuf};

use crate::disk::{Disk, read_full};

use crate::log::wal::error::WalError;
use crate::log::wal::group::GROUP_HEADER_BYTES;
use crate::log::wal::scan::{Rebuilt, Scanned, scan};
use crate::log::wal::segment::{self, BadHead, HEAD_BYTES, Head, START_MAX_BYTES};
use crate::log::wal::tail::{TailVerdict, has_unwritten_part, header_at, judge, written_bytes};

/// Remains of an interrupted write; cut off when the log is opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornTail {
    /// The segment.
    pub file: PathBuf,
    /// End of the last whole group: an offset in the segment.
    pub offset: u64,
    /// Number of bytes after that offset.
    pub bytes: u64,
}

/// Result of reading the files of a log.
#[derive(Debug)]
pub(crate) struct CheckedLog {
    /// The log.
    pub(crate) rebuilt: Rebuilt,
    /// The newest segment that counts; `None` when there is no log yet.
    pub(crate) last: Option<Loaded>,
    /// A segment whose creation was interrupted.
    pub(crate) unfinished: Option<PathBuf>,
    /// The remains of a write that was interrupted.
    pub(crate) torn_tail: Option<TornTail>,
    /// Number of bytes after the last whole group if all of them are zero, else 0.
    pub(crate) zeros: u64,
}

/// A segment and its content.
#[derive(Debug)]
pub(crate) struct Loaded {
    pub(crate) bytes: Vec<u8>,
    pub(crate) found: Scanned,
}

/// Reads and judges the log in `dir`, and changes nothing.
///
/// # Errors
/// If the log is damaged or cannot be read.
pub(crate) fn examine(disk: &dyn Disk, dir: &Path) -> Result<CheckedLog, WalError> {
    let numbers = segment_numbers(disk, dir)?;
    let mut rebuilt = Rebuilt::default();
    let mut before: Option<Loaded> = None;
    let mut unfinished = None;
    let mut buffer = Vec::new();
    for (position, number) in numbers.iter().enumerate() {
        let newest = position + 1 == numbers.len();
        let path = segment::path(dir, *number);
        let bytes = read_whole(disk, &path, buffer)?;
        if newest && is_unfinished(&path, &bytes, *number, before.as_ref())? {
            unfinished = Some(path);
            break;
        }
        let head = read_head(&path, &bytes, *number)?;
        if let Some(before) = &before {
            check_link(&before.found, &head)?;
        }
        let found = scan(&path, &bytes, head, &mut rebuilt)?;
        if !found.opened {
            return Err(found.corrupt(HEAD_BYTES, "the opening group is unreadable"));
        }
        buffer = before.replace(Loaded { bytes, found }).map(|old| old.bytes).unwrap_or_default();
    }
    let Some(last) = before else {
        return Ok(CheckedLog { rebuilt, last: None, unfinished, torn_tail: None, zeros: 0 });
    };
    check_end(dir, &last, unfinished.as_deref())?;
    check_oldest(dir, &rebuilt)?;
    let found = &last.found;
    let (torn_bytes, zeros) = remains(&last);
    let torn_tail = torn_bytes.map(|bytes| TornTail {
        file: found.path.clone(),
        offset: found.end as u64,
        bytes,
    });
    if let Some(segment) = rebuilt.index.segments.back_mut() {
        segment.bytes = found.end as u64;
    }
    Ok(CheckedLog { rebuilt, last: Some(last), unfinished, torn_tail, zeros })
}

/// Returns what follows the last whole group: the length of a torn write, and the number of zeros
/// that were written ahead. In a recycled file, a torn write shows only if its header was written.
fn remains(Loaded { bytes, found }: &Loaded) -> (Option<u64>, u64) {
    let behind = (found.bytes - found.end) as u64;
    if found.head.is_recycled {
        let header = header_at(bytes, found.end, &found.expected(), found.head.nonce);
        (header.filter(|_| !found.marked).map(|header| header.total_bytes().min(behind)), 0)
    } else if written_bytes(bytes) > found.end {
        (Some(behind), 0)
    } else {
        (None, behind)
    }
}

/// Returns the numbers of all segments, ascending; fails if there is a gap.
fn segment_numbers(disk: &dyn Disk, dir: &Path) -> Result<Vec<u64>, WalError> {
    let listed = disk.list(dir).map_err(|source| io("list", dir, source))?;
    let mut numbers: Vec<u64> =
        listed.iter().filter_map(|entry| segment::number_of(&entry.name)).collect();
    numbers.sort_unstable();
    for pair in numbers.windows(2) {
        if let [number, next] = pair
            && number.checked_add(1) != Some(*next)
        {
            let file = segment::path(dir, number.saturating_add(1));
            let why = format!("there is a gap between segments {number} and {next}");
            return Err(WalError::MissingSegment { file, why });
        }
    }
    Ok(numbers)
}

/// Reads a file into the allocation of `bytes`, whose content is replaced. Fresh memory for each
/// segment can cost more than reading it from the page cache.
pub(crate) fn read_whole(
    disk: &dyn Disk,
    path: &Path,
    mut bytes: Vec<u8>,
) -> Result<Vec<u8>, WalError> {
    let read = || {
        let file = disk.open(path)?;
        let length = usize::try_from(file.length()?).map_err(std::io::Error::other)?;
        bytes.try_reserve_exact(length.saturating_sub(bytes.len()))?;
        bytes.resize(length, 0);
        let filled = read_full(&*file, &mut bytes, 0)?;
        bytes.truncate(filled);
        Ok(bytes)
    };
    read().map_err(|source| io("read", path, source))
}

fn read_head(path: &Path, bytes: &[u8], number: u64) -> Result<Head, WalError> {
    let corrupt = |why: String| WalError::Corrupt { file: path.to_owned(), offset: 0, why };
    match Head::decode(bytes) {
        Ok(head) if head.number == number => Ok(head),
        Ok(head) => Err(corrupt(format!("this is segment {}, not {number}", head.number))),
        Err(BadHead::Unreadable) => Err(corrupt("the segment header is unreadable".into())),
        Err(BadHead::Version(found)) => {
            Err(WalError::UnsupportedVersion { file: path.to_owned(), found })
        }
    }
}

/// Returns whether the creation of the newest segment was interrupted, so that nothing in it
/// counts.
fn is_unfinished(
    path: &Path,
    bytes: &[u8],
    number: u64,
    before: Option<&Loaded>,
) -> Result<bool, WalError> {
    if before.is_some_and(|before| before.found.sealed) {
        return Ok(false);
    }
    let head = match Head::decode(bytes) {
        Err(BadHead::Version(_)) => return Ok(false),
        other => other.ok(),
    };
    let Some(before) = before else {
        // The opening group of segment 1 has no records.
        let start = HEAD_BYTES + GROUP_HEADER_BYTES;
        let holed = bytes.len() == start && has_unwritten_part(bytes, 0, start);
        return Ok(number == 1 && (bytes.len() < start || holed));
    };
    // Scanned onto an empty log, because only the segment's own groups matter here.
    let own = match head {
        Some(head) => Some(scan(path, bytes, head, &mut Rebuilt::default())?),
        None => None,
    };
    let opened = own.as_ref().is_some_and(|own| own.opened);
    let written = own.as_ref().is_some_and(|own| own.change_groups > 0 || own.sealed);
    let longer = own.as_ref().filter(|own| own.opened).is_some_and(|own| own.bytes > own.end);
    // A recycled file has a durable start before it has its name, and old content after the start.
    let is_recycled = opened && head.is_some_and(|head| head.is_recycled);
    if written || (!is_recycled && (longer || bytes.len() > START_MAX_BYTES)) {
        let (offset, why) = before.found.stop.unwrap_or((before.found.end, "the seal is missing"));
        return Err(before.found.corrupt(offset, why));
    }
    match (head.filter(|_| opened), before.found.stop) {
        // The start is durable, so the predecessor was complete. Its seal may have been in
        // progress.
        (Some(head), _) => check_successor_of_unsealed(before, &head).map(|()| true),
        (None, None) if before.found.marked => {
            Err(before.found.corrupt(before.found.end, "an end mark precedes another segment"))
        }
        (None, None) => Ok(true),
        // The file is created only after the last group of the predecessor is durable.
        (None, Some((offset, why))) => Err(before.found.corrupt(offset, why)),
    }
}

fn check_successor_of_unsealed(before: &Loaded, head: &Head) -> Result<(), WalError> {
    let found = &before.found;
    if head.previous_nonce != found.head.nonce || head.previous_bytes != found.end as u64 {
        let (offset, why) = found.stop.unwrap_or((
            found.end,
            "the segment was shortened or replaced: it does not match the next segment's header",
        ));
        return Err(found.corrupt(offset, why));
    }
    if found.stop.is_none() {
        return Ok(());
    }
    if found.bytes - found.end > GROUP_HEADER_BYTES {
        return Err(found.corrupt(found.end, "unexpected data at the end of a sealed segment"));
    }
    match judge(&before.bytes, found.end, &found.expected(), &found.head) {
        TailVerdict::Damaged(why) => Err(found.corrupt(found.end, why)),
        TailVerdict::Torn => Ok(()),
    }
}

/// Checks that `head` continues the complete segment `before`.
fn check_link(before: &Scanned, head: &Head) -> Result<(), WalError> {
    if let Some((offset, why)) = before.stop {
        return Err(before.corrupt(offset, why));
    }
    if !before.sealed {
        return Err(before.corrupt(before.end, "the segment's end is missing"));
    }
    let linked = head.previous_nonce == before.head.nonce
        && head.previous_bytes == before.end as u64
        && head.first_group == before.next_group;
    if !linked {
        let why =
            "the segment was shortened or replaced: it does not match the next segment's header";
        return Err(before.corrupt(before.end, why));
    }
    Ok(())
}

/// Judges the end of the newest segment that counts.
fn check_end(dir: &Path, last: &Loaded, unfinished: Option<&Path>) -> Result<(), WalError> {
    let found = &last.found;
    if found.sealed {
        let file = segment::path(dir, found.head.number.saturating_add(1));
        let why = format!("{} is sealed, so another segment must follow it", found.path.display());
        return Err(WalError::MissingSegment { file, why });
    }
    // An end mark may have come back in place of the group that overwrote it.
    if (found.stop.is_some() || found.marked)
        && unfinished.is_none()
        && let TailVerdict::Damaged(why) =
            judge(&last.bytes, found.end, &found.expected(), &found.head)
    {
        return Err(found.corrupt(found.end, why));
    }
    Ok(())
}

/// Checks that no segment is missing at the start of the log, and that the last purge lets the
/// writer remove none that is needed.
fn check_oldest(dir: &Path, rebuilt: &Rebuilt) -> Result<(), WalError> {
    let needed = rebuilt.carried.purge.map_or(1, |purge| purge.oldest_segment);
    let oldest = rebuilt.index.segments.front().map_or(0, |segment| segment.number);
    if oldest > needed {
        let why = format!("the log needs this file, but begins with segment {oldest}");
        return Err(WalError::MissingSegment { file: segment::path(dir, needed), why });
    }
    let used = rebuilt.index.oldest_needed();
    if rebuilt.carried.purge.is_some() && needed > used {
        let why =
            format!("the log needs this file, but a purge drops all segments before {needed}");
        return Err(WalError::Corrupt { file: segment::path(dir, used), offset: 0, why });
    }
    Ok(())
}

fn io(operation: &'static str, path: &Path, source: std::io::Error) -> WalError {
    WalError::Io { operation, path: path.to_owned(), source }
}
