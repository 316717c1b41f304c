//! Checks the records of a whole state and derives their indexes, in one pass and without a
//! look-up: random reads of a large tree take ten times as long as reading it in order.

use telegraph_proto::account::{AccountId, DeviceId, Username};

use crate::error::StoreError;
use crate::model::account::AccountRecord;
use crate::model::session::MAX_STORED_SESSIONS;
use crate::tables::key_values::Sink;
use crate::tables::keys;
use crate::tables::lookup::{Counts, decode_clock, encode_counts};
use crate::tables::record::{
    decode_account_record, decode_session, encode_account_record, encode_session,
};
use crate::tables::trust::TrustAudit;

/// Indexes of the records so far. Takes some 130 bytes for an account, and 90 for a session.
/// Methods fail with [`StoreError::Damaged`] if no sequence of commands leads to these records.
#[derive(Default)]
pub(crate) struct Indexes {
    now_unix_ms: u64,
    /// Accounts that are not deleted, with their active devices.
    accounts: Vec<(AccountId, Option<DeviceId>)>,
    /// All names, and whether their owners are online.
    names: Vec<(Username, AccountId, bool)>,
    sessions: Vec<SessionKeys>,
    /// Sessions whose accounts, or the clock, may still come.
    doubtful: Vec<Claim>,
    trust: TrustAudit,
}

/// Account and device of a session, and the log time up to which it is live.
type Claim = (AccountId, DeviceId, u64);

struct SessionKeys {
    account_id: AccountId,
    session_id: [u8; 16],
    token_hash: [u8; 32],
    expires_unix_ms: u64,
}

impl Indexes {
    /// Adds a pair of the state. Sessions take more memory unless the keys come in order.
    pub(crate) fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        match key {
            [keys::CLOCK] => decode_clock(value).map(|clock| self.now_unix_ms = clock.time_unix_ms),
            [keys::ACCOUNT, id @ ..] => self.add_account(id, value),
            [keys::SESSION, token_hash @ ..] => self.add_session(token_hash, value),
            [keys::INVITATION, hash @ ..] => {
                ensure(hash.len() == 32 && value.len() == 8, "an invitation record is invalid")
            }
            [keys::TOKEN_KEY] => ensure(value.len() == 32, "the session token key is invalid"),
            [keys::KEY_PAGE..=keys::HANDOVERS, ..] => self.trust.add(key, value),
            _ => Err(StoreError::Damaged("a key belongs to no known table")),
        }
    }

    /// Passes all derived pairs to `emit`, in the order of their keys.
    pub(crate) fn finish(mut self, emit: Sink<'_>) -> Result<(), StoreError> {
        self.trust.finish()?;
        self.accounts.sort_unstable_by_key(|(id, _)| *id);
        self.doubtful.iter().try_for_each(|claim| self.check_owner(*claim))?;
        let Indexes { accounts, mut names, mut sessions, .. } = self;
        let mut counts =
            Counts { accounts: accounts.len() as u64, online: 0, sessions: sessions.len() as u64 };

        names.sort_unstable();
        ensure(
            names.is_sorted_by(|one, next| one.0 < next.0),
            "two accounts have the same username",
        )?;
        for (name, id, _) in &names {
            emit((keys::username(name), id.as_bytes().into()))?;
        }
        for (name, id, _) in names.iter().filter(|(.., is_online)| *is_online) {
            counts.online += 1;
            emit((keys::online(name), id.as_bytes().into()))?;
        }

        sessions.sort_unstable_by_key(|it| (it.account_id, it.session_id));
        for owned in sessions.chunk_by(|one, next| one.account_id == next.account_id) {
            ensure(owned.len() <= MAX_STORED_SESSIONS, "an account has too many sessions")?;
            let are_distinct = owned.is_sorted_by(|one, next| one.session_id < next.session_id);
            ensure(are_distinct, "two sessions of an account have the same id")?;
        }
        for it in &sessions {
            emit((keys::account_session(&it.account_id, &it.session_id), it.token_hash.into()))?;
        }
        sessions.sort_unstable_by_key(|it| (it.expires_unix_ms, it.token_hash));
        for it in &sessions {
            emit((keys::expiry(it.expires_unix_ms, &it.token_hash), Vec::new()))?;
        }
        // The counts are first written with the first account.
        if names.is_empty() { Ok(()) } else { emit((keys::counts(), encode_counts(counts))) }
    }

    fn add_account(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        let record = decode_account_record(value)?;
        // A field that this program does not know would be lost with the next change.
        ensure(encode_account_record(&record) == value, "an account record has an unknown format")?;
        let is_replaced = matches!(&record, AccountRecord::Tombstone(it) if it.is_replaced);
        let (is_online, name, id) = match record {
            AccountRecord::Account(account) => {
                let active = account.active_device_id.filter(|_| !account.is_disabled);
                self.accounts.push((account.account_id, active));
                (account.is_online(), account.username, account.account_id)
            }
            AccountRecord::Tombstone(deleted) => (false, deleted.username, deleted.account_id),
        };
        self.names.extend((!is_replaced).then_some((name, id, is_online)));
        ensure(key == id.as_bytes(), "an account is stored under the wrong key")
    }

    fn add_session(&mut self, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        let session = decode_session(value)?;
        ensure(encode_session(&session) == value, "a session record has an unknown format")?;
        ensure(key == session.token_hash, "a session is stored under the wrong key")?;
        self.sessions.push(SessionKeys {
            account_id: session.account_id,
            session_id: session.session_id,
            token_hash: session.token_hash,
            expires_unix_ms: session.expires_unix_ms,
        });
        let live_until = if session.ended.is_none() { session.expires_unix_ms } else { 0 };
        let claim = (session.account_id, session.device_id, live_until);
        if self.check_owner(claim).is_err() {
            self.doubtful.push(claim);
        }
        Ok(())
    }

    /// May fail without cause while accounts are missing or out of order, but never passes so.
    fn check_owner(&self, (account, device, live_until): Claim) -> Result<(), StoreError> {
        let owner = self.accounts.get(self.accounts.partition_point(|(id, _)| *id < account));
        let owner = owner.filter(|(id, _)| *id == account);
        let (_, active) = owner.ok_or(StoreError::Damaged("a session belongs to no account"))?;
        let is_allowed = *active == Some(device) || live_until <= self.now_unix_ms;
        ensure(is_allowed, "a live session belongs to an inactive device")
    }
}

fn ensure(holds: bool, what: &'static str) -> Result<(), StoreError> {
    if holds { Ok(()) } else { Err(StoreError::Damaged(what)) }
}
