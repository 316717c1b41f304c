//! Properties of a real file that its replacement keeps: links to it, owner, group and permissions.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

/// Maximum length of a chain of links, as in Linux.
const MAX_LINKS: usize = 40;

/// Follows symbolic links to a name that is none, and that need not exist.
///
/// Another user's link must lead to a file of that user. Otherwise a service could make root
/// overwrite any file, through a link in its data directory.
pub(crate) fn resolve(path: &Path) -> io::Result<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..MAX_LINKS {
        let Some(link) = path.symlink_metadata().ok().filter(|it| it.is_symlink()) else {
            return Ok(path);
        };
        path = path.parent().unwrap_or(&path).join(fs::read_link(&path)?);
        let is_trusted = [0, rustix::process::geteuid().as_raw()].contains(&link.uid());
        if !is_trusted && !path.metadata().is_ok_and(|target| target.uid() == link.uid()) {
            let (user, path) = (link.uid(), path.display());
            let why = format!("a link of user {user} leads to {path}, which is not that user's");
            return Err(io::Error::new(ErrorKind::PermissionDenied, why));
        }
    }
    Err(rustix::io::Errno::LOOP.into())
}

/// Gives `file` the attributes of `model`, if that exists. Only warns of those that cannot be kept:
/// a volume may be shared through its group, or support no permissions at all.
pub(crate) fn copy(model: &Path, file: &File) -> io::Result<()> {
    let old = match model.metadata() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        old => old?,
    };
    if !old.is_file() {
        return Err(io::Error::new(ErrorKind::InvalidInput, "it is not an ordinary file"));
    }
    let (new, path) = (file.metadata()?, model.display());
    let keep = |what: &str, done: io::Result<()>| {
        let warn = |error| tracing::warn!(%path, %error, "the new file cannot keep the {what}");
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
        tracing::warn!(%path, "other hard links to this file keep the old content");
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
        Err(error @ rustix::io::Errno::RANGE) => Err(error.into()),
        // The file has none, or its file system knows none.
        Err(_) => Ok(()),
    }
}
