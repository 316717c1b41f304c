//! People. Each person is pinned to the first public key seen.

use std::net::SocketAddr;

use telegraph_proto::account::{AccountId, PublicKey, Username};

use crate::model::directory::Contact;
use crate::model::message::Correspondent;
use crate::store::error::StoreError;
use crate::store::rows::record::{ConversationRow, PeerRow, optional};
use crate::store::rows::table::{Order, Rows, Table, WritableRows, number};
use crate::store::rows::view::View;

/// Maximum number of addresses that are stored and tried for one person.
pub(crate) const MAX_ADDRESSES: usize = 8;

/// Number of people read from the database at a time.
const PAGE: usize = 256;

/// Person as known to this store.
///
/// - `public_key` never changes. Another key is another peer, which can take over the username.
/// - `address_sequence` never decreases. `last_sequence` can decrease only when pending messages
///   are renumbered.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Peer {
    /// Number of this peer in this store, starting at 1.
    pub(crate) number: u64,
    account_id: AccountId,
    /// Encoded key. Decoding it takes longer than storing a message.
    public_key: Vec<u8>,
    pub(crate) username: Option<Username>,
    pub(crate) addresses: Vec<SocketAddr>,
    pub(crate) address_sequence: u64,
    /// Sequence number of our last message to this person.
    pub(crate) last_sequence: u64,
    /// Link to that message. Empty before the first message.
    pub(crate) last_hash: Vec<u8>,
    /// Whether we wrote to this person or accepted them. Otherwise they are a stranger.
    pub(crate) is_known: bool,
    /// Whether messages from and to this person are blocked.
    pub(crate) is_blocked: bool,
    /// Network whose quota is charged for the messages this person left as a stranger. Empty if no
    /// messages count.
    pub(crate) network: String,
    /// Key that the directory returns now, if it is not the pinned one.
    pub(crate) new_public_key: Option<PublicKey>,
    /// Number of the peer that had the username before, or 0 if there is none.
    pub(crate) predecessor: u64,
    pub(crate) state: ConversationRow,
}

/// Result of processing an answer from the directory.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum PinResult {
    /// The directory returned the pinned key. The key may have been pinned just now.
    Pinned {
        peer: Peer,
        /// Whether the username is new for a person who is known or has written to us.
        is_newly_named: bool,
        /// Whether held messages can be sent, because the directory returns the pinned key again.
        is_released: bool,
    },
    /// The username is pinned to another key than the one returned.
    KeyChanged {
        /// Peer with the pinned key.
        peer: Peer,
        /// Whether the returned key differs from the one recorded before.
        is_new_key: bool,
    },
}

impl Peer {
    pub(crate) fn account_id(&self) -> AccountId {
        self.account_id
    }

    pub(crate) fn public_key(&self) -> Result<PublicKey, StoreError> {
        PublicKey::from_slice(&self.public_key)
            .map_err(|_| StoreError::Damaged("a user's public key is invalid"))
    }

    pub(crate) fn correspondent(&self) -> Correspondent {
        Correspondent {
            account_id: self.account_id(),
            username: self.username.clone(),
            nickname: optional(&self.state.nickname),
        }
    }

    /// Returns `true` if nothing may be sent to this person, because they are blocked or have a new
    /// key.
    pub(crate) fn is_held(&self) -> bool {
        self.is_refused() || self.new_public_key.is_some()
    }

    /// Returns `true` if nothing is taken from this key. A replaced one must not write under the
    /// name.
    pub(crate) fn is_refused(&self) -> bool {
        self.is_shut_out() || self.state.is_superseded
    }

    /// Returns `true` if this key gets no connection.
    pub(crate) fn is_shut_out(&self) -> bool {
        self.is_blocked || self.state.is_retired
    }

    /// Returns `true` for a contact's new key that our user has yet to accept. It belongs to that
    /// contact's conversation, and is no stranger.
    pub(crate) fn awaits_name(&self) -> bool {
        self.state.is_successor && self.username.is_none() && !self.is_known && !self.is_shut_out()
    }

    /// Returns `true` if the person is known and not blocked.
    pub(crate) fn is_contact(&self) -> bool {
        self.is_known && !self.is_blocked
    }

    /// Replaces the addresses, unless `sequence` is older than that of the current ones. Returns
    /// whether the addresses changed.
    pub(crate) fn set_addresses(&mut self, addresses: &[SocketAddr], sequence: u64) -> bool {
        let addresses = addresses.get(..MAX_ADDRESSES).unwrap_or(addresses);
        if sequence < self.address_sequence {
            return false;
        }
        let differs = self.addresses != addresses;
        self.addresses = addresses.to_vec();
        self.address_sequence = sequence;
        differs
    }

