//! Checksums by range of keys, so that a part of the state can be verified without the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

use crate::error::StoreError;
use crate::tables::checksum::{Checksum, LOST};
use crate::tables::key_values::{KeyValues, for_each};
use crate::tables::keys::Range;

/// Number of pairs in a new range.
const PAIRS: u64 = 64;

/// Number of pairs at which a range is split. Its first reader waits until all are verified.
const MAX_PAIRS: u64 = 4 * PAIRS;

/// Start of a range, with its checksum. One without pairs becomes a part of its predecessor.
pub(crate) type Part = (Vec<u8>, Checksum);

/// Adjacent ranges that cover all keys.
#[derive(Clone)]
pub(crate) struct Ranges {
    /// Always has the empty key. No other range is without pairs.
    by_start: BTreeMap<Vec<u8>, Checksum>,
    total: Checksum,
}

impl Default for Ranges {
    fn default() -> Ranges {
        Ranges { by_start: BTreeMap::from([Part::default()]), total: Checksum::default() }
    }
}

impl Ranges {
    /// Reads the pairs of a range, and passes each to `inspect` in the order of the keys.
    pub(crate) fn scan(
        state: &dyn KeyValues,
        range: &Range,
        mut inspect: impl FnMut(&[u8], &[u8]) -> Result<(), StoreError>,
    ) -> Result<Ranges, StoreError> {
        let mut ranges = Ranges::default();
        for_each(state, range, |key, value| {
            ranges.push(key, value);
            inspect(key, value)
        })?;
        Ok(ranges)
    }

    /// Adds a pair whose key follows all earlier ones.
    pub(crate) fn push(&mut self, key: &[u8], value: &[u8]) {
        let sum = Checksum::of(key, Some(value));
        let mut last = self.by_start.last_entry().expect("the first range stays");
        assert!(last.key().as_slice() <= key, "pairs come in order");
        if last.get().pairs < PAIRS {
            *last.get_mut() += sum;
            self.total += sum;
        } else {
            self.set((key.to_vec(), sum));
        }
    }

    /// Returns the checksum of all ranges together.
    pub(crate) fn total(&self) -> Checksum {
        self.total
    }

    /// Returns all ranges, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Range, Checksum)> {
        let ends = self.by_start.keys().skip(1).cloned().chain([Range::all().to]);
        let all = self.by_start.iter().zip(ends);
        all.map(|((from, sum), to)| (Range { from: from.clone(), to }, *sum))
    }

    pub(crate) fn set(&mut self, (start, sum): Part) {
        let before = match sum.pairs == 0 && !start.is_empty() {
            true => self.by_start.remove(&start),
            false => self.by_start.insert(start, sum),
        };
        self.total -= before.unwrap_or_default();
        self.total += sum;
    }

    /// Follows a commit to `state`, given the difference that it made at each key. Returns the
    /// parts that [`set`](Ranges::set) needs to do the same. After an error, `self` is useless.
    pub(crate) fn follow(
        &mut self,
        state: &dyn KeyValues,
        differences: Vec<(Vec<u8>, Checksum)>,
    ) -> Result<Vec<Part>, StoreError> {
        let mut changed = BTreeSet::new();
        for (key, difference) in differences {
            let mut earlier = self.by_start.range_mut((Unbounded, Included(key)));
            let (start, sum) = earlier.next_back().expect("the first range stays");
            *sum += difference;
            self.total += difference;
            changed.insert(start.clone());
        }
        let mut parts = Vec::new();
        for start in changed {
            match self.by_start[&start] {
                sum if sum.pairs < MAX_PAIRS => parts.push((start, sum)),
                sum => parts.extend(self.split(state, (start, sum))?),
            }
        }
        parts.iter().cloned().for_each(|part| self.set(part));
        Ok(parts)
    }

    fn split(&self, state: &dyn KeyValues, (from, sum): Part) -> Result<Vec<Part>, StoreError> {
        let next = self.by_start.range((Excluded(from.clone()), Unbounded)).next();
        let range = Range { from, to: next.map_or(Range::all().to, |(next, _)| next.clone()) };
        let found = Ranges::scan(state, &range, |_, _| Ok(()))?;
        let mut parts = Vec::from_iter(found.by_start);
        parts[0].0 = range.from;
        // Otherwise the new checksums would make damage look sound.
        if found.total == sum { Ok(parts) } else { Err(LOST) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::fixtures::{MemoryState, TestRng};

    #[test]
    fn ranges_stay_small_and_true_while_the_state_grows_and_empties() {
        let (mut state, mut dice) = (MemoryState::new(), TestRng(3));
        let (mut ranges, mut replayed) = (Ranges::default(), Ranges::default());
        for round in 0..41 {
            let numbers: Vec<u16> = match round {
                40 => (0..3000).collect(),
                _ => (0..dice.below(500)).map(|_| dice.below(3000) as u16).collect(),
            };
            let change = |number: u16| {
                let (key, value) =
                    (number.to_be_bytes().to_vec(), (round < 20).then(|| vec![round]));
                let mut difference = Checksum::of(&key, value.as_deref());
                difference -= Checksum::of(&key, state.remove(&key).as_deref());
                state.extend(value.map(|value| (key.clone(), value)));
                (key, difference)
            };
            let differences = numbers.into_iter().map(change).collect();
            ranges.follow(&state, differences).unwrap().into_iter().for_each(|it| replayed.set(it));
            assert!(ranges.iter().eq(replayed.iter()) && ranges.total == replayed.total);
            for (range, sum) in ranges.iter() {
                assert_eq!(Ranges::scan(&state, &range, |_, _| Ok(())).unwrap().total, sum);
                assert!(sum.pairs < MAX_PAIRS);
            }
        }
        assert_eq!(Vec::from_iter(ranges.iter()), [(Range::all(), Checksum::default())]);
    }

    #[test]
    fn a_split_does_not_hide_a_loss() {
        let mut state = MemoryState::from_iter((0..=255).map(|n| (vec![2, n], vec![n])));
        let added = state.iter().map(|(key, value)| (key.clone(), Checksum::of(key, Some(value))));
        let added = added.collect();
        state.pop_last();
        assert!(matches!(Ranges::default().follow(&state, added), Err(StoreError::Damaged(_))));
    }
}
