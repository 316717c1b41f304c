//! The database below the view: numbered generations, on disk (`on_disk.rs`) or in memory
//! (`memory.rs`). Each has files of its own, so that deleting one frees its space.

#[cfg(any(test, feature = "memory"))]
pub(crate) mod memory;
pub(crate) mod on_disk;

use std::path::PathBuf;
use std::sync::Arc;

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, Pair, Sink, WriteBatch};

/// Generations, one of which is current. Methods fail with [`StoreError::View`] when the storage
/// does.
pub(crate) trait Database: Send + Sync {
    /// Deletes everything but the current generation, and returns its number, if there is one.
    fn recover(&self) -> Result<Option<u64>, StoreError>;

    /// Makes a generation the current one, atomically.
    fn point_to(&self, generation: u64) -> Result<(), StoreError>;

    /// Opens the tables of a generation, which is created if it is missing.
    fn open(&self, generation: u64) -> Result<Arc<dyn Tables>, StoreError>;

    /// Deletes a generation. Its handles must not be used any more.
    fn delete(&self, generation: u64) -> Result<(), StoreError>;

    /// Returns the place of the checksums by range, if the database has files.
    fn ranges_path(&self) -> Option<PathBuf> {
        None
    }
}

/// Tables of a generation.
pub(crate) trait Tables: Send + Sync {
    /// Returns the table of the state.
    fn state(&self) -> &dyn Table;

    /// Opens a table for temporary data, which is created if it is missing.
    fn scratch(&self) -> Result<Arc<dyn Table>, StoreError>;

    /// Deletes that table, if it exists. Its handles must not be used any more.
    fn delete_scratch(&self) -> Result<(), StoreError>;

    /// Makes all writes survive the end of the process, but not a power loss.
    fn flush(&self) -> Result<(), StoreError>;

    /// Returns the size of the files, in bytes; 0 if it is unknown.
    fn disk_bytes(&self) -> u64;
}

/// An ordered table, which can be read while it is written.
pub(crate) trait Table: KeyValues + Send + Sync {
    /// Makes changes atomically: after a crash, all or none of them are there. After an error,
    /// some may be visible until the table is opened again.
    fn commit(&self, changes: WriteBatch) -> Result<(), StoreError>;

    /// Inserts one pair. Fastest in the order of the keys.
    fn insert(&self, pair: Pair) -> Result<(), StoreError>;

    /// Inserts all pairs that `source` emits. Fails if it does.
    fn load(
        &self,
        source: &mut dyn FnMut(Sink<'_>) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        source(&mut |pair| self.insert(pair))
    }
}
