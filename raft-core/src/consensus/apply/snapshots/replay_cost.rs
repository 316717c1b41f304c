//! Decides when a snapshot cannot wait for the bytes of the log: if a replay of the entries since
//! the last one would take too long, or if the replies with which it is compared would be dropped.

use std::time::Duration;

use tokio::time::Instant;

use crate::storage::snapshot::offer::SnapshotOffers;

/// Time that the replay behind a small snapshot may take.
const REPLAY_TIME: Duration = Duration::from_secs(10);

/// Size of the last snapshot for which a replay may take one second, if that allows more. A large
/// state would otherwise be written all the time.
const SNAPSHOT_BYTES_PER_SECOND: u64 = 10_000_000;

/// Time of work from which its mean stands for the entries that an earlier run has applied.
const SAMPLE_TIME: Duration = Duration::from_secs(1);

/// Smallest size of replies that calls for a snapshot. They are dropped in files of this size.
const REPLY_BYTES_MIN: u64 = 1 << 20;

/// Pause between two requests. Consensus ignores a request while it writes an earlier snapshot.
const REQUEST_PAUSE: Duration = Duration::from_millis(100);

/// Cost of the entries that were applied since the last snapshot.
#[derive(Debug)]
pub(crate) struct ReplayCost {
    offers: SnapshotOffers,
    reply_limit: u64,
    tally: Tally,
}

#[derive(Debug, Default)]
struct Tally {
    /// Entries that a store on disk has applied before this start, in an unknown time.
    earlier_entries: u64,
    entries: u64,
    /// Time of `entries`. It includes their commits, of which a replay may need fewer.
    time: Duration,
    reply_bytes: u64,
    requested_at: Option<Instant>,
}

impl ReplayCost {
    /// Begins with the entries that were applied before this start, and their stored replies.
    pub(crate) fn new(
        offers: SnapshotOffers,
        keep_reply_bytes: u64,
        earlier_entries: u64,
        reply_bytes: u64,
    ) -> ReplayCost {
        // The other half is for the replies that are added while the snapshot is written.
        let reply_limit = (keep_reply_bytes / 2).max(REPLY_BYTES_MIN);
        let tally = Tally { earlier_entries, reply_bytes, ..Tally::default() };
        ReplayCost { offers, reply_limit, tally }
    }

    /// Begins anew at a snapshot.
    pub(crate) fn clear(&mut self) {
        self.tally = Tally::default();
    }

    /// Counts a batch, and returns whether a snapshot is to be requested.
    pub(crate) fn add(&mut self, entries: usize, time: Duration, reply_bytes: u64) -> bool {
        self.tally.entries += entries as u64;
        self.tally.time = self.tally.time.saturating_add(time);
        self.tally.reply_bytes += reply_bytes;

        let is_due = self.tally.reply_bytes >= self.reply_limit || self.takes_too_long();
        if !is_due || self.tally.requested_at.is_some_and(|at| at.elapsed() < REQUEST_PAUSE) {
            return false;
        }
        self.tally.requested_at = Some(Instant::now());
        true
    }

    /// Returns the number of entries since the last snapshot, or since this start if that is later.
    pub(crate) fn entries(&self) -> u64 {
        self.tally.entries
    }

    fn takes_too_long(&self) -> bool {
        let Tally { earlier_entries, entries, time, .. } = self.tally;
        let mut seconds = time.as_secs_f64();
        if time >= SAMPLE_TIME {
            seconds *= (earlier_entries + entries) as f64 / entries.max(1) as f64;
        }
        seconds >= REPLAY_TIME.as_secs_f64()
            && seconds >= (self.offers.newest_bytes() / SNAPSHOT_BYTES_PER_SECOND) as f64
    }
}

#[cfg(test)]
mod tests {
    use telegraph_proto::raft::SnapshotMeta;

    use super::*;
    use crate::storage::snapshot::file::SnapshotFile;

    const MILLISECOND: Duration = Duration::from_millis(1);

    fn behind(length: u64, earlier_entries: u64) -> ReplayCost {
        let meta = SnapshotMeta { length, ..SnapshotMeta::default() };
        let offers = SnapshotOffers::new(Some(SnapshotFile::unread("last".into(), meta)));
        ReplayCost::new(offers, 256_000_000, earlier_entries, 0)
    }

    /// Returns the number of such entries after which a snapshot is requested.
    fn due_after(cost: &mut ReplayCost, time: Duration, reply_bytes: u64) -> Option<u64> {
        (1..=200_000).find(|_| cost.add(1, time, reply_bytes))
    }

    #[test]
    fn a_replay_may_take_ten_seconds_and_longer_behind_a_large_snapshot() {
        assert_eq!(due_after(&mut behind(1000, 0), MILLISECOND, 30), Some(10_000));
        assert_eq!(due_after(&mut behind(1_000_000_000, 0), MILLISECOND, 30), Some(100_000));
        assert_eq!(due_after(&mut behind(1000, 0), MILLISECOND / 100, 30), None);
    }

    #[test]
    fn the_entries_of_earlier_runs_count_once_enough_have_been_timed() {
        let mut cost = behind(1000, 40_000);
        assert_eq!(due_after(&mut cost, MILLISECOND, 30), Some(1000));
        assert_eq!(cost.entries(), 1000, "the earlier ones must not end a rollback");
        cost.clear();
        assert_eq!(due_after(&mut cost, MILLISECOND, 30), Some(10_000));
    }

    #[test]
    fn replies_fill_half_of_their_room_however_large_the_snapshot_is() {
        assert_eq!(due_after(&mut behind(1 << 40, 0), Duration::ZERO, 1_000_000), Some(128));

        let mut tiny_room = ReplayCost::new(SnapshotOffers::default(), 100, 0, 0);
        assert_eq!(due_after(&mut tiny_room, Duration::ZERO, 1024), Some(1024));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_is_repeated_until_a_snapshot_begins() {
        let mut cost = behind(1000, 0);
        assert!(cost.add(1, REPLAY_TIME, 0));
        assert!(!cost.add(1, MILLISECOND, 0));
        tokio::time::advance(REQUEST_PAUSE).await;
        assert!(cost.add(1, MILLISECOND, 0));

        cost.clear();
        tokio::time::advance(REQUEST_PAUSE).await;
        assert!(!cost.add(1, MILLISECOND, 0));
    }
}
