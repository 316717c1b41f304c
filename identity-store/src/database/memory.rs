//! A database in memory. It has no threads and no files, so that a simulation can repeat its runs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::database::{Database, Table, Tables};
use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, Pair, WriteBatch};
use crate::tables::keys::Range;

type Pairs = BTreeMap<Vec<u8>, Vec<u8>>;

/// Data of a store that outlives it, as a directory would. A clone is an independent copy.
#[derive(Debug, Default)]
pub struct MemoryDatabase {
    current: Mutex<Option<u64>>,
    generations: Mutex<BTreeMap<u64, Arc<Mutex<Pairs>>>>,
}

impl Clone for MemoryDatabase {
    fn clone(&self) -> MemoryDatabase {
        let copy = |table: &Mutex<Pairs>| Mutex::new(lock(table).clone());
        let mut generations = lock(&self.generations).clone();
        generations.values_mut().for_each(|table| *table = Arc::new(copy(table)));
        MemoryDatabase {
            current: Mutex::new(*lock(&self.current)),
            generations: Mutex::new(generations),
        }
    }
}

impl Database for MemoryDatabase {
    fn recover(&self) -> Result<Option<u64>, StoreError> {
        let current = *lock(&self.current);
        lock(&self.generations).retain(|number, _| Some(*number) == current);
        Ok(current)
    }

    fn point_to(&self, generation: u64) -> Result<(), StoreError> {
        *lock(&self.current) = Some(generation);
        Ok(())
    }

    fn open(&self, generation: u64) -> Result<Arc<dyn Tables>, StoreError> {
        Ok(lock(&self.generations).entry(generation).or_default().clone())
    }

    fn delete(&self, generation: u64) -> Result<(), StoreError> {
        lock(&self.generations).remove(&generation);
        Ok(())
    }
}

impl Tables for Mutex<Pairs> {
    fn state(&self) -> &dyn Table {
        self
    }

    fn scratch(&self) -> Result<Arc<dyn Table>, StoreError> {
        Ok(Arc::new(Self::default()))
    }

    fn delete_scratch(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn flush(&self) -> Result<(), StoreError> {
        Ok(())
    }

    fn disk_bytes(&self) -> u64 {
        0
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
        write(&mut lock(self), changes);
        Ok(())
    }

    fn insert(&self, (key, value): Pair) -> Result<(), StoreError> {
        lock(self).insert(key, value);
        Ok(())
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

pub(crate) fn write(pairs: &mut Pairs, changes: WriteBatch) {
    for (key, value) in changes {
        match value {
            Some(value) => pairs.insert(key, value),
            None => pairs.remove(&key),
        };
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
