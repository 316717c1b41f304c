//! Encryption of values and hashing of names, before they reach the disk.

use std::fmt;

use hkdf::hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use zeroize::Zeroizing;

use crate::crypto::cipher::{self, CipherError, Key, subkey};
use crate::store::rows::table::Table;

/// Length of a hashed key in bytes. It is long enough that two names in one store do not collide by
/// chance.
pub(crate) const HASH_BYTES: usize = 16;

/// Encrypts values and hashes names, with two keys derived from the store key.
///
/// - A value can be decrypted only in the table and under the key for which it was encrypted, so
///   rows cannot be exchanged. Restoring an older value of the same row is not detected.
pub(crate) struct Sealer {
    values: Key,
    names: Key,
}

impl Sealer {
    pub(crate) fn new(store_key: &[u8; 32]) -> Self {
        Self {
            values: subkey(store_key, "telegraph/store/v1 values"),
            names: subkey(store_key, "telegraph/store/v1 names"),
        }
    }

    pub(crate) fn seal(
        &self,
        table: Table,
        key: &[u8],
        plain: &[u8],
    ) -> Result<Vec<u8>, CipherError> {
        cipher::seal(&self.values, &associated_data(table, key), plain)
    }

    pub(crate) fn open(
        &self,
        table: Table,
        key: &[u8],
        sealed: &[u8],
    ) -> Result<Zeroizing<Vec<u8>>, CipherError> {
        cipher::open(&self.values, &associated_data(table, key), sealed)
    }

    /// Returns the HMAC-SHA256 of `kind` and `parts`, truncated to 16 bytes. The length of each
    /// part is included, so that the boundaries between parts matter.
    pub(crate) fn hash(&self, kind: &str, parts: &[&[u8]]) -> [u8; HASH_BYTES] {
        let mut hmac = <Hmac<Sha256> as KeyInit>::new_from_slice(self.names.as_slice())
            .expect("HMAC takes keys of any length");
        for part in [kind.as_bytes()].iter().chain(parts) {
            let length = u64::try_from(part.len()).unwrap_or(u64::MAX);
            hmac.update(&length.to_be_bytes());
            hmac.update(part);
        }
        let hash: [u8; 32] = hmac.finalize().into_bytes().into();
        let mut cut = [0; HASH_BYTES];
        cut.copy_from_slice(&hash[..HASH_BYTES]);
        cut
    }
}

impl fmt::Debug for Sealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sealer(..)")
    }
}

fn associated_data(table: Table, key: &[u8]) -> Vec<u8> {
    [table.name().as_bytes(), b"\0", key].concat()
}
