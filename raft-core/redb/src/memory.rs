//! Sizes the cache and the write buffer of stores for which the application has set no size.
//!
//! The cache keeps its size. redb cannot change that of an open file, and the system's own cache
//! holds more pages where there is room. So the buffer takes the rest of a store's memory.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};

use raft_core_base::memory::{Memory, for_stores};

/// Default size of the cache, in bytes.
pub(crate) const CACHE_BYTES: usize = 16 << 20;

/// Smallest default size of the write buffer, in bytes.
pub(crate) const LEAST_BUFFER_BYTES: usize = 48 << 20;

/// Memory for caches and buffers, which some stores divide evenly.
pub(crate) struct Budget {
    bytes: usize,
    stores: AtomicUsize,
}

/// One store's part of a budget, which returns to the others when this is dropped.
pub(crate) struct Portion {
    budget: Arc<Budget>,
    cache_bytes: usize,
}

/// The size of a write buffer.
pub(crate) enum BufferSize {
    Fixed(usize),
    Shared(Portion),
}

impl Budget {
    /// Returns the budget of this process. Its first call asks the system, and blocks.
    pub(crate) fn of_process() -> &'static Arc<Budget> {
        static BUDGET: LazyLock<Arc<Budget>> =
            LazyLock::new(|| Budget::within(Memory::read().map_or(0, |it| it.total_bytes)));
        &BUDGET
    }

    /// Returns the budget for a machine or container of this size.
    pub(crate) fn within(total_bytes: u64) -> Arc<Budget> {
        let bytes = for_stores(total_bytes) as usize;
        Arc::new(Budget { bytes, stores: AtomicUsize::new(0) })
    }

    /// Adds a store with a cache of this size.
    pub(crate) fn admit(self: &Arc<Budget>, cache_bytes: usize) -> BufferSize {
        self.stores.fetch_add(1, Ordering::Relaxed);
        BufferSize::Shared(Portion { budget: Arc::clone(self), cache_bytes })
    }
}

impl BufferSize {
    /// Returns the present size. A shared one changes as other stores open and close.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            BufferSize::Fixed(bytes) => *bytes,
            BufferSize::Shared(Portion { budget, cache_bytes }) => {
                let own_bytes = budget.bytes / budget.stores.load(Ordering::Relaxed);
                own_bytes.saturating_sub(*cache_bytes).max(LEAST_BUFFER_BYTES)
            }
        }
    }
}

impl Drop for Portion {
    fn drop(&mut self) {
        self.budget.stores.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffer_and_cache_take_a_sixteenth_of_the_memory_within_their_bounds() {
        for (total_mib, mib) in
            [(0, 64), (512, 64), (1024, 64), (1040, 65), (2048, 128), (5120, 320), (1 << 30, 320)]
        {
            let buffer = Budget::within(total_mib << 20).admit(CACHE_BYTES);
            assert_eq!(buffer.bytes() + CACHE_BYTES, mib << 20, "in {total_mib} MiB");
        }
    }

    #[test]
    fn a_cache_that_is_set_leaves_the_rest_to_the_buffer() {
        for (cache_mib, buffer_mib) in [(0, 320), (200, 120), (300, 48), (1000, 48)] {
            assert_eq!(Budget::within(23 << 30).admit(cache_mib << 20).bytes(), buffer_mib << 20);
        }
    }

    #[test]
    fn stores_share_evenly_while_they_are_open_and_none_gets_less_than_the_least() {
        let budget = Budget::within(23 << 30);
        let first = budget.admit(CACHE_BYTES);
        let mut others = Vec::new();
        for mib in [144, 90, 64, 48, 48] {
            others.push(budget.admit(CACHE_BYTES));
            assert!(others.iter().chain([&first]).all(|it| it.bytes() >> 20 == mib), "{mib}");
        }

        drop(others);
        assert_eq!(first.bytes(), 304 << 20);
    }
}
