//! Leaf: the key layout. It is a disk format: prefixes are never reused.
//!
//! | prefix | key | value |
//! |---|---|---|
//! | 00 | key of an engine record | its value; in no snapshot and no digest |
//! | 01 | | term, index and log time of the last command, 8 bytes each, big-endian |
//! | 02 | account id | `AccountRecord` |
//! | 03 | token hash | `SessionRecord` |
//! | 04 | hash of an invitation | its expiry, 8 bytes, big-endian |
//! | 05 | | key that marks tokens, 32 bytes |
//! | 06 | number of a page (8, big-endian) | 1 to 16 entries of the key log |
//! | 07 | | `KeyLogRecord`; absent before `upgrade finish` |
//! | 08 | | `SignedRoster` |
//! | 09 | time of the deletion (8, big-endian), account id | `AccountRecord` for a recovery |
//! | 0a | account id | `Handovers` that lead to it |
//! | 10 | username | account id; includes deleted accounts |
//! | 11 | username | account id, for accounts that are online |
//! | 12 | account id, session id | token hash |
//! | 13 | expiry (8, big-endian), token hash | empty |
//! | 14 | | number of accounts, accounts online and sessions, 8 bytes each, big-endian |
//! | 20 | | checksum over all other pairs, 16 bytes, big-endian |
//!
//! Prefixes 01 to 0a are the state. Prefixes 10 to 14 are derived from it.

use telegraph_proto::account::{AccountId, Username};

pub(crate) const ENGINE_RECORD: u8 = 0x00;
pub(crate) const CLOCK: u8 = 0x01;
pub(crate) const ACCOUNT: u8 = 0x02;
pub(crate) const SESSION: u8 = 0x03;
pub(crate) const INVITATION: u8 = 0x04;
pub(crate) const TOKEN_KEY: u8 = 0x05;
pub(crate) const KEY_PAGE: u8 = 0x06;
pub(crate) const KEY_LOG: u8 = 0x07;
pub(crate) const ROSTER: u8 = 0x08;
pub(crate) const RECOVERABLE: u8 = 0x09;
pub(crate) const HANDOVERS: u8 = 0x0a;
pub(crate) const USERNAME: u8 = 0x10;
pub(crate) const ONLINE: u8 = 0x11;
pub(crate) const ACCOUNT_SESSION: u8 = 0x12;
pub(crate) const EXPIRY: u8 = 0x13;
pub(crate) const COUNTS: u8 = 0x14;
pub(crate) const CHECKSUM: u8 = 0x20;

/// A half-open range of keys: `from` is included, `to` is not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Range {
    pub(crate) from: Vec<u8>,
    pub(crate) to: Vec<u8>,
}

impl Range {
    /// All keys with a prefix.
    pub(crate) fn of(prefix: u8) -> Range {
        Range { from: vec![prefix], to: vec![prefix.saturating_add(1)] }
    }

    /// The state: the part that a snapshot and a digest cover.
    pub(crate) fn state() -> Range {
        Range { from: vec![CLOCK], to: vec![USERNAME] }
    }

    /// All keys, of every prefix.
    pub(crate) fn all() -> Range {
        Range { from: Vec::new(), to: vec![0xff; 64] }
    }

    /// Sessions of an account, ordered by session id.
    pub(crate) fn sessions_of(account: &AccountId) -> Range {
        let from = concat(ACCOUNT_SESSION, &[account.as_bytes()]);
        // Longer than every session id, and not less than any.
        let to = concat(ACCOUNT_SESSION, &[account.as_bytes(), &[0xff; 17]]);
        Range { from, to }
    }

    /// Entries of the index [`USERNAME`] or [`ONLINE`], starting after `username`.
    pub(crate) fn names_after(index: u8, username: Option<&Username>) -> Range {
        Range::of(index).after(&concat(index, &[username.map_or("", Username::as_str).as_bytes()]))
    }

