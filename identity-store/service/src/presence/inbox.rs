//! Renewals and logouts that wait for the worker: the newest update of each account.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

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
}

impl Inbox {
    /// Stores updates. Returns the number of updates that did not fit. Their senders renew again
    /// after a third of a lease.
    pub(super) fn put(
        &self,
        updates: impl IntoIterator<Item = (AccountId, PresenceUpdate)>,
    ) -> usize {
        let mut dropped = 0;
        let mut newest = self.newest.lock().unwrap_or_else(PoisonError::into_inner);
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
        std::mem::take(&mut *self.newest.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn the_newest_notice_of_each_account_waits_and_no_more_than_fit() {
        let (inbox, now) = (Inbox::default(), Instant::now());
        let renewed = |received_at| PresenceUpdate { received_at, ended_presence_version: None };
        let account = |number: u64| {
            let mut bytes = [0; 32];
            bytes[..8].copy_from_slice(&number.to_be_bytes());
            AccountId::from_slice(&bytes).unwrap()
        };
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
