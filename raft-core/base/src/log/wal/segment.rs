//! A segment file: its name, its head, and its creation.
//!
//! The head is the fixed part below. The opening group (`group.rs`) follows directly; its records
//! repeat the vote, the committed pointer and the purge point. Both are one write.
//!
//! ```text
//!  0  8 B  magic "TGWALSEG"
//!  8  u32  format version: 1 in a new file, 2 in a recycled one
//! 12  u32  length of this fixed part, 76
//! 16  u64  number of the segment, from 1
//! 24  u64  nonce of the segment
//! 32  u64  nonce of the segment before, 0 for the first
//! 40  u64  length of the segment before, without its seal, 0 for the first
//! 48  u64  number of the opening group
//! 56  u64  index of the last entry before this segment, all bits set when there is none
//! 64  8 B  zero
//! 72  u32  CRC32C of bytes 0 to 72
//! ```

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use crate::disk::{Disk, DiskFile};
use crate::log::log_store::{LogPosition, POINTER_MAX_BYTES};
use crate::log::wal::group::{GROUP_HEADER_BYTES, GroupHeader, GroupKind, body_check};
use crate::log::wal::little_endian::{u32_at, u64_at};
use crate::log::wal::record::{Frame, Kind, RECORD_HEADER_BYTES};

/// Length of the fixed part, in bytes.
pub(crate) const HEAD_BYTES: usize = 76;

/// Maximum length of head and opening group, in bytes: two pointers of 4 KiB, a purge point,
/// headers.
pub(crate) const START_MAX_BYTES: usize = HEAD_BYTES
    + GROUP_HEADER_BYTES
    + 3 * RECORD_HEADER_BYTES
    + 2 * POINTER_MAX_BYTES
    + size_of::<u64>();

/// Format version of a segment in a new file.
const NEW_VERSION: u32 = 1;

/// Format version of a segment in a file that another segment has used before.
const RECYCLED_VERSION: u32 = 2;

const MAGIC: &[u8; 8] = b"TGWALSEG";
const SUFFIX: &str = ".wal";

/// Path of segment `number` in `dir`.
pub(crate) fn path(dir: &Path, number: u64) -> PathBuf {
    dir.join(format!("{number:016x}{SUFFIX}"))
}

/// Returns the segment number in a file name, or `None` if the file is not a segment.
pub(crate) fn number_of(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(SUFFIX)?;
    let number = u64::from_str_radix(digits, 16).ok()?;
    (format!("{number:016x}") == digits).then_some(number)
}

/// The fixed part of a segment's head.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Head {
    pub(crate) number: u64,
    pub(crate) nonce: u64,
    pub(crate) previous_nonce: u64,
    pub(crate) previous_bytes: u64,
    pub(crate) first_group: u64,
    /// Last entry before this segment. Only for people and tools that look at a single file.
    pub(crate) last_index: Option<u64>,
    /// Whether the content of an earlier segment may follow that of this one.
    pub(crate) is_recycled: bool,
}

/// Reason why bytes are not a valid head.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BadHead {
    /// Torn or damaged.
    Unreadable,
    /// Intact, but of another format version.
    Version(u32),
}

impl Head {
    /// Encodes the head.
    pub(crate) fn encode(&self) -> [u8; HEAD_BYTES] {
        let mut bytes = [0_u8; HEAD_BYTES];
        bytes[0..8].copy_from_slice(MAGIC);
        let version = if self.is_recycled { RECYCLED_VERSION } else { NEW_VERSION };
        bytes[8..12].copy_from_slice(&version.to_le_bytes());
        bytes[12..16].copy_from_slice(&(HEAD_BYTES as u32).to_le_bytes());
        bytes[16..24].copy_from_slice(&self.number.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.nonce.to_le_bytes());
        bytes[32..40].copy_from_slice(&self.previous_nonce.to_le_bytes());
        bytes[40..48].copy_from_slice(&self.previous_bytes.to_le_bytes());
        bytes[48..56].copy_from_slice(&self.first_group.to_le_bytes());
        bytes[56..64].copy_from_slice(&self.last_index.unwrap_or(u64::MAX).to_le_bytes());
        let check = crc32c::crc32c(&bytes[..72]);
        bytes[72..76].copy_from_slice(&check.to_le_bytes());
        bytes
    }

