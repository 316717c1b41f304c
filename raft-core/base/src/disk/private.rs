//! Opens and creates files and directories, accessible to their owner only, regardless of the
//! umask. A reserve of descriptors lets them be opened however many connections there are.

use std::fs::{self, File, OpenOptions, ReadDir};
use std::io;
use std::io::ErrorKind::{InvalidInput, PermissionDenied};
use std::path::Path;

use crate::disk::descriptors::with_reserve;
use crate::disk::system::{self, is_open_to_others};

/// Opens or creates a file according to `options`.
pub(crate) fn open_as(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    with_reserve(|| system::open(options, path))
}

/// Opens a file for reading.
pub(crate) fn open(path: &Path) -> io::Result<File> {
    open_as(OpenOptions::new().read(true), path)
}

/// Lists a directory.
pub(crate) fn read_dir(path: &Path) -> io::Result<ReadDir> {
    with_reserve(|| fs::read_dir(path))
}

/// Makes creations, renames and removals in a directory durable.
pub(crate) fn sync_dir(path: &Path) -> io::Result<()> {
    let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
    with_reserve(|| system::open_dir_to_sync(path))?.sync_all()
}

/// Creates a directory and its missing parents, accessible to their owner only. All their names are
/// durable when this returns, because a node that lost its data directory would return as another
/// node.
pub(crate) fn make_dir(path: &Path) -> io::Result<()> {
    let exists = path.is_dir();
    if !exists {
        // Another program may just have made a parent, without a sync. Errors mean that a
        // directory is still missing, or belongs to others.
        path.ancestors().skip(2).for_each(|above| drop(sync_dir(above)));
    }
    match make_with(path, &mut sync_dir) {
        // A home or a volume in a directory that this user may not read, or that is read-only.
        Err(error) if exists && [PermissionDenied, InvalidInput].contains(&error.kind()) => Ok(()),
        made => made,
    }
}

/// Restricts a directory to its owner. If that fails, it only logs a warning: a volume may belong
/// to another user and be accessible through its group, or support no permissions at all.
pub(crate) fn restrict(path: &Path) {
    if is_open_to_others(path)
        && let Err(error) = system::close_to_others(path)
    {
        let path = path.display();
        tracing::warn!(
            %path,
            %error,
            "failed to restrict a directory that other users can read; run chmod 700 on it"
        );
    }
}

/// Implements [`make_dir`]; `sync` makes the names in a directory durable. The last name is synced
/// even if it existed, because the process that created it may have been killed before its sync.
fn make_with(path: &Path, sync: &mut dyn FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
    let parent = match path.parent() {
        Some(parent) => parent,
        // A root has no name that could be lost.
        None => return Ok(()),
    };
    if !parent.is_dir() {
        make_with(parent, sync)?;
    }
    if !path.is_dir() {
        match system::create_dir(path) {
            // Another thread or process created it first.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
            made => made?,
        }
    }
    sync(parent)
}

#[cfg(test)]
mod tests {
    #[cfg(unix)]
    use std::{fs::Permissions, os::unix::fs::PermissionsExt as _};

    use super::*;

    /// Creates the directory and returns the directories that were synced. Checks that each
    /// contained the new name when it was synced.
    fn synced(path: &Path) -> Vec<String> {
        let mut synced = Vec::new();
        make_with(path, &mut |parent| {
            let below = path.strip_prefix(parent).unwrap().iter().next().unwrap();
            assert!(parent.join(below).is_dir(), "{} is synced too early", parent.display());
            synced.push(parent.file_name().unwrap().to_str().unwrap().to_owned());
            Ok(())
        })
        .unwrap();
        synced
    }

    #[test]
    fn every_name_that_is_made_is_synced_in_the_directory_above_and_the_last_one_always() {
        let keep = tempfile::tempdir().unwrap();
        let top = keep.path().join("top");
        fs::create_dir(&top).unwrap();
        let data = top.join("one/two/data");
        assert_eq!(synced(&data), ["top", "one", "two"]);
        assert_eq!(synced(&data), ["two"]);
        #[cfg(unix)]
        assert_eq!(fs::metadata(&data).unwrap().permissions().mode() & 0o777, 0o700);
    }

    #[test]
    fn a_name_that_cannot_be_made_durable_is_an_error_before_anything_below_is_made() {
        let keep = tempfile::tempdir().unwrap();
        let data = keep.path().join("one/data");
        make_with(&data, &mut |_| Err(io::Error::other("worn out"))).unwrap_err();
        assert!(!data.exists());
        fs::write(keep.path().join("file"), "").unwrap();
        make_dir(&keep.path().join("file")).unwrap_err();
        make_dir(&keep.path().join("file/data")).unwrap_err();
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_directory_that_cannot_be_closed_is_used_as_it_is() {
        // Not even root can change its permissions.
        let foreign = Path::new("/proc/self/task");
        fs::set_permissions(foreign, Permissions::from_mode(0o700)).unwrap_err();
        restrict(foreign);
        assert!(is_open_to_others(foreign));
    }

    #[test]
    #[cfg(unix)]
    fn a_directory_of_ours_is_closed_and_so_is_what_is_made_in_it() {
        let keep = tempfile::tempdir().unwrap();
        let own = keep.path().join("log");
        fs::create_dir(&own).unwrap();
        fs::set_permissions(&own, Permissions::from_mode(0o755)).unwrap();
        make_dir(&own).unwrap();
        assert!(is_open_to_others(&own), "whose it is, is not known");
        restrict(&own);
        assert!(!is_open_to_others(&own));
        let file = open_as(OpenOptions::new().write(true).create(true), &own.join("file")).unwrap();
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
}
