//! Storage in sled. No other file of this crate depends on sled.
//!
//! sled 0.34 holds a view, never the source of truth: its `flush` does not call fsync on Linux, and
//! its files may be corrupt after a hard stop (sled#1533). It is usable because a batch on one tree
//! is atomic, so the engine's records always match the state. Anything that sled loses is still in
//! the log and the snapshots.

use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, mpsc};
use std::time::Duration;
use std::{io, mem, panic, thread};

use raft_core_base::memory::{Memory, for_stores};

use crate::database::{Database, Table, Tables};
use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, Pair, Sink, WriteBatch};
use crate::tables::keys::Range;

/// Smallest size of sled's page cache, in bytes: some ten thousand accounts.
const LEAST_CACHE_BYTES: u64 = 64 << 20;

/// Size of that cache on this machine. sled's default is 1 GiB on any.
static CACHE_BYTES: LazyLock<u64> = LazyLock::new(|| {
    Memory::read().map_or(0, |it| for_stores(it.total_bytes)).max(LEAST_CACHE_BYTES)
});

/// Name of the file that sled locks.
const LOCK_FILE: &str = "db";

/// Attempts to lock sled's file, and the delay between two of them: 5 s in all. sled normally
/// releases the lock within a millisecond, unless its threads are starved.
const LOCK_ATTEMPTS: u32 = 2_500;
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(2);

/// Name of the file with the number of the current generation. Like the rest, it is not synced.
const CURRENT: &str = "current";

/// Name of that file while it is written.
const NEXT: &str = "next";

/// Name of the tree for temporary data.
const SCRATCH: &str = "scratch";

/// Pairs that are handed to the inserting thread at once, and the number of such pages that may
/// wait for it: a megabyte of accounts.
const LOAD_PAGE: usize = 256;
const LOAD_PAGES_AHEAD: usize = 4;

/// Directory with one sled database for each generation, because sled's files do not shrink.
pub(crate) struct Directory(pub(crate) PathBuf);

impl Database for Directory {
    fn recover(&self) -> Result<Option<u64>, StoreError> {
        let current: Option<u64> = match fs::read_to_string(self.0.join(CURRENT)) {
            Ok(text) => Some(text.parse().map_err(|_| {
                StoreError::Damaged("the pointer to its current directory is invalid")
            })?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(io_error(error)),
        };
        let kept = current.map(|number| self.0.join(number.to_string()));
        let paths = self.0.read_dir().and_then(|all| all.map(|it| Ok(it?.path())).collect());
        let paths: Vec<PathBuf> = paths.map_err(io_error)?;
        // Only an interrupted first start leaves files without a pointer to them.
        let is_sound = match &kept {
            Some(kept) => paths.contains(kept),
            None => paths.iter().all(|path| path.ends_with("0") || path.ends_with(NEXT)),
        };
        if !is_sound {
            return Err(StoreError::Damaged(
                "the pointer to its current directory is missing or invalid, which is expected if \
                 an older release wrote it",
            ));
        }
        for path in paths {
            let number = path.file_name().and_then(|name| name.to_str()?.parse::<u64>().ok());
            if (number.is_some() || path.ends_with(NEXT)) && Some(&path) != kept.as_ref() {
                let removed =
                    if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
                removed.map_err(io_error)?;
            }
        }
        Ok(current)
    }

    fn point_to(&self, generation: u64) -> Result<(), StoreError> {
        let next = self.0.join(NEXT);
        fs::write(&next, generation.to_string()).map_err(io_error)?;
        fs::rename(next, self.0.join(CURRENT)).map_err(io_error)
    }

    fn open(&self, generation: u64) -> Result<Arc<dyn Tables>, StoreError> {
        let path = self.0.join(generation.to_string());
        wait_for_release(&path)?;
        // No periodic flush: data lost with the process is replayed from the log, and `flush` is
        // called before every snapshot, up to which the log may be purged.
        let config = sled::Config::new()
            .path(path)
            .cache_capacity(*CACHE_BYTES)
            .flush_every_ms(None)
            .use_compression(false);
        Ok(Arc::new(config.open()?))
    }

    fn delete(&self, generation: u64) -> Result<(), StoreError> {
        fs::remove_dir_all(self.0.join(generation.to_string())).map_err(io_error)
    }

    fn ranges_path(&self) -> Option<PathBuf> {
        Some(self.0.join("ranges"))
    }
}

impl Tables for sled::Db {
    fn state(&self) -> &dyn Table {
        &**self
    }

