//! The machine's disk, accessed through std.

use std::fs::{self, File, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::file_lock::FileLock;
use crate::disk::traits::{Contents, Disk, DiskEntry, DiskFile, DiskLock, Space, copy_of};
use crate::disk::{attributes, private, system};

/// The machine's disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct RealDisk;

impl Disk for RealDisk {
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        private::make_dir(dir)
    }

    fn restrict_dir(&self, dir: &Path) {
        private::restrict(dir);
    }

    fn is_open_to_others(&self, dir: &Path) -> bool {
        system::is_open_to_others(dir)
    }

    fn is_dir(&self, dir: &Path) -> bool {
        dir.is_dir()
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskEntry>> {
        let mut found = Vec::new();
        for entry in private::read_dir(dir)? {
            let entry = entry?;
            let metadata = match system::metadata(&entry) {
                // The file was removed in the meantime.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                metadata => metadata?,
            };
            if let (true, Ok(name)) = (metadata.is_file(), entry.file_name().into_string()) {
                found.push(DiskEntry { name, bytes: metadata.len() });
            }
        }
        Ok(found)
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(RealFile(create(path)?)))
    }

    fn create_like(&self, path: &Path, model: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = create(path)?;
        attributes::copy(model, &file).inspect_err(|_| _ = fs::remove_file(path))?;
        Ok(Arc::new(RealFile(file)))
    }

    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        attributes::resolve(path)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = private::open_as(OpenOptions::new().read(true), path)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn open_writable(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let file = private::open_as(OpenOptions::new().read(true).write(true), path)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        system::remove_file(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        system::rename(from, to)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        private::sync_dir(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<Option<DiskLock>> {
        let mut options = OpenOptions::new();
        let file = private::open_as(options.write(true).create(true).truncate(false), path)?;
        Ok(FileLock::new(file)?.map(DiskLock::new))
    }

    fn space(&self, dir: &Path) -> io::Result<Space> {
        system::space(dir)
    }

    fn nonce(&self) -> u64 {
        // Keyed by the system's randomness. That is enough: the nonce is no secret, and only guards
        // against accidents and against payloads that imitate headers.
        RandomState::new().hash_one(std::process::id())
    }
}

fn create(path: &Path) -> io::Result<File> {
    private::open_as(OpenOptions::new().read(true).write(true).create_new(true), path)
}

#[derive(Debug)]
struct RealFile(File);

impl DiskFile for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        system::read_at(&self.0, buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        system::write_all_at(&self.0, bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    #[expect(unsafe_code, reason = "a file cannot be mapped without it")]
    fn contents(&self) -> io::Result<Contents> {
        // SAFETY: The caller has said that the file no longer changes. If the disk fails to read
        // a page, the process ends by a signal.
        match unsafe { memmap2::MmapOptions::new().map_copy_read_only(&self.0) } {
            Ok(mapped) => Ok(Box::new(mapped)),
            Err(_) => copy_of(self),
        }
    }

    fn cut(&self, bytes: u64) -> io::Result<()> {
        self.0.set_len(bytes)?;
        self.0.sync_all()
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::traits::read_full;

    #[test]
    fn a_real_directory_is_made_with_its_parents_and_lists_its_files() {
        let dir = tempfile::tempdir().unwrap();
        let deep = dir.path().join("a/b/c");
        RealDisk.create_dir(&deep).unwrap();
        RealDisk.create_dir(&deep).unwrap();
        let file = RealDisk.create(&deep.join("x")).unwrap();
        assert!(RealDisk.create(&deep.join("x")).is_err());
        file.write_at(b"abcdef", 2).unwrap();
        file.cut(5).unwrap();
        let mut buffer = [1; 9];
        assert_eq!(read_full(&*file, &mut buffer, 1).unwrap(), 4);
        assert_eq!(&buffer[..4], b"\0abc");
        let listed = RealDisk.list(&deep).unwrap();
        assert_eq!(listed, [DiskEntry { name: "x".into(), bytes: 5 }]);
    }

    #[test]
    fn an_open_file_stays_readable_when_it_is_renamed_and_removed() {
        let dir = tempfile::tempdir().unwrap();
        let [first, second] = ["first", "second"].map(|name| dir.path().join(name));
        fs::write(&second, "replaced").unwrap();
        let file = RealDisk.create(&first).unwrap();
        file.write_at(b"kept", 0).unwrap();
        RealDisk.rename(&first, &second).unwrap();
        assert_eq!(fs::read(&second).unwrap(), b"kept");
        RealDisk.remove(&second).unwrap();
        RealDisk.sync_dir(dir.path()).unwrap();
        assert_eq!(read_full(&*file, &mut [0; 9], 0).unwrap(), 4);
        drop(file);
        assert_eq!(RealDisk.list(dir.path()).unwrap(), []);
        RealDisk.sync_dir(&second).unwrap_err();
    }

    #[test]
    fn threads_share_a_file_without_sharing_a_position() {
        let dir = tempfile::tempdir().unwrap();
        let file = &RealDisk.create(&dir.path().join("file")).unwrap();
        let write_and_read = |thread: u8| {
            for round in 0..200 {
                let (offset, mut found) = (u64::from(thread) * 2, [0; 2]);
                file.write_at(&[thread, round], offset).unwrap();
                read_full(&**file, &mut found, offset).unwrap();
                assert_eq!(found, [thread, round]);
            }
        };
        std::thread::scope(|scope| {
            (0..4).for_each(|it| _ = scope.spawn(move || write_and_read(it)))
        });
    }

    #[test]
    fn a_real_lock_has_one_owner() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let held = RealDisk.lock(&path).unwrap();
        assert!(held.is_some());
        assert!(RealDisk.lock(&path).unwrap().is_none());
        drop(held);
        assert!(RealDisk.lock(&path).unwrap().is_some());
    }

    #[test]
    fn the_room_of_a_real_disk_is_known() {
        let dir = tempfile::tempdir().unwrap();
        let space = RealDisk.space(dir.path()).unwrap();
        assert!(space.free_bytes <= space.total_bytes && space.total_bytes > 0, "{space:?}");
        assert!(RealDisk.space(&dir.path().join("nothing")).is_err());
    }

    #[test]
    fn nonces_differ() {
        assert_ne!(RealDisk.nonce(), RealDisk.nonce());
    }
}
