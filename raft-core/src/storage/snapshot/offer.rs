//! Selects the snapshot that is offered to other members: the newest one, or the one being sent.
//!
//! An interrupted transfer can only resume if the same file is offered again. A file that is being
//! sent is therefore offered instead of newer ones, and kept together with the log entries after
//! it, from which the member continues. It is kept until all members to which its transfer was
//! started have received it. Limits on time and on the number of newer snapshots apply, so a member
//! that does not return, or is too slow, cannot keep files and log entries indefinitely.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::storage::snapshot::file::SnapshotFile;

/// Time within which an interrupted transfer can resume. It allows for a restart or a replacement
/// of hardware.
const RESUMABLE: Duration = Duration::from_secs(10 * 60);

/// Number of newer snapshots that may be written before the one being sent is given up. It limits
/// the growth of the log to this many snapshot intervals.
const NEWER_MAX: u32 = 8;

/// Snapshots offered to other members; cheap to clone.
///
/// - The log is not purged beyond the snapshot that is being sent.
/// - Damaged snapshots are not sent.
#[derive(Clone, Debug, Default)]
pub(crate) struct SnapshotOffers {
    offers: Arc<Mutex<Offers>>,
    wanted: Arc<Notify>,
}

#[derive(Debug, Default)]
struct Offers {
    newest: Option<SnapshotFile>,
    sent: Option<SentSnapshot>,
    /// Id of a snapshot whose file was found to be damaged.
    damaged: Option<String>,
    /// Whether the next snapshot waits for disk space.
    is_delayed: bool,
    /// Has one further owner for each [`LogPin`].
    pins: Arc<()>,
}

/// Snapshot of which at least one transfer was started.
#[derive(Debug)]
struct SentSnapshot {
    file: SnapshotFile,
    /// Number of snapshots written since the first transfer started.
    newer: u32,
    /// Transfers by member id; never empty.
    transfers: BTreeMap<u64, Transfer>,
}

#[derive(Debug)]
struct Transfer {
    under_way: u32,
    /// Time at which the transfer was started or last interrupted.
    since: Instant,
}

/// Guard of a transfer to a member, which exists while the transfer is running.
#[derive(Debug)]
pub(crate) struct SnapshotTransfer {
    offers: SnapshotOffers,
    to: u64,
    id: String,
}

/// Keeps the log from being purged, for a backup or during a fence.
#[derive(Debug)]
pub(crate) struct LogPin {
    _share: Arc<()>,
}

impl SnapshotOffers {
    /// Offers the newest snapshot, if there is one.
    pub(crate) fn new(newest: Option<SnapshotFile>) -> SnapshotOffers {
        let offers = SnapshotOffers::default();
        offers.lock().newest = newest;
        offers
    }

    /// Returns the newest snapshot.
    pub(crate) fn newest(&self) -> Option<SnapshotFile> {
        self.lock().newest.clone()
    }

    /// Returns the size of the newest snapshot, or 0 if there is none.
    pub(crate) fn newest_bytes(&self) -> u64 {
        self.lock().newest.as_ref().map_or(0, |newest| newest.meta.length)
    }

    /// Offers a snapshot that was built on this node, unless a newer one was received meanwhile.
    pub(crate) fn add(&self, file: SnapshotFile) {
        let mut offers = self.lock();
        let at = |file: &SnapshotFile| file.meta.last_applied.map(|at| at.index);
        if offers.newest.as_ref().is_some_and(|newest| at(newest) > at(&file)) {
            return;
        }
        if let Some(sent) = &mut offers.sent {
            sent.newer = sent.newer.saturating_add(1);
            // The file being sent was overwritten.
            if sent.newer > NEWER_MAX || sent.file.path == file.path {
                offers.sent = None;
            }
        }
        offers.newest = Some(file);
    }

    /// Offers a snapshot received from a leader. All transfers end, because this node does not
    /// lead, and its log begins after the new snapshot.
    pub(crate) fn replace(&self, file: SnapshotFile) {
        self.lock().sent = None;
        self.add(file);
    }

