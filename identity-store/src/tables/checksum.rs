//! Detects data that a view has lost.
//!
//! Batches are atomic, but damage in the middle of a file can still remove one write and keep later
//! ones. Every batch therefore also stores a checksum over the whole tree, which no longer matches
//! when a record is missing or outdated.

use std::ops::{AddAssign, SubAssign};

use aws_lc_rs::digest::{SHA256, digest};

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, Pair, pair_bytes};
use crate::tables::keys;

/// Checksum and size of a set of pairs, independent of their order. All sums wrap, so it can also
/// be the difference of two sets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Checksum {
    pub(crate) hash: u128,
    pub(crate) pairs: u64,
    pub(crate) bytes: u64,
}

impl Checksum {
    /// Returns the contribution of one pair, with half of a SHA-256. Protects against accidents,
    /// not against an attacker who can write to the disk. The stored checksum contributes nothing.
    pub(crate) fn of(key: &[u8], value: Option<&[u8]>) -> Checksum {
        let Some(value) = value.filter(|_| key != [keys::CHECKSUM]) else {
            return Checksum::default();
        };
        let hash = digest(&SHA256, &[&(key.len() as u64).to_be_bytes(), key, value].concat());
        let half = hash.as_ref().first_chunk().expect("32 bytes have a first half");
        Checksum { hash: u128::from_be_bytes(*half), pairs: 1, bytes: pair_bytes(key, Some(value)) }
    }

    /// Returns the pair that stores the hash of a whole state.
    pub(crate) fn to_pair(self) -> Pair {
        (keys::checksum(), self.hash.to_be_bytes().into())
    }
}

impl AddAssign for Checksum {
    fn add_assign(&mut self, other: Checksum) {
        self.hash = self.hash.wrapping_add(other.hash);
        self.pairs = self.pairs.wrapping_add(other.pairs);
        self.bytes = self.bytes.wrapping_add(other.bytes);
    }
}

impl SubAssign for Checksum {
    fn sub_assign(&mut self, other: Checksum) {
        self.hash = self.hash.wrapping_sub(other.hash);
        self.pairs = self.pairs.wrapping_sub(other.pairs);
        self.bytes = self.bytes.wrapping_sub(other.bytes);
    }
}

/// Error of pairs that do not match their checksum.
pub(crate) const LOST: StoreError = StoreError::Damaged("records are missing");

/// Returns the hash that a state has stored. sled silently treats a file that it does not recognize
/// as empty, so a state without one counts as damaged.
pub(crate) fn stored_hash(state: &dyn KeyValues) -> Result<u128, StoreError> {
    let bytes =
        state.get(&keys::checksum())?.ok_or(StoreError::Damaged("all records are missing"))?;
    bytes
        .try_into()
        .map(u128::from_be_bytes)
        .map_err(|_| StoreError::Damaged("its stored checksum is invalid"))
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    #[test]
    fn the_stored_form_is_pinned() {
        let expected = Sha256::digest(b"\0\0\0\0\0\0\0\x03keyvalue");
        assert_eq!(Checksum::of(b"key", Some(b"value")).to_pair().1, expected[..16]);
    }
}
