//! Pre-images of a snapshot view, as far as they fit in memory.

use crate::tables::key_values::WriteBatch;
use crate::tables::keys::Range;

/// Memory overhead of a key in the map, in bytes, on top of the key and its value.
const OVERHEAD: usize = 96;

/// A key with its value in the snapshot view; `None` if the key was absent.
type PreImage = (Vec<u8>, Option<Vec<u8>>);

/// Pre-images for one reader that reads the keys in order.
///
/// - Keys that the reader has passed are neither kept nor accepted.
/// - Keys and values take at most `capacity` bytes.
#[derive(Default)]
pub(crate) struct PreImages {
    capacity: usize,
    bytes: usize,
    saved: WriteBatch,
    /// First key that the reader has not passed.
    next: Vec<u8>,
}

impl PreImages {
    /// Creates an empty set with a capacity in bytes.
    pub(crate) fn new(capacity: usize) -> PreImages {
        PreImages { capacity, ..PreImages::default() }
    }

    /// Returns `true` if the reader may still need the pre-image of `key` and it is not saved yet.
    pub(crate) fn needs(&self, key: &[u8]) -> bool {
        self.next.as_slice() <= key && !self.saved.contains_key(key)
    }

    /// Saves the pre-image of `key`. Returns false, and saves nothing, when there is no room.
    pub(crate) fn save(&mut self, key: &[u8], before: Option<&[u8]>) -> bool {
        let bytes = self.bytes.saturating_add(size(key, before));
        if bytes > self.capacity {
            return false;
        }
        self.bytes = bytes;
        self.saved.insert(key.to_vec(), before.map(<[u8]>::to_vec));
        true
    }

    /// Drops the pre-images of all keys before `next`, the reader's new position.
    pub(crate) fn advance_to(&mut self, next: &[u8]) {
        assert!(self.next.as_slice() <= next, "a moment is read in the order of the keys");
        let remaining = self.saved.split_off(next);
        for (key, before) in std::mem::replace(&mut self.saved, remaining) {
            self.bytes = self.bytes.saturating_sub(size(&key, before.as_deref()));
        }
        self.next = next.to_vec();
    }

    /// Returns the first `limit` pre-images of a range, in key order.
    pub(crate) fn range(&self, range: &Range, limit: usize) -> Vec<PreImage> {
        let saved = self.saved.range(range.from.clone()..range.to.clone()).take(limit);
        saved.map(|(key, before)| (key.clone(), before.clone())).collect()
    }
}

fn size(key: &[u8], before: Option<&[u8]>) -> usize {
    key.len().saturating_add(before.map_or(0, <[u8]>::len)).saturating_add(OVERHEAD)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_has_no_room_is_not_kept_until_the_reader_has_made_some() {
        let mut pre_images = PreImages::new(2 * (OVERHEAD + 10));
        assert!(pre_images.needs(b"b"));
        assert!(pre_images.save(b"b", Some(b"123456789")));
        assert!(!pre_images.needs(b"b"));
        assert!(pre_images.save(b"d", None));
        assert!(!pre_images.save(b"c", Some(b"123456789")), "there is no room");
        assert!(pre_images.needs(b"c"));
        pre_images.advance_to(b"c");
        assert!(!pre_images.needs(b"b"), "it was passed");
        assert!(pre_images.save(b"c", Some(b"123456789")));
        let all = Range { from: vec![], to: vec![0xff] };
        let c = (b"c".to_vec(), Some(b"123456789".to_vec()));
        assert_eq!(pre_images.range(&all, 1), std::slice::from_ref(&c));
        assert_eq!(pre_images.range(&all, 9), [c, (b"d".to_vec(), None)]);
        pre_images.advance_to(b"e");
        assert_eq!((pre_images.bytes, pre_images.saved.len()), (0, 0));
    }
}
