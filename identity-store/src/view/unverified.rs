//! Ranges that have not been verified since the view was opened.
//!
//! A range is verified before its first read, and each key is read before it is changed. So the
//! checks together see exactly the state that was opened, in any order and while commits continue.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};

use crate::error::StoreError;
use crate::tables::checksum::{Checksum, LOST};
use crate::tables::key_values::KeyValues;
use crate::tables::keys::Range;
use crate::tables::ranges::Ranges;
use crate::view::audit::Audit;

/// Checks that remain; by default, none. Once one has found damage, all methods fail.
#[derive(Default)]
pub(crate) struct Unverified {
    is_pending: AtomicBool,
    rest: Mutex<Rest>,
    /// Held during the last step, which takes long.
    finishing: Mutex<()>,
}

#[derive(Default)]
struct Rest {
    /// Start and checksum of each range, by its end.
    ranges: BTreeMap<Vec<u8>, (Vec<u8>, Checksum)>,
    audit: Audit,
    damage: Option<&'static str>,
}

const PANICKED: StoreError = StoreError::Damaged("its verification panicked");

impl Unverified {
    pub(crate) fn all(ranges: &Ranges) -> Unverified {
        let ranges = ranges.iter().map(|(range, sum)| (range.to, (range.from, sum))).collect();
        let rest = Mutex::new(Rest { ranges, ..Rest::default() });
        Unverified { is_pending: true.into(), rest, finishing: Mutex::default() }
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.is_pending.load(Ordering::Acquire)
    }

    /// Verifies the ranges that contain the keys from `first` to `last`.
    pub(crate) fn verify(
        &self,
        state: &dyn KeyValues,
        first: &[u8],
        last: &[u8],
    ) -> Result<(), StoreError> {
        while self.is_pending() && self.verify_one(state, first, last)? {}
        Ok(())
    }

    /// Verifies one more range. Returns `false` if none was left.
    pub(crate) fn verify_next(&self, state: &dyn KeyValues) -> Result<bool, StoreError> {
        Ok(self.is_pending() && self.verify_one(state, &[], &Range::all().to)?)
    }

    /// Verifies, after the last range, that the indexes agree with the records.
    pub(crate) fn finish(&self) -> Result<(), StoreError> {
        let _alone = self.finishing.lock().map_err(|_| PANICKED)?;
        assert!(self.rest()?.ranges.is_empty(), "the audit has seen all pairs");
        let audit = std::mem::take(&mut self.rest()?.audit);
        let audited = audit.finish();
        self.rest()?.record(audited)?;
        self.is_pending.store(false, Ordering::Release);
        Ok(())
    }

    /// Returns `false` if no range with such keys was left.
    fn verify_one(
        &self,
        state: &dyn KeyValues,
        first: &[u8],
        last: &[u8],
    ) -> Result<bool, StoreError> {
        let range = match self.rest()?.ranges.range::<[u8], _>((Excluded(first), Unbounded)).next()
        {
            Some((to, (from, _))) if **from <= *last => {
                Range { from: from.clone(), to: to.clone() }
            }
            _ => return Ok(false),
        };
        // Without the lock, so that other readers do not wait for the disk.
        let (pairs, mut found) = (state.range(&range, usize::MAX)?, Checksum::default());
        pairs.iter().for_each(|(key, value)| found += Checksum::of(key, Some(value)));
        let mut rest = self.rest()?;
        let checked = match rest.ranges.remove(&range.to) {
            // Another thread was faster, and a commit may have followed.
            None => Ok(()),
            Some((_, expected)) if expected != found => Err(LOST),
            Some(_) => pairs.iter().try_for_each(|(key, value)| rest.audit.add(key, value)),
        };
        rest.record(checked).map(|()| true)
    }

    fn rest(&self) -> Result<MutexGuard<'_, Rest>, StoreError> {
        let rest = self.rest.lock().map_err(|_| PANICKED)?;
        rest.damage.map_or(Ok(rest), |what| Err(StoreError::Damaged(what)))
    }
}

impl Rest {
    fn record(&mut self, checked: Result<(), StoreError>) -> Result<(), StoreError> {
        checked.inspect_err(|error| match error {
            StoreError::Damaged(what) => self.damage = Some(what),
            _ => self.damage = Some("a record could not be verified"),
        })
    }
}
