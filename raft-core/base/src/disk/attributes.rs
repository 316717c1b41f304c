//! Properties of a real file that its replacement keeps: links to it, owner, group and permissions.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::disk::system;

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
        system::check_link(&link, &path)?;
    }
    Err(io::Error::from_raw_os_error(system::TOO_MANY_LINKS))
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
    system::copy_attributes(model, &old, file)
}