    fn scratch(&self) -> Result<Arc<dyn Table>, StoreError> {
        Ok(Arc::new(self.open_tree(SCRATCH)?))
    }

    fn delete_scratch(&self) -> Result<(), StoreError> {
        Ok(self.drop_tree(SCRATCH).map(drop)?)
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(sled::Tree::flush(self).map(drop)?)
    }

    fn disk_bytes(&self) -> u64 {
        self.size_on_disk().unwrap_or(0)
    }
}

impl KeyValues for sled::Tree {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(sled::Tree::get(self, key)?.map(|value| value.to_vec()))
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        let pairs = sled::Tree::range(self, range.from.as_slice()..range.to.as_slice()).take(limit);
        pairs.map(|pair| Ok(pair.map(|(key, value)| (key.to_vec(), value.to_vec()))?)).collect()
    }
}

impl Table for sled::Tree {
    fn commit(&self, changes: WriteBatch) -> Result<(), StoreError> {
        let mut batch = sled::Batch::default();
        for (key, value) in changes {
            match value {
                Some(value) => batch.insert(key, value),
                None => batch.remove(key),
            }
        }
        Ok(self.apply_batch(batch)?)
    }

    fn insert(&self, (key, value): Pair) -> Result<(), StoreError> {
        Ok(sled::Tree::insert(self, key, value).map(drop)?)
    }

    /// Inserts on a thread of its own, while the source reads and checks the next pairs.
    fn load(
        &self,
        source: &mut dyn FnMut(Sink<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (pages, received) = mpsc::sync_channel::<Vec<Pair>>(LOAD_PAGES_AHEAD);
        let insert = || received.into_iter().flatten().try_for_each(|it| Table::insert(self, it));
        thread::scope(|scope| {
            let inserting = thread::Builder::new().name("view-load".into());
            let inserting = inserting.spawn_scoped(scope, insert).map_err(io_error)?;
            // Fails only after an insertion has, whose error is returned instead.
            let send = |page| pages.send(page).map_err(|_| StoreError::Closed);
            let mut page = Vec::new();
            let sent = source(&mut |pair| {
                page.push(pair);
                if page.len() < LOAD_PAGE { Ok(()) } else { send(mem::take(&mut page)) }
            });
            let sent = sent.and_then(|()| send(page));
            drop(pages);
            inserting.join().unwrap_or_else(|panic| panic::resume_unwind(panic)).and(sent)
        })
    }
}

impl From<sled::Error> for StoreError {
    fn from(error: sled::Error) -> StoreError {
        match error {
            // sled would print the system's error in its debug form.
            sled::Error::Io(error) => io_error(error),
            error => StoreError::View(Box::new(error)),
        }
    }
}

/// Waits until sled has released the lock on its file. After a drop, sled keeps the lock until its
/// background thread has ended, and refuses to open the file until then.
fn wait_for_release(path: &Path) -> Result<(), StoreError> {
    let file = match File::open(path.join(LOCK_FILE)) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(io_error(error)),
    };
    for _ in 0..LOCK_ATTEMPTS {
        match file.try_lock() {
            // A child process may share the open file, so closing it would not end the lock.
            Ok(()) => return file.unlock().map_err(io_error),
            Err(TryLockError::WouldBlock) => thread::sleep(LOCK_RETRY_DELAY),
            Err(TryLockError::Error(error)) => return Err(io_error(error)),
        }
    }
    Err(StoreError::InUse(path.to_owned()))
}

fn io_error(error: io::Error) -> StoreError {
    StoreError::View(Box::new(error))
}
