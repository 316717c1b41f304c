//! Storage in sled. No other file of this crate depends on sled.
//!
//! sled 0.34 holds a view, never the source of truth: its `flush` does not call fsync on Linux, and
//! its files may be corrupt after a hard stop (sled#1533). It is usable because a batch on one tree
//! is atomic, so the engine's records always match the state. Anything that sled loses is still in
//! the log and the snapshots.

use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use crate::database::{Database, Table};
use crate::error::StoreError;
use crate::key_values::{KeyValues, Pair, WriteBatch};
use crate::keys::Range;

/// Size of sled's page cache, in bytes: some ten thousand accounts. sled's default is 1 GiB.
const CACHE_BYTES: u64 = 64 << 20;

/// Name of the file that sled locks.
const LOCK_FILE: &str = "db";

/// Attempts to lock sled's file, and the delay between two of them: 5 s in all. sled normally
/// releases the lock within a millisecond, unless its threads are starved.
const LOCK_ATTEMPTS: u32 = 2_500;
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(2);

/// Opens or creates the database in a directory. Also returns whether the directory was empty.
pub(crate) fn open(path: &Path) -> Result<(Arc<dyn Database>, bool), StoreError> {
    let is_new = path.read_dir().map_err(io_error)?.next().is_none();
    wait_for_release(path)?;
    // No periodic flush: data lost with the process is replayed from the log, and `flush` is
    // called before every snapshot, up to which the log may be purged.
    let config = sled::Config::new()
        .path(path)
        .cache_capacity(CACHE_BYTES)
        .flush_every_ms(None)
        .use_compression(false);
    Ok((Arc::new(config.open()?), is_new))
}

impl Database for sled::Db {
    fn root(&self) -> &dyn Table {
        &**self
    }

    fn table(&self, name: &str) -> Result<Arc<dyn Table>, StoreError> {
        Ok(Arc::new(self.open_tree(name)?))
    }

    fn names(&self) -> Vec<Vec<u8>> {
        let named = self.tree_names().into_iter().filter(|name| *name != self.name());
        named.map(|name| name.to_vec()).collect()
    }

    fn delete(&self, name: &[u8]) -> Result<(), StoreError> {
        Ok(self.drop_tree(name).map(drop)?)
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(sled::Tree::flush(self).map(drop)?)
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
}

impl From<sled::Error> for StoreError {
    fn from(error: sled::Error) -> StoreError {
        StoreError::View(Box::new(error))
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
            Ok(()) => return Ok(()),
            Err(TryLockError::WouldBlock) => thread::sleep(LOCK_RETRY_DELAY),
            Err(TryLockError::Error(error)) => return Err(io_error(error)),
        }
    }
    Err(StoreError::InUse(path.to_owned()))
}

fn io_error(error: io::Error) -> StoreError {
    StoreError::View(Box::new(error))
}
