//! Abstraction of the disk: the few operations that a node needs, each of which can fail.
//!
//! The contract is that of POSIX as ext4 and XFS implement it, and no stronger:
//!
//! - A write is durable only after [`DiskFile::sync_data`] has returned. Until then any subset of
//!   its sectors, in any order, may survive a power loss.
//! - A created, removed or changed name is durable only after [`Disk::sync_dir`]. A rename is
//!   atomic: after a power loss either the old name or the new one exists.
//! - After a failed sync the data may be lost although a later sync succeeds, so a caller never
//!   retries one (ATC'20, "Can Applications Recover from fsync Failures?").

use std::any::Any;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

/// Guard of a file lock, which is released on drop.
pub struct DiskLock {
    _guard: Box<dyn Any + Send + Sync>,
}

impl DiskLock {
    /// Wraps the value that holds the lock until it is dropped.
    #[must_use]
    pub fn new(guard: impl Any + Send + Sync) -> DiskLock {
        DiskLock { _guard: Box::new(guard) }
    }
}

impl fmt::Debug for DiskLock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DiskLock").finish_non_exhaustive()
    }
}

/// A file found in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskEntry {
    /// File name without the directory.
    pub name: String,
    /// Length in bytes.
    pub bytes: u64,
}

/// Space of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// Number of bytes available to this process.
    pub free_bytes: u64,
    /// Total size in bytes.
    pub total_bytes: u64,
}

/// A disk with directories and files. Methods block.
pub trait Disk: fmt::Debug + Send + Sync + 'static {
    /// Creates `dir` and its missing parents, durably and accessible to their owner only.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;
    /// Restricts a directory or file that only this program uses to its owner. A failure is only a
    /// warning: a volume may belong to another user, or support no permissions at all.
    fn restrict_dir(&self, _dir: &Path) {}
    /// Returns whether users other than the owner may access a directory.
    fn is_open_to_others(&self, _dir: &Path) -> bool {
        false
    }
    /// Returns whether `dir` is a directory.
    fn is_dir(&self, dir: &Path) -> bool;
    /// Lists the files in `dir` whose names are valid UTF-8, in no particular order.
    fn list(&self, dir: &Path) -> io::Result<Vec<DiskEntry>>;
    /// Creates an empty file; fails if it exists.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// Works like [`Disk::create`], with the owner, group and permissions of `model` if it exists.
    /// Logs a warning for each that this process cannot give.
    fn create_like(&self, path: &Path, _model: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.create(path)
    }
    /// Returns the name to which a symbolic link leads, and any other name as it is. Fails for
    /// another user's link to a file that is not that user's.
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        Ok(path.to_owned())
    }
    /// Opens a file for reading.
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// Opens a file for reading and writing.
    fn open_writable(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>>;
    /// Removes a file; open handles to it stay readable.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Renames a file, atomically. An existing file at `to` is replaced.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Makes the created and removed names in `dir` durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// Takes an exclusive lock on `path`, which is created if missing. `None` if another owner
    /// holds it.
    fn lock(&self, path: &Path) -> io::Result<Option<DiskLock>>;
    /// Returns the space of the file system that holds `dir`. Fails if it cannot be determined.
    fn space(&self, _dir: &Path) -> io::Result<Space> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Returns an unpredictable number that distinguishes the bytes of one file from another's.
    fn nonce(&self) -> u64;
}

/// An open file. All offsets are explicit: there is no shared cursor.
pub trait DiskFile: fmt::Debug + Send + Sync + 'static {
    /// Reads up to `buffer.len()` bytes at `offset`; 0 at the end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all of `bytes` at `offset`, growing the file if needed.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Makes all written bytes and the length durable (`fdatasync`).
    fn sync_data(&self) -> io::Result<()>;
    /// Shortens the file to `bytes`; the new length is durable when the call returns.
    fn cut(&self, bytes: u64) -> io::Result<()>;
    /// Length in bytes.
    fn length(&self) -> io::Result<u64>;

    /// Returns all bytes of a file that nobody changes any more, if possible without a copy.
    fn contents(&self) -> io::Result<Contents> {
        copy_of(self)
    }
}

/// The bytes of a file.
pub type Contents = Box<dyn std::ops::Deref<Target = [u8]>>;

pub(super) fn copy_of(file: &(impl DiskFile + ?Sized)) -> io::Result<Contents> {
    let mut bytes = vec![0; usize::try_from(file.length()?).map_err(io::Error::other)?];
    let read = read_full(file, &mut bytes, 0)?;
    bytes.truncate(read);
    Ok(Box::new(bytes))
}

/// Reads at `offset` until `buffer` is full or the file ends; returns the number of bytes read.
pub fn read_full(
    file: &(impl DiskFile + ?Sized),
    buffer: &mut [u8],
    offset: u64,
) -> io::Result<usize> {
    let mut filled = 0;
    while let Some(rest) = buffer.get_mut(filled..).filter(|rest| !rest.is_empty()) {
        match file.read_at(rest, offset + filled as u64) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}
