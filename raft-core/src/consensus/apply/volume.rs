//! Measures the applied commands in bytes, for the limits that a number of entries cannot express:
//! ten thousand entries have a megabyte, or ten gigabytes.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core_log::LogStore;
use raft_core_types::position::Position;
use tokio::sync::Notify;

use crate::config::Config;
use crate::storage::snapshot::offer::SnapshotOffers;

/// Divides the applied commands into stretches of at least
/// `stretch_bytes`. At the end of each, a snapshot is due, unless a [`Pace`] postpones it.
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
    after_entries: u64,
    /// Index at which a threshold was last reached.
    index: u64,
    /// Size of the commands since a snapshot was last due.
    bytes: u64,
}

impl Pace {
    fn is_due(&mut self, bytes: u64, index: u64, ends_stretch: bool) -> bool {
        self.bytes = self.bytes.saturating_add(bytes);
        if !ends_stretch && index.saturating_sub(self.index) < self.after_entries {
            return false;
        }
        self.index = index;
        let is_due = self.offers.newest().is_none_or(|last| self.bytes >= last.meta.length / 2);
        if is_due {
            self.bytes = 0;
        }
        is_due
    }
}

impl Volume {
    pub(crate) fn new(stretch_bytes: u64) -> Volume {
        Volume { stretch_bytes, stretches: Mutex::default(), snapshot_due: Notify::new() }
    }

    /// Sets a [`Pace`] if the machine asks, unless the application has chosen thresholds. Returns
    /// the configuration for openraft, which then no longer counts entries.
    pub(crate) fn pace(&self, config: &Config, is_paced: bool, offers: &SnapshotOffers) -> Config {
        let thresholds = |of: &Config| (of.snapshot_after_entries, of.snapshot_after_bytes);
        let mut config = config.clone();
        if is_paced && thresholds(&config) == thresholds(&Config::default()) {
            let after_entries = std::mem::replace(&mut config.snapshot_after_entries, u64::MAX);
            let index = offers.newest().map_or(0, |last| last.upto().index);
            self.stretches().pace =
                Some(Pace { offers: offers.clone(), after_entries, index, bytes: 0 });
        }
        config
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

    /// Counts commands of that size, which were applied up to `index`.
    pub(crate) fn add(&self, bytes: u64, index: u64) {
        let mut stretches = self.stretches();
        stretches.bytes = stretches.bytes.saturating_add(bytes);
        let ends = stretches.bytes >= self.stretch_bytes;
        if ends {
            (stretches.bytes, stretches.ends) = (0, [stretches.ends[1], Some(index)]);
        }
        if stretches.pace.as_mut().map_or(ends, |pace| pace.is_due(bytes, index, ends)) {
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
    use telegraph_proto::raft::SnapshotMeta;

    use super::*;
    use crate::storage::snapshot::file::SnapshotFile;

    #[test]
    fn snapshots_of_a_state_in_memory_take_at_most_twice_the_bytes_of_the_log() {
        // Counts the snapshots for 2 GiB of commands in 2,048,000 entries.
        let count = |config: &Config, is_paced, length| {
            let meta = SnapshotMeta { length, ..SnapshotMeta::default() };
            let offers = SnapshotOffers::new(Some(SnapshotFile::unread("last".into(), meta)));
            let volume = Volume::new(config.snapshot_after_bytes);
            let left = volume.pace(config, is_paced, &offers).snapshot_after_entries;
            let due = (1..=2048).filter(|batch| {
                volume.add(1 << 20, batch * 1000);
                volume.snapshot_due.notified().now_or_never().is_some()
            });
            (due.count(), left)
        };
        let default = Config::default();
        assert_eq!(count(&default, true, 1 << 30), (4, u64::MAX));
        assert_eq!(count(&default, true, 1000), (64, u64::MAX));
        assert_eq!(count(&default, false, 1 << 30), (32, 50_000));
        let chosen = Config { snapshot_after_entries: 70, ..default };
        assert_eq!(count(&chosen, true, 1 << 30), (32, 70));
    }

    #[test]
    fn the_log_of_earlier_runs_counts_towards_half_of_the_last_snapshot() {
        let log = raft_core_log::MemoryLog::default();
        let record = |index| raft_core_log::Record { index, term: 1, payload: vec![0; 100].into() };
        log.append((0..10).map(record).collect(), Box::new(drop));
        for (index, is_due) in [(4, false), (5, true)] {
            let meta = SnapshotMeta { length: 1000, ..SnapshotMeta::default() };
            let offers = SnapshotOffers::new(Some(SnapshotFile::unread("last".into(), meta)));
            let volume = Volume::new(u64::MAX);
            volume.pace(&Config::default(), true, &offers);
            volume.resume(&log, &offers, Position { term: 1, index }).unwrap();
            volume.add(1, 50_000);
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
