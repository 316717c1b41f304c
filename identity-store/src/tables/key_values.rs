//! Leaf: the key-value interface between the rules and the storage.

use std::collections::BTreeMap;

use crate::error::StoreError;
use crate::tables::keys::Range;

/// A key with its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

/// Receiver of pairs, one at a time.
pub(crate) type Sink<'a> = &'a mut dyn FnMut(Pair) -> Result<(), StoreError>;

/// Changes to store: a value, or `None` to remove the key. Sorted, so that nothing depends on the
/// iteration order of a hash map.
pub(crate) type WriteBatch = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// Values that were read from a state, with `None` for a key that was absent.
pub(crate) type ReadSet = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

/// An ordered key-value store.
pub(crate) trait KeyValues {
    /// Returns the value of a key. Fails when the storage cannot be read.
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// Returns the first `limit` pairs of a range, in key order. Fails when the storage cannot be
    /// read.
    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError>;
}

/// Returns the size of a key and its value in bytes; 0 without a value.
pub(crate) fn pair_bytes(key: &[u8], value: Option<&[u8]>) -> u64 {
    value.map_or(0, |value| (key.len() + value.len()) as u64)
}

/// Pairs per read of a long range. Bounds memory use, not the range.
const PAGE: usize = 256;

/// Calls `each` for every pair of a range, in key order, a page at a time.
pub(crate) fn for_each<E: From<StoreError>>(
    from: &dyn KeyValues,
    range: &Range,
    mut each: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
) -> Result<(), E> {
    let mut rest = range.clone();
    loop {
        let page = from.range(&rest, PAGE)?;
        for (key, value) in &page {
            each(key, value)?;
        }
        match page.last() {
            Some((last, _)) if page.len() == PAGE => rest = rest.after(last),
            _ => return Ok(()),
        }
    }
}