    /// Returns `true` if the range contains `key`.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.from.as_slice() <= key && key < self.to.as_slice()
    }

    /// The part of the range after `key`.
    pub(crate) fn after(&self, key: &[u8]) -> Range {
        let mut from = key.to_vec();
        from.push(0);
        Range { from, to: self.to.clone() }
    }

    /// The part of the range up to and including `key`. May be empty.
    pub(crate) fn through(&self, key: &[u8]) -> Range {
        let to = self.after(key).from.clamp(self.from.clone(), self.to.clone());
        Range { from: self.from.clone(), to }
    }
}

pub(crate) fn engine_record(key: &[u8]) -> Vec<u8> {
    concat(ENGINE_RECORD, &[key])
}

pub(crate) fn clock() -> Vec<u8> {
    vec![CLOCK]
}

pub(crate) fn account(id: &AccountId) -> Vec<u8> {
    concat(ACCOUNT, &[id.as_bytes()])
}

pub(crate) fn session(token_hash: &[u8; 32]) -> Vec<u8> {
    concat(SESSION, &[token_hash])
}

pub(crate) fn invitation(code_hash: &[u8; 32]) -> Vec<u8> {
    concat(INVITATION, &[code_hash])
}

pub(crate) fn token_key() -> Vec<u8> {
    vec![TOKEN_KEY]
}

pub(crate) fn key_page(number: u64) -> Vec<u8> {
    concat(KEY_PAGE, &[&number.to_be_bytes()])
}

pub(crate) fn recoverable(deleted_unix_ms: u64, id: &AccountId) -> Vec<u8> {
    concat(RECOVERABLE, &[&deleted_unix_ms.to_be_bytes(), id.as_bytes()])
}

/// Returns the parts of a key made by [`recoverable`]; `None` for any other key.
pub(crate) fn parts_of_recoverable(key: &[u8]) -> Option<(u64, AccountId)> {
    let (time, id) = key.strip_prefix(&[RECOVERABLE])?.split_first_chunk()?;
    Some((u64::from_be_bytes(*time), AccountId::from_slice(id).ok()?))
}

pub(crate) fn handovers(id: &AccountId) -> Vec<u8> {
    concat(HANDOVERS, &[id.as_bytes()])
}

pub(crate) fn username(username: &Username) -> Vec<u8> {
    concat(USERNAME, &[username.as_str().as_bytes()])
}

pub(crate) fn online(username: &Username) -> Vec<u8> {
    concat(ONLINE, &[username.as_str().as_bytes()])
}

pub(crate) fn account_session(account: &AccountId, session_id: &[u8; 16]) -> Vec<u8> {
    concat(ACCOUNT_SESSION, &[account.as_bytes(), session_id])
}

pub(crate) fn expiry(expires_unix_ms: u64, token_hash: &[u8; 32]) -> Vec<u8> {
    concat(EXPIRY, &[&expires_unix_ms.to_be_bytes(), token_hash])
}

/// Returns the parts of a key made by [`expiry`]; `None` for any other key.
pub(crate) fn parts_of_expiry(key: &[u8]) -> Option<(u64, [u8; 32])> {
    let (time, token_hash) = key.strip_prefix(&[EXPIRY])?.split_first_chunk()?;
    Some((u64::from_be_bytes(*time), token_hash.try_into().ok()?))
}

pub(crate) fn counts() -> Vec<u8> {
    vec![COUNTS]
}

pub(crate) fn checksum() -> Vec<u8> {
    vec![CHECKSUM]
}

fn concat(prefix: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = vec![prefix];
    for part in parts {
        key.extend_from_slice(part);
    }
    key
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_through_a_key_includes_it_and_never_grows_or_turns_over() {
        let (all, last) = (Range::of(EXPIRY), expiry(7, &[0xff; 32]));
        assert!(all.through(&last).contains(&last));
        assert!(!all.through(&last).contains(&expiry(8, &[0; 32])));
        assert_eq!(all.through(&checksum()), all);
        let empty = all.through(&clock());
        assert_eq!(empty.from, empty.to);
    }
}
