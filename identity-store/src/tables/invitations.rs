//! Index of the invitations by expiry. It lives in memory: there are at most ten thousand.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::StoreError;
use crate::tables::key_values::{KeyValues, for_each};
use crate::tables::keys::{self, Range};
use crate::tables::lookup::decode_expiry;

/// Keys and expiries of all stored invitations.
#[derive(Default)]
pub(crate) struct Invitations {
    by_key: BTreeMap<Vec<u8>, u64>,
    by_expiry: BTreeSet<(u64, Vec<u8>)>,
}

impl Invitations {
    pub(crate) fn read(state: &dyn KeyValues) -> Result<Invitations, StoreError> {
        let mut all = Invitations::default();
        for_each(state, &Range::of(keys::INVITATION), |key, expiry| {
            decode_expiry(expiry).map(|expiry| all.set(key.to_vec(), Some(expiry)))
        })?;
        Ok(all)
    }

    /// Adds or changes an invitation; without an expiry, removes it.
    pub(crate) fn set(&mut self, key: Vec<u8>, expires_unix_ms: Option<u64>) {
        if let Some((key, before)) = self.by_key.remove_entry(&key) {
            self.by_expiry.remove(&(before, key));
        }
        if let Some(expiry) = expires_unix_ms {
            self.by_expiry.insert((expiry, key.clone()));
            self.by_key.insert(key, expiry);
        }
    }

    /// Returns the keys of the expired invitations, and the number of the others.
    pub(crate) fn expired(&self, now_unix_ms: u64) -> (Vec<Vec<u8>>, usize) {
        let expired = self.by_expiry.iter().take_while(|(expiry, _)| *expiry <= now_unix_ms);
        let expired: Vec<_> = expired.map(|(_, key)| key.clone()).collect();
        let open = self.by_key.len() - expired.len();
        (expired, open)
    }
}
