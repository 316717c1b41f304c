//! A commit that fails halfway. sled 0.34.7 undoes such a batch only when it is opened again.

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::*;
use crate::database::{Database, Table, Tables};
use crate::tables::key_values::{KeyValues, Pair};

/// Database of one table, whose commits end after their first change.
#[derive(Default)]
struct Tearing(Mutex<BTreeMap<Vec<u8>, Vec<u8>>>);

impl Table for Tearing {
    fn commit(&self, mut changes: WriteBatch) -> Result<(), StoreError> {
        self.0.commit(changes.pop_first().into_iter().collect())?;
        if changes.is_empty() { Ok(()) } else { Err(StoreError::View("no space".into())) }
    }

    fn insert(&self, pair: Pair) -> Result<(), StoreError> {
        self.0.insert(pair)
    }
}

impl KeyValues for Tearing {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.0.get(key)
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.0.range(range, limit)
    }
}

impl Tables for Tearing {
    fn state(&self) -> &dyn Table {
        self
    }

    fn scratch(&self) -> Result<Arc<dyn Table>, StoreError> {
        self.0.scratch()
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

impl Database for Tearing {
    fn recover(&self) -> Result<Option<u64>, StoreError> {
        Ok(None)
    }

    fn point_to(&self, _: u64) -> Result<(), StoreError> {
        Ok(())
    }

    fn open(&self, _: u64) -> Result<Arc<dyn Tables>, StoreError> {
        Ok(Arc::new(Tearing::default()))
    }

    fn delete(&self, _: u64) -> Result<(), StoreError> {
        Ok(())
    }
}

#[test]
fn half_a_commit_reaches_no_reader_and_no_snapshot() {
    let tree = crate::view::opening::checked(Arc::new(Tearing::default()), u64::MAX).unwrap();
    let (mut store, reader) = IdentityStore::of(View::of(tree, None).unwrap(), CLUSTER);
    reader.digest().unwrap();
    let entries = entries(&sample_commands());
    store.apply(&entries, &|_| recorded(&entries)).unwrap_err();
    assert!(matches!(reader.digest(), Err(StoreError::Damaged(_))));
    assert!(store.records().is_err());
    assert!(store.snapshot().is_err());
}
