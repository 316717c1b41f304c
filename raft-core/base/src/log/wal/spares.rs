//! Files of purged segments, kept to become new segments.
//!
//! A sync of blocks that exist changes no metadata, and takes about half the time of one that
//! extends a file. A file that is kept also needs no removal, which delays the syncs of all files
//! on a file system that discards freed blocks.
//!
//! A spare file is not part of the log, and its content is never read. It gets the name of a
//! segment only after its new start is durable (`segment.rs`).

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};

use crate::disk::{Disk, remove_unsynced};

use crate::log::wal::config::WalConfig;
use crate::log::wal::group::GROUP_HEADER_BYTES;
use crate::log::wal::segment::number_of;

const EXTENSION: &str = "spare";

/// The spare files of a log, with their lengths in bytes.
#[derive(Debug, Default)]
pub(crate) struct Spares(VecDeque<(PathBuf, u64)>);

impl Spares {
    /// Keeps the file of a purged segment, or removes it. On a disk that is short of space, removes
    /// the files kept so far as well. The caller syncs the directory.
    pub(crate) fn retire(
        &mut self,
        disk: &dyn Disk,
        config: &WalConfig,
        (path, bytes): (&Path, u64),
    ) -> io::Result<()> {
        let space = disk.space(path.parent().unwrap_or(path));
        if space.is_ok_and(|space| space.free_bytes < config.spare_min_free_bytes) {
            self.clear(disk)?;
            return disk.remove(path);
        }
        let is_oversized = bytes > config.segment_bytes + GROUP_HEADER_BYTES as u64;
        if is_oversized || self.0.len() >= config.spare_segments {
            return disk.remove(path);
        }
        let spare = path.with_extension(EXTENSION);
        disk.rename(path, &spare)?;
        self.0.push_back((spare, bytes));
        Ok(())
    }

    /// Takes the oldest file, so that no purged entries stay on the disk for ever. Skips files that
    /// an operator has deleted.
    pub(crate) fn take(&mut self, disk: &dyn Disk) -> Option<PathBuf> {
        let is_gone =
            |path: &Path| disk.open(path).is_err_and(|it| it.kind() == io::ErrorKind::NotFound);
        std::iter::from_fn(|| self.0.pop_front()).map(|(path, _)| path).find(|path| !is_gone(path))
    }

    /// Total length of the files, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.0.iter().map(|(_, bytes)| bytes).sum()
    }

    /// Removes all files. Those that a power loss brings back are removed by [`remove_leftovers`].
    pub(crate) fn clear(&mut self, disk: &dyn Disk) -> io::Result<()> {
        self.0.drain(..).try_for_each(|(path, _)| remove_unsynced(disk, &path))
    }
}

/// Removes the spare files of a log that was not closed.
pub(crate) fn remove_leftovers(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let was_segment = |stem: &str| number_of(&format!("{stem}wal")).is_some();
    let names = disk.list(dir)?.into_iter().map(|entry| entry.name);
    let mut spares = names.filter(|name| name.strip_suffix(EXTENSION).is_some_and(was_segment));
    spares.try_for_each(|name| disk.remove(&dir.join(name)))
}
