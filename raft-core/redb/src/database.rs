//! Opens the redb database, on the real disk or on that of a test.

use std::io;
use std::path::Path;
use std::sync::Arc;

use raft_core_disk::{Disk, DiskFile, RealDisk, read_full};
use redb::{Database, DatabaseError, StorageBackend, StorageError};

/// Opens the database. One that redb cannot use is renamed, and a new one takes its place.
pub(crate) fn open_database(
    test_disk: Option<&dyn Disk>,
    path: &Path,
    cache_bytes: usize,
) -> Result<Database, DatabaseError> {
    let (disk, directory) = (test_disk.unwrap_or(&RealDisk), path.parent().unwrap_or(path));
    disk.create_dir(directory)?;
    let mut builder = Database::builder();
    builder.set_cache_size(cache_bytes).set_check_integrity_on_open(true);
    let open = || {
        // redb would create the file for all to read, as it did in earlier releases.
        match disk.create(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => disk.restrict_dir(path),
            created => created.and_then(|_| disk.sync_dir(directory))?,
        }
        match test_disk {
            Some(disk) => builder.create_with_backend(Backend(disk.open_writable(path)?)),
            None => builder.create(path),
        }
    };
    open().or_else(|error| {
        let garbled = [io::ErrorKind::InvalidData, io::ErrorKind::UnexpectedEof];
        match &error {
            DatabaseError::Storage(StorageError::Io(it)) if garbled.contains(&it.kind()) => {}
            DatabaseError::Storage(StorageError::Corrupted(_))
            | DatabaseError::UpgradeRequired(_) => {}
            _ => return Err(error),
        }
        tracing::error!(
            target: "raft_core_redb::file",
            path = %path.display(), %error,
            "the database file is unreadable; renaming it to *.damaged and rebuilding the tables \
             from the snapshot and the log. Check the disk if this recurs"
        );
        disk.rename(path, &path.with_extension("damaged"))?;
        open()
    })
}

/// A file on the disk of a test.
#[derive(Debug)]
struct Backend(Arc<dyn DiskFile>);

impl StorageBackend for Backend {
    fn len(&self) -> io::Result<u64> {
        self.0.length()
    }

    fn read(&self, offset: u64, to: &mut [u8]) -> io::Result<()> {
        let is_whole = read_full(&*self.0, to, offset)? == to.len();
        is_whole.then_some(()).ok_or(io::ErrorKind::UnexpectedEof.into())
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        if bytes > self.0.length()? { self.0.write_at(&[0], bytes - 1) } else { self.0.cut(bytes) }
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.0.write_at(bytes, offset)
    }
}
