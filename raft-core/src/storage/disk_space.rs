//! Protection against a full disk: new commands are rejected well before the disk is full.
//!
//! A leader below its water mark rejects commands. Elections, heartbeats and reads continue. So do
//! appends on a follower, because it must accept entries that a quorum may have committed. In every
//! answer to an append, members report whether their disk is low. The leader then
//! - transfers leadership, if its own disk is low and another voter's is not;
//! - rejects commands unless a majority of the voters have enough space. A voter whose disk is full
//!   stops, and if a majority stopped, the others could not help.
//!
//! A store may have its files on another disk. The one that is closer to its mark then decides.
//!
//! Commands that free space follow the same rule with a quarter of the water mark.
//!
//! A follower with a full disk stops, like every node that cannot write its log, without losing
//! acknowledged data. It can start again once there is space. For the few writes that a start
//! needs, it keeps a reserve file of random data, which it deletes when no other space is left.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use raft_core_base::disk::Space;
use tokio::sync::Notify;

/// Maximum size of the reserve, in bytes; enough for thousands of votes and pointers.
const RESERVE_MAX_BYTES: u64 = 4 << 20;

/// Free space that can be written between two measurements that follow each other.
const SAME_DISK_BYTES: u64 = 1 << 20;

/// Minimum free disk space. The default is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WaterMarks {
    bytes: u64,
    percent: u8,
}

impl WaterMarks {
    /// Creates water marks from a size in bytes and a share of the disk in percent. The smaller of
    /// the two applies.
    pub(crate) fn new(bytes: u64, percent: u8) -> WaterMarks {
        WaterMarks { bytes, percent }
    }

    /// Returns the free space below which the disk is low, in bytes.
    pub(crate) fn low_bytes(self, total_bytes: u64) -> u64 {
        let share = u128::from(total_bytes) * u128::from(self.percent) / 100;
        self.bytes.min(u64::try_from(share).unwrap_or(u64::MAX))
    }

    /// Returns the free space at which the disk is no longer low, in bytes. It is a quarter above
    /// the water mark, so that the state does not change with every file.
    pub(crate) fn recovered_bytes(self, total_bytes: u64) -> u64 {
        let low = self.low_bytes(total_bytes);
        low.saturating_add(low / 4)
    }

    /// Returns whether the first disk has a smaller multiple of its mark free than the second.
    pub(crate) fn is_tighter(self, first: Space, second: Space) -> bool {
        let weighed = |space: Space, other: Space| {
            u128::from(space.free_bytes) * u128::from(self.low_bytes(other.total_bytes))
        };
        weighed(first, second) < weighed(second, first)
    }

    /// Returns the size of the reserve for a start on a full disk, in bytes.
    pub(crate) fn reserve_bytes(self, total_bytes: u64) -> u64 {
        (self.low_bytes(total_bytes) / 4).min(RESERVE_MAX_BYTES)
    }
}

/// State of this node's disk, and whether commands are rejected; shared.
#[derive(Debug, Default)]
pub(crate) struct LowDisk {
    low: AtomicBool,
    refuses: AtomicBool,
    /// Implies `refuses`.
    refuses_all: AtomicBool,
    mark_bytes: AtomicU64,
    free_bytes: AtomicU64,
    total_bytes: AtomicU64,
    /// The mark of the disk that decides. The three figures above are those of the data directory.
    deciding_mark_bytes: AtomicU64,
    deciding_free_bytes: AtomicU64,
    measured_low: Notify,
}

impl LowDisk {
    /// Returns whether free space is below the water mark.
    pub(crate) fn is_low(&self) -> bool {
        self.low.load(Ordering::Relaxed)
    }

    /// Returns whether this node rejects commands.
    pub(crate) fn refuses(&self) -> bool {
        self.refuses.load(Ordering::Relaxed)
    }

    /// Sets whether this node rejects commands.
    pub(crate) fn set_refuses(&self, refuses: bool) {
        self.refuses.store(refuses, Ordering::Relaxed);
    }

    /// Returns whether this node also rejects commands that free space.
    pub(crate) fn refuses_all(&self) -> bool {
        self.refuses_all.load(Ordering::Relaxed)
    }

    pub(crate) fn set_refuses_all(&self, refuses: bool) {
        self.refuses_all.store(refuses, Ordering::Relaxed);
    }

    /// Returns whether this disk can take commands that free space.
    pub(crate) fn has_room_to_free(&self) -> bool {
        self.has_share_of_mark(4)
    }

    /// Returns whether this disk can take the openings of sessions. Any caller sends those, so they
    /// end before they have used the room of the commands that free space.
    pub(crate) fn has_room_for_sessions(&self) -> bool {
        self.has_share_of_mark(2)
    }

    fn has_share_of_mark(&self, divisor: u64) -> bool {
        let mark_bytes = self.deciding_mark_bytes.load(Ordering::Relaxed);
        self.deciding_free_bytes.load(Ordering::Relaxed) >= mark_bytes / divisor
    }