    /// Returns the snapshot to send to a member.
    pub(crate) fn offered(&self, now: Instant) -> Option<SnapshotFile> {
        self.sent(now).or_else(|| self.newest())
    }

    /// Returns the snapshot that is being sent or whose transfer may resume. It must be kept, with
    /// the log entries after it.
    pub(crate) fn sent(&self, now: Instant) -> Option<SnapshotFile> {
        let mut offers = self.lock();
        let sent = offers.sent.as_mut()?;
        sent.transfers.retain(|_, transfer| {
            transfer.under_way > 0 || now.saturating_duration_since(transfer.since) < RESUMABLE
        });
        if sent.transfers.is_empty() {
            offers.sent = None;
        }
        offers.sent.as_ref().map(|sent| sent.file.clone())
    }

    /// Starts or resumes the transfer of an offered snapshot. Returns `None` if its file is
    /// damaged; another snapshot is then being written.
    pub(crate) fn begin(&self, to: u64, file: &SnapshotFile) -> Option<SnapshotTransfer> {
        let mut offers = self.lock();
        let id = file.meta.id.clone();
        if offers.damaged.as_ref() == Some(&id) {
            return None;
        }
        if offers.sent.is_none() && offers.newest.as_ref().is_some_and(|file| file.meta.id == id) {
            let (file, transfers) = (file.clone(), BTreeMap::new());
            offers.sent = Some(SentSnapshot { file, newer: 0, transfers });
        }
        // A snapshot that was given up just after it was offered is sent as long as its file
        // exists.
        if let Some(sent) = offers.sent.as_mut().filter(|sent| sent.file.meta.id == id) {
            let begun = Transfer { under_way: 0, since: Instant::now() };
            sent.transfers.entry(to).or_insert(begun).under_way += 1;
        }
        Some(SnapshotTransfer { offers: self.clone(), to, id })
    }

    pub(crate) fn pin_log(&self) -> LogPin {
        LogPin { _share: Arc::clone(&self.lock().pins) }
    }

    pub(crate) fn is_log_pinned(&self) -> bool {
        Arc::strong_count(&self.lock().pins) > 1
    }

    /// Records that a snapshot's file is damaged, and requests a new snapshot.
    pub(crate) fn mark_damaged(&self, file: &SnapshotFile) {
        let mut offers = self.lock();
        offers.damaged = Some(file.meta.id.clone());
        offers.sent.take_if(|sent| sent.file.meta.id == file.meta.id);
        self.wanted.notify_one();
    }

    /// Stops offering a snapshot that ends before an index, and requests a new one if necessary.
    pub(crate) fn renew_upto(&self, index: u64) {
        let mut offers = self.lock();
        offers.sent.take_if(|sent| sent.file.upto().index < index);
        if offers.newest.as_ref().is_none_or(|newest| newest.upto().index < index) {
            self.wanted.notify_one();
        }
    }

    pub(crate) fn is_delayed(&self) -> bool {
        self.lock().is_delayed
    }

    pub(crate) fn set_delayed(&self, is_delayed: bool) {
        self.lock().is_delayed = is_delayed;
    }

    /// Waits until a new snapshot is requested to replace a damaged or outdated one.
    pub(crate) async fn wanted(&self) {
        self.wanted.notified().await;
    }

