//! Writes accounts, sessions and their indexes for a batch of commands.

mod trust;

use crate::error::StoreError;
use crate::model::account::{Account, AccountRecord, Tombstone};
use crate::model::session::Session;
use crate::tables::invitations::Invitations;
use crate::tables::key_values::{KeyValues, ReadSet, WriteBatch};
use crate::tables::keys::{self, Range};
use crate::tables::lookup::{Clock, Counts, Lookup, encode_clock, encode_counts};
use crate::tables::overlay::Overlay;
use crate::tables::record::{encode_account, encode_account_record, encode_session};
use crate::tables::remembered::Remembered;

/// How far a scan for expired sessions looks ahead for the next expiry, in milliseconds. Without a
/// bound, it would copy all new sessions of the batch.
const LOOKAHEAD_MS: u64 = 1000;

/// All accounts and sessions, with the changes that are not stored yet.
///
/// - A username is bound to one account, until that hands it over.
/// - The online index contains exactly the accounts that are online.
/// - Every session has an account that is not deleted, and is indexed by token, id and expiry.
/// - The counts match the records.
pub(crate) struct AccountWriter<'a> {
    overlay: Overlay<'a>,
    /// Rest of the expiry index: this batch has removed the sessions before it, and new sessions
    /// expire later.
    unexpired: Range,
    pub(crate) remembered: Remembered,
    /// Pending changes of invitations: keys and expiries.
    invited: Vec<(Vec<u8>, Option<u64>)>,
}

impl<'a> AccountWriter<'a> {
    pub(crate) fn new(base: &'a dyn KeyValues) -> AccountWriter<'a> {
        AccountWriter {
            overlay: Overlay::new(base),
            unexpired: Range::of(keys::EXPIRY),
            remembered: Remembered::default(),
            invited: Vec::new(),
        }
    }

    pub(crate) fn lookup(&self) -> Lookup<'_> {
        Lookup(&self.overlay)
    }

    /// Accepts the changes made since the last call.
    pub(crate) fn accept(&mut self) {
        self.overlay.accept();
        let changed = self.invited.drain(..);
        if let Some(invitations) = &mut self.remembered.invitations {
            changed.for_each(|(key, expiry)| invitations.set(key, expiry));
        }
    }

    /// Discards the changes made since the last call of [`accept`](AccountWriter::accept).
    pub(crate) fn discard(&mut self) {
        self.overlay.discard();
        self.invited.clear();
    }

    /// Returns the accepted changes, and what was read from the state before them.
    pub(crate) fn into_changes(self) -> (WriteBatch, ReadSet) {
        self.overlay.into_changes()
    }

    pub(crate) fn set_clock(&mut self, clock: Clock) {
        self.overlay.put(keys::clock(), encode_clock(clock));
    }

    /// Inserts an account, or replaces its record.
    pub(crate) fn put_account(&mut self, account: &Account) -> Result<(), StoreError> {
        let id = account.account_id;
        assert!(id == account.public_key.account_id(), "an account is the hash of its key");
        let before = self.lookup().account(&id)?;
        if let Some(before) = &before {
            assert!(before.username == account.username, "an account keeps its name");
        } else {
            let owner = self.lookup().id_by_name(&account.username)?;
            assert!(owner.is_none_or(|owner| owner == id), "a name is given out once");
            self.overlay.put(keys::username(&account.username), id.as_bytes().to_vec());
            let mut counts = self.lookup().counts()?;
            counts.accounts = counts.accounts.saturating_add(1);
            self.set_counts(counts);
        }
        self.write_account(account, before.is_some_and(|before| before.is_online()))
    }

    /// Sets an account online and replaces its record, without decoding the stored one again. The
    /// caller has read the account, and has changed neither its key, its name nor its presence.
    pub(crate) fn put_online(
        &mut self,
        mut account: Account,
        now_unix_ms: u64,
    ) -> Result<(), StoreError> {
        let was_online = account.is_online();
        debug_assert_eq!(
            self.lookup().account(&account.account_id)?.map(|it| (it.is_online(), it.username)),
            Some((was_online, account.username.clone()))
        );
        account.set_online(now_unix_ms);
        self.write_account(&account, was_online)
    }

    fn write_account(&mut self, account: &Account, was_online: bool) -> Result<(), StoreError> {
        let id = account.account_id;
        if was_online != account.is_online() {
            let mut counts = self.lookup().counts()?;
            let online = keys::online(&account.username);
            if account.is_online() {
                self.overlay.put(online, id.as_bytes().to_vec());
                counts.online = counts.online.saturating_add(1);
            } else {
                self.overlay.remove(online);
                counts.online = counts.online.saturating_sub(1);
            }
            self.set_counts(counts);
        }
        self.overlay.put(keys::account(&id), encode_account(account));
        Ok(())
    }

