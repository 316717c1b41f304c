//! Reads one segment from its bytes: checks each group as a whole, then applies it.

use std::path::{Path, PathBuf};

use bytes::Bytes;

use crate::log::log_store::LogPosition;
use crate::log::wal::error::WalError;
use crate::log::wal::group::{GROUP_HEADER_BYTES, GroupHeader, GroupKind, body_check};
use crate::log::wal::index::{LogIndex, Run, SegmentRun};
use crate::log::wal::record::{self, Frame, Kind, RECORD_HEADER_BYTES};
use crate::log::wal::segment::{Carried, HEAD_BYTES, Head, Purge};
use crate::log::wal::tail::is_expected;

/// The log as rebuilt from the groups read so far.
#[derive(Debug, Default)]
pub(crate) struct Rebuilt {
    pub(crate) index: LogIndex,
    pub(crate) carried: Carried,
}

/// Result of scanning a segment.
#[derive(Debug)]
pub(crate) struct Scanned {
    pub(crate) path: PathBuf,
    pub(crate) head: Head,
    /// Length of the file, in bytes.
    pub(crate) bytes: usize,
    /// End of the last valid group, seals excluded.
    pub(crate) end: usize,
    /// Offset of that group; 0 for the opening group, which belongs to the head.
    pub(crate) last_group_start: usize,
    /// Whether the opening group is valid.
    pub(crate) opened: bool,
    /// Number of valid groups between the opening group and the seal.
    pub(crate) change_groups: u64,
    pub(crate) sealed: bool,
    /// Whether an end mark follows the last valid group.
    pub(crate) marked: bool,
    /// Number of the group after the last valid one, seal included.
    pub(crate) next_group: u64,
    /// Offset and reason if reading stopped before the end of the file.
    pub(crate) stop: Option<(usize, &'static str)>,
}

impl Scanned {
    /// Returns the header that the next group must have.
    pub(crate) fn expected(&self) -> GroupHeader {
        self.head.group(GroupKind::Changes, (self.next_group, self.end as u64), (&[], 0))
    }

