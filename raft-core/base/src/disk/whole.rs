//! Small files that are read and replaced as a whole.

use std::io;
use std::path::Path;

use crate::disk::replacement::Replacement;
use crate::disk::traits::{Disk, read_full};

/// Reads a whole file. Fails with [`io::ErrorKind::NotFound`] if it does not exist, and with
/// [`io::ErrorKind::InvalidData`] if it has more than `max_bytes`.
pub fn read(disk: &dyn Disk, path: &Path, max_bytes: usize) -> io::Result<Vec<u8>> {
    let file = disk.open(path)?;
    let length = usize::try_from(file.length()?).unwrap_or(usize::MAX);
    if length > max_bytes {
        let why = format!(
            "the file is too large: it has {length} bytes, and at most {max_bytes} are expected"
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    let mut bytes = vec![0; length];
    let length = read_full(&*file, &mut bytes, 0)?;
    bytes.truncate(length);
    Ok(bytes)
}

/// Returns whether a file exists. One that cannot be opened does.
pub fn exists(disk: &dyn Disk, path: &Path) -> bool {
    !matches!(disk.open(path), Err(error) if error.kind() == io::ErrorKind::NotFound)
}

/// Replaces or creates a file, durably. A crash leaves either the old or the new content, and
/// possibly a part of the new one in a file beside it. See [`Replacement`] for what is kept.
pub fn replace(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_with(disk, path, bytes, true)
}

/// Works like [`replace`] without waiting for the disk. After a power loss, the file may have the
/// old content or a part of the new one, or be missing.
pub fn replace_unsynced(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_with(disk, path, bytes, false)
}

/// Removes a file. Succeeds if there is none. After a power loss it may be there again.
pub fn remove_unsynced(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match disk.remove(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Removes a file, durably. Succeeds if there is none.
pub fn remove(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    remove_unsynced(disk, path)?;
    // Also if there was no file: an earlier attempt may have removed it without this sync.
    sync_parent(disk, path)
}

fn replace_with(disk: &dyn Disk, path: &Path, bytes: &[u8], synced: bool) -> io::Result<()> {
    let new = Replacement::begin(disk, path)?;
    new.file().write_at(bytes, 0)?;
    if !synced {
        return new.commit_unsynced();
    }
    new.file().sync_data()?;
    new.commit()
}

fn sync_parent(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) => disk.sync_dir(parent),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::real::RealDisk;
    use crate::disk::sim::state::Fault;
    use crate::disk::sim::{Crash, SimDisk};

    const MAX: usize = 1500;

    fn path() -> &'static Path {
        Path::new("data/file")
    }

    /// Every state that a power loss may leave, after every operation of a replacement.
    #[test]
    fn a_power_loss_at_any_moment_leaves_the_old_or_the_new_file() {
        let mut seen = [false; 2];
        for cut in 0.. {
            let disk = SimDisk::new(cut);
            replace(&disk, path(), b"the old content").unwrap();
            disk.fail_after(cut, Fault::PowerOff);
            let replaced = replace(&disk, path(), &[7; 1500]);
            for left in disk.survivors(10_000, cut) {
                let found = read(&left, path(), MAX).unwrap();
                let is_new = found == [7; 1500];
                assert!(is_new || found == b"the old content", "cut at {cut}");
                assert!(is_new || replaced.is_err(), "what was acknowledged stays");
                seen[usize::from(is_new)] = true;
            }
            if replaced.is_ok() {
                break;
            }
        }
        assert_eq!(seen, [true; 2], "both were possible");
    }

    #[test]
    fn a_failed_replacement_changes_nothing_and_can_be_repeated() {
        let disk = SimDisk::new(1);
        replace(&disk, path(), b"old").unwrap();
        for at in 0..5 {
            disk.fail_after(at, Fault::Io);
            replace(&disk, path(), b"new").unwrap_err();
            assert_eq!(read(&disk, path(), MAX).unwrap(), b"old", "operation {at} failed");
        }
        replace(&disk, path(), b"new").unwrap();
        assert_eq!(read(&disk, path(), MAX).unwrap(), b"new");
    }

    #[test]
    fn without_syncs_a_file_is_seen_at_once_and_may_be_lost() {
        let disk = SimDisk::new(1);
        replace_unsynced(&disk, path(), b"noted").unwrap();
        assert_eq!(read(&disk, path(), MAX).unwrap(), b"noted");
        disk.crash(Crash::PowerNothing);
        assert!(!exists(&disk, path()));
    }

    #[test]
    fn a_file_that_is_too_long_is_not_read() {
        let disk = SimDisk::new(1);
        replace(&disk, path(), &[0; MAX + 1]).unwrap();
        assert_eq!(read(&disk, path(), MAX).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn a_removed_file_does_not_come_back() {
        let disk = SimDisk::new(1);
        replace(&disk, path(), b"old").unwrap();
        remove(&disk, path()).unwrap();
        remove(&disk, path()).unwrap();
        disk.crash(Crash::PowerNothing);
        assert!(!exists(&disk, path()));
    }

    #[test]
    fn the_same_holds_for_real_files() {
        let keep = tempfile::tempdir().unwrap();
        let path = keep.path().join("file");
        assert_eq!(read(&RealDisk, &path, MAX).unwrap_err().kind(), io::ErrorKind::NotFound);
        replace(&RealDisk, &path, b"old").unwrap();
        replace_unsynced(&RealDisk, &path, b"new").unwrap();
        assert_eq!(read(&RealDisk, &path, MAX).unwrap(), b"new");
        assert_eq!(std::fs::read_dir(keep.path()).unwrap().count(), 1);
        assert!(exists(&RealDisk, &path));
        // The new content cannot be written when a directory has the name beside the file.
        std::fs::create_dir(path.with_added_extension(Replacement::EXTENSION)).unwrap();
        replace(&RealDisk, &path, b"newer").unwrap_err();
        assert_eq!(read(&RealDisk, &path, MAX).unwrap(), b"new");
        remove(&RealDisk, &path).unwrap();
        assert!(!exists(&RealDisk, &path));
    }

    #[test]
    #[cfg(unix)]
    fn a_replaced_file_stays_what_it_was_and_its_neighbours_are_left_alone() {
        use std::fs;
        use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
        let keep = tempfile::tempdir().unwrap();
        let [link, file, draft] = ["link", "file", "file.new"].map(|name| keep.path().join(name));
        symlink("file", &link).unwrap();
        fs::write(&draft, "draft").unwrap();
        replace(&RealDisk, &link, b"old").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        let attributes = || file.metadata().map(|it| (it.uid(), it.gid(), it.mode())).unwrap();
        let before = attributes();
        replace(&RealDisk, &link, b"new").unwrap();
        drop(Replacement::begin(&RealDisk, &link).unwrap());
        assert_eq!((attributes(), fs::read(&file).unwrap()), (before, b"new".into()));
        assert!(link.is_symlink() && draft.exists());
        assert_eq!(fs::read_dir(keep.path()).unwrap().count(), 3);
    }

    #[test]
    #[cfg(unix)]
    #[ignore = "needs root: .ci/run root-tests"]
    fn root_keeps_the_owner_of_a_file_and_follows_no_link_of_a_stranger() {
        use std::fs;
        use std::os::unix::fs::{MetadataExt as _, lchown, symlink};
        let keep = tempfile::tempdir().unwrap();
        let [link, file] = ["link", "file"].map(|name| keep.path().join(name));
        symlink("file", &link).unwrap();
        fs::write(&file, "old").unwrap();
        lchown(&file, Some(65_531), Some(65_532)).unwrap();
        replace(&RealDisk, &link, b"new").unwrap();
        let replaced = file.metadata().unwrap();
        assert_eq!((replaced.uid(), replaced.gid()), (65_531, 65_532));
        lchown(&link, Some(65_530), None).unwrap();
        replace(&RealDisk, &link, b"through a stranger's link").unwrap_err();
        assert_eq!(fs::read(&file).unwrap(), b"new");
    }
}
