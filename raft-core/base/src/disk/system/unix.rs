//! Linux and macOS. On macOS, std syncs with `F_FULLFSYNC`, which also empties the drive's cache.

use std::fs::{self, DirBuilder, DirEntry, File, Metadata, OpenOptions, Permissions};
pub(crate) use std::fs::{remove_file, rename};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{
    DirBuilderExt as _, FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _,
    fchown,
};
use std::path::Path;

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, geteuid, getrlimit, setrlimit};

use crate::disk::traits::Space;

pub(crate) const NULL_DEVICE: &str = "/dev/null";
pub(crate) const TOO_MANY_LINKS: i32 = Errno::LOOP.raw_os_error();
pub(crate) const TOO_MANY_FILES: [i32; 2] =
    [Errno::MFILE.raw_os_error(), Errno::NFILE.raw_os_error()];

/// Descriptors to ask for if the system names no maximum. macOS names none, but promises only this
/// many (`OPEN_MAX` in its setrlimit(2)).
const OPEN_MAX: u64 = 10_240;

pub(crate) fn descriptor_limit() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

#[cfg(feature = "sysinfo")]
pub(crate) fn data_limit() -> Option<u64> {
    getrlimit(Resource::Data).current
}

pub(crate) fn raise_descriptor_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(OPEN_MAX);
    if current.is_some_and(|current| current < wanted) {
        // If this is refused, the lower limit applies.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum });
    }
}

pub(crate) fn open(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.mode(0o600).open(path)
}

pub(crate) fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    file.read_at(buffer, offset)
}

pub(crate) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

pub(crate) fn create_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

pub(crate) fn open_dir_to_sync(path: &Path) -> io::Result<File> {
    File::open(path)
}

pub(crate) fn metadata(entry: &DirEntry) -> io::Result<Metadata> {
    entry.metadata()
}

pub(crate) fn is_open_to_others(dir: &Path) -> bool {
    fs::metadata(dir).is_ok_and(|found| found.mode() & 0o077 != 0)
}

pub(crate) fn close_to_others(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(if path.is_dir() { 0o700 } else { 0o600 }))
}

pub(crate) fn space(dir: &Path) -> io::Result<Space> {
    let found = rustix::fs::statvfs(dir)?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Ok(Space { free_bytes: bytes(found.f_bavail), total_bytes: bytes(found.f_blocks) })
}

/// Fails if `link` is another user's, and its target at `path` is not that user's.
pub(crate) fn check_link(link: &Metadata, path: &Path) -> io::Result<()> {
    let is_trusted = [0, geteuid().as_raw()].contains(&link.uid());
    if !is_trusted && !path.metadata().is_ok_and(|target| target.uid() == link.uid()) {
        let (user, path) = (link.uid(), path.display());
        let why = format!(
            "refusing to follow a symbolic link of user {user} to {path}, because that user \
             does not own the target; check the link and its owner"
        );
        return Err(io::Error::new(ErrorKind::PermissionDenied, why));
    }
    Ok(())
}

pub(crate) fn copy_attributes(model: &Path, old: &Metadata, file: &File) -> io::Result<()> {
    let (new, path) = (file.metadata()?, model.display());
    let keep = |what: &str, done: io::Result<()>| {
        let warn = |error| {
            tracing::warn!(
                %path,
                %error,
                "failed to preserve the file's {what} while replacing it; check its owner and \
                 permissions"
            );
        };
        done.map_err(warn).is_ok()
    };
    let mut mode = old.mode() & 0o777;
    if old.gid() == new.gid() || keep("group", fchown(file, None, Some(old.gid()))) {
        #[cfg(target_os = "linux")]
        keep("access list", copy_access_list(model, file));
    } else {
        // Another group gets no more than all users had.
        mode = (mode & 0o707) | ((mode & 0o007) << 3);
    }
    if mode != new.mode() & 0o777 {
        keep("mode", file.set_permissions(Permissions::from_mode(mode)));
    }
    if old.uid() != new.uid() {
        keep("owner", fchown(file, Some(old.uid()), None));
    }
    if old.nlink() > 1 {
        tracing::warn!(
            %path,
            "replacing a file: other hard links to this file keep the old content; link them again \
             if they are in use"
        );
    }
    Ok(())
}

#[cfg(target_os = "linux")]
fn copy_access_list(model: &Path, file: &File) -> io::Result<()> {
    use rustix::fs::{XattrFlags, fsetxattr, getxattr};
    const NAME: &str = "system.posix_acl_access";
    let mut list = [0_u8; 4096];
    match getxattr(model, NAME, &mut list[..]) {
        Ok(length) => Ok(fsetxattr(file, NAME, &list[..length], XattrFlags::empty())?),
        Err(error @ Errno::RANGE) => Err(error.into()),
        // The file has none, or its file system knows none.
        Err(_) => Ok(()),
    }
}
