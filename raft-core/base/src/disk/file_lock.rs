//! Locks on files.

use std::fs::{File, TryLockError};
use std::io;
use std::ops::Deref;

/// Exclusive lock on an open file, against all other owners in this process and in others. Released
/// when dropped.
#[derive(Debug)]
pub struct FileLock(File);

impl FileLock {
    /// Locks a file. Returns `None` if another owner has locked it.
    pub fn new(file: File) -> io::Result<Option<FileLock>> {
        Self::take(file, File::try_lock)
    }

    /// Works like [`FileLock::new`], but admits other shared locks.
    pub(crate) fn shared(file: File) -> io::Result<Option<FileLock>> {
        Self::take(file, File::try_lock_shared)
    }

    fn take(file: File, lock: fn(&File) -> Result<(), TryLockError>) -> io::Result<Option<Self>> {
        match lock(&file) {
            Ok(()) => Ok(Some(FileLock(file))),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

impl Deref for FileLock {
    type Target = File;

    fn deref(&self) -> &File {
        &self.0
    }
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // A child process that another thread has just started shares the open file until it runs
        // its program. The lock would last until then if it were only closed here.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_ends_with_its_owner_even_if_a_child_process_shares_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("lock");
        let lock = || FileLock::new(File::create(&path).unwrap()).unwrap();
        let first = lock().unwrap();
        assert!(lock().is_none());
        // A child shares the open file in the same way.
        let shared = first.try_clone().unwrap();
        drop(first);
        assert!(lock().is_some());
        drop(shared);
    }
}
