//! The database below the view: named tables, on disk (`on_disk.rs`) or in memory (`memory.rs`).

#[cfg(any(test, feature = "memory"))]
pub(crate) mod memory;
pub(crate) mod on_disk;

use std::sync::Arc;

use crate::error::StoreError;
use crate::key_values::{KeyValues, WriteBatch};

/// A set of tables. Methods fail with [`StoreError::View`] when the storage does.
pub(crate) trait Database: Send + Sync {
    /// Returns the table without a name, which always exists.
    fn root(&self) -> &dyn Table;

    /// Opens a table, which is created if it is missing.
    fn table(&self, name: &str) -> Result<Arc<dyn Table>, StoreError>;

    /// Returns the names of the tables.
    fn names(&self) -> Vec<Vec<u8>>;

    /// Deletes a table, if it exists. Its handles must not be used any more.
    fn delete(&self, name: &[u8]) -> Result<(), StoreError>;

    /// Makes all writes survive the end of the process, but not a power loss.
    fn flush(&self) -> Result<(), StoreError>;
}

/// An ordered table, which can be read while it is written.
pub(crate) trait Table: KeyValues + Send + Sync {
    /// Makes changes atomically: after a crash, all or none of them are there.
    fn commit(&self, changes: WriteBatch) -> Result<(), StoreError>;
}