    /// Returns whether this many further bytes would not make the disk low. That is assumed of a
    /// disk that has not been measured.
    pub(crate) fn stays_above_mark(&self, bytes: u64) -> bool {
        let Space { free_bytes, total_bytes } = self.space();
        let needed = self.mark_bytes.load(Ordering::Relaxed).saturating_add(bytes);
        total_bytes == 0 || free_bytes >= needed
    }

    /// Returns the free space below which the disk is low, in bytes.
    pub(crate) fn mark_bytes(&self) -> u64 {
        self.mark_bytes.load(Ordering::Relaxed)
    }

    /// Returns the disk space measured last.
    pub(crate) fn space(&self) -> Space {
        Space {
            free_bytes: self.free_bytes.load(Ordering::Relaxed),
            total_bytes: self.total_bytes.load(Ordering::Relaxed),
        }
    }

    /// Records the space of the data directory, and that which decides whether the disk is low.
    /// Returns whether this changes the low-disk state.
    pub(crate) fn record(&self, own: Space, deciding: Space, marks: WaterMarks) -> bool {
        self.free_bytes.store(own.free_bytes, Ordering::Relaxed);
        self.total_bytes.store(own.total_bytes, Ordering::Relaxed);
        self.mark_bytes.store(marks.low_bytes(own.total_bytes), Ordering::Relaxed);
        self.deciding_free_bytes.store(deciding.free_bytes, Ordering::Relaxed);
        self.deciding_mark_bytes.store(marks.low_bytes(deciding.total_bytes), Ordering::Relaxed);

        let enough = match self.is_low() {
            true => marks.recovered_bytes(deciding.total_bytes),
            false => marks.low_bytes(deciding.total_bytes),
        };
        let low = deciding.free_bytes < enough;
        let was_low = self.low.swap(low, Ordering::Relaxed);
        if low {
            self.measured_low.notify_waiters();
        }
        was_low != low
    }

    /// Waits for the next measurement that finds the disk low.
    pub(crate) async fn measured_low(&self) {
        self.measured_low.notified().await;
    }
}

/// Returns whether two measurements that follow each other are of one disk.
pub(crate) fn is_same_disk(first: Space, second: Space) -> bool {
    first.total_bytes == second.total_bytes
        && first.free_bytes.abs_diff(second.free_bytes) <= SAME_DISK_BYTES
}

/// Returns whether a leader must reject commands: its own disk is low, or the voters with enough
/// space are not a majority. `voters` yields whether each voter's disk is low.
pub(crate) fn must_refuse(here: bool, voters: impl Iterator<Item = bool>) -> bool {
    let (mut all, mut well) = (0_usize, 0_usize);
    for low in voters {
        all += 1;
        well += usize::from(!low);
    }
    here || (all > 0 && well <= all / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn the_lesser_of_bytes_and_share_counts() {
        let marks = WaterMarks::new(1024 * MIB, 5);
        assert_eq!(marks.low_bytes(1_000 * MIB), 50 * MIB);
        assert_eq!(marks.low_bytes(u64::MAX), 1024 * MIB);
        assert_eq!(marks.recovered_bytes(1_600 * MIB), 100 * MIB);
        assert_eq!(marks.reserve_bytes(u64::MAX), 4 * MIB);
        assert_eq!(marks.reserve_bytes(160 * MIB), 2 * MIB);
        for off in [WaterMarks::new(0, 5), WaterMarks::new(1024, 0)] {
            assert_eq!(off.low_bytes(u64::MAX) + off.reserve_bytes(u64::MAX), 0);
        }
    }

    #[test]
    fn a_disk_is_low_below_the_mark_and_until_well_above_it() {
        let (disk, marks) = (LowDisk::default(), WaterMarks::new(100, 100));
        let space = |free_bytes| Space { free_bytes, total_bytes: 1_000 };
        for (free, changes, low) in [
            (1_000, false, false),
            (100, false, false),
            (99, true, true),
            (0, false, true),
            (124, false, true),
            (125, true, false),
            (100, false, false),
        ] {
            assert_eq!(disk.record(space(free), space(free), marks), changes, "{free}");
            assert_eq!(disk.is_low(), low, "{free}");
            assert_eq!(disk.space(), space(free));
        }
    }

    #[test]
    fn without_marks_no_disk_is_low() {
        let disk = LowDisk::default();
        let space = Space { free_bytes: 0, total_bytes: 1_000 };
        assert!(!disk.record(space, space, WaterMarks::new(0, 0)) && !disk.is_low());
    }

    #[test]
    fn commands_are_refused_when_those_with_room_are_no_majority() {
        let refuses = |here, voters: &[bool]| must_refuse(here, voters.iter().copied());
        assert!(refuses(true, &[true, false, false]));
        assert!(!refuses(false, &[false, false, false]));
        assert!(!refuses(false, &[false, true, false]));
        assert!(refuses(false, &[false, true, true]));
        assert!(refuses(false, &[false, true]));
        assert!(!refuses(false, &[false, true, true, false, false]));
        assert!(!refuses(false, &[]));
    }
}
