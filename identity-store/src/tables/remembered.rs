//! What the writer keeps in memory from one batch to the next, to save scans.

use crate::error::StoreError;
use crate::model::trust_command::RECOVERABLE_MS;
use crate::tables::invitations::Invitations;
use crate::tables::key_values::KeyValues;
use crate::tables::keys::{self, Range};

/// Facts about a state. The default holds for every state, so forgetting them changes no result.
#[derive(Default)]
pub(crate) struct Remembered {
    /// Invitations after the accepted changes; read when they are first needed.
    pub(crate) invitations: Option<Invitations>,
    /// Log time before which no session expires.
    pub(crate) next_expiry_unix_ms: u64,
    /// Log time before which no deleted account is due to be erased.
    pub(crate) next_erasure_unix_ms: u64,
}

impl Remembered {
    /// Returns `true` if nothing in `state` is due before the remembered times.
    pub(crate) fn times_hold(&self, state: &dyn KeyValues) -> Result<bool, StoreError> {
        let none_before = |prefix: u8, unix_ms: u64| {
            let to = [&[prefix][..], &unix_ms.to_be_bytes()[..]].concat();
            state.range(&Range { from: vec![prefix], to }, 1).map(|pairs| pairs.is_empty())
        };
        let deleted_unix_ms = self.next_erasure_unix_ms.saturating_sub(RECOVERABLE_MS);
        Ok(none_before(keys::EXPIRY, self.next_expiry_unix_ms)?
            && none_before(keys::RECOVERABLE, deleted_unix_ms)?)
    }
}
