//! Estimates the size of the next snapshot, so that a lack of room is known before it is written.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core_base::log::LogStore;

/// The last known size of the state, and the size of the entries since; cheap to clone.
///
/// Commands can add more or less than their own size. So the estimate only warns, and decides
/// whether a snapshot is measured before it is written.
#[derive(Clone, Debug, Default)]
pub(crate) struct Forecast(Arc<Mutex<Sizes>>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sizes {
    /// Index at which the size of the state was last known.
    known_at: u64,
    /// Index of the last entry that is counted.
    upto: u64,
    bytes: u64,
}

impl Forecast {
    /// Returns the estimate, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.lock().bytes
    }

    /// Notes the size of a snapshot at this index, unless a later one is known.
    pub(crate) fn know(&self, index: u64, bytes: u64) {
        let mut sizes = self.lock();
        if index > sizes.known_at {
            *sizes = Sizes { known_at: index, upto: index, bytes };
        }
    }

    /// Returns whether the size at this index is known, so that measuring it again tells nothing.
    pub(crate) fn is_known_at(&self, index: u64) -> bool {
        self.lock().known_at == index
    }

    /// Counts the entries up to `applied`. Blocks.
    pub(crate) fn follow(&self, log: &dyn LogStore, applied: u64) {
        let before = *self.lock();
        if applied <= before.upto {
            return;
        }

        // Entries are missing only behind a newer snapshot, whose size replaces this estimate.
        let added = log.bytes_between(before.upto + 1, applied + 1).unwrap_or(0);
        let mut sizes = self.lock();
        if *sizes == before {
            *sizes = Sizes { upto: applied, bytes: before.bytes.saturating_add(added), ..before };
        }
    }

    fn lock(&self) -> MutexGuard<'_, Sizes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
