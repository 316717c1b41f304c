//! Verifies a view: reads every record and compares every index.

use crate::checksum::Checksum;
use crate::error::StoreError;
use crate::indexes::Indexes;
use crate::key_values::{KeyValues, for_each};
use crate::keys::Range;

/// Reads the whole state, which takes about a second for several hundred thousand records. Fails
/// with [`StoreError::View`] when it cannot be read, and with [`StoreError::Damaged`] when a record
/// is malformed or an invariant of `AccountWriter` does not hold.
///
/// Damage in rarely read records would stay unnoticed until it has spread. A view is therefore
/// verified once before it is used.
pub(crate) fn audit(state: &dyn KeyValues) -> Result<(), StoreError> {
    let (mut indexes, mut expected) = (Indexes::default(), Checksum::default());
    for_each(state, &Range::state(), |key, value| indexes.add(key, value))?;
    indexes.finish(&mut |(key, value)| {
        expected.add(&key, &value);
        Ok(())
    })?;
    let (found, _) = Checksum::of(state, &Range::derived())?;
    if found == expected { Ok(()) } else { Err(StoreError::Damaged("its indexes")) }
}
