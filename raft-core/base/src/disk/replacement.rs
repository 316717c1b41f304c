//! Atomic replacement of a file, which stays what it was: owner, group, mode and links to it.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::traits::{Disk, DiskFile};

/// New content of a file. The file is unchanged until [`Replacement::commit`], so several can be
/// prepared before the first is replaced. Dropping it discards the content.
#[derive(Debug)]
pub struct Replacement<'a> {
    disk: &'a dyn Disk,
    file: Arc<dyn DiskFile>,
    target: PathBuf,
    is_committed: bool,
}

impl<'a> Replacement<'a> {
    /// Extension that is added to the name of unfinished content. It is reserved: the next
    /// replacement removes such a file, which only a crash leaves.
    pub const EXTENSION: &'static str = "unfinished-write";

    /// Begins to replace or create the file to which `path` leads.
    pub fn begin(disk: &'a dyn Disk, path: &Path) -> io::Result<Self> {
        let target = disk.resolve(path)?;
        if target.file_name().is_none() {
            return Err(io::Error::new(ErrorKind::InvalidInput, "it is not the name of a file"));
        }
        let aside = target.with_added_extension(Self::EXTENSION);
        match disk.remove(&aside) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let file = disk.create_like(&aside, &target)?;
        Ok(Self { disk, file, target, is_committed: false })
    }

    /// Returns the new file, which the caller writes and syncs.
    #[must_use]
    pub fn file(&self) -> &Arc<dyn DiskFile> {
        &self.file
    }

    /// Returns the name that the new file has until the commit.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.target.with_added_extension(Self::EXTENSION)
    }

    /// Puts the new file in place, and makes its name durable.
    pub fn commit(self) -> io::Result<()> {
        let (disk, target) = (self.disk, self.target.clone());
        self.commit_unsynced()?;
        target.parent().map_or(Ok(()), |directory| disk.sync_dir(directory))
    }

    /// Puts the new file in place. After an error, nothing has changed.
    pub fn commit_unsynced(mut self) -> io::Result<()> {
        self.disk.rename(&self.path(), &self.target).map_err(|error| match error.kind() {
            kind @ ErrorKind::ResourceBusy => {
                let advice = "if this file is mounted by itself, mount its directory instead";
                io::Error::new(kind, format!("{error}: {advice}"))
            }
            _ => error,
        })?;
        self.is_committed = true;
        Ok(())
    }
}

impl Drop for Replacement<'_> {
    fn drop(&mut self) {
        if !self.is_committed {
            // The next replacement tries again.
            let _ = self.disk.remove(&self.path());
        }
    }
}
