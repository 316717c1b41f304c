//! Distinguishes a torn tail from damage.
//!
//! A group is started only after the previous one is durable. So only the last group can be torn,
//! and any data after a bad group proves that the group was durable and has been damaged since. A
//! torn write leaves a file that is too short, or sectors that were never written and read as
//! zeros, or an end that reads as zeros. It cannot change a byte into another value.
//!
//! Zeros at the end of the file prove nothing: they were written ahead for later groups, or a write
//! did not reach the disk. So the last byte that is not zero marks the end.
//!
//! Some damage looks the same as a crash before the acknowledgement, and is treated as one: damage
//! in the last group if that group has zeros of its own where a sector (or the group's part of one)
//! or its end could be missing; everything from a group's header to the end of the file turned to
//! zeros; a file cut short inside its last group or after an earlier one.
//!
//! In a recycled file, a sector that was not written holds anything. There, only a later header
//! proves that a group was durable, so the writer puts an end mark after each group once it is
//! synced. Damage looks like a crash if that mark is missing too: after a kill just before it was
//! written, or a power loss before the system has written it back.

use crate::log::wal::group::{GROUP_HEADER_BYTES, GroupHeader};
use crate::log::wal::segment::Head;

/// Unit that a disk writes or loses as a whole, in bytes. Larger units are multiples of it.
const SECTOR_BYTES: usize = 512;

/// Verdict about a bad group at the end of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TailVerdict {
    /// The last write did not finish; nothing in it was acknowledged.
    Torn,
    /// Durable bytes have changed.
    Damaged(&'static str),
}

/// Judges the bytes from `offset` on, where the group `expected` should start but no valid group
/// does. `bytes` is the whole segment.
pub(crate) fn judge(
    bytes: &[u8],
    offset: usize,
    expected: &GroupHeader,
    head: &Head,
) -> TailVerdict {
    let nonce = head.nonce;
    if head.is_recycled {
        return match has_later_group(bytes, offset, expected, nonce) {
            true => TailVerdict::Damaged("a group is unreadable, and a later header exists"),
            false => TailVerdict::Torn,
        };
    }
    if let Some(header) = header_at(bytes, offset, expected, nonce) {
        return judge_body(bytes, offset, header.total_bytes());
    }
    if written_bytes(bytes) < offset + GROUP_HEADER_BYTES {
        return TailVerdict::Torn;
    }
    if has_later_group(bytes, offset, expected, nonce) {
        return TailVerdict::Damaged("a group header is unreadable, and a later group exists");
    }
    if has_unwritten_part(bytes, offset, offset + GROUP_HEADER_BYTES) {
        return TailVerdict::Torn;
    }
    TailVerdict::Damaged("a group header is corrupt, and a torn write cannot explain it")
}

/// Returns the header at `offset` if it is valid, and that of the group `expected`.
pub(crate) fn header_at(
    bytes: &[u8],
    offset: usize,
    expected: &GroupHeader,
    nonce: u64,
) -> Option<GroupHeader> {
    let header = GroupHeader::decode(bytes.get(offset..)?, nonce)?;
    is_expected(&header, expected).then_some(header)
}

/// Judges a group with a valid header and invalid records.
fn judge_body(bytes: &[u8], offset: usize, total_bytes: u64) -> TailVerdict {
    let end = (offset as u64).saturating_add(total_bytes);
    let written = written_bytes(bytes);
    match (written as u64).cmp(&end) {
        std::cmp::Ordering::Less => TailVerdict::Torn,
        std::cmp::Ordering::Greater => {
            TailVerdict::Damaged("a group's records are unreadable, and a later write exists")
        }
        std::cmp::Ordering::Equal if has_unwritten_part(bytes, offset, written) => {
            TailVerdict::Torn
        }
        std::cmp::Ordering::Equal => TailVerdict::Damaged(
            "a group's records are corrupt, and a torn write cannot explain it",
        ),
    }
}

/// Returns whether a header of a later group of this segment exists after `offset`. A header
/// contains its own offset and depends on the nonce, so a payload cannot pass for one.
fn has_later_group(bytes: &[u8], offset: usize, expected: &GroupHeader, nonce: u64) -> bool {
    let starts = offset.saturating_add(1)..bytes.len().saturating_sub(GROUP_HEADER_BYTES - 1);
    starts.into_iter().any(|at| {
        bytes.get(at..).and_then(|rest| GroupHeader::decode(rest, nonce)).is_some_and(|header| {
            header.segment == expected.segment
                && header.offset == at as u64
                && header.number > expected.number
        })
    })
}

