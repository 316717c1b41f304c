//! Verifies a view: reads every record and compares every index.

use crate::error::StoreError;
use crate::tables::checksum::Checksum;
use crate::tables::indexes::Indexes;
use crate::tables::keys;

/// Check of all pairs of a view, in any order. Methods fail with
/// [`StoreError::Damaged`] when a record is malformed or an invariant of `AccountWriter` does not
/// hold.
///
/// Damage in rarely read records would stay unnoticed until it has spread. A view is therefore
/// verified once at each start.
#[derive(Default)]
pub(crate) struct Audit {
    expected: Indexes,
    /// Checksum of the stored indexes.
    found: Checksum,
}

impl Audit {
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        match key {
            [keys::ENGINE_RECORD, ..] | [keys::CHECKSUM] => {}
            [keys::USERNAME..=u8::MAX, ..] => self.found += Checksum::of(key, Some(value)),
            _ => self.expected.add(key, value)?,
        }
        Ok(())
    }

    pub(crate) fn finish(self) -> Result<(), StoreError> {
        let mut expected = Checksum::default();
        self.expected.finish(&mut |(key, value)| {
            expected += Checksum::of(&key, Some(&value));
            Ok(())
        })?;
        if self.found == expected {
            Ok(())
        } else {
            Err(StoreError::Damaged("its indexes do not match its records"))
        }
    }
}

/// Audits a whole state.
#[cfg(test)]
pub(crate) fn audit(state: &dyn crate::tables::key_values::KeyValues) -> Result<(), StoreError> {
    let mut audit = Audit::default();
    crate::tables::key_values::for_each(state, &keys::Range::all(), |key, value| {
        audit.add(key, value)
    })?;
    audit.finish()
}
