//! Measures the applied commands in bytes, for the limits that a number of entries cannot express:
//! ten thousand entries have a megabyte, or ten gigabytes.

use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// Divides the commands that were applied since the start into stretches of at least
/// `stretch_bytes`. At the end of each, a snapshot is due.
#[derive(Debug)]
pub(crate) struct Volume {
    stretch_bytes: u64,
    stretches: Mutex<Stretches>,
    /// Notified at the end of each stretch.
    pub(crate) snapshot_due: Notify,
}

#[derive(Debug, Default)]
struct Stretches {
    /// Size of the current one.
    bytes: u64,
    /// Last indexes of the two before it.
    ends: [Option<u64>; 2],
}

impl Volume {
    pub(crate) fn new(stretch_bytes: u64) -> Volume {
        Volume { stretch_bytes, stretches: Mutex::default(), snapshot_due: Notify::new() }
    }

    /// Counts commands of that size, which were applied up to `index`.
    pub(crate) fn add(&self, bytes: u64, index: u64) {
        let mut stretches = self.stretches();
        stretches.bytes = stretches.bytes.saturating_add(bytes);
        if stretches.bytes >= self.stretch_bytes {
            *stretches = Stretches { bytes: 0, ends: [stretches.ends[1], Some(index)] };
            self.snapshot_due.notify_one();
        }
    }

    /// Returns the index after which the last complete stretch began; `None` for the first one.
    pub(crate) fn before_last_stretch(&self) -> Option<u64> {
        self.stretches().ends[0]
    }

    fn stretches(&self) -> MutexGuard<'_, Stretches> {
        self.stretches.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_snapshot_is_due_after_each_stretch_and_a_whole_one_stays() {
        let volume = Volume::new(100);
        let add = |bytes, index| {
            volume.add(bytes, index);
            (volume.snapshot_due.notified().now_or_never().is_some(), volume.before_last_stretch())
        };
        assert_eq!(add(99, 1), (false, None));
        assert_eq!(add(1, 2), (true, None));
        assert_eq!(add(99, 5), (false, None));
        assert_eq!(add(500, 7), (true, Some(2)));
        assert_eq!(add(99, 8), (false, Some(2)));
        assert_eq!(add(1, 9), (true, Some(7)));
    }
}
