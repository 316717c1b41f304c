//! Changes that are not in the file yet.
//!
//! They are collected in memory and written in large batches, sorted by key, so that a page of the
//! file with many changes is written only once. Nothing can be lost: a change is durable in the log
//! before it arrives here, and the records in the file say up to which entry it is current.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// State of a key after a change: its value, or `None` if it was removed.
pub(crate) type Left = Option<Box<[u8]>>;

/// Approximate memory that a change needs in addition to its key and value, in bytes.
const OVERHEAD_BYTES: usize = 100;

/// Changes of pairs, with the engine's records that belong to them.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pairs: HashMap<Box<[u8]>, Left>,
    records: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// Number of changes made. `bytes` is the memory used by their results.
    count: usize,
    bytes: usize,
}

impl Changes {
    /// Stores the state of a key after a change. Returns whether the previous change in this set
    /// left a value; `None` if there was none.
    fn put(&mut self, key: &[u8], left: Option<&[u8]>) -> Option<bool> {
        self.count += 1;
        self.bytes += left.map_or(0, <[u8]>::len);
        let Some(kept) = self.pairs.get_mut(key) else {
            self.bytes += OVERHEAD_BYTES + key.len();
            self.pairs.insert(key.into(), left.map(Box::from));
            return None;
        };
        self.bytes -= kept.as_ref().map_or(0, |value| value.len());
        let known = kept.is_some();
        match (kept, left) {
            // Most new values have the length of the previous one and can reuse its memory.
            (Some(kept), Some(value)) if kept.len() == value.len() => kept.copy_from_slice(value),
            (kept, left) => *kept = left.map(Box::from),
        }
        Some(known)
    }

    /// Stores records; `None` removes a record.
    pub(crate) fn record(&mut self, records: Vec<(Vec<u8>, Option<Vec<u8>>)>) {
        self.records.extend(records);
    }

    /// Returns the state of a key; `None` if it was not changed.
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Left> {
        self.pairs.get(key)
    }

    /// Returns the number of changes.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    /// Returns the approximate memory used by the results of the changes, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns all pairs, sorted by key.
    pub(crate) fn sorted(&self) -> Vec<(&[u8], Option<&[u8]>)> {
        let pairs = self.pairs.iter();
        let mut pairs: Vec<_> = pairs.map(|(key, left)| (&**key, left.as_deref())).collect();
        pairs.sort_unstable();
        pairs
    }

    /// Returns all records.
    pub(crate) fn records(&self) -> &BTreeMap<Vec<u8>, Option<Vec<u8>>> {
        &self.records
    }
}

/// Sets of changes in front of the file: the one that receives new changes, and earlier ones, which
/// are being written or were written and still serve as a cache. Keys that change often are
/// therefore never read from the file.
#[derive(Debug, Default)]
pub(crate) struct Layers {
    pub(crate) incoming: Changes,
    /// The oldest first.
    pub(crate) left: Vec<Arc<Changes>>,
}

impl Layers {
    /// Returns the state of a key after its latest change; `None` if the file is up to date.
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Left> {
        self.incoming.get(key).or_else(|| self.earlier(key))
    }

    /// Stores the state of a key after a change. Returns whether the key had a value before; `None`
    /// if only the file can answer that.
    pub(crate) fn put(&mut self, key: &[u8], left: Option<&[u8]>) -> Option<bool> {
        self.incoming.put(key, left).or_else(|| self.earlier(key).map(Option::is_some))
    }

    /// Starts a new set for incoming changes, and returns the previous one.
    pub(crate) fn leave(&mut self) -> Arc<Changes> {
        let leaving = Arc::new(std::mem::take(&mut self.incoming));
        self.left.push(Arc::clone(&leaving));
        leaving
    }

    fn earlier(&self, key: &[u8]) -> Option<&Left> {
        self.left.iter().rev().find_map(|changes| changes.get(key))
    }
}

/// Layers shared by one writer and many readers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recent(Arc<RwLock<Layers>>);

impl Recent {
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Layers> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, Layers> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}