    pub(crate) fn from_row(number: u64, row: PeerRow) -> Result<Self, StoreError> {
        let damaged = |_| StoreError::Damaged("a user's record is invalid");
        let account_id = AccountId::from_slice(&row.account_id).map_err(damaged)?;
        let username = if row.username.is_empty() {
            None
        } else {
            Some(Username::parse(&row.username).map_err(damaged)?)
        };
        let new_public_key = if row.new_public_key.is_empty() {
            None
        } else {
            Some(PublicKey::from_slice(&row.new_public_key).map_err(damaged)?)
        };
        Ok(Self {
            number,
            account_id,
            public_key: row.public_key,
            username,
            addresses: row.addresses.iter().filter_map(|a| a.parse().ok()).collect(),
            address_sequence: row.address_sequence,
            last_sequence: row.last_sequence,
            last_hash: row.last_hash,
            state: row.state,
            is_known: row.is_known,
            is_blocked: row.is_blocked,
            network: row.network,
            new_public_key,
            predecessor: row.predecessor,
        })
    }

    pub(crate) fn to_row(&self) -> PeerRow {
        PeerRow {
            account_id: self.account_id().as_bytes().to_vec(),
            public_key: self.public_key.clone(),
            username: self.username.as_ref().map(ToString::to_string).unwrap_or_default(),
            addresses: self.addresses.iter().map(ToString::to_string).collect(),
            address_sequence: self.address_sequence,
            last_sequence: self.last_sequence,
            last_hash: self.last_hash.clone(),
            state: self.state.clone(),
            is_known: self.is_known,
            is_blocked: self.is_blocked,
            network: self.network.clone(),
            new_public_key: self.new_public_key.map(|k| k.as_bytes().to_vec()).unwrap_or_default(),
            predecessor: self.predecessor,
        }
    }
}

