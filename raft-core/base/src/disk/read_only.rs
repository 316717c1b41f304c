//! Read-only access to the machine's disk: no operation changes a byte.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::disk::file_lock::FileLock;
use crate::disk::real::RealDisk;
use crate::disk::system;
use crate::disk::traits::{Disk, DiskEntry, DiskFile, DiskLock};

/// Reads like [`RealDisk`], and rejects every other operation with
/// [`PermissionDenied`](io::ErrorKind::PermissionDenied). Works on a disk mounted read-only.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadOnlyDisk;

impl Disk for ReadOnlyDisk {
    fn create_dir(&self, _dir: &Path) -> io::Result<()> {
        refuse()
    }

    fn is_dir(&self, dir: &Path) -> bool {
        RealDisk.is_dir(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskEntry>> {
        RealDisk.list(dir)
    }

    fn create(&self, _path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        refuse()
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(ReadOnlyFile(File::open(path)?)))
    }

    fn open_writable(&self, _path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        refuse()
    }

    fn remove(&self, _path: &Path) -> io::Result<()> {
        refuse()
    }

    fn rename(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        refuse()
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        refuse()
    }

    /// Takes a shared lock, which other readers may hold too. A missing lock file counts as
    /// unlocked.
    fn lock(&self, path: &Path) -> io::Result<Option<DiskLock>> {
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(Some(DiskLock::new(())));
            }
            Err(error) => return Err(error),
        };
        Ok(FileLock::shared(file)?.map(DiskLock::new))
    }

    fn nonce(&self) -> u64 {
        RealDisk.nonce()
    }
}

#[derive(Debug)]
struct ReadOnlyFile(File);

impl DiskFile for ReadOnlyFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        system::read_at(&self.0, buffer, offset)
    }

    fn write_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        refuse()
    }

    fn sync_data(&self) -> io::Result<()> {
        refuse()
    }

    fn cut(&self, _bytes: u64) -> io::Result<()> {
        refuse()
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }
}

fn refuse<T>() -> io::Result<T> {
    Err(io::Error::new(io::ErrorKind::PermissionDenied, "this disk is read-only"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A child shares all open files until it runs its program.
    #[cfg(unix)]
    #[test]
    fn a_lock_ends_with_its_owner_while_another_thread_starts_programs() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("lock");
        let starting = std::thread::spawn(|| {
            for _ in 0..200 {
                std::process::Command::new("true").status().unwrap();
            }
        });
        while !starting.is_finished() {
            assert!(RealDisk.lock(&path).unwrap().is_some());
            assert!(ReadOnlyDisk.lock(&path).unwrap().is_some());
        }
        starting.join().unwrap();
    }

    #[test]
    fn it_reads_what_is_there_and_refuses_every_change() {
        let keep = tempfile::tempdir().unwrap();
        let path = keep.path().join("file");
        std::fs::write(&path, b"bytes").unwrap();
        let file = ReadOnlyDisk.open(&path).unwrap();
        let mut buffer = [0; 9];
        assert_eq!(file.read_at(&mut buffer, 1).unwrap(), 4);
        assert_eq!(file.length().unwrap(), 5);
        assert_eq!(ReadOnlyDisk.list(keep.path()).unwrap().len(), 1);
        let refused = [
            file.write_at(b"x", 0),
            file.sync_data(),
            file.cut(0),
            ReadOnlyDisk.create_dir(&keep.path().join("dir")),
            ReadOnlyDisk.remove(&path),
            ReadOnlyDisk.rename(&path, &keep.path().join("other")),
            ReadOnlyDisk.sync_dir(keep.path()),
            ReadOnlyDisk.create(&keep.path().join("other")).map(|_| ()),
            ReadOnlyDisk.open_writable(&path).map(|_| ()),
        ];
        for result in refused {
            assert_eq!(result.unwrap_err().kind(), io::ErrorKind::PermissionDenied);
        }
        assert_eq!(std::fs::read(&path).unwrap(), b"bytes");
    }

    #[test]
    fn those_who_look_share_a_lock_that_keeps_owners_out_and_makes_no_file() {
        let keep = tempfile::tempdir().unwrap();
        let path = keep.path().join("lock");
        assert!(ReadOnlyDisk.lock(&path).unwrap().is_some());
        assert!(!path.exists());
        let owner = RealDisk.lock(&path).unwrap();
        assert!(ReadOnlyDisk.lock(&path).unwrap().is_none());
        drop(owner);
        let looking = [ReadOnlyDisk.lock(&path).unwrap(), ReadOnlyDisk.lock(&path).unwrap()];
        assert!(looking.iter().all(Option::is_some));
        assert!(RealDisk.lock(&path).unwrap().is_none());
    }
}
