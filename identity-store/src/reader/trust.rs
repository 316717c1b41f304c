//! Reads of the key log, the roster, handovers, and accounts that can be recovered.

use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::identity::Handovers;
use telegraph_proto::key_log::Entry;

use crate::error::StoreError;
use crate::model::account::Account;
use crate::reader::IdentityReader;
use crate::tables::key_values::KeyValues as _;
use crate::tables::keys;
use crate::tables::lookup::Lookup;

/// Part of the key log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyLogPage {
    /// The entries that were asked for.
    pub entries: Vec<Entry>,
    /// Number of entries in the whole log.
    pub size: u64,
    /// Whether the log has all accounts that are older than itself.
    pub is_filled: bool,
    /// Number of times that the state was replaced since the store was opened. While it stays the
    /// same, the log only grows.
    pub replacements: u64,
}

impl IdentityReader {
    /// Returns up to `limit` entries of the key log from an index on; `None` before it has begun.
    pub fn key_log(&self, from: u64, limit: usize) -> Result<Option<KeyLogPage>, StoreError> {
        self.view.read(|tree| {
            let Some(log) = Lookup(tree).key_log()? else { return Ok(None) };
            let entries = match limit > 0 && from < log.size {
                true => Lookup(tree).key_entries(from, limit)?,
                false => Vec::new(),
            };
            let replacements = tree.replacements;
            Ok(Some(KeyLogPage { entries, size: log.size, is_filled: log.is_filled, replacements }))
        })
    }

    /// Returns the encoded roster, which is not verified.
    pub fn roster(&self) -> Result<Option<Vec<u8>>, StoreError> {
        self.view.read(|tree| tree.get(&[keys::ROSTER]))
    }

    /// Returns the handovers that have led a name to an account.
    pub fn handovers(&self, id: &AccountId) -> Result<Handovers, StoreError> {
        self.view.read(|tree| Lookup(tree).handovers(id))
    }

    /// Returns the id that a name is bound to, even if its account was deleted.
    pub fn id_by_name(&self, username: &Username) -> Result<Option<AccountId>, StoreError> {
        self.view.read(|tree| Lookup(tree).id_by_name(username))
    }

    /// Returns an account, or what remains of a deleted one that can still be recovered.
    pub fn recoverable_account(&self, id: &AccountId) -> Result<Option<Account>, StoreError> {
        let now_unix_ms = self.log_time_unix_ms();
        self.view.read(|tree| match Lookup(tree).account(id)? {
            None => Ok(Lookup(tree).recoverable(id, now_unix_ms)?.map(|it| it.1)),
            account => Ok(account),
        })
    }
}
