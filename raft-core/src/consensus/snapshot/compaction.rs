//! Purges log entries that a snapshot contains, and removes old snapshots.
//!
//! openraft's own purging would start as soon as a snapshot is written. It is disabled, because a
//! member that is still receiving an older snapshot continues from the log entries after that one.
//! This module purges instead. openraft ensures that entries are purged only if a snapshot on disk
//! contains them, and not while they are being read for another member.

use std::time::Duration;

use raft_core_base::log::LogStore;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::consensus::apply::Raft;
use crate::consensus::apply::snapshots::volume::Volume;
use crate::runtime::task_errors::TaskErrors;
use crate::runtime::tasks::blocking;
use crate::storage::disk_space::LowDisk;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::offer::SnapshotOffers;
use crate::types::status::{Role, StatusSummary};

/// Pause between checks while a snapshot is being sent or a purge waits.
const PAUSE: Duration = Duration::from_secs(1);

/// Purges the log and removes old snapshots of one node.
#[derive(Clone, Debug)]
pub(crate) struct Compaction {
    offers: SnapshotOffers,
    snapshots: SnapshotDir,
    /// Number of entries kept in the log although a snapshot contains them.
    keep_entries: u64,
    /// Size of such entries that is kept in any case, in bytes.
    keep_bytes: u64,
}

impl Compaction {
    /// Creates the compaction. It keeps the offered snapshots, and the last `keep_entries` entries
    /// that a snapshot contains, as far as the last stretch of the [`Volume`] reaches.
    pub(crate) fn new(
        offers: SnapshotOffers,
        snapshots: SnapshotDir,
        keep_entries: u64,
        keep_bytes: u64,
    ) -> Compaction {
        Compaction { offers, snapshots, keep_entries, keep_bytes }
    }

    /// Runs the compaction until consensus has stopped.
    pub(crate) async fn run(
        &self,
        raft: &Raft,
        (log, volume): (&dyn LogStore, &Volume),
        low_disk: &LowDisk,
        errors: &TaskErrors,
        mut summary: watch::Receiver<StatusSummary>,
    ) {
        let (mut purged, mut was_sending, mut cleaned) = (0, false, None);
        loop {
            let newest = summary.borrow().snapshot.map(|at| at.index);
            let sent = self.offers.sent(Instant::now());
            // A transfer may have begun and ended since the last check.
            if sent.is_none() && (was_sending || newest != cleaned) {
                self.remove_old(errors).await;
                cleaned = newest;
            }
            was_sending = sent.is_some();
            let held = sent.and_then(|file| file.meta.last_applied);
            let held = held.map(|at| at.index);
            let is_pinned = self.offers.is_log_pinned();
            // Space matters more than the slow members, subscriptions and backups for which entries
            // are kept. But the newest segment is never freed.
            let upto = match low_disk.is_low() && log.stats().segments > 1 {
                true => newest.map(|newest| newest.min(held.unwrap_or(u64::MAX))),
                false if is_pinned => None,
                false => {
                    self.purge_upto(newest, held, volume).min(self.before_kept_bytes(log, newest))
                }
            };
            // A leader postpones the whole purge while a member is sent any of it. A target that
            // kept moving would stay ahead of a slow member, and nothing would ever be purged.
            let is_postponed = summary.borrow().role == Role::Leader
                && log.state().purged.map_or(0, |last| last.index) < purged;
            if let Some(upto) = upto.filter(|upto| *upto > purged && !is_postponed) {
                if raft.trigger().purge_log(upto).await.is_err() {
                    return;
                }
                purged = upto;
            }
            let is_newer = |now: &StatusSummary| now.snapshot.map(|at| at.index) != newest;
            // A new snapshot is acted on at once: the log can recycle only a few files at a time.
            tokio::select! {
                newer = summary.wait_for(is_newer) => if newer.is_err() { return },
                () = tokio::time::sleep(PAUSE), if was_sending || is_postponed || is_pinned => {}
                () = low_disk.measured_low() => {}
            }
        }
    }

    /// Returns the last entry that may be purged, given the newest snapshot and the one being sent.
    fn purge_upto(&self, newest: Option<u64>, sent: Option<u64>, volume: &Volume) -> Option<u64> {
        let newest = newest?;
        let upto = newest.checked_sub(self.keep_entries).max(volume.before_last_stretch())?;
        Some(upto.min(newest).min(sent.unwrap_or(u64::MAX)))
    }

    /// Returns the last entry that leaves `keep_bytes` of log between itself and the snapshot.
    fn before_kept_bytes(&self, log: &dyn LogStore, newest: Option<u64>) -> Option<u64> {
        if self.keep_bytes == 0 {
            return newest;
        }
        let end = newest?.saturating_add(1);
        // The result is at least `low`, and below `high`.
        let mut low = log.state().purged.map_or(0, |purged| purged.index);
        let mut high = end;
        while high.saturating_sub(low) > 1 {
            let middle = low.midpoint(high);
            match log.bytes_between(middle + 1, end).ok()? >= self.keep_bytes {
                true => low = middle,
                false => high = middle,
            }
        }
        Some(low)
    }

    async fn remove_old(&self, errors: &TaskErrors) {
        let (offers, snapshots) = (self.offers.clone(), self.snapshots.clone());
        let removed = blocking(move || snapshots.retain_served(&offers)).await;
        if let Some(error) = errors.record("snapshot-removal", "remove an old snapshot", &removed) {
            // The removal is repeated after the next snapshot is built.
            tracing::warn!(
                %error,
                "an old snapshot could not be removed; will retry after the next snapshot, check \
                 the disk if this repeats"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use raft_core_base::disk::RealDisk;

    use super::*;

    #[test]
    fn the_log_goes_behind_the_newest_snapshot_but_not_beyond_the_one_being_sent() {
        let keep = tempfile::tempdir().unwrap();
        let snapshots =
            SnapshotDir::open(Arc::new(RealDisk), &keep.path().join("snapshots")).unwrap();
        let compaction = Compaction::new(SnapshotOffers::default(), snapshots, 10, 0);
        let volume = Volume::new(1000);
        let upto = |newest, sent| compaction.purge_upto(newest, sent, &volume);
        assert_eq!(upto(None, None), None);
        assert_eq!(upto(Some(9), None), None);
        assert_eq!(upto(Some(100), None), Some(90));
        assert_eq!(upto(Some(100), Some(70)), Some(70));
        assert_eq!(upto(Some(100), Some(95)), Some(90));

        // The entries after 97 are large.
        volume.add(1000, 97);
        volume.add(1000, 100);
        assert_eq!(upto(None, None), None);
        assert_eq!(upto(Some(9), None), Some(9));
        assert_eq!(upto(Some(100), None), Some(97));
        assert_eq!(upto(Some(100), Some(95)), Some(95));
        assert_eq!(upto(Some(200), None), Some(190));
    }
}
