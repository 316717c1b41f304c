//! Concurrent reads of the accounts.

pub(crate) mod trust;

use std::fmt;
use std::sync::Arc;

use raft_core::Position;
use telegraph_proto::account::{AccountId, Username};

use crate::error::StoreError;
use crate::model::account::{Account, AccountRecord};
use crate::model::session::Session;
use crate::tables::digest::digest;
use crate::tables::key_values::KeyValues as _;
use crate::tables::keys::{self, Range};
use crate::tables::lookup::{Counts, Lookup, account_id, decode_expiry};
use crate::view::View;
use crate::view::session_cache::SessionOwner;

/// Accounts per read when all accounts online are listed. Commits wait for each read.
pub(crate) const PAGE: usize = 256;

/// Size of the view on disk, and of the data in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ViewSize {
    /// Size of the files, in bytes.
    pub disk_bytes: u64,
    /// Size of all keys and values, with the indexes, in bytes.
    pub live_bytes: u64,
}

/// Reads the applied state. Cheap to clone.
///
/// - Reads that begin after the reply to a command see its changes.
/// - Each call sees one state, between two commits.
/// - A reader stays valid across a restore. Once its store is dropped, all fallible methods fail
///   with [`StoreError::Closed`].
///
/// Most reads take microseconds, though they may wait for a commit.
/// [`digest`](IdentityReader::digest) and [`watch_presence`](IdentityReader::watch_presence) take
/// longer: do not call them from an async task. All fallible methods fail with [`StoreError::View`]
/// or [`StoreError::Damaged`] when the view is damaged.
#[derive(Clone)]
pub struct IdentityReader {
    view: Arc<View>,
}

impl IdentityReader {
    pub(crate) fn new(view: Arc<View>) -> IdentityReader {
        IdentityReader { view }
    }

    /// Returns the account with an id; `None` if it was never registered or was deleted.
    pub fn account(&self, id: &AccountId) -> Result<Option<Account>, StoreError> {
        self.view.read(|tree| Lookup(tree).account(id))
    }

    /// Returns the account with a username; `None` if it was never registered or was deleted.
    pub fn account_by_name(&self, username: &Username) -> Result<Option<Account>, StoreError> {
        self.view.read(|tree| match Lookup(tree).id_by_name(username)? {
            Some(id) => Lookup(tree).account(&id),
            None => Ok(None),
        })
    }

    /// Returns `true` if the username belonged to an account that was deleted.
    pub fn is_retired(&self, username: &Username) -> Result<bool, StoreError> {
        self.view.read(|tree| {
            let Some(id) = Lookup(tree).id_by_name(username)? else { return Ok(false) };
            Ok(matches!(Lookup(tree).account_record(&id)?, Some(AccountRecord::Tombstone(_))))
        })
    }

    /// Returns `true` if the account with an id was deleted.
    pub fn is_deleted(&self, id: &AccountId) -> Result<bool, StoreError> {
        self.view.read(|tree| {
            Ok(matches!(Lookup(tree).account_record(id)?, Some(AccountRecord::Tombstone(_))))
        })
    }

    /// Returns the session with a token hash, live or not; `None` if it never existed, or has
    /// expired and was deleted.
    pub fn session(&self, token_hash: &[u8; 32]) -> Result<Option<Session>, StoreError> {
        self.view.read(|tree| Lookup(tree).session(token_hash))
    }

    /// Returns the owner of the session with a token hash; `None` if there is no such session, or
    /// it was ended. Repeated calls are answered from memory.
    pub fn session_owner(&self, token_hash: &[u8; 32]) -> Result<Option<SessionOwner>, StoreError> {
        if let Some(owner) = self.view.sessions().get(token_hash) {
            return Ok(Some(owner));
        }
        self.view.read(|tree| {
            let session = Lookup(tree).session(token_hash)?.filter(|it| it.ended.is_none());
            let Some(session) = session else { return Ok(None) };
            let account = Lookup(tree).account(&session.account_id)?;
            let owner = account.map(|account| SessionOwner::of(&session, &account));
            Ok(owner.inspect(|owner| self.view.sessions().insert(*token_hash, owner.clone())))
        })
    }

    /// Returns the stored sessions of an account, ordered by session id. Includes ended sessions
    /// that have not been deleted yet. At most 64.
    pub fn sessions_of(&self, id: &AccountId) -> Result<Vec<Session>, StoreError> {
        self.view.read(|tree| Lookup(tree).sessions_of(id))
    }

    /// Returns up to `limit` accounts that are online, ordered by username, starting after `after`.
    pub fn online(
        &self,
        after: Option<&Username>,
        limit: usize,
    ) -> Result<Vec<Account>, StoreError> {
        self.view.read(|tree| {
            let names = tree.range(&Range::names_after(keys::ONLINE, after), limit)?;
            Lookup(tree).indexed_accounts(names)
        })
    }

