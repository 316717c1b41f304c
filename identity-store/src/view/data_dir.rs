//! Data directory of a view: its lock, and whether the view is trustworthy.
//!
//! | name | content |
//! |---|---|
//! | `view` | the view: its generations by number; `current`, which names one; `ranges` |
//! | `view.lock` | locked while a store has the view open |
//! | `view.suspect` | present after a failure |
//! | `view.opening` | its length is the number of openings in a row that have not ended |
//! | `view.unverified` | present while a view is in use before all of it is verified |
//! | `view.corrupt-N` | a view that was set aside, kept for analysis |

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use raft_core_base::disk::FileLock;

use crate::error::StoreError;

/// Number of damaged views that are kept: the latest two.
const MAX_CORRUPT_VIEWS: usize = 2;

/// Number of unfinished openings after which the view is taken for their cause. A single one may
/// have been killed from outside.
const MAX_OPENINGS: u64 = 2;

/// Name of the file that counts them.
const OPENING: &str = "view.opening";

const UNVERIFIED: &str = "view.unverified";

/// The data directory of a store.
#[derive(Debug, Clone)]
pub(crate) struct DataDir {
    dir: PathBuf,
}

impl DataDir {
    /// Creates the directory if necessary.
    pub(crate) fn new(dir: &Path) -> Result<DataDir, StoreError> {
        fs::create_dir_all(dir).map_err(StoreError::Directory)?;
        Ok(DataDir { dir: dir.to_owned() })
    }

    /// Locks the directory for the lifetime of the returned lock. Fails with [`StoreError::InUse`]
    /// when another store has locked it.
    pub(crate) fn lock(&self) -> Result<FileLock, StoreError> {
        let path = self.dir.join("view.lock");
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(path);
        let file = file.map_err(StoreError::Directory)?;
        let lock = FileLock::new(file).map_err(StoreError::Directory)?;
        lock.ok_or_else(|| StoreError::InUse(self.dir.clone()))
    }

    /// Creates the directory of the view if necessary and returns its path. Only the owner can read
    /// it, because it contains password hashes.
    pub(crate) fn create_view(&self) -> Result<PathBuf, StoreError> {
        let path = self.view_path();
        let mut builder = DirBuilder::new();
        #[cfg(unix)]
        {
            use std::os::unix::fs::DirBuilderExt as _;
            builder.mode(0o700);
        }
        match builder.create(&path) {
            Ok(()) => Ok(path),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(path),
            Err(error) => Err(StoreError::Directory(error)),
        }
    }

    /// Returns `true` if the view failed during its last use, or ends the processes that open it.
    pub(crate) fn is_suspect(&self) -> Result<bool, StoreError> {
        let has_failed = match File::open(self.suspect_mark()) {
            Ok(_) => true,
            Err(error) if error.kind() == io::ErrorKind::NotFound => false,
            Err(error) => return Err(StoreError::Directory(error)),
        };
        Ok((has_failed || self.openings() >= MAX_OPENINGS) && self.view_path().exists())
    }

    fn openings(&self) -> u64 {
        fs::metadata(self.dir.join(OPENING)).map_or(0, |mark| mark.len())
    }

    /// Counts an opening. A length needs no block, so this works on a full disk.
    pub(crate) fn begin_opening(&self) -> Result<(), StoreError> {
        let openings = self.openings() + 1;
        let mark = File::create(self.dir.join(OPENING));
        mark.and_then(|mark| mark.set_len(openings)).map_err(StoreError::Directory)
    }

    /// Forgets the openings of the view in `dir`.
    pub(crate) fn end_opening(dir: &Path) -> Result<(), StoreError> {
        remove_mark(&dir.join(OPENING))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.dir
    }

    /// Returns `true` if the last user of the view has neither verified it nor closed it in health.
    pub(crate) fn is_unverified(&self) -> bool {
        self.dir.join(UNVERIFIED).exists()
    }

    pub(crate) fn set_unverified(&self, is_unverified: bool) -> Result<(), StoreError> {
        let path = self.dir.join(UNVERIFIED);
        match is_unverified {
            true => File::create(path).map(drop).map_err(StoreError::Directory),
            false => remove_mark(&path),
        }
    }

    /// Marks the view as suspect, so that the next start sets it aside.
    pub(crate) fn mark_suspect(&self) -> Result<(), StoreError> {
        File::create(self.suspect_mark()).map(drop).map_err(StoreError::Directory)
    }

    /// Removes the mark of a suspect view.
    pub(crate) fn clear_suspect_mark(&self) -> Result<(), StoreError> {
        remove_mark(&self.suspect_mark())
    }

    /// Renames the view to the next free `view.corrupt-N`, and deletes the oldest of those.
    pub(crate) fn set_aside(&self) -> Result<PathBuf, StoreError> {
        let mut corrupt = self.corrupt_views().map_err(StoreError::Directory)?;
        let next = corrupt.last().map_or(1, |last| last.saturating_add(1));
        let path = self.dir.join(format!("view.corrupt-{next}"));
        fs::rename(self.view_path(), &path).map_err(StoreError::Directory)?;
        corrupt.push(next);
        let surplus = corrupt.len().saturating_sub(MAX_CORRUPT_VIEWS);
        for old in corrupt.iter().take(surplus) {
            let old = self.dir.join(format!("view.corrupt-{old}"));
            fs::remove_dir_all(old).map_err(StoreError::Directory)?;
        }
        Ok(path)
    }

    /// Numbers of the views that were set aside, in ascending order.
    fn corrupt_views(&self) -> io::Result<Vec<u64>> {
        let mut numbers = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let name = entry?.file_name();
            let number = name.to_str().and_then(|name| name.strip_prefix("view.corrupt-"));
            numbers.extend(number.and_then(|number| number.parse::<u64>().ok()));
        }
        numbers.sort_unstable();
        Ok(numbers)
    }

    fn view_path(&self) -> PathBuf {
        self.dir.join("view")
    }

    fn suspect_mark(&self) -> PathBuf {
        self.dir.join("view.suspect")
    }
}

fn remove_mark(path: &Path) -> Result<(), StoreError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(StoreError::Directory(error)),
        _ => Ok(()),
    }
}
