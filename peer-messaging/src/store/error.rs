//! Errors and health states of the message store.

use std::error::Error;
use std::sync::Arc;

use crate::crypto::cipher::CipherError;

/// Damage of a store that has lost its write-ahead log.
pub(crate) const LOST_LOG: &str = "its log (the .wal file) is missing. To keep the store, \
    put that file back, or create it empty and lose the newest changes";

/// Reason why the store did not open or an operation failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// Another process, or another messenger in this process, has the store open.
    #[error("the message store is in use by another program: end that program first")]
    InUse,
    /// The key does not decrypt the store. It belongs to another password or another profile.
    #[error("the message store cannot be decrypted with this key: use the profile that created it")]
    WrongKey,
    /// The store was created by another version of this program.
    #[error(
        "the message store has format {0}, this program reads formats 1 to 3: update Telegraph"
    )]
    Version(u32),
    /// The store belongs to another account, device or cluster.
    #[error(
        "the message store belongs to another account, device or cluster: use the profile that \
         created it"
    )]
    Foreign,
    /// The contents are invalid. The disk or a program damaged them.
    #[error(
        "the message store is damaged: {0}. To replace the store, restore an intact backup into a \
         new profile"
    )]
    Damaged(&'static str),
    /// The disk operation failed, or the structure of the database file is damaged. The data to be
    /// written may or may not be present after a restart.
    #[error(
        "the message store cannot be read or written (check the profile's disk and permissions)"
    )]
    Disk(#[source] Arc<dyn Error + Send + Sync>),
    /// The disk is full, or a quota or limit is reached. No data is lost: the caller keeps its data
    /// and has to retry. The store resumes by itself as soon as there is space.
    #[error(
        "there is no room for the message store to write, which needs at least 16 MiB free (free \
         some disk space and try again)"
    )]
    Full(#[source] Arc<dyn Error + Send + Sync>),
    /// The store was closed.
    #[error("the message store is closed: start the client again")]
    Closed,
    /// The operating system provided no random bytes.
    #[error("the system's random number generator failed: check that getrandom is allowed")]
    Random,
}

/// Health state of a store.
#[derive(Debug, Clone)]
pub enum StoreHealth {
    /// The store can be read and written.
    Healthy,
    /// The store cannot be written now, for the given reason. It retries by itself.
    Waiting(StoreError),
    /// The store cannot be written again by this process. A person has to repair it.
    Failed(StoreError),
}

impl StoreError {
    /// Returns `true` if the store did not open because its write-ahead log is missing.
    pub fn is_log_missing(&self) -> bool {
        matches!(self, Self::Damaged(LOST_LOG))
    }

    /// Returns `true` if the file failed, and not the requested operation.
    pub(crate) fn is_of_file(&self) -> bool {
        matches!(self, Self::Disk(_) | Self::Full(_))
    }

    pub(crate) fn disk(error: impl Error + Send + Sync + 'static) -> Self {
        Self::Disk(Arc::new(error))
    }
}

impl From<CipherError> for StoreError {
    fn from(error: CipherError) -> Self {
        match error {
            // The key was checked when the store was opened, so the value must be damaged.
            CipherError::Unopenable => Self::Damaged("a value cannot be decrypted"),
            CipherError::Random => Self::Random,
        }
    }
}

/// Returns `true` if an operation can succeed once there is more room.
pub fn is_disk_full(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{FileTooLarge, OutOfMemory, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge | OutOfMemory)
}
