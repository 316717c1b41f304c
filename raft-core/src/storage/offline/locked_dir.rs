//! Locates and locks the parts of a directory that an operator names.

use std::path::{Path, PathBuf};

use raft_core_base::disk::{Disk as _, DiskLock, ReadOnlyDisk};
use raft_core_base::log::read_only;

use crate::storage::offline::error::OfflineError;

/// A directory that no node can use while this value exists.
pub(crate) struct LockedDir {
    path: PathBuf,
    _locks: Vec<DiskLock>,
}

impl LockedDir {
    /// Locks the log in a data directory, or the given log directory itself.
    pub(crate) fn log(path: &Path) -> Result<LockedDir, OfflineError> {
        check_directory(path)?;
        let mut locks = Vec::new();
        let mut log = path.to_owned();
        if is_data_dir(path) {
            locks.push(lock_data_dir(path)?);
            log.push("log");
            check_directory(&log)?;
        }
        locks.push(read_only::lock(&ReadOnlyDisk, &log)?);
        Ok(LockedDir { path: log, _locks: locks })
    }

    /// Path of the directory.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

/// Locks a data directory, so that no node can start on it.
pub(crate) fn lock_data_dir(path: &Path) -> Result<DiskLock, OfflineError> {
    let lock = path.join("lock");
    let taken = ReadOnlyDisk.lock(&lock).map_err(|source| OfflineError::io(&lock, source))?;
    taken.ok_or_else(|| OfflineError::InUse { path: path.to_owned() })
}

/// Returns whether `path` is the data directory of a node.
pub(crate) fn is_data_dir(path: &Path) -> bool {
    path.join("identity").exists() || path.join("log").is_dir()
}

/// Fails if `path` is not a directory.
pub(crate) fn check_directory(path: &Path) -> Result<(), OfflineError> {
    match std::fs::metadata(path) {
        Ok(found) if found.is_dir() => Ok(()),
        Ok(_) => Err(OfflineError::refused(path, "is not a directory")),
        Err(source) => Err(OfflineError::io(path, source)),
    }
}
