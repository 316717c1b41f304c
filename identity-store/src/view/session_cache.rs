//! Owners of the sessions in use, in memory. Reading a session and its account from a large view
//! costs more than all the rest of a heartbeat.

use std::collections::HashMap;

use telegraph_proto::account::{AccountId, Username};

use crate::model::account::Account;
use crate::model::session::Session;
use crate::tables::key_values::WriteBatch;
use crate::tables::keys::{self, Range};

/// Maximum number of sessions: some 190 MB. Further ones are read each time.
const CAPACITY: usize = 900_000;

/// A session that has not ended, and the part of its account that most requests need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionOwner {
    /// The account.
    pub account_id: AccountId,
    /// Name of the account.
    pub username: Username,
    /// Sequence number of the account's address statement; 0 if it has none.
    pub address_sequence: u64,
    /// Log time at which the session expires, in milliseconds since 1970. It may have passed.
    pub expires_unix_ms: u64,
}

impl SessionOwner {
    /// Returns the owner of a session of this account.
    pub fn of(session: &Session, account: &Account) -> SessionOwner {
        SessionOwner {
            account_id: account.account_id,
            username: account.username.clone(),
            address_sequence: account.address.as_ref().map_or(0, |statement| statement.sequence),
            expires_unix_ms: session.expires_unix_ms,
        }
    }
}

/// At most one session of each account. It is removed when either record changes, as it does when
/// the user goes offline.
#[derive(Default)]
pub(crate) struct SessionCache {
    owners: HashMap<[u8; 32], SessionOwner>,
    token_hashes: HashMap<[u8; 32], [u8; 32]>,
}

impl SessionCache {
    pub(crate) fn get(&self, token_hash: &[u8; 32]) -> Option<SessionOwner> {
        self.owners.get(token_hash).cloned()
    }

    pub(crate) fn insert(&mut self, token_hash: [u8; 32], owner: SessionOwner) {
        if self.owners.len() >= CAPACITY {
            return;
        }
        if let Some(other) = self.token_hashes.insert(*owner.account_id.as_bytes(), token_hash) {
            self.owners.remove(&other);
        }
        self.owners.insert(token_hash, owner);
    }

    /// Returns the account ids and token hashes of the records that a commit changes.
    pub(crate) fn affected_by(changes: &WriteBatch) -> Vec<[u8; 32]> {
        let records = changes.range(Range::of(keys::ACCOUNT).from..Range::of(keys::SESSION).to);
        records.filter_map(|(key, _)| key[1..].try_into().ok()).collect()
    }

    /// Removes the sessions with these account ids or token hashes.
    pub(crate) fn remove(&mut self, ids: &[[u8; 32]]) {
        for id in ids {
            if let Some(token_hash) = self.token_hashes.remove(id) {
                self.owners.remove(&token_hash);
            }
            if let Some(owner) = self.owners.remove(id) {
                self.token_hashes.remove(owner.account_id.as_bytes());
            }
        }
    }
}
