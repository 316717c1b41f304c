//! Snapshots, disk space and backups. Votes and entries are encoded by `consensus/adapter/log.rs`
//! and written by `base/src/log/`; the identity files are in `identity.rs`.
//!
//! - `log_opener.rs` opens the log, which is in `raft-core-base`, as is the disk below it.
//!   `consensus/adapter/log.rs` uses it.
//! - `snapshot.rs`: snapshot files: written, received, offered to other members; `chunk.rs` sets
//!   the size of the chunks in which they are sent.
//! - `disk_space.rs`, `reserve.rs`, `disk_speed.rs`: full and slow disks.
//! - `log_room.rs`: the free space that other files leave to the log.
//! - `replies.rs`: the replies of a typed state machine, for subscribers.
//! - `offline.rs`: files of a stopped node, and backup files.
//! - `live_backup.rs`: the backup of a running node.
//!
//! May use `config`, `error`, `identity`, `runtime`, `types`.

pub(crate) mod disk_space;
pub(crate) mod disk_speed;
pub mod live_backup;
pub(crate) mod log_opener;
pub(crate) mod log_room;
pub mod offline;
pub(crate) mod replies;
pub(crate) mod reserve;
pub(crate) mod snapshot;

#[cfg(test)]
mod tests;
