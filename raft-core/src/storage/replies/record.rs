//! The format of a file of replies: a sequence of records, whose numbers are big-endian.
//!
//! | bytes | content |
//! |---|---|
//! | 4 | CRC-32C of the rest of the record, which starts from the salt of the store |
//! | 8, 8 | term and index of the command |
//! | 4 | length of the reply, or `u32::MAX` if the command was skipped |
//! | that length | the reply |
//!
//! From 0.1.3 on, the first record is the file's [`Author`]. It has the position `T0-I0`, which no
//! command has, so earlier releases never look at it.

use bytes::{Buf as _, BufMut as _, Bytes};
use raft_core_wire::position::Position;

const CHECKSUM_BYTES: usize = 4;
const HEAD_BYTES: usize = 24;
const SKIPPED: u32 = u32::MAX;

/// What became of a committed command.
#[derive(Clone, Debug)]
pub(crate) struct ReplyRecord {
    pub(crate) position: Position,
    /// `None` if the command was skipped.
    pub(crate) reply: Option<Bytes>,
}

/// Who has given the replies of a file. Its fields are stored in this order, with 4 bytes each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Author {
    /// Identifies the executable and its state machine; 0 if they are unknown.
    pub(crate) build: u32,
    /// Only in a restored file: the checksum of the incarnation with which its salt was made.
    pub(crate) origin: Option<u32>,
}

impl Author {
    /// Largest size of its record.
    pub(super) const BYTES: u64 = HEAD_BYTES as u64 + 8;

    pub(super) fn encode(self, salt: u32, to: &mut Vec<u8>) {
        let fields = std::iter::once(self.build).chain(self.origin);
        let reply = Some(fields.flat_map(u32::to_be_bytes).collect());
        ReplyRecord { position: Position::default(), reply }.encode(salt, to);
    }

    /// Reads the first record of a file.
    pub(super) fn of(first: &ReplyRecord) -> Option<Author> {
        if first.position != Position::default() {
            return None;
        }
        let mut fields = first.reply.as_deref()?;
        Some(Author { build: fields.try_get_u32().ok()?, origin: fields.try_get_u32().ok() })
    }
}

impl ReplyRecord {
    pub(super) fn encoded_len(&self) -> usize {
        HEAD_BYTES + self.reply.as_ref().map_or(0, Bytes::len)
    }

    /// Appends the record, whose reply must be shorter than 4 GiB.
    pub(super) fn encode(&self, salt: u32, to: &mut Vec<u8>) {
        let start = to.len();
        to.put_u32(0);
        to.put_u64(self.position.term);
        to.put_u64(self.position.index);
        to.put_u32(self.reply.as_ref().map_or(SKIPPED, |reply| reply.len() as u32));
        to.put_slice(self.reply.as_deref().unwrap_or_default());
        let (checksum, rest) = to[start..].split_at_mut(CHECKSUM_BYTES);
        checksum.copy_from_slice(&crc32c::crc32c_append(salt, rest).to_be_bytes());
    }

    /// Takes the first record from `file`, unless it is incomplete or damaged.
    pub(super) fn take(salt: u32, file: &mut Bytes) -> Option<ReplyRecord> {
        let mut head = file.get(..HEAD_BYTES)?;
        let checksum = head.get_u32();
        let position = Position { term: head.get_u64(), index: head.get_u64() };
        let length = Some(head.get_u32()).filter(|length| *length != SKIPPED);
        let end = HEAD_BYTES.checked_add(length.unwrap_or(0) as usize)?;
        if crc32c::crc32c_append(salt, file.get(CHECKSUM_BYTES..end)?) != checksum {
            return None;
        }
        let record = file.split_to(end);
        Some(ReplyRecord { position, reply: length.map(|_| record.slice(HEAD_BYTES..)) })
    }
}
