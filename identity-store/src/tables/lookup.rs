//! Typed reads of accounts and sessions.

use raft_core::Position;
use telegraph_proto::account::{AccountId, Username};

use crate::error::StoreError;
use crate::model::account::{Account, AccountRecord};
use crate::model::session::{MAX_STORED_SESSIONS, Session};
use crate::tables::key_values::{KeyValues, Pair};
use crate::tables::keys::{self, Range};
use crate::tables::record::{decode_account_record, decode_session};

/// Position and log time of the last applied command.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Clock {
    /// Position of the command in the log.
    pub(crate) position: Position,
    /// Log time of the command, in milliseconds since 1970.
    pub(crate) time_unix_ms: u64,
}

/// Number of accounts and sessions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Accounts, without deleted ones.
    pub accounts: u64,
    /// Accounts that are online.
    pub online: u64,
    /// Stored sessions, including ended ones that have not expired yet.
    pub sessions: u64,
}

/// Reads typed records from a key-value store. All methods fail with [`StoreError::View`] or
/// [`StoreError::Damaged`] only.
#[derive(Clone, Copy)]
pub(crate) struct Lookup<'a>(pub(crate) &'a dyn KeyValues);

impl Lookup<'_> {
    pub(crate) fn clock(&self) -> Result<Clock, StoreError> {
        let Some(bytes) = self.0.get(&keys::clock())? else { return Ok(Clock::default()) };
        decode_clock(&bytes)
    }

    pub(crate) fn counts(&self) -> Result<Counts, StoreError> {
        let Some(bytes) = self.0.get(&keys::counts())? else { return Ok(Counts::default()) };
        let [accounts, online, sessions] = decode_u64s(&bytes, "the record counts are invalid")?;
        Ok(Counts { accounts, online, sessions })
    }

    pub(crate) fn account_record(
        &self,
        id: &AccountId,
    ) -> Result<Option<AccountRecord>, StoreError> {
        self.0.get(&keys::account(id))?.map(|bytes| decode_account_record(&bytes)).transpose()
    }

    /// Returns an account that was not deleted.
    pub(crate) fn account(&self, id: &AccountId) -> Result<Option<Account>, StoreError> {
        Ok(match self.account_record(id)? {
            Some(AccountRecord::Account(account)) => Some(*account),
            Some(AccountRecord::Tombstone(_)) | None => None,
        })
    }

    /// Returns the account id that a username is bound to, even if the account was deleted.
    pub(crate) fn id_by_name(&self, username: &Username) -> Result<Option<AccountId>, StoreError> {
        self.0.get(&keys::username(username))?.map(|bytes| account_id(&bytes)).transpose()
    }

    pub(crate) fn session(&self, token_hash: &[u8; 32]) -> Result<Option<Session>, StoreError> {
        self.0.get(&keys::session(token_hash))?.map(|bytes| decode_session(&bytes)).transpose()
    }

    /// Returns a session of an account by its session id.
    pub(crate) fn session_by_id(
        &self,
        account: &AccountId,
        session_id: &[u8; 16],
    ) -> Result<Option<Session>, StoreError> {
        match self.0.get(&keys::account_session(account, session_id))? {
            Some(token_hash) => self.indexed_session(&token_hash).map(Some),
            None => Ok(None),
        }
    }

    /// Returns all stored sessions of an account, ordered by session id.
    pub(crate) fn sessions_of(&self, account: &AccountId) -> Result<Vec<Session>, StoreError> {
        let owned = self.0.range(&Range::sessions_of(account), MAX_STORED_SESSIONS)?;
        owned.iter().map(|(_, token_hash)| self.indexed_session(token_hash)).collect()
    }

    /// Returns `true` if an invitation is open at that log time.
    pub(crate) fn has_invitation(
        &self,
        code_hash: &[u8; 32],
        now_unix_ms: u64,
    ) -> Result<bool, StoreError> {
        let expiry = self.0.get(&keys::invitation(code_hash))?;
        expiry.map_or(Ok(false), |expiry| Ok(now_unix_ms < decode_expiry(&expiry)?))
    }

    pub(crate) fn token_key(&self) -> Result<Option<[u8; 32]>, StoreError> {
        let key = self.0.get(&keys::token_key())?.map(<[u8; 32]>::try_from);
        key.transpose().map_err(|_| StoreError::Damaged("the session token key is invalid"))
    }

    /// Returns the accounts that entries of a username index refer to.
    pub(crate) fn indexed_accounts(&self, pairs: Vec<Pair>) -> Result<Vec<Account>, StoreError> {
        let account = |(_, id): Pair| {
            let dangling = StoreError::Damaged("a username refers to a missing account");
            self.account(&account_id(&id)?)?.ok_or(dangling)
        };
        pairs.into_iter().map(account).collect()
    }

    fn indexed_session(&self, token_hash: &[u8]) -> Result<Session, StoreError> {
        let dangling = || StoreError::Damaged("an account's session is missing");
        let token_hash = token_hash.try_into().map_err(|_| dangling())?;
        self.session(token_hash)?.ok_or_else(dangling)
    }
}

pub(crate) fn account_id(bytes: &[u8]) -> Result<AccountId, StoreError> {
    AccountId::from_slice(bytes)
        .map_err(|_| StoreError::Damaged("an index holds an invalid account id"))
}

pub(crate) fn encode_clock(clock: Clock) -> Vec<u8> {
    [clock.position.term, clock.position.index, clock.time_unix_ms].map(u64::to_be_bytes).concat()
}

pub(crate) fn decode_clock(bytes: &[u8]) -> Result<Clock, StoreError> {
    let [term, index, time_unix_ms] =
        decode_u64s(bytes, "the stored log position and time are invalid")?;
    Ok(Clock { position: Position { term, index }, time_unix_ms })
}

pub(crate) fn decode_expiry(bytes: &[u8]) -> Result<u64, StoreError> {
    bytes
        .try_into()
        .map(u64::from_be_bytes)
        .map_err(|_| StoreError::Damaged("an invitation record is invalid"))
}

pub(crate) fn encode_counts(counts: Counts) -> Vec<u8> {
    [counts.accounts, counts.online, counts.sessions].map(u64::to_be_bytes).concat()
}

fn decode_u64s(bytes: &[u8], what: &'static str) -> Result<[u64; 3], StoreError> {
    let mut numbers = [0; 3];
    let (chunks, rest) = bytes.as_chunks::<8>();
    if chunks.len() != numbers.len() || !rest.is_empty() {
        return Err(StoreError::Damaged(what));
    }
    for (number, chunk) in numbers.iter_mut().zip(chunks) {
        *number = u64::from_be_bytes(*chunk);
    }
    Ok(numbers)
}
