//! Writes the key log, the roster, handovers, and what a recovery needs of a deleted account.

use prost::Message as _;
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::identity::{Handovers, KeyLogRecord};
use telegraph_proto::key_log::{Entry, entry};

use crate::apply::account_writer::AccountWriter;
use crate::error::StoreError;
use crate::model::account::{Account, AccountRecord, Tombstone};
use crate::model::password_hash::PasswordHash;
use crate::model::trust_command::RECOVERABLE_MS;
use crate::tables::key_values::KeyValues as _;
use crate::tables::keys::{self, Range};
use crate::tables::record::{decode_account_record, encode_account};
use crate::tables::trust::PAGE_ENTRIES;

/// Number of older accounts that one command enters.
const FILL_STEP: usize = 1024;

impl AccountWriter<'_> {
    /// Enters the next older accounts. Deleted ones count too, so that their names stay theirs.
    pub(crate) fn fill_key_log(&mut self, cluster_id: &[u8; 16]) -> Result<(), StoreError> {
        let mut log = self.lookup().key_log()?.unwrap_or_default();
        if log.is_filled {
            return Ok(());
        }
        let rest = Range::of(keys::ACCOUNT).after(&[&[keys::ACCOUNT], &log.cursor[..]].concat());
        let mut entries = Vec::new();
        for (_, value) in self.overlay.range(&rest, FILL_STEP)? {
            let (name, id) = match decode_account_record(&value)? {
                AccountRecord::Account(it) => (it.username, it.account_id),
                AccountRecord::Tombstone(it) => (it.username, it.account_id),
            };
            entries.push(entry(cluster_id, &name, &id));
            log.cursor = id.as_bytes().into();
        }
        if entries.len() < FILL_STEP {
            (log.is_filled, log.cursor) = (true, Vec::new());
        }
        self.append(log, &entries)
    }

    /// Enters a new account, unless the filling is yet to reach it.
    pub(crate) fn log_key(
        &mut self,
        cluster_id: &[u8; 16],
        name: &Username,
        id: &AccountId,
    ) -> Result<(), StoreError> {
        match self.lookup().key_log()? {
            Some(log) if log.is_filled || id.as_bytes()[..] <= log.cursor[..] => {
                self.append(log, &[entry(cluster_id, name, id)])
            }
            _ => Ok(()),
        }
    }

    fn append(&mut self, mut log: KeyLogRecord, entries: &[Entry]) -> Result<(), StoreError> {
        for entry in entries {
            let key = keys::key_page(log.size / PAGE_ENTRIES);
            let mut page = self.overlay.get(&key)?.unwrap_or_default();
            page.extend(entry);
            self.overlay.put(key, page);
            log.size += 1;
        }
        self.overlay.put(vec![keys::KEY_LOG], log.encode_to_vec());
        Ok(())
    }

    pub(crate) fn put_roster(&mut self, roster: Vec<u8>) {
        self.overlay.put(vec![keys::ROSTER], roster);
    }

    /// Deletes an account, but keeps its registration, its counters and its key under the code.
    pub(crate) fn delete_recoverably(
        &mut self,
        mut account: Account,
        at_unix_ms: u64,
    ) -> Result<(), StoreError> {
        self.delete_account(&account, at_unix_ms)?;
        account.set_offline();
        account.sealed_keys.by_password.clear();
        let kept = Account {
            address: None,
            password_hash: PasswordHash::blank(),
            devices: Vec::new(),
            active_device_id: None,
            last_seen_unix_ms: 0,
            ..account
        };
        let key = keys::recoverable(at_unix_ms.max(1), &kept.account_id);
        self.overlay.put(key, encode_account(&kept));
        self.remembered.next_erasure_unix_ms = 0;
        Ok(())
    }

    /// Brings a deleted account back, without a password, if it can be recovered.
    pub(crate) fn revive(&mut self, id: &AccountId, now_unix_ms: u64) -> Result<(), StoreError> {
        let Some((key, kept)) = self.lookup().recoverable(id, now_unix_ms)? else { return Ok(()) };
        self.overlay.remove(key);
        self.put_account(&kept)
    }

    /// Deletes an account beyond recovery.
    pub(crate) fn erase(&mut self, account: &Account, at_unix_ms: u64) -> Result<(), StoreError> {
        self.overlay.remove(keys::handovers(&account.account_id));
        self.delete_account(account, at_unix_ms)
    }

    /// Erases up to `limit` deleted accounts whose time for a recovery is up.
    pub(crate) fn erase_overdue(
        &mut self,
        now_unix_ms: u64,
        limit: usize,
    ) -> Result<(), StoreError> {
        for _ in 0..limit {
            if now_unix_ms < self.remembered.next_erasure_unix_ms {
                break;
            }
            let Some((key, _)) = self.overlay.range(&Range::of(keys::RECOVERABLE), 1)?.pop() else {
                self.remembered.next_erasure_unix_ms = u64::MAX;
                break;
            };
            let parts = keys::parts_of_recoverable(&key);
            let (deleted, id) = parts.ok_or(StoreError::Damaged("a deleted account"))?;
            self.remembered.next_erasure_unix_ms = deleted.saturating_add(RECOVERABLE_MS);
            if self.remembered.next_erasure_unix_ms <= now_unix_ms {
                self.overlay.remove(key);
                self.overlay.remove(keys::handovers(&id));
            }
        }
        Ok(())
    }

    /// Ends an account, and frees its name. The same command must register the successor.
    pub(crate) fn hand_over(
        &mut self,
        old: Account,
        successor: &AccountId,
        handovers: &Handovers,
        at_unix_ms: u64,
    ) -> Result<(), StoreError> {
        self.erase(&old, at_unix_ms)?;
        self.put_tombstone(Tombstone {
            account_id: old.account_id,
            username: old.username.clone(),
            deleted_unix_ms: at_unix_ms.max(1),
            is_replaced: true,
        });
        self.overlay.remove(keys::username(&old.username));
        self.overlay.put(keys::handovers(successor), handovers.encode_to_vec());
        Ok(())
    }
}