    /// Decodes the head at the start of `bytes`.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Head, BadHead> {
        let number_at = |at| u64_at(bytes, at).ok_or(BadHead::Unreadable);
        let covered = bytes.get(..72).ok_or(BadHead::Unreadable)?;
        if !covered.starts_with(MAGIC) || u32_at(bytes, 72) != Some(crc32c::crc32c(covered)) {
            return Err(BadHead::Unreadable);
        }
        let is_recycled = match u32_at(bytes, 8).ok_or(BadHead::Unreadable)? {
            NEW_VERSION => false,
            RECYCLED_VERSION => true,
            version => return Err(BadHead::Version(version)),
        };
        Ok(Head {
            number: number_at(16)?,
            nonce: number_at(24)?,
            previous_nonce: number_at(32)?,
            previous_bytes: number_at(40)?,
            first_group: number_at(48)?,
            last_index: Some(number_at(56)?).filter(|index| *index != u64::MAX),
            is_recycled,
        })
    }

    /// Returns the header of a group at `offset` of this segment. `body` has `records` records.
    pub(crate) fn group(
        &self,
        kind: GroupKind,
        (number, offset): (u64, u64),
        (body, records): (&[u8], u32),
    ) -> GroupHeader {
        let body_bytes = u32::try_from(body.len()).expect("the limits keep a group below 4 GiB");
        let body_check = body_check(body, self.is_recycled);
        GroupHeader { kind, number, segment: self.number, offset, body_bytes, records, body_check }
    }
}

/// A purge point and the oldest segment needed after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Purge {
    pub(crate) upto: LogPosition,
    pub(crate) oldest_segment: u64,
}

impl Purge {
    /// Appends the purge to `buffer` as a record.
    pub(crate) fn encode(&self, buffer: &mut Vec<u8>) {
        let LogPosition { index, term } = self.upto;
        let payload = &self.oldest_segment.to_le_bytes();
        Frame { kind: Kind::Purge, term, index, payload }.encode(buffer);
    }

    /// Decodes a purge record; `None` if the payload is not a segment number.
    pub(crate) fn decode(frame: &Frame<'_>) -> Option<Purge> {
        let oldest_segment = u64::from_le_bytes(frame.payload.try_into().ok()?);
        let upto = LogPosition { index: frame.index, term: frame.term };
        Some(Purge { upto, oldest_segment })
    }
}

/// State that every new segment repeats, so that older segments can be removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Carried {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<Bytes>,
    pub(crate) purge: Option<Purge>,
}

/// The segment that is being appended to.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) head: Head,
    pub(crate) file: Arc<dyn DiskFile>,
    /// Length of the content, in bytes; the next group starts here.
    pub(crate) bytes: u64,
    /// Length of the file, in bytes. Between `bytes` and this offset are zeros that were written
    /// ahead, or an end mark and the old content of a recycled file.
    pub(crate) file_bytes: u64,
}

impl Segment {
    /// Writes a group without records after the content, and does not sync it. Returns its end.
    pub(crate) fn write_empty(&mut self, kind: GroupKind, number: u64) -> io::Result<u64> {
        let header = self.head.group(kind, (number, self.bytes), (&[], 0));
        self.file.write_at(&header.encode(self.head.nonce), self.bytes)?;
        let end = self.bytes + header.total_bytes();
        self.file_bytes = self.file_bytes.max(end);
        Ok(end)
    }

    /// Cuts the file to `bytes`, durably.
    pub(crate) fn cut(&mut self, bytes: u64) -> io::Result<()> {
        self.file.cut(bytes)?;
        self.file_bytes = bytes;
        Ok(())
    }

    /// Cuts off all that follows the content, durably; returns `false` if there was nothing.
    pub(crate) fn trim(&mut self) -> io::Result<bool> {
        if self.file_bytes == self.bytes {
            return Ok(false);
        }
        self.cut(self.bytes).map(|()| true)
    }
}

