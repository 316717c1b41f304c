//! Detects data that a view has lost.
//!
//! Batches are atomic, but damage in the middle of a file can still remove one write and keep later
//! ones. Every batch therefore also stores a checksum over the whole tree, which no longer matches
//! when a record is missing or outdated.

use sha2::{Digest as _, Sha256};

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, Pair, WriteBatch, for_each, pair_bytes};
use crate::tables::keys::{self, Range};

/// Checksum of a set of pairs, independent of their order.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Checksum(u128);

impl Checksum {
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) {
        self.0 = self.0.wrapping_add(pair_hash(key, value));
    }

    /// Returns the pair that stores this checksum.
    pub(crate) fn to_pair(self) -> Pair {
        (keys::checksum(), self.0.to_be_bytes().into())
    }
}

/// Adds to `changes` the checksum of `state` after these changes. Calls `visit` with the current
/// value of each changed key.
pub(crate) fn add_checksum(
    state: &dyn KeyValues,
    changes: &mut WriteBatch,
    mut visit: impl FnMut(&[u8], Option<&[u8]>) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let mut sum = stored_checksum(state)?;
    for (key, value) in changes.iter() {
        let before = state.get(key)?;
        visit(key, before.as_deref())?;
        if let Some(before) = before {
            sum = sum.wrapping_sub(pair_hash(key, &before));
        }
        if let Some(value) = value {
            sum = sum.wrapping_add(pair_hash(key, value));
        }
    }
    changes.insert(keys::checksum(), Some(sum.to_be_bytes().to_vec()));
    Ok(())
}

/// Reads the whole state, passes each pair to `inspect` in the order of the keys, and returns their
/// size in bytes. Fails with [`StoreError::Damaged`] when its checksum differs from the stored one.
pub(crate) fn verify(
    state: &dyn KeyValues,
    mut inspect: impl FnMut(&[u8], &[u8]) -> Result<(), StoreError>,
) -> Result<u64, StoreError> {
    let (mut sum, mut bytes) = (Checksum::default(), 0);
    for_each(state, &Range::all(), |key, value| {
        if key != [keys::CHECKSUM] {
            sum.add(key, value);
            bytes += pair_bytes(key, Some(value));
        }
        inspect(key, value)
    })?;
    match sum.0 == stored_checksum(state)? {
        true => Ok(bytes),
        false => Err(StoreError::Damaged("it lost something")),
    }
}

fn stored_checksum(state: &dyn KeyValues) -> Result<u128, StoreError> {
    let Some(bytes) = state.get(&keys::checksum())? else { return Ok(0) };
    let bytes = <[u8; 16]>::try_from(bytes.as_slice());
    bytes.map(u128::from_be_bytes).map_err(|_| StoreError::Damaged("its checksum"))
}

/// The contribution of one pair to the checksum: half of a SHA-256. Protects against accidents, not
/// against an attacker who can write to the disk.
fn pair_hash(key: &[u8], value: &[u8]) -> u128 {
    let mut hasher = Sha256::new();
    let length = u64::try_from(key.len()).unwrap_or(u64::MAX);
    hasher.update(length.to_be_bytes());
    hasher.update(key);
    hasher.update(value);
    let hash: [u8; 32] = hasher.finalize().into();
    let (half, _) = hash.split_first_chunk::<16>().expect("32 bytes have a first half");
    u128::from_be_bytes(*half)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::memory::write;
    use std::collections::BTreeMap;

    #[test]
    fn a_sum_follows_every_change_and_misses_none() {
        let mut state = BTreeMap::new();
        verify(&state, |_, _| Ok(())).unwrap();
        for n in 0..40_u8 {
            let mut changes = WriteBatch::from([
                (vec![2, n % 7], Some(vec![n])),
                (vec![3, n % 5], (n % 3 == 0).then(|| vec![n; 9])),
                (vec![0], Some(vec![n])),
            ]);
            add_checksum(&state, &mut changes, |_, _| Ok(())).unwrap();
            write(&mut state, changes);
            verify(&state, |_, _| Ok(())).unwrap();
        }
        let keys: Vec<Vec<u8>> = state.keys().cloned().collect();
        for key in keys {
            let mut lost = state.clone();
            lost.remove(&key);
            assert!(verify(&lost, |_, _| Ok(())).is_err(), "{key:?} is gone");
            let mut older = state.clone();
            older.insert(key.clone(), vec![99]);
            assert!(verify(&older, |_, _| Ok(())).is_err(), "{key:?} is another");
        }
    }
}
