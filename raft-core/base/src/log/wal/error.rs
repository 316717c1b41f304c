//! Errors when opening a write-ahead log.

use std::io;
use std::path::PathBuf;

use thiserror::Error;

/// Error of opening a log. Every variant except [`WalError::Config`] names the file, and nothing
/// that would hide the cause was changed on disk.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum WalError {
    /// Durable bytes have changed. The node must be replaced, or its data directory restored. It
    /// must not vote any more, since it may have lost a vote that it gave.
    #[error(
        "{}: damaged at byte {offset}: {why}. Replace this node, or restore from a backup",
        file.display()
    )]
    Corrupt {
        /// The damaged segment.
        file: PathBuf,
        /// Offset of the damage in the file.
        offset: u64,
        /// Description of the damage.
        why: String,
    },
    /// A segment that must exist is missing. Treat it like [`WalError::Corrupt`].
    #[error(
        "{}: missing: {why}. The log is incomplete: replace this node, or restore from a backup",
        file.display()
    )]
    MissingSegment {
        /// The missing file.
        file: PathBuf,
        /// Evidence that the file should exist.
        why: String,
    },
    /// The segment was written by a program of another format version.
    #[error(
        "{}: log format version {found} is not supported; run the release that wrote it",
        file.display()
    )]
    UnsupportedVersion {
        /// The segment.
        file: PathBuf,
        /// Version in its head.
        found: u32,
    },
    /// Another process, or another part of this process, has the log open.
    #[error("{}: the log is in use by another owner; stop that process first", path.display())]
    Locked {
        /// The lock file.
        path: PathBuf,
    },
    /// A disk operation failed.
    #[error(
        "{}: cannot {operation} (check the disk, its free space and the permissions)",
        path.display()
    )]
    Io {
        /// The operation, as a verb.
        operation: &'static str,
        /// File or directory of the operation.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// A setting is out of bounds.
    #[error("invalid log configuration; correct this setting of the Raft log: {0}")]
    Config(String),
}