/// Encodes the start of a segment: head and opening group.
pub(crate) fn encode_start(head: &Head, carried: &Carried) -> Vec<u8> {
    let mut bytes = head.encode().to_vec();
    bytes.resize(HEAD_BYTES + GROUP_HEADER_BYTES, 0);
    let mut records = 0;
    let pointers = [(Kind::Vote, &carried.vote), (Kind::Committed, &carried.committed)];
    for (kind, pointer) in pointers {
        if let Some(payload) = pointer {
            Frame { kind, term: 0, index: 0, payload }.encode(&mut bytes);
            records += 1;
        }
    }
    if let Some(purge) = &carried.purge {
        purge.encode(&mut bytes);
        records += 1;
    }
    let body = (&bytes[HEAD_BYTES + GROUP_HEADER_BYTES..], records);
    let opening = head.group(GroupKind::Opening, (head.first_group, HEAD_BYTES as u64), body);
    bytes[HEAD_BYTES..HEAD_BYTES + GROUP_HEADER_BYTES].copy_from_slice(&opening.encode(head.nonce));
    bytes
}

/// Creates a segment durably, in the file `spare` if there is one: syncs its start, then its name.
pub(crate) fn create(
    disk: &dyn Disk,
    dir: &Path,
    (head, carried): (Head, &Carried),
    spare: Option<&Path>,
) -> io::Result<Segment> {
    assert_eq!(head.is_recycled, spare.is_some(), "the head says whether the file is recycled");
    let (start, path) = (encode_start(&head, carried), path(dir, head.number));
    let file = spare.map_or_else(|| disk.create(&path), |spare| disk.open_writable(spare))?;
    file.write_at(&start, 0)?;
    file.sync_data()?;
    let bytes = start.len() as u64;
    let file_bytes = match spare {
        Some(spare) => disk.rename(spare, &path).and_then(|()| file.length())?,
        None => bytes,
    };
    disk.sync_dir(dir)?;
    Ok(Segment { head, file, bytes, file_bytes })
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: Head = Head {
        number: 3,
        nonce: 11,
        previous_nonce: 12,
        previous_bytes: 13,
        first_group: 14,
        last_index: Some(15),
        is_recycled: false,
    };

    #[test]
    fn a_head_comes_back_and_any_flipped_bit_is_noticed() {
        let good = HEAD.encode();
        assert_eq!(Head::decode(&good), Ok(HEAD));
        for at in 0..good.len() {
            for bit in 0..8 {
                let mut bad = good;
                bad[at] ^= 1 << bit;
                assert_eq!(Head::decode(&bad), Err(BadHead::Unreadable), "bit {bit} of {at}");
            }
            assert_eq!(Head::decode(&good[..at]), Err(BadHead::Unreadable), "cut to {at}");
        }
    }

    #[test]
    fn the_bytes_of_the_format_are_fixed() {
        assert_eq!(
            hex::encode(HEAD.encode()),
            "544757414c534547010000004c00000003000000000000000b000000000000000c00000000000000\
             0d000000000000000e000000000000000f000000000000000000000000000000078cf091"
        );
    }

    #[test]
    fn a_later_format_is_told_from_damage() {
        let mut bytes = HEAD.encode();
        bytes[8] = 3;
        let check = crc32c::crc32c(&bytes[..72]);
        bytes[72..].copy_from_slice(&check.to_le_bytes());
        assert_eq!(Head::decode(&bytes), Err(BadHead::Version(3)));
    }

    #[test]
    fn only_canonical_names_are_segments() {
        assert_eq!(number_of("000000000000001f.wal"), Some(31));
        assert_eq!(path(Path::new("d"), 31), Path::new("d/000000000000001f.wal"));
        for other in ["1f.wal", "000000000000001F.wal", "wal.lock", "+00000000000001f.wal", ""] {
            assert_eq!(number_of(other), None, "{other}");
        }
    }
}