    /// Returns up to `limit` usernames in order, starting after `after`, each with its account
    /// unless that was deleted.
    pub fn usernames(
        &self,
        after: Option<&Username>,
        limit: usize,
    ) -> Result<Vec<(Username, Option<Account>)>, StoreError> {
        self.view.read(|tree| {
            let named = |id: &[u8]| match Lookup(tree).account_record(&account_id(id)?)? {
                Some(AccountRecord::Account(account)) => {
                    Ok((account.username.clone(), Some(*account)))
                }
                Some(AccountRecord::Tombstone(tombstone)) => Ok((tombstone.username, None)),
                None => Err(StoreError::Damaged("a username refers to a missing account")),
            };
            tree.range(&Range::names_after(keys::USERNAME, after), limit)?
                .iter()
                .map(|(_, id)| named(id))
                .collect()
        })
    }

    /// Returns the accounts that are online, and begins to record
    /// [`presence_changes`](IdentityReader::presence_changes), which complete the list. A store has
    /// one such observer: the latest.
    pub fn watch_presence(&self) -> Result<Vec<AccountId>, StoreError> {
        self.view.start_presence_feed()?;
        let (mut online, mut rest) = (Vec::new(), Range::of(keys::ONLINE));
        loop {
            let page = self.view.read(|tree| tree.range(&rest, PAGE))?;
            let Some((last, _)) = page.last() else { return Ok(online) };
            rest = rest.after(last);
            for (_, id) in page {
                online.push(account_id(&id)?);
            }
        }
    }

    /// Takes the accounts that were changed in any way since the last call, in order, each with
    /// whether it is online. A change is here before a read can see it. `None` if the observer has
    /// to begin again: after a restore, or 250,000 changes that it did not take.
    pub fn presence_changes(&self) -> Option<Vec<(AccountId, bool)>> {
        self.view.presence().take()
    }

    /// Returns `true` if the invitation with this hash is open.
    pub fn has_invitation(&self, code_hash: &[u8; 32]) -> Result<bool, StoreError> {
        let now_unix_ms = self.log_time_unix_ms();
        self.view.read(|tree| Lookup(tree).has_invitation(code_hash, now_unix_ms))
    }

    /// Returns the hash and the expiry of each open invitation, in the order of the hashes.
    pub fn invitations(&self) -> Result<Vec<([u8; 32], u64)>, StoreError> {
        let now_unix_ms = self.log_time_unix_ms();
        let stored = self.view.read(|tree| tree.range(&Range::of(keys::INVITATION), usize::MAX))?;

        let mut open = Vec::new();
        for (key, expiry) in stored {
            let hash = key.last_chunk().ok_or(StoreError::Damaged("an invitation has no hash"))?;
            let expires_unix_ms = decode_expiry(&expiry)?;
            if now_unix_ms < expires_unix_ms {
                open.push((*hash, expires_unix_ms));
            }
        }
        Ok(open)
    }

    /// Returns the key that marks the tokens of this cluster; `None` before it is set.
    pub fn token_key(&self) -> Result<Option<[u8; 32]>, StoreError> {
        self.view.read(|tree| Lookup(tree).token_key())
    }

    /// Returns the size of the view.
    pub fn size(&self) -> Result<ViewSize, StoreError> {
        self.view.read(|tree| {
            Ok(ViewSize {
                disk_bytes: tree.current().tables.disk_bytes(),
                live_bytes: tree.live_bytes(),
            })
        })
    }

    /// Copies the view into new files and deletes the old ones, while reads and commits continue.
    /// The state stays the same, also after an error or a crash. Blocks until the end, and calls
    /// `go_on` every few milliseconds. Returns `false` if that, a restore or a failed write to the
    /// copy has ended it early. sled panics if the disk fails while it closes a copy.
    pub fn compact(&self, go_on: impl FnMut() -> bool) -> Result<bool, StoreError> {
        self.view.compact(go_on)
    }

    /// Verifies all that [`open_lazily`](crate::IdentityStore::open_lazily) has left, while reads
    /// and commits continue. Blocks until the end, and calls `go_on` after each few hundred
    /// records. Returns `false` if that has ended it early.
    pub fn verify(&self, go_on: impl FnMut() -> bool) -> Result<bool, StoreError> {
        self.view.verify(go_on)
    }

    /// Returns a SHA-256 over the whole state, without the engine's records. It is the same on all
    /// replicas at the same [`position`]. Commits wait meanwhile, some 10 ms for a thousand
    /// accounts.
    ///
    /// [`position`]: IdentityReader::position
    pub fn digest(&self) -> Result<[u8; 32], StoreError> {
        self.view.read(|tree| digest(tree))
    }

    /// Position of the last applied command in the log. Entries that are not commands do not count.
    pub fn position(&self) -> Position {
        self.view.clock().position
    }

    /// Log time of the last applied command, in milliseconds since 1970; 0 before the first one.
    pub fn log_time_unix_ms(&self) -> u64 {
        self.view.clock().time_unix_ms
    }

    /// Number of accounts and sessions.
    pub fn counts(&self) -> Result<Counts, StoreError> {
        self.view.read(|tree| Lookup(tree).counts())
    }

    /// Number of views that were set aside when the store was opened; 0 unless the view was
    /// damaged.
    pub fn rebuilds(&self) -> u64 {
        self.view.rebuilds()
    }
}

impl fmt::Debug for IdentityReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IdentityReader").finish_non_exhaustive()
    }
}
