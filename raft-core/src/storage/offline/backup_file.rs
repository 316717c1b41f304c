//! The backup file: a snapshot and the committed entries after it.
//!
//! # The format
//!
//! All numbers are little-endian; checksums are CRC32C (Castagnoli).
//!
//! | offset | bytes | what |
//! |---|---|---|
//! | 0 | 8 | `RAFTBKUP` |
//! | 8 | 4 | version of this format: 1, or 2 for a piece |
//! | 12 | 4 | length of the head, `h` |
//! | 16 | 4 | checksum of bytes 8 to 16 and of the head |
//! | 20 | `h` | the head: an encoded `BackupHead` of `raft.proto` |
//! | 20 + `h` | | frames, the last of which is the end frame; nothing follows |
//!
//! A frame is 12 bytes and a payload:
//!
//! | offset | bytes | what |
//! |---|---|---|
//! | 0 | 4 | checksum of bytes 4 to 12, the frame's offset in the file (8 bytes), the payload |
//! | 4 | 4 | kind: 1 a chunk of the snapshot's body, 2 an entry, 3 the end |
//! | 8 | 4 | length of the payload |
//!
//! The chunks of the body come first; together they have the length and checksum that the head
//! states for the snapshot. The entries follow, each an encoded `Entry`, in order and without a
//! gap. The payload of the end frame is the SHA-256 of everything before it.
//!
//! The frame of an entry may end with an `EntryReply`. It has the whole reply, because a checksum
//! could not tell a changed reply from a reordered map or an evolved type.
//!
//! A *piece* of the archived log has no snapshot, and its head names the entry that it follows. Its
//! version keeps releases before 0.1.3 from taking it for a backup.

mod frame;
pub(crate) mod reader;
pub(crate) mod writer;

#[cfg(test)]
mod tests;
