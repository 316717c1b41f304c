//! Stores snapshots as files (Raft paper §7). A snapshot file is either complete and verified, or
//! does not exist.
//!
//! # The format
//!
//! All numbers are little-endian.
//!
//! | offset | bytes | content |
//! |---|---|---|
//! | 0 | 8 | `RAFTSNAP` |
//! | 8 | 4 | version of this format: 1 |
//! | 12 | 4 | space reserved for the head, `r` |
//! | 16 | 4 | length of the head, `h` ≤ `r` |
//! | 20 | 4 | CRC32C of bytes 8 to 20 and of the head with its padding |
//! | 24 | `h` | head: an encoded `SnapshotMeta` of `raft.proto`, padded with zeros up to `r` |
//! | 24 + `r` | given in the head | open sessions: an encoded `SessionTable`; may be empty |
//! | then | the rest | image of the state machine; the head has the CRC32C of both together |
//!
//! A file gets its final name, `<index>-<term>.snap`, only after it is durable: it is written under
//! another name and synced, then renamed, and the directory is synced. A file that is found to be
//! damaged later is renamed to `.damaged` and never used.

pub(crate) mod chunk;
pub(crate) mod directory;
pub(crate) mod file;
pub(crate) mod forecast;
pub(crate) mod offer;
pub(crate) mod partial;
pub(crate) mod throttled_writer;

#[cfg(test)]
mod tests;
