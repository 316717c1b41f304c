//! Measures the applied commands in bytes, for the limits that a number of entries cannot express:
//! ten thousand entries have a megabyte, or ten gigabytes.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core_base::log::LogStore;
use raft_core_wire::position::Position;
use tokio::sync::Notify;

use crate::config::Config;
use crate::storage::disk_space::LowDisk;
use crate::storage::snapshot::offer::SnapshotOffers;

/// Size that an entry counts for at least. The tiniest command also has a head in the log, and a
/// place in the log's index.
const ENTRY_BYTES_MIN: u64 = 64;

/// Divides the applied commands into stretches of at least
/// `stretch_bytes`. At the end of each, a snapshot is due, unless a [`Pace`] decides that.
#[derive(Debug)]
pub(crate) struct Volume {
    stretch_bytes: u64,
    stretches: Mutex<Stretches>,
    /// Notified when a snapshot is due.
    pub(crate) snapshot_due: Notify,
}

#[derive(Debug, Default)]
struct Stretches {
    /// Size of the current one.
    bytes: u64,
    /// Last indexes of the two before it.
    ends: [Option<u64>; 2],
    pace: Option<Pace>,
}

/// Postpones a snapshot until the log has grown by half the size of the last one. A large state
/// would otherwise be copied and written all the time, for a few megabytes of commands.
#[derive(Debug)]
struct Pace {
    offers: SnapshotOffers,
    disk: Arc<LowDisk>,
    after_bytes: u64,
    /// Index at which a snapshot was last due or begun.
    index: u64,
    /// Size of the commands since then.
    bytes: u64,
}

impl Pace {
    /// Each condition stays true once it holds, so a higher threshold can only delay a snapshot.
    fn is_due(&mut self, bytes: u64, index: u64) -> bool {
        self.bytes = self.bytes.saturating_add(bytes);
        let entries = index.saturating_sub(self.index);
        if self.bytes.max(entries.saturating_mul(ENTRY_BYTES_MIN)) < self.after_bytes {
            return false;
        }

        // The longer log must not take the room of the next snapshot, which alone can shorten it.
        // That snapshot may be larger than the last, by about as much as the log.
        let last_bytes = self.offers.newest_bytes();
        let has_room = self.disk.stays_above_mark(last_bytes.saturating_add(last_bytes / 2));
        if self.bytes < last_bytes / 2 && has_room {
            return false;
        }

        (self.index, self.bytes) = (index, 0);
        true
    }
}

impl Volume {
    pub(crate) fn new(stretch_bytes: u64) -> Volume {
        Volume { stretch_bytes, stretches: Mutex::default(), snapshot_due: Notify::new() }
    }

    /// Sets a [`Pace`]. Returns the configuration for openraft, which then counts entries only if
    /// the application has set a number.
    pub(crate) fn pace(
        &self,
        config: &Config,
        offers: &SnapshotOffers,
        disk: &Arc<LowDisk>,
    ) -> Config {
        self.stretches().pace = Some(Pace {
            offers: offers.clone(),
            disk: Arc::clone(disk),
            after_bytes: config.snapshot_after_bytes,
            index: offers.newest().map_or(0, |last| last.upto().index),
            bytes: 0,
        });

        let snapshot_after_entries = config.chosen_snapshot_entries().unwrap_or(u64::MAX);
        Config { snapshot_after_entries, ..config.clone() }
    }

    /// Counts the entries behind the newest snapshot that were `applied` before this start. A state
    /// machine on disk does not apply them again.
    pub(crate) fn resume(
        &self,
        log: &dyn LogStore,
        offers: &SnapshotOffers,
        applied: Position,
    ) -> io::Result<()> {
        let snapshot = offers.newest().map(|last| last.upto().index);
        let bytes = log.bytes_between(snapshot.unwrap_or(0) + 1, applied.index + 1)?;
        let mut stretches = self.stretches();
        (stretches.bytes, stretches.ends) = (bytes, [None, snapshot]);
        if let Some(pace) = &mut stretches.pace {
            pace.bytes = bytes;
        }
        Ok(())
    }

    /// Notes a snapshot at `index`. It may have been requested or received, instead of being due.
    pub(crate) fn count_from(&self, index: u64) {
        if let Some(pace) = &mut self.stretches().pace {
            (pace.index, pace.bytes) = (index, 0);
        }
    }

