//! A sorted map of bytes whose clones are cheap.
//!
//! Its rows lie in blocks, of which a change copies one. A tree with a node for each row would
//! take more memory, and a write would spend most of its time waiting for those nodes.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::Range;

use redb::Key as _;
use rpds::RedBlackTreeMapSync;

use crate::comparison::{SortedKey, TableKey};
use crate::layout::Bounds;

/// Memory of a tree's entry besides key and value: its node, and the allocations.
pub(crate) const ENTRY_BYTES: usize = 160;

/// Size at which a block of several rows is split.
const BLOCK_BYTES: usize = 8 << 10;

/// Invariant: no block is empty. Its key in the tree is at most that of its first row, and above
/// all rows of the block before.
#[derive(Clone, Default)]
pub(crate) struct RowMap {
    blocks: RedBlackTreeMapSync<SortedKey, Block>,
    len: usize,
    bytes: usize,
}

#[derive(Clone, Default)]
pub(crate) struct Block {
    /// Keys and values in turn.
    bytes: Vec<u8>,
    /// Where each key and each value ends.
    ends: Vec<usize>,
}

impl RowMap {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Returns about how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    fn block_of(&self, key: &SortedKey) -> Option<(&SortedKey, &Block)> {
        let (first, _) = self.blocks.first()?;
        (first <= key).then(|| self.blocks.range::<SortedKey, _>(..=key).next_back())?
    }

    pub(crate) fn get(&self, key: &SortedKey) -> Option<&[u8]> {
        let (_, block) = self.block_of(key)?;
        block.rows(block.find(&key.0)).next().map(|(_, value)| value)
    }

    /// The bounds must not be inverted.
    pub(crate) fn range(
        &self,
        bounds: &Bounds,
    ) -> impl DoubleEndedIterator<Item = (&[u8], &[u8])> + use<'_> {
        let [from, to] = bounds.clone().map(|bound| bound.map(|key| SortedKey(key.into())));
        let first = match &from {
            Included(key) | Excluded(key) => self.block_of(key).map(|(first, _)| first.clone()),
            Unbounded => None,
        };
        let blocks = self.blocks.range((first.map_or(Unbounded, Included), to.clone()));
        blocks.flat_map(move |(_, block)| {
            let start = match &from {
                Included(key) => block.find(&key.0).start,
                Excluded(key) => block.find(&key.0).end,
                Unbounded => 0,
            };
            let end = match &to {
                Included(key) => block.find(&key.0).end,
                Excluded(key) => block.find(&key.0).start,
                Unbounded => block.len(),
            };
            block.rows(start..end)
        })
    }

    /// Sets or removes a row, and returns its former value.
    pub(crate) fn set(&mut self, key: &SortedKey, value: Option<&[u8]>) -> Option<Vec<u8>> {
        let Some((first, block)) = self.block_of(key).or_else(|| self.blocks.first()) else {
            self.insert(key.clone(), Block::default().replacing(0..0, &[&key.0, value?]));
            return None;
        };
        let place = block.find(&key.0);
        let old = block.rows(place.clone()).next().map(|(_, old)| old.to_vec());
        let changed = match value {
            Some(value) => block.replacing(place, &[&key.0, value]),
            None if old.is_some() => block.replacing(place, &[]),
            None => return None,
        };
        let mut first = first.clone();
        (self.len, self.bytes) = (self.len - block.len(), self.bytes - block.size());
        if changed.len() == 0 || *key < first {
            self.blocks.remove_mut(&first);
            first = key.clone();
        }
        self.insert(first, changed);
        old
    }

    fn insert(&mut self, first: SortedKey, block: Block) {
        let middle = block.len() / 2;
        if middle > 0 && block.size() > BLOCK_BYTES {
            self.insert(SortedKey(block.part(2 * middle).into()), block.replacing(0..middle, &[]));
            self.insert(first, block.replacing(middle..block.len(), &[]));
        } else if block.len() > 0 {
            self.len += block.len();
            self.bytes += block.size();
            self.blocks.insert_mut(first, block);
        }
    }

    /// Removes the lowest rows.
    pub(crate) fn pop_block(&mut self) -> Option<Block> {
        let (first, block) =
            self.blocks.first().map(|(key, block)| (key.clone(), block.clone()))?;
        self.len -= block.len();
        self.bytes -= block.size();
        self.blocks.remove_mut(&first).then_some(block)
    }
}

