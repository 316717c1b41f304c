//! Uncommitted changes of a batch: each command sees the changes of earlier ones.

use std::cell::RefCell;

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, Pair, ReadSet, WriteBatch};
use crate::tables::keys::Range;

/// Changes on top of an unchanged base.
///
/// - Reads see pending changes. [`discard`](Overlay::discard) drops them.
/// - Accepted changes are final.
/// - `get` asks the base at most once for each key.
/// - Reading a range copies all changes in it, even beyond the limit: keep ranges narrow.
pub(crate) struct Overlay<'a> {
    base: &'a dyn KeyValues,
    read: RefCell<ReadSet>,
    accepted: WriteBatch,
    pending: WriteBatch,
}

impl<'a> Overlay<'a> {
    pub(crate) fn new(base: &'a dyn KeyValues) -> Overlay<'a> {
        Overlay {
            base,
            read: RefCell::default(),
            accepted: WriteBatch::new(),
            pending: WriteBatch::new(),
        }
    }

    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) {
        self.pending.insert(key, Some(value));
    }

    pub(crate) fn remove(&mut self, key: Vec<u8>) {
        self.pending.insert(key, None);
    }

    /// Accepts the pending changes, in time that does not depend on the number of accepted ones.
    pub(crate) fn accept(&mut self) {
        // `append` would iterate over both maps.
        self.accepted.extend(std::mem::take(&mut self.pending));
    }

    /// Drops the pending changes.
    pub(crate) fn discard(&mut self) {
        self.pending.clear();
    }

    /// Returns the accepted changes, without the pending ones, and what was read from the base.
    pub(crate) fn into_changes(self) -> (WriteBatch, ReadSet) {
        (self.accepted, self.read.into_inner())
    }
}

impl KeyValues for Overlay<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let mut read = self.read.borrow_mut();
        let changed = self.pending.get(key).or_else(|| self.accepted.get(key));
        if let Some(known) = changed.or_else(|| read.get(key)) {
            return Ok(known.clone());
        }
        let value = self.base.get(key)?;
        read.insert(key.to_vec(), value.clone());
        Ok(value)
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        let keys = || range.from.clone()..range.to.clone();
        let mut changed: WriteBatch =
            self.accepted.range(keys()).map(|(key, value)| (key.clone(), value.clone())).collect();
        let pending = self.pending.range(keys());
        changed.extend(pending.map(|(key, value)| (key.clone(), value.clone())));
        // The changes may remove that many pairs of the base.
        let removed = changed.values().filter(|value| value.is_none()).count();
        let from_base = self.base.range(range, limit.saturating_add(removed))?;
        let mut merged: WriteBatch =
            from_base.into_iter().map(|(key, value)| (key, Some(value))).collect();
        merged.append(&mut changed);
        let present = merged.into_iter().filter_map(|(key, value)| Some((key, value?)));
        Ok(present.take(limit).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn base() -> BTreeMap<Vec<u8>, Vec<u8>> {
        (0..9).map(|n| (vec![1, n], vec![n])).collect()
    }

    fn keys(overlay: &Overlay<'_>, limit: usize) -> Vec<u8> {
        let pairs = overlay.range(&Range::of(1), limit).unwrap();
        pairs.into_iter().map(|(key, _)| key[1]).collect()
    }

    #[test]
    fn a_range_shows_the_base_with_its_changes_up_to_the_limit() {
        let base = base();
        let mut overlay = Overlay::new(&base);
        overlay.remove(vec![1, 0]);
        overlay.remove(vec![1, 1]);
        overlay.accept();
        overlay.remove(vec![1, 3]);
        overlay.put(vec![1, 200], vec![]);
        overlay.put(vec![2, 0], vec![]);
        assert_eq!(keys(&overlay, 2), [2, 4]);
        assert_eq!(keys(&overlay, 99), [2, 4, 5, 6, 7, 8, 200]);
        assert_eq!(overlay.get(&[1, 3]).unwrap(), None);
        overlay.discard();
        assert_eq!(keys(&overlay, 99), [2, 3, 4, 5, 6, 7, 8]);
        assert_eq!(overlay.get(&[1, 3]).unwrap(), Some(vec![3]));
    }

    #[test]
    fn the_read_set_has_the_values_of_the_base_whatever_was_written() {
        let base = base();
        let mut overlay = Overlay::new(&base);
        for key in [[1, 0], [1, 99]] {
            let before = overlay.get(&key).unwrap();
            overlay.put(key.to_vec(), vec![7]);
            assert_eq!(overlay.get(&key).unwrap(), Some(vec![7]));
            overlay.discard();
            assert_eq!(overlay.get(&key).unwrap(), before);
            overlay.put(key.to_vec(), vec![8]);
            overlay.accept();
            assert_eq!(overlay.get(&key).unwrap(), Some(vec![8]));
        }
        let expected = ReadSet::from([(vec![1, 0], Some(vec![0])), (vec![1, 99], None)]);
        assert_eq!(overlay.into_changes().1, expected);
    }

    #[test]
    fn what_was_accepted_can_be_changed_again() {
        let base = base();
        let mut overlay = Overlay::new(&base);
        overlay.remove(vec![1, 0]);
        overlay.accept();
        overlay.put(vec![1, 0], vec![7]);
        assert_eq!(overlay.get(&[1, 0]).unwrap(), Some(vec![7]));
        overlay.accept();
        assert_eq!(overlay.into_changes().0, WriteBatch::from([(vec![1, 0], Some(vec![7]))]));
    }
}
