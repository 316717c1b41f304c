//! Errors of the functions for files that no node has open.

use std::io;
use std::path::{Path, PathBuf};

use raft_core_base::log::WalError;
use thiserror::Error;

use crate::error::{OperatorError, StartError};

/// Error of reading or writing a log, snapshot, backup or data directory.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OfflineError {
    /// Bytes differ from what was written. Replace the file by an intact copy, or the node by a new
    /// one.
    #[error(
        "{}: damaged at byte {offset}: {why}. If this is part of a data directory, do not put back \
         a copy (see Corruption in docs/operating/operations.md). If this is a backup, copy it \
         again from its source, or use a different backup",
        file.display()
    )]
    Damaged {
        /// The damaged or missing file.
        file: PathBuf,
        /// Offset of the damage in the file; 0 if the whole file is meant.
        offset: u64,
        /// Description of the damage.
        why: String,
    },
    /// A running node uses the files.
    #[error("{} is in use by a running node; stop the node first", path.display())]
    InUse {
        /// The directory or its lock.
        path: PathBuf,
    },
    /// The file or directory is not of the expected kind, or the request is invalid.
    #[error("{}: {why}", path.display())]
    Refused {
        /// The file or directory.
        path: PathBuf,
        /// The reason.
        why: String,
    },
    /// A read or write failed.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
}

/// Error of a backup of a running node. No file is left behind.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The snapshot could not be written.
    #[error(transparent)]
    Snapshot(#[from] OperatorError),
    /// The snapshot could not be read, or the backup could not be written.
    #[error(transparent)]
    File(#[from] OfflineError),
}

impl OfflineError {
    /// Creates an [`OfflineError::Io`].
    pub(crate) fn io(path: &Path, source: io::Error) -> OfflineError {
        OfflineError::Io { path: path.to_owned(), source }
    }

    /// Creates an [`OfflineError::Refused`].
    pub(crate) fn refused(path: &Path, why: impl Into<String>) -> OfflineError {
        OfflineError::Refused { path: path.to_owned(), why: why.into() }
    }

    /// Creates an [`OfflineError::Damaged`].
    pub(crate) fn damaged(file: &Path, offset: u64, why: impl Into<String>) -> OfflineError {
        OfflineError::Damaged { file: file.to_owned(), offset, why: why.into() }
    }

    /// Converts the error of reading `file`: damage from `offset` on, or an error of the operating
    /// system.
    pub(crate) fn of_read(file: &Path, offset: u64, source: io::Error) -> OfflineError {
        match source.kind() {
            io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
                OfflineError::damaged(file, offset, source.to_string())
            }
            _ => OfflineError::io(file, source),
        }
    }
}

impl From<WalError> for OfflineError {
    fn from(error: WalError) -> OfflineError {
        match error {
            WalError::Corrupt { file, offset, why } => OfflineError::Damaged { file, offset, why },
            WalError::MissingSegment { file, why } => {
                OfflineError::Damaged { file, offset: 0, why: format!("missing: {why}") }
            }
            WalError::UnsupportedVersion { file, found } => OfflineError::Refused {
                path: file,
                why: format!(
                    "log format version {found} is not supported; use the release that wrote this \
                     log"
                ),
            },
            WalError::Locked { path } => OfflineError::InUse { path },
            WalError::Io { path, source, .. } => OfflineError::Io { path, source },
            WalError::Config(why) => OfflineError::Refused { path: PathBuf::new(), why },
            other => OfflineError::Refused { path: PathBuf::new(), why: other.to_string() },
        }
    }
}

/// Converts an error of the parts of a node's start that are used here.
pub(crate) fn of_start(path: &Path, error: StartError) -> OfflineError {
    match error {
        StartError::Locked { path } => OfflineError::InUse { path },
        StartError::Io { path, source } => OfflineError::Io { path, source },
        StartError::Damaged(why) => OfflineError::damaged(path, 0, why.to_string()),
        other => OfflineError::refused(path, other.to_string()),
    }
}