impl Block {
    fn len(&self) -> usize {
        self.ends.len() / 2
    }

    fn size(&self) -> usize {
        ENTRY_BYTES + self.bytes.len() + size_of_val(&*self.ends)
    }

    fn start(&self, part: usize) -> usize {
        part.checked_sub(1).map_or(0, |before| self.ends[before])
    }

    fn part(&self, nth: usize) -> &[u8] {
        &self.bytes[self.start(nth)..self.ends[nth]]
    }

    fn rows(&self, range: Range<usize>) -> impl DoubleEndedIterator<Item = (&[u8], &[u8])> {
        range.map(|row| (self.part(2 * row), self.part(2 * row + 1)))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.rows(0..self.len())
    }

    /// Returns the row of a key, or the empty range where it belongs.
    fn find(&self, key: &[u8]) -> Range<usize> {
        let mut rest = 0..self.len();
        while !rest.is_empty() {
            let middle = rest.start.midpoint(rest.end);
            match TableKey::compare(self.part(2 * middle), key) {
                std::cmp::Ordering::Less => rest.start = middle + 1,
                std::cmp::Ordering::Equal => return middle..middle + 1,
                std::cmp::Ordering::Greater => rest.end = middle,
            }
        }
        rest
    }

    /// Returns a copy with these keys and values in place of some rows.
    fn replacing(&self, rows: Range<usize>, parts: &[&[u8]]) -> Block {
        let [from, to] = [rows.start, rows.end].map(|row| self.start(2 * row));
        let added: usize = parts.iter().map(|part| part.len()).sum();
        let mut bytes = Vec::with_capacity(self.bytes.len() + from + added - to);
        let mut ends = Vec::with_capacity(self.ends.len() + parts.len() - 2 * rows.len());
        bytes.extend_from_slice(&self.bytes[..from]);
        ends.extend_from_slice(&self.ends[..2 * rows.start]);
        for part in parts {
            bytes.extend_from_slice(part);
            ends.push(bytes.len());
        }
        bytes.extend_from_slice(&self.bytes[to..]);
        ends.extend(self.ends[2 * rows.end..].iter().map(|end| end + from + added - to));
        Block { bytes, ends }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::ops::RangeBounds as _;

    use raft_core_base::disk::sim::Random;

    use super::*;

    #[test]
    fn it_agrees_with_an_ordinary_map_across_many_blocks() {
        let mut random = Random::new(1);
        let mut map = RowMap::default();
        let mut model = BTreeMap::new();
        for step in 0..8000_u64 {
            let key = vec![random.below(120) as u8; random.below(3) as usize];
            let length = [0, 9, 700, 700, 700, 2 * BLOCK_BYTES][random.below(6) as usize];
            // It grows and shrinks in turn.
            let value = (random.below(3) < step / 1000 % 4).then(|| vec![step as u8; length]);
            let sought = SortedKey(key.clone().into());
            assert_eq!(map.set(&sought, value.as_deref()), model.remove(&key));
            assert_eq!(map.get(&sought), value.as_deref());
            model.extend(value.map(|value| (key, value)));
            assert_eq!(map.len(), model.len());

            let low = random.below(120) as u8;
            let bounds = [low, low + 20].map(|at| {
                [Unbounded, Included(vec![at]), Excluded(vec![at])][random.below(3) as usize]
                    .clone()
            });
            let range: (_, _) = bounds.clone().into();
            let wanted = model.iter().filter(|(key, _)| range.contains(*key));
            let wanted = wanted.map(|(key, value)| (&**key, &**value));
            assert!(map.range(&bounds).rev().eq(wanted.clone().rev()));
            assert!(map.range(&bounds).eq(wanted));
        }
        while map.pop_block().is_some() {}
        assert_eq!(map.bytes(), 0);
    }
}