    /// Deletes an account and its sessions. Its username and its id stay reserved.
    pub(crate) fn delete_account(
        &mut self,
        account: &Account,
        at_unix_ms: u64,
    ) -> Result<(), StoreError> {
        for session in self.lookup().sessions_of(&account.account_id)? {
            self.remove_session(&session)?;
        }
        let mut counts = self.lookup().counts()?;
        counts.accounts = counts.accounts.saturating_sub(1);
        if self.lookup().account(&account.account_id)?.is_some_and(|stored| stored.is_online()) {
            self.overlay.remove(keys::online(&account.username));
            counts.online = counts.online.saturating_sub(1);
        }
        self.set_counts(counts);
        let tombstone = Tombstone {
            account_id: account.account_id,
            username: account.username.clone(),
            // 0 marks an account that is not deleted.
            deleted_unix_ms: at_unix_ms.max(1),
            is_replaced: false,
        };
        self.put_tombstone(tombstone);
        Ok(())
    }

    /// Reserves the username and the id of a deleted account.
    fn put_tombstone(&mut self, tombstone: Tombstone) {
        let id = tombstone.account_id;
        self.overlay.put(keys::username(&tombstone.username), id.as_bytes().to_vec());
        self.overlay
            .put(keys::account(&id), encode_account_record(&AccountRecord::Tombstone(tombstone)));
    }

    /// Inserts a session, or replaces its record. The caller must have made room for a new one.
    pub(crate) fn put_session(&mut self, session: &Session) -> Result<(), StoreError> {
        let (id, token_hash) = (&session.account_id, &session.token_hash);
        if let Some(before) = self.lookup().session(token_hash)? {
            let same = (before.account_id, before.session_id, before.expires_unix_ms)
                == (*id, session.session_id, session.expires_unix_ms);
            assert!(same, "a session keeps its account, its name and its expiry");
            assert!(before.ended.is_none_or(|end| session.ended == Some(end)), "it stays ended");
        } else {
            self.overlay.put(keys::account_session(id, &session.session_id), token_hash.to_vec());
            self.overlay.put(keys::expiry(session.expires_unix_ms, token_hash), Vec::new());
            let next = &mut self.remembered.next_expiry_unix_ms;
            *next = session.expires_unix_ms.min(*next);
            let mut counts = self.lookup().counts()?;
            counts.sessions = counts.sessions.saturating_add(1);
            self.set_counts(counts);
        }
        self.overlay.put(keys::session(token_hash), encode_session(session));
        Ok(())
    }

    /// Deletes a stored session.
    pub(crate) fn remove_session(&mut self, session: &Session) -> Result<(), StoreError> {
        let token_hash = &session.token_hash;
        self.overlay.remove(keys::session(token_hash));
        self.overlay.remove(keys::account_session(&session.account_id, &session.session_id));
        self.overlay.remove(keys::expiry(session.expires_unix_ms, token_hash));
        let mut counts = self.lookup().counts()?;
        counts.sessions = counts.sessions.saturating_sub(1);
        self.set_counts(counts);
        Ok(())
    }

    /// Deletes up to `limit` expired sessions, in order of their expiry. The caller must accept
    /// the changes.
    pub(crate) fn remove_expired_sessions(
        &mut self,
        now_unix_ms: u64,
        limit: usize,
    ) -> Result<(), StoreError> {
        if now_unix_ms < self.remembered.next_expiry_unix_ms {
            return Ok(());
        }
        let horizon = now_unix_ms.saturating_add(LOOKAHEAD_MS);
        let soon = self.unexpired.through(&keys::expiry(horizon, &[0xff; 32]));
        self.remembered.next_expiry_unix_ms = horizon;
        for (key, _) in self.overlay.range(&soon, limit)? {
            let damaged = || StoreError::Damaged("the index of expiries");
            let (expires_unix_ms, token_hash) = keys::parts_of_expiry(&key).ok_or_else(damaged)?;
            self.remembered.next_expiry_unix_ms = expires_unix_ms;
            if now_unix_ms < expires_unix_ms {
                break;
            }
            let session = self.lookup().session(&token_hash)?.ok_or_else(damaged)?;
            self.remove_session(&session)?;
            self.unexpired = self.unexpired.after(&key);
        }
        Ok(())
    }

    pub(crate) fn put_invitation(&mut self, code_hash: &[u8; 32], expires_unix_ms: u64) {
        self.overlay.put(keys::invitation(code_hash), expires_unix_ms.to_be_bytes().into());
        self.invited.push((keys::invitation(code_hash), Some(expires_unix_ms)));
    }

    pub(crate) fn remove_invitation(&mut self, code_hash: &[u8; 32]) {
        self.overlay.remove(keys::invitation(code_hash));
        self.invited.push((keys::invitation(code_hash), None));
    }

    /// Deletes the expired invitations, and returns the number of the others.
    pub(crate) fn remove_expired_invitations(
        &mut self,
        now_unix_ms: u64,
    ) -> Result<usize, StoreError> {
        assert!(self.invited.is_empty(), "a command does this first");
        let known = self.remembered.invitations.take();
        let all = known.map_or_else(|| Invitations::read(&self.overlay), Ok)?;
        let (expired, open) = self.remembered.invitations.insert(all).expired(now_unix_ms);
        for key in expired {
            self.overlay.remove(key.clone());
            self.invited.push((key, None));
        }
        Ok(open)
    }

    pub(crate) fn put_token_key(&mut self, key: [u8; 32]) {
        self.overlay.put(keys::token_key(), key.into());
    }

    fn set_counts(&mut self, counts: Counts) {
        self.overlay.put(keys::counts(), encode_counts(counts));
    }
}
