//! Renewals and logouts that wait for the worker: the newest update of each account.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use telegraph_proto::account::AccountId;
use tokio::time::Instant;

/// Maximum number of accounts with a waiting update. They take 30 MB, and are the renewals of a
/// million users in seven seconds: longer than an election, or than a command may take.
pub(super) const CAPACITY: usize = 229_376;

/// Renewal or logout of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PresenceUpdate {
    /// Time at which it was received.
    pub(super) received_at: Instant,
    /// Version of the presence that a logout ends; `None` for a renewal.
    pub(super) ended_presence_version: Option<u64>,
}

/// Updates that were received and not yet processed.
///
/// - At most [`CAPACITY`] accounts, each with its newest update.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    newest: Mutex<HashMap<AccountId, PresenceUpdate>>,
    swept_at: Mutex<Option<Instant>>,
}

impl Inbox {
    /// Stores updates. Returns the number of updates that did not fit. Their senders renew again
    /// after a third of a lease.
    pub(super) fn put(
        &self,
        updates: impl IntoIterator<Item = (AccountId, PresenceUpdate)>,
    ) -> usize {
        let mut dropped = 0;
        let mut newest = self.newest();
        for (account, update) in updates {
            if let Some(known) = newest.get_mut(&account) {
                if update.received_at >= known.received_at {
                    *known = update;
                }
            } else if newest.len() < CAPACITY {
                newest.insert(account, update);
            } else {
                dropped += 1;
            }
        }
        assert!(newest.len() <= CAPACITY, "the inbox is bounded");
        dropped
    }

    /// Takes all updates.
    pub(super) fn take(&self) -> HashMap<AccountId, PresenceUpdate> {
        std::mem::take(&mut *self.newest())
    }

    /// Takes any `count` updates, and leaves the others untouched.
    pub(super) fn take_some(&self, count: usize) -> Vec<(AccountId, PresenceUpdate)> {
        self.newest().extract_if(|_, _| true).take(count).collect()
    }

    /// Drops the updates that are older than a lease, and returns their number. That reads them
    /// all, so it happens only as often as clients renew.
    pub(super) fn sweep(&self, now: Instant, lease: Duration) -> usize {
        let mut swept_at = self.swept_at.lock().unwrap_or_else(PoisonError::into_inner);
        if swept_at.is_some_and(|it| now < it + lease / 3) {
            return 0;
        }
        *swept_at = Some(now);
        self.newest().extract_if(|_, it| it.received_at + lease <= now).count()
    }

    fn newest(&self) -> MutexGuard<'_, HashMap<AccountId, PresenceUpdate>> {
        self.newest.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn renewed(received_at: Instant) -> PresenceUpdate {
        PresenceUpdate { received_at, ended_presence_version: None }
    }

    fn account(number: u64) -> AccountId {
        AccountId::from_slice(&number.to_be_bytes().repeat(4)).unwrap()
    }

    #[test]
    fn a_large_inbox_is_read_three_times_a_lease_however_many_ticks_there_are() {
        let (inbox, begun, lease) = (Inbox::default(), Instant::now(), Duration::from_secs(15));
        let at = |tick| begun + Duration::from_millis(tick * 100);
        inbox.put((0..150_000).map(|number| (account(number), renewed(at(1 + number % 150)))));
        let batch = inbox.take_some(100);
        assert_eq!((batch.len(), inbox.newest().len()), (100, 149_900));
        inbox.put(batch);
        let swept = (0..=300).map(|tick| inbox.sweep(at(tick), lease));
        assert_eq!(Vec::from_iter(swept.filter(|it| *it > 0)), [50_000; 3]);
    }

    #[test]
    fn the_newest_notice_of_each_account_waits_and_no_more_than_fit() {
        let (inbox, now) = (Inbox::default(), Instant::now());
        let left = PresenceUpdate {
            received_at: now + Duration::from_secs(1),
            ended_presence_version: Some(1),
        };
        assert_eq!(inbox.put([(account(0), left), (account(0), renewed(now))]), 0);
        let many = (0..CAPACITY as u64 + 10).map(|number| (account(number), renewed(now)));
        assert_eq!(inbox.put(many), 10);
        let all = inbox.take();
        assert_eq!(all.len(), CAPACITY);
        assert_eq!(all[&account(0)], left);
        assert!(inbox.take().is_empty());
    }
}