impl<R: Rows> View<'_, R> {
    /// Returns the peer with a number assigned by this store. Fails with [`StoreError::Damaged`]
    /// for any other number.
    pub(crate) fn peer(&self, number: u64) -> Result<Peer, StoreError> {
        let row = self.record::<PeerRow>(Table::Peers, &number.to_be_bytes())?;
        Peer::from_row(number, row.ok_or(StoreError::Damaged("a user's record is missing"))?)
    }

    pub(crate) fn peer_of(&self, account: &AccountId) -> Result<Option<Peer>, StoreError> {
        let number = self.number(Table::Accounts, &self.account_key(account))?;
        number.map(|number| self.peer(number)).transpose()
    }

    pub(crate) fn peer_named(&self, name: &Username) -> Result<Option<Peer>, StoreError> {
        self.number_named(name)?.map(|number| self.peer(number)).transpose()
    }

    pub(crate) fn number_named(&self, name: &Username) -> Result<Option<u64>, StoreError> {
        self.number(Table::Names, &self.name_key(name))
    }

    /// Returns up to `limit` peers that satisfy `is_match`, most recently added first.
    pub(crate) fn newest_peers(
        &self,
        limit: usize,
        is_match: impl Fn(&Peer) -> bool,
    ) -> Result<Vec<Peer>, StoreError> {
        let mut found = Vec::new();
        let mut last = u64::MAX;
        loop {
            let end = last.to_be_bytes();
            let rows = self.rows.scan(Table::Peers, &[0; 8], &end, Order::Descending, PAGE)?;
            for (key, _) in &rows {
                last = number(key)?.saturating_sub(1);
                let peer = self.peer(number(key)?)?;
                if is_match(&peer) {
                    found.push(peer);
                }
                if found.len() >= limit {
                    return Ok(found);
                }
            }
            if rows.len() < PAGE {
                return Ok(found);
            }
        }
    }

    /// Returns the person and the peers that had the username before.
    pub(crate) fn with_predecessors(&self, peer: &Peer) -> Result<Vec<u64>, StoreError> {
        let (mut peers, mut before) = (vec![peer.number], peer.predecessor);
        while before != 0 && !peers.contains(&before) {
            peers.push(before);
            before = self.peer(before)?.predecessor;
        }
        Ok(peers)
    }

    fn account_key(&self, account: &AccountId) -> [u8; 16] {
        self.sealer.hash("account", &[account.as_bytes()])
    }

    fn name_key(&self, name: &Username) -> [u8; 16] {
        self.sealer.hash("name", &[name.as_str().as_bytes()])
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Saves the current state of a peer.
    pub(crate) fn put_peer(&self, peer: &Peer) -> Result<(), StoreError> {
        self.put_record(Table::Peers, &peer.number.to_be_bytes(), &peer.to_row())
    }

    /// Returns the peer with this key. Creates it without a username if it does not exist.
    pub(crate) fn peer_with_key(&self, public_key: &PublicKey) -> Result<Peer, StoreError> {
        let account = public_key.account_id();
        if let Some(peer) = self.peer_of(&account)? {
            return Ok(peer);
        }
        let number = self.highest(Table::Peers)?.saturating_add(1);
        let (account_id, public_key) =
            (account.as_bytes().to_vec(), public_key.as_bytes().to_vec());
        let peer =
            Peer::from_row(number, PeerRow { account_id, public_key, ..PeerRow::default() })?;
        self.put_peer(&peer)?;
        self.put_number(Table::Accounts, &self.account_key(&account), number)?;
        Ok(peer)
    }

    /// Processes an answer from the directory. Pins the username to the key at first contact. Never
    /// changes an existing pin.
    pub(crate) fn pin_contact(&self, contact: &Contact) -> Result<PinResult, StoreError> {
        let pinned = self.peer_named(&contact.username)?;
        let Some(mut peer) = pinned else {
            let mut peer = self.peer_with_key(&contact.public_key)?;
            let is_newly_named = peer.username.is_none() && peer.is_known;
            let is_newly_named = is_newly_named || self.has_written(&peer)?;
            self.set_username(&mut peer, &contact.username)?;
            peer.set_addresses(&contact.addresses, contact.address_sequence);
            self.put_peer(&peer)?;
            if is_newly_named {
                self.journal_conversation(&peer);
            }
            return Ok(PinResult::Pinned { peer, is_newly_named, is_released: false });
        };
        if peer.account_id == contact.account_id {
            let before = peer.clone();
            let is_released = peer.new_public_key.take().is_some();
            if std::mem::take(&mut peer.state.is_gone) || is_released {
                self.journal_conversation(&peer);
            }
            peer.set_addresses(&contact.addresses, contact.address_sequence);
            if peer != before {
                self.put_peer(&peer)?;
            }
            return Ok(PinResult::Pinned { peer, is_newly_named: false, is_released });
        }
        let is_new_key = peer.new_public_key != Some(contact.public_key);
        if is_new_key {
            if peer.state.shown_account.is_empty() {
                let first = peer.new_public_key.unwrap_or(contact.public_key);
                peer.state.shown_account = first.account_id().as_bytes().to_vec();
            }
            // The warning stands in the conversation, so a deleted one returns.
            (peer.state.is_gone, peer.state.is_deleted) = (false, false);
            peer.new_public_key = Some(contact.public_key);
            self.journal_conversation(&peer);
            self.put_peer(&peer)?;
        }
        Ok(PinResult::KeyChanged { peer, is_new_key })
    }

    /// Transfers the username of `old` to the peer with its new key, and returns that peer. `old`
    /// remains, with its messages. Returns `None` if there is no new key.
    pub(crate) fn transfer_username(
        &self,
        old: &mut Peer,
        accepts: bool,
    ) -> Result<Option<Peer>, StoreError> {
        let (Some(key), Some(name)) = (old.new_public_key.take(), old.username.clone()) else {
            return Ok(None);
        };
        let mut new = self.peer_with_key(&key)?;
        self.set_username(&mut new, &name)?;
        self.drop_repetitions(old, &new)?;
        if accepts {
            self.make_known(&mut new)?;
        }
        new.predecessor = old.number;
        new.is_blocked |= old.is_blocked;
        // The choices of our user stay with the name.
        new.state = ConversationRow {
            display_name: String::new(),
            sent_display_name: String::new(),
            is_verified: false,
            shown_account: Vec::new(),
            is_gone: false,
            has_outbox_index: false,
            is_unconfirmed: false,
            is_retired: new.state.is_retired,
            new_since_unix_ms: new.state.new_since_unix_ms,
            lacks_changes: old.state.lacks_changes || new.state.new_since_unix_ms > 0,
            ..old.state.clone()
        };
        if let Some(draft) = self.draft(old)? {
            self.rows.remove(Table::Drafts, &old.number.to_be_bytes())?;
            self.put_record(Table::Drafts, &new.number.to_be_bytes(), &draft)?;
        }
        old.state.is_superseded = true;
        self.journal_conversation(&new);
        self.put_peer(old)?;
        self.put_peer(&new)?;
        Ok(Some(new))
    }

    pub(crate) fn set_username(&self, peer: &mut Peer, name: &Username) -> Result<(), StoreError> {
        peer.username = Some(name.clone());
        self.put_number(Table::Names, &self.name_key(name), peer.number)
    }
}