    fn lock(&self) -> MutexGuard<'_, Offers> {
        // Every change is a single step, so a panic leaves the value consistent.
        self.offers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SnapshotTransfer {
    /// Records that the member has received the snapshot.
    pub(crate) fn finish(self) {
        self.offers.lock().sent.take_if(|sent| {
            let is_this = sent.file.meta.id == self.id;
            is_this && sent.transfers.remove(&self.to).is_some() && sent.transfers.is_empty()
        });
    }
}

impl Drop for SnapshotTransfer {
    fn drop(&mut self) {
        let mut offers = self.offers.lock();
        let sent = offers.sent.as_mut().filter(|sent| sent.file.meta.id == self.id);
        if let Some(transfer) = sent.and_then(|sent| sent.transfers.get_mut(&self.to)) {
            transfer.under_way = transfer.under_way.saturating_sub(1);
            transfer.since = Instant::now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use telegraph_proto::raft::{Position, SnapshotMeta};

    fn file(index: u64) -> SnapshotFile {
        let meta = SnapshotMeta {
            id: format!("snapshot {index}"),
            last_applied: Some(Position { term: 1, index }),
            ..SnapshotMeta::default()
        };
        SnapshotFile::unread(format!("{index}.snap").into(), meta)
    }

    fn offered(offers: &SnapshotOffers) -> u64 {
        let offered = offers.offered(Instant::now()).unwrap();
        offered.meta.last_applied.unwrap().index
    }

    #[test]
    fn the_newest_is_offered_and_never_gives_way_to_an_older_one() {
        let offers = SnapshotOffers::default();
        assert_eq!(offers.offered(Instant::now()), None);
        for (added, newest) in [(100, 100), (200, 200), (100, 200), (200, 200)] {
            offers.add(file(added));
            assert_eq!(offered(&offers), newest);
        }
    }

    #[test]
    fn what_is_being_sent_is_offered_until_all_have_it() {
        let offers = SnapshotOffers::new(Some(file(1)));
        let first = offers.begin(7, &file(1)).unwrap();
        offers.add(file(2));
        let second = offers.begin(8, &file(1)).unwrap();
        drop(first);
        assert_eq!(offered(&offers), 1, "a transfer that broke off may go on");
        second.finish();
        assert_eq!(offers.sent(Instant::now()), Some(file(1)));
        offers.begin(7, &file(1)).unwrap().finish();
        assert_eq!((offers.sent(Instant::now()), offered(&offers)), (None, 2));
        // A snapshot that is sent after it was given up is not kept.
        offers.begin(7, &file(1)).unwrap();
        assert_eq!(offers.sent(Instant::now()), None);
    }

    #[test]
    fn a_member_that_does_not_come_back_is_not_waited_for() {
        let offers = SnapshotOffers::new(Some(file(1)));
        let under_way = offers.begin(7, &file(1)).unwrap();
        offers.add(file(2));
        let late = || Instant::now() + RESUMABLE;
        assert_eq!(offers.sent(late()), Some(file(1)), "it is under way, however long");
        drop(under_way);
        assert_eq!(offers.sent(Instant::now()), Some(file(1)));
        assert_eq!(offers.sent(late()), None);
        assert_eq!(offered(&offers), 2);
    }

    #[test]
    fn a_transfer_that_takes_too_many_snapshots_is_not_waited_for_either() {
        let offers = SnapshotOffers::new(Some(file(1)));
        let sending = offers.begin(7, &file(1)).unwrap();
        for newer in 1..=u64::from(NEWER_MAX) {
            offers.add(file(1 + newer));
            assert_eq!(offered(&offers), 1);
        }
        offers.add(file(50));
        assert_eq!(offered(&offers), 50);
        sending.finish();
        assert_eq!(offered(&offers), 50);
    }

    #[test]
    fn a_snapshot_that_came_in_ends_all_sending() {
        let offers = SnapshotOffers::new(Some(file(1)));
        let _sending = offers.begin(7, &file(1)).unwrap();
        offers.replace(file(9));
        assert_eq!((offers.sent(Instant::now()), offered(&offers)), (None, 9));
    }

    #[tokio::test]
    async fn a_damaged_snapshot_is_not_sent_and_another_one_is_wanted() {
        let offers = SnapshotOffers::new(Some(file(1)));
        let sending = offers.begin(7, &file(1)).unwrap();
        offers.mark_damaged(&file(1));
        offers.wanted().await;
        drop(sending);
        assert_eq!(offers.sent(Instant::now()), None);
        assert!(offers.begin(7, &file(1)).is_none());
        // A new snapshot of the same entries can be sent.
        let mut sound = file(1);
        sound.meta.id = "another".into();
        offers.add(sound.clone());
        assert!(offers.begin(7, &sound).is_some());
    }
}