    /// Counts commands of that size, which were applied up to `index`.
    pub(crate) fn add(&self, bytes: u64, index: u64) {
        let mut stretches = self.stretches();
        stretches.bytes = stretches.bytes.saturating_add(bytes);
        let ends = stretches.bytes >= self.stretch_bytes;
        if ends {
            (stretches.bytes, stretches.ends) = (0, [stretches.ends[1], Some(index)]);
        }
        if stretches.pace.as_mut().map_or(ends, |pace| pace.is_due(bytes, index)) {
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
    use raft_core_base::disk::Space;
    use telegraph_proto::raft::SnapshotMeta;

    use super::*;
    use crate::storage::disk_space::WaterMarks;
    use crate::storage::snapshot::file::SnapshotFile;

    const MIB: u64 = 1 << 20;

    /// Counts the snapshots of `length` bytes for 2 GiB of commands in 2,048,000 entries. Also
    /// returns the number of entries after which openraft asks for one.
    fn count(config: &Config, length: u64, disk: LowDisk) -> (usize, u64) {
        let meta = SnapshotMeta { length, ..SnapshotMeta::default() };
        let offers = SnapshotOffers::new(Some(SnapshotFile::unread("last".into(), meta)));
        let volume = Volume::new(config.snapshot_after_bytes);
        let left = volume.pace(config, &offers, &Arc::new(disk)).snapshot_after_entries;
        let due = (1..=2048).filter(|batch| {
            volume.add(MIB, batch * 1000);
            volume.snapshot_due.notified().now_or_never().is_some()
        });
        (due.count(), left)
    }

    #[test]
    fn a_snapshot_is_due_after_the_threshold_or_half_of_the_last_one_whichever_is_more() {
        for (mib, of_small_state) in [(8, 256), (32, 64), (64, 32), (128, 16)] {
            let config = Config { snapshot_after_bytes: mib * MIB, ..Config::default() };
            let count = |length| count(&config, length, LowDisk::default());
            assert_eq!(count(1000), (of_small_state, u64::MAX), "{mib}");
            assert_eq!(count(1024 * MIB), (4, u64::MAX), "{mib}");
        }
    }

    #[test]
    fn a_number_of_entries_holds_for_a_large_state_too() {
        for entries in [70, 49_999, 50_000, 1_000_000] {
            let config = Config { snapshot_after_entries: entries, ..Config::default() };
            assert_eq!(count(&config, 1024 * MIB, LowDisk::default()), (4, entries));
        }
    }

    #[test]
    fn a_million_tiny_commands_make_a_snapshot_due() {
        let config = Config::default();
        let volume = Volume::new(config.snapshot_after_bytes);
        volume.pace(&config, &SnapshotOffers::default(), &Arc::default());
        let first = (1..=2048).find(|batch| {
            volume.add(10 * 1024, batch * 1024);
            volume.snapshot_due.notified().now_or_never().is_some()
        });
        assert_eq!(first, Some(1024));
    }

    #[test]
    fn a_snapshot_is_not_postponed_into_the_room_that_it_needs() {
        for (free_mib, snapshots) in [(1636, 4), (1635, 32), (0, 32)] {
            let disk = LowDisk::default();
            let space = Space { free_bytes: free_mib * MIB, total_bytes: 10_000 * MIB };
            disk.record(space, space, WaterMarks::new(100 * MIB, 5));
            assert_eq!(count(&Config::default(), 1024 * MIB, disk).0, snapshots, "{free_mib}");
        }
    }

    #[test]
    fn the_log_of_earlier_runs_counts_towards_half_of_the_last_snapshot() {
        let log = raft_core_base::log::MemoryLog::default();
        let record =
            |index| raft_core_base::log::Record { index, term: 1, payload: vec![0; 100].into() };
        log.append((0..10).map(record).collect(), Box::new(drop));
        for (index, is_due) in [(4, false), (5, true)] {
            let meta = SnapshotMeta { length: 1000, ..SnapshotMeta::default() };
            let offers = SnapshotOffers::new(Some(SnapshotFile::unread("last".into(), meta)));
            let volume = Volume::new(u64::MAX);
            volume.pace(&Config::default(), &offers, &Arc::default());
            volume.resume(&log, &offers, Position { term: 1, index }).unwrap();
            volume.add(1, 1 << 20);
            assert_eq!(volume.snapshot_due.notified().now_or_never().is_some(), is_due);
        }
    }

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
