//! Decisions of the leader of one term about presence. They read the view, and may block.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use identity_store::{IdentityReader, PresenceTransition, StoreError};
use telegraph_proto::account::AccountId;
use tokio::time::Instant;

use crate::clock;
use crate::presence::inbox::PresenceUpdate;
use crate::presence::leases::{Due, Leases};

/// Maximum number of changes in one command. Other writes wait while it is applied: some 50 ms
/// with a million accounts.
const MAX_CHANGES: usize = 512;

/// Number of checks of all leases per lease. The end of one is noticed at most one such interval
/// late.
const CHECKS_PER_LEASE: u32 = 10;

/// State of a leader, discarded with its term.
#[derive(Debug)]
pub(super) struct Leader {
    pub(super) leases: Leases,
    reader: IdentityReader,
    check_interval: Duration,
    next_check: Instant,
}

impl Leader {
    /// Grants a full lease to all users who are online. Entries of earlier terms must have been
    /// applied.
    pub(super) fn begin(lease: Duration, reader: IdentityReader) -> Result<Self, StoreError> {
        let online = reader.watch_presence()?;
        let (now, check_interval) = (Instant::now(), lease / CHECKS_PER_LEASE);
        let leases = Leases::new(lease, online, now);
        Ok(Self { leases, reader, check_interval, next_check: now + check_interval })
    }

    /// Processes the updates that were received until `now`, and returns the next changes; `None`
    /// if this state has missed changes of the accounts, and must be discarded.
    pub(super) fn decide(
        &mut self,
        updates: HashMap<AccountId, PresenceUpdate>,
        now: Instant,
    ) -> Result<Option<Vec<PresenceTransition>>, StoreError> {
        if self.observe().is_none() {
            return Ok(None);
        }
        for (account, PresenceUpdate { received_at, ended_presence_version }) in updates {
            match ended_presence_version {
                Some(version) => self.leases.leave(account, received_at, version),
                None => self.leases.renew(account, received_at),
            }
        }
        if now >= self.next_check {
            self.next_check = now + self.check_interval;
            self.leases.check(now);
        }
        let due = std::iter::from_fn(|| self.leases.next_due(now)).take(MAX_CHANGES);
        let mut changes = Vec::new();
        for (account, due) in due.collect::<Vec<_>>() {
            changes.extend(self.transition(account, due)?.map(|change| (due, change)));
        }
        // A record that changed meanwhile was read with a version that the lease knew nothing of.
        let Some(changed) = self.observe() else { return Ok(None) };
        changes.retain(|(due, change)| {
            !(matches!(due, Due::Expired(_)) && changed.contains(&change.account_id))
        });
        Ok(Some(changes.into_iter().map(|(_, change)| change).collect()))
    }

    /// Passes the changes of accounts to the leases, and returns these accounts.
    fn observe(&mut self) -> Option<HashSet<AccountId>> {
        let (changes, now) = (self.reader.presence_changes()?, Instant::now());
        for (account, is_online) in &changes {
            self.leases.observe(*account, *is_online, now);
        }
        Some(changes.into_iter().map(|(account, _)| account).collect())
    }

    /// Returns the change that is due, unless the account's record contradicts it.
    fn transition(
        &self,
        account_id: AccountId,
        due: Due,
    ) -> Result<Option<PresenceTransition>, StoreError> {
        let Some(record) = self.reader.account(&account_id)? else { return Ok(None) };
        let (online, seen) = match due {
            // A heartbeat that arrives after its own logout must not bring the user back.
            Due::Renewed(at) if self.has_live_session(&account_id)? => (true, Some(at)),
            Due::Left(at, version) if version == record.presence_version => (false, Some(at)),
            Due::Expired(last_renewal) => (false, last_renewal),
            Due::Renewed(_) | Due::Left(..) => return Ok(None),
        };
        Ok((online != record.is_online()).then(|| PresenceTransition {
            account_id,
            online,
            presence_version: record.presence_version,
            // With 0, the record keeps the time that an earlier leader stored.
            last_seen_unix_ms: seen.map_or(0, unix_ms_at),
        }))
    }

    fn has_live_session(&self, account: &AccountId) -> Result<bool, StoreError> {
        let log_time = self.reader.log_time_unix_ms();
        Ok(self.reader.sessions_of(account)?.iter().any(|session| session.is_live(log_time)))
    }
}

fn unix_ms_at(at: Instant) -> u64 {
    clock::unix_ms().saturating_sub(u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX))
}
