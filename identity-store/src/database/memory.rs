//! A database in memory. It has no threads and no files, so that a simulation can repeat its runs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::database::{Database, Table};
use crate::error::StoreError;
use crate::key_values::{KeyValues, Pair, RestoreTarget, WriteBatch};
use crate::keys::Range;

type Pairs = BTreeMap<Vec<u8>, Vec<u8>>;

/// Data of a store that outlives it, as a directory would. A clone is an independent copy.
#[derive(Debug, Default)]
pub struct MemoryDatabase {
    root: Mutex<Pairs>,
    tables: Mutex<BTreeMap<Vec<u8>, Arc<Mutex<Pairs>>>>,
}

impl Clone for MemoryDatabase {
    fn clone(&self) -> MemoryDatabase {
        let copy = |table: &Mutex<Pairs>| Mutex::new(lock(table).clone());
        let mut tables = lock(&self.tables).clone();
        tables.values_mut().for_each(|table| *table = Arc::new(copy(table)));
        MemoryDatabase { root: copy(&self.root), tables: Mutex::new(tables) }
    }
}

impl Database for MemoryDatabase {
    fn root(&self) -> &dyn Table {
        &self.root
    }

    fn table(&self, name: &str) -> Result<Arc<dyn Table>, StoreError> {
        Ok(lock(&self.tables).entry(name.into()).or_default().clone())
    }

    fn names(&self) -> Vec<Vec<u8>> {
        lock(&self.tables).keys().cloned().collect()
    }

    fn delete(&self, name: &[u8]) -> Result<(), StoreError> {
        if let Some(table) = lock(&self.tables).remove(name) {
            // As on disk, a handle does not keep the data.
            lock(&table).clear();
        }
        Ok(())
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(())
    }
}

impl KeyValues for Mutex<Pairs> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        KeyValues::get(&*lock(self), key)
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        KeyValues::range(&*lock(self), range, limit)
    }
}

impl Table for Mutex<Pairs> {
    fn commit(&self, changes: WriteBatch) -> Result<(), StoreError> {
        lock(self).write(changes)
    }
}

impl KeyValues for Pairs {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(BTreeMap::get(self, key).cloned())
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        let pairs = BTreeMap::range(self, range.from.clone()..range.to.clone());
        Ok(pairs.take(limit).map(|(key, value)| (key.clone(), value.clone())).collect())
    }
}

impl RestoreTarget for Pairs {
    fn write(&mut self, changes: WriteBatch) -> Result<(), StoreError> {
        for (key, value) in changes {
            match value {
                Some(value) => self.insert(key, value),
                None => self.remove(&key),
            };
        }
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