/// Returns the length of `bytes` without the zeros at the end.
pub(crate) fn written_bytes(bytes: &[u8]) -> usize {
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// Returns whether the part of `from..to` in some sector is all zeros.
pub(crate) fn has_unwritten_part(bytes: &[u8], from: usize, to: usize) -> bool {
    let to = to.min(bytes.len());
    let mut at = from;
    while at < to {
        let next = to.min((at / SECTOR_BYTES + 1) * SECTOR_BYTES);
        if bytes.get(at..next).is_some_and(|part| part.iter().all(|byte| *byte == 0)) {
            return true;
        }
        at = next;
    }
    false
}

/// Returns whether `header` has the number, segment and offset of `expected`.
pub(crate) fn is_expected(header: &GroupHeader, expected: &GroupHeader) -> bool {
    header.number == expected.number
        && header.segment == expected.segment
        && header.offset == expected.offset
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::wal::group::GroupKind;

    const NONCE: u64 = 9;

    const HEAD: Head = Head {
        number: 1,
        nonce: NONCE,
        previous_nonce: 0,
        previous_bytes: 0,
        first_group: 1,
        last_index: None,
        is_recycled: false,
    };

    fn header(number: u64, offset: usize, body: usize) -> GroupHeader {
        HEAD.group(GroupKind::Changes, (number, offset as u64), (&vec![0; body], 1))
    }

    /// 600 bytes of earlier groups, then group 5 with a body of 1,000 bytes that is no record.
    fn bad_group() -> Vec<u8> {
        let mut bytes = vec![0xee; 600];
        bytes.extend(header(5, 600, 1000).encode(NONCE));
        bytes.resize(1648, 0xdd);
        bytes
    }

    fn verdict(bytes: &[u8]) -> TailVerdict {
        judge(bytes, 600, &header(5, 600, 0), &HEAD)
    }

    fn is_damage(bytes: &[u8]) -> bool {
        matches!(verdict(bytes), TailVerdict::Damaged(_))
    }

    #[test]
    fn a_short_group_is_torn_at_any_length() {
        let bytes = bad_group();
        for length in 600..bytes.len() {
            assert_eq!(verdict(&bytes[..length]), TailVerdict::Torn, "cut to {length}");
        }
    }

    #[test]
    fn a_full_group_without_a_missing_sector_is_damaged() {
        assert!(is_damage(&bad_group()));
        let mut holed = bad_group();
        holed[1024..1536].fill(0);
        assert_eq!(verdict(&holed), TailVerdict::Torn);
        holed[1100] = 1;
        assert!(is_damage(&holed), "a sector that was written in part is no torn sector");
    }

    #[test]
    fn a_group_zeroed_from_any_byte_to_the_end_is_torn() {
        for from in 600..bad_group().len() {
            let mut bytes = bad_group();
            bytes[from..].fill(0);
            assert_eq!(verdict(&bytes), TailVerdict::Torn, "zeroed from {from}");
        }
    }

    #[test]
    fn anything_behind_a_bad_group_proves_damage() {
        let mut bytes = bad_group();
        bytes[1024..1536].fill(0);
        bytes.push(0);
        assert_eq!(verdict(&bytes), TailVerdict::Torn, "zeros may be written ahead");
        bytes.push(1);
        assert!(is_damage(&bytes));
    }

    #[test]
    fn zeros_written_ahead_change_no_verdict() {
        let ahead = |bytes: &[u8]| [bytes, &[0; 3000]].concat();
        let good = bad_group();
        assert!(is_damage(&ahead(&good)));
        for at in 600..648 {
            let mut bytes = good.clone();
            bytes[at] ^= 1;
            assert!(is_damage(&ahead(&bytes)), "a header damaged at {at}");
        }
        let mut holed = good.clone();
        holed[1024..1536].fill(0);
        assert_eq!(verdict(&ahead(&holed)), TailVerdict::Torn);
        for length in 600..good.len() {
            assert_eq!(verdict(&ahead(&good[..length])), TailVerdict::Torn, "zeroed from {length}");
        }
    }

    #[test]
    fn a_later_header_proves_damage_of_an_unreadable_one() {
        let mut bytes = bad_group();
        bytes[600..648].fill(0);
        assert_eq!(verdict(&bytes), TailVerdict::Torn);
        let at = bytes.len();
        bytes.extend(header(6, at, 10).encode(NONCE));
        assert!(is_damage(&bytes));
        let mut copied = bad_group();
        copied[600..648].fill(0);
        copied.extend(header(6, 3, 10).encode(NONCE));
        assert_eq!(verdict(&copied), TailVerdict::Torn, "a header out of place proves nothing");
    }
}