    /// Returns the error for damage in this segment.
    pub(crate) fn corrupt(&self, offset: usize, why: &str) -> WalError {
        WalError::Corrupt { file: self.path.clone(), offset: offset as u64, why: why.into() }
    }
}

/// Visitor of valid groups: gets the header, and the records with their offsets in the file.
pub(crate) type Visit<'a> = &'a mut dyn FnMut(&GroupHeader, &[(usize, Frame<'_>)]);

/// Scans the segment at `path`, whose valid head is `head`, and applies its groups to `rebuilt`.
///
/// The scan ends at the first group that is not valid. The caller judges the reason.
///
/// # Errors
/// [`WalError::Corrupt`] if a valid group contradicts the log, such as an entry after a gap.
pub(crate) fn scan(
    path: &Path,
    bytes: &[u8],
    head: Head,
    rebuilt: &mut Rebuilt,
) -> Result<Scanned, WalError> {
    scan_with(path, bytes, head, rebuilt, &mut |_, _| {})
}

/// Works like [`scan`], and passes every valid group to `visit`.
pub(crate) fn scan_with(
    path: &Path,
    bytes: &[u8],
    head: Head,
    rebuilt: &mut Rebuilt,
    visit: Visit<'_>,
) -> Result<Scanned, WalError> {
    let run = Run::default();
    let file_bytes = bytes.len() as u64;
    rebuilt.index.segments.push_back(SegmentRun { number: head.number, bytes: file_bytes, run });
    let mut found = Scanned {
        path: path.to_owned(),
        head,
        bytes: bytes.len(),
        end: HEAD_BYTES,
        last_group_start: 0,
        opened: false,
        change_groups: 0,
        sealed: false,
        marked: false,
        next_group: head.first_group,
        stop: None,
    };
    let mut frames = Vec::new();
    let mut at = HEAD_BYTES;
    while at < bytes.len() {
        if found.sealed {
            found.stop = Some((at, "unexpected bytes follow the segment's seal"));
            break;
        }
        frames.clear();
        let header = match read_group(bytes, at, &found, &mut frames) {
            Ok(header) => header,
            Err(why) => {
                found.stop = Some((at, why));
                break;
            }
        };
        visit(&header, &frames);
        check_kind(header.kind, &frames, &rebuilt.carried).map_err(|why| found.corrupt(at, why))?;
        for (offset, frame) in &frames {
            apply(rebuilt, *offset, frame).map_err(|why| found.corrupt(*offset, &why))?;
        }
        let Some(next_group) = header.number.checked_add(1) else {
            return Err(found.corrupt(at, "group numbers are exhausted"));
        };
        let start = at;
        at += GROUP_HEADER_BYTES + header.body_bytes as usize;
        match header.kind {
            GroupKind::EndMark => {
                found.marked = true;
                break;
            }
            GroupKind::Seal => found.sealed = true,
            GroupKind::Opening => (found.opened, found.end) = (true, at),
            GroupKind::Changes => {
                found.change_groups += 1;
                (found.last_group_start, found.end) = (start, at);
            }
        }
        found.next_group = next_group;
    }
    if let Some(segment) = rebuilt.index.segments.back_mut() {
        segment.run.shrink();
    }
    Ok(found)
}

/// Checks that a group holds the records that its kind demands, after a log with `before`.
fn check_kind(
    kind: GroupKind,
    frames: &[(usize, Frame<'_>)],
    before: &Carried,
) -> Result<(), &'static str> {
    let carried = [
        (Kind::Vote, before.vote.is_some()),
        (Kind::Committed, before.committed.is_some()),
        (Kind::Purge, before.purge.is_some()),
    ];
    let is_omitted = |(kind, exists)| exists && frames.iter().all(|(_, it)| it.kind != kind);
    match kind {
        GroupKind::Seal | GroupKind::EndMark if !frames.is_empty() => {
            Err("a seal or an end mark has records, but must be empty")
        }
        GroupKind::Opening if carried.into_iter().any(is_omitted) => {
            Err("an opening group omits the vote, the committed pointer or the purge point")
        }
        _ => Ok(()),
    }
}

/// Checks the group at `at` as a whole and collects its records with their offsets in the file.
fn read_group<'a>(
    bytes: &'a [u8],
    at: usize,
    found: &Scanned,
    frames: &mut Vec<(usize, Frame<'a>)>,
) -> Result<GroupHeader, &'static str> {
    let rest = bytes.get(at..).unwrap_or(&[]);
    let header =
        GroupHeader::decode(rest, found.head.nonce).ok_or("the write group's header is invalid")?;
    let expected = GroupHeader { offset: at as u64, ..found.expected() };
    if !is_expected(&header, &expected) {
        return Err("a write group belongs at another position");
    }
    if (header.kind == GroupKind::Opening) == found.opened {
        return Err("the segment's opening group is missing or repeated");
    }
    let end = usize::try_from(header.total_bytes()).map_err(|_| "a group is too long")?;
    let group = rest.get(..end).ok_or("a group is cut short")?;
    frames.reserve((header.records as usize).min(group.len() / RECORD_HEADER_BYTES));
    let mut inside = GROUP_HEADER_BYTES;
    while let Some(body) = group.get(inside..).filter(|body| !body.is_empty()) {
        let frame = record::decode(body)?;
        let length = frame.bytes();
        frames.push((at + inside, frame));
        inside += length;
    }
    if frames.len() as u64 != u64::from(header.records) {
        return Err("a write group's record count does not match its header");
    }
    let body = group.get(GROUP_HEADER_BYTES..).unwrap_or(&[]);
    if header.body_check != body_check(body, found.head.is_recycled) {
        return Err("a write group's records do not match its header");
    }
    Ok(header)
}

/// Applies one record; the error describes the contradiction.
fn apply(rebuilt: &mut Rebuilt, offset: usize, frame: &Frame<'_>) -> Result<(), String> {
    let Rebuilt { index, carried } = rebuilt;
    match frame.kind {
        Kind::Entry => append(index, offset, frame)?,
        Kind::Vote => carried.vote = Some(Bytes::copy_from_slice(frame.payload)),
        Kind::Committed => carried.committed = Some(Bytes::copy_from_slice(frame.payload)),
        Kind::Truncate => index.truncate_from(frame.index),
        Kind::Purge => {
            let purge = Purge::decode(frame).ok_or("a purge names no segment")?;
            if purge.upto.index == u64::MAX {
                return Err("a purge point is out of range".into());
            }
            if index.purged.is_some_and(|purged| purged.index > purge.upto.index) {
                return Err(format!("the purge point goes back to {}", purge.upto.index));
            }
            index.purge_to(purge.upto);
            carried.purge = Some(purge);
        }
    }
    Ok(())
}

fn append(index: &mut LogIndex, offset: usize, frame: &Frame<'_>) -> Result<(), String> {
    let entry = LogPosition { index: frame.index, term: frame.term };
    let follows = match (index.last_index(), index.purged) {
        (Some(last), _) => last.checked_add(1) == Some(entry.index),
        (None, Some(purged)) => entry.index > purged.index,
        (None, None) => true,
    };
    if !follows || entry.index == u64::MAX {
        return Err(format!("entry {} does not follow {:?}", entry.index, index.last()));
    }
    let offset = u32::try_from(offset).map_err(|_| "a segment is longer than 4 GiB")?;
    index.append(entry);
    if let Some(segment) = index.segments.back_mut() {
        segment.run.push(entry.index, offset);
    }
    Ok(())
}
