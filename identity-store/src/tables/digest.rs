//! A hash over the whole state, for comparing replicas.

use aws_lc_rs::digest::{Context, SHA256};

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, for_each};
use crate::tables::keys::Range;

/// SHA-256 over the keys and values of the state in key order, each preceded by its length in 4
/// bytes, big-endian. Excludes the engine's records and the indexes.
pub(crate) struct Digest(Context);

impl Default for Digest {
    fn default() -> Digest {
        Digest(Context::new(&SHA256))
    }
}

impl Digest {
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) {
        for part in [key, value] {
            let length = u32::try_from(part.len()).unwrap_or(u32::MAX);
            self.0.update(&length.to_be_bytes());
            self.0.update(part);
        }
    }

    pub(crate) fn finish(self) -> [u8; 32] {
        self.0.finish().as_ref().try_into().expect("SHA-256 has 32 bytes")
    }
}

/// Computes the digest of a state that does not change meanwhile.
pub(crate) fn digest(state: &dyn KeyValues) -> Result<[u8; 32], StoreError> {
    let mut digest = Digest::default();
    for_each(state, &Range::state(), |key, value| {
        digest.add(key, value);
        Ok::<_, StoreError>(())
    })?;
    Ok(digest.finish())
}
