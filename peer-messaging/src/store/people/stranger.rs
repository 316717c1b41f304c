//! Quotas for messages from strangers.
//!
//! The messages of a stranger count until the user writes to that person, or accepts
//! them. Showing the messages does not end the count. Otherwise a stranger who writes faster than
//! the user reads could fill the disk. Creating keys costs nothing, so the quota for all strangers
//! is divided by the network from which they first wrote.

use crate::model::conversation::UpdateKind;
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::rows::table::{Rows, Table, WritableRows, number, pair, second};
use crate::store::rows::view::View;

/// Key of the total for all strangers.
const ALL: [u8; 8] = [0; 8];
/// Divisor for the quota of one network. Each network may use this part of the space that the other
/// networks leave free. A few networks can fill much of the space, but not all of it.
const NETWORK_DIVISOR: u64 = 4;

/// Quota for messages, or its used part: their number, and the size of their envelopes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MessageQuota {
    /// Number of messages.
    pub messages: u64,
    /// Total size of the envelopes in bytes, as transmitted.
    pub bytes: u64,
}

impl MessageQuota {
    pub(crate) const UNLIMITED: Self = Self { messages: u64::MAX, bytes: u64::MAX };

    /// Returns `true` if there is space for `more`.
    pub(crate) fn covers(self, more: Self) -> bool {
        self.messages >= more.messages && self.bytes >= more.bytes
    }

    fn minus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_sub(other.messages),
            bytes: self.bytes.saturating_sub(other.bytes),
        }
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_add(other.messages),
            bytes: self.bytes.saturating_add(other.bytes),
        }
    }

    fn smaller(self, other: Self) -> Self {
        Self { messages: self.messages.min(other.messages), bytes: self.bytes.min(other.bytes) }
    }
}

impl<R: Rows> View<'_, R> {
    /// Returns the number and size of the messages that this person has left as a stranger.
    pub(crate) fn stranger_usage(&self, peer: u64) -> Result<MessageQuota, StoreError> {
        self.usage(&peer.to_be_bytes())
    }

    /// Returns the space that remains for a stranger who writes from `network`. `each` is the quota
    /// of one stranger, `all` the quota of all strangers together.
    pub(crate) fn stranger_quota(
        &self,
        peer: Option<&Peer>,
        network: &str,
        (each, all): (MessageQuota, MessageQuota),
    ) -> Result<MessageQuota, StoreError> {
        let own = match peer {
            Some(peer) => each.minus(self.stranger_usage(peer.number)?),
            None => each,
        };
        let first = peer.map_or("", |peer| peer.network.as_str());
        let network = self.network_key(if first.is_empty() { network } else { first });
        let usage = self.usage(&network)?;
        let free = all.minus(self.usage(&ALL)?.minus(usage));
        let of_network = MessageQuota {
            messages: free.messages.div_ceil(NETWORK_DIVISOR),
            bytes: free.bytes.div_ceil(NETWORK_DIVISOR),
        };
        Ok(own.smaller(of_network.minus(usage)))
    }

    /// Returns `true` if the peer is a stranger who has left something in this store.
    pub(crate) fn has_written(&self, peer: &Peer) -> Result<bool, StoreError> {
        let unread = self.counts(peer.number)?.unread;
        Ok(!peer.is_known && (unread > 0 || self.stranger_usage(peer.number)?.bytes > 0))
    }

    fn usage(&self, key: &[u8]) -> Result<MessageQuota, StoreError> {
        let Some(bytes) = self.rows.get(Table::Strangers, key)? else {
            return Ok(MessageQuota::default());
        };
        let messages = number(bytes.get(..8).unwrap_or_default())?;
        Ok(MessageQuota { messages, bytes: second(&bytes)? })
    }

    fn network_key(&self, network: &str) -> [u8; 16] {
        self.sealer.hash("network", &[network.as_bytes()])
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Counts further messages from a stranger. The first call determines the network whose quota
    /// is charged from then on. The caller has to save the peer.
    pub(crate) fn count_stranger_messages(
        &self,
        peer: &mut Peer,
        network: &str,
        more: MessageQuota,
    ) -> Result<(), StoreError> {
        let own = self.stranger_usage(peer.number)?;
        if own == MessageQuota::default() && !peer.state.is_ignored {
            network.clone_into(&mut peer.network);
        }
        if !peer.state.is_ignored && more.messages > 0 {
            self.journal_conversation(peer);
        }
        self.put_usage(&peer.number.to_be_bytes(), own.plus(more))?;
        self.update_shared_usage(peer, |usage| usage.plus(more))
    }

    /// Frees the space that `peer` takes from other strangers, because our user has decided about
    /// the request. The person's own quota stays used. The caller has to save the peer.
    pub(crate) fn release_shared_quota(&self, peer: &mut Peer) -> Result<(), StoreError> {
        let own = self.stranger_usage(peer.number)?;
        self.update_shared_usage(peer, |usage| usage.minus(own))?;
        peer.network.clear();
        Ok(())
    }

    /// Frees all quota that `peer` has used as a stranger. The caller has to save the peer.
    pub(crate) fn forget_request(&self, peer: &mut Peer) -> Result<(), StoreError> {
        self.release_shared_quota(peer)?;
        self.put_usage(&peer.number.to_be_bytes(), MessageQuota::default())
    }

    /// Accepts a person: their request becomes a conversation. The caller has to save the peer.
    pub(crate) fn make_known(&self, peer: &mut Peer) -> Result<(), StoreError> {
        if peer.is_known {
            return Ok(());
        }
        self.forget_request(peer)?;
        (peer.is_known, peer.state.is_ignored) = (true, false);
        self.journal_conversation(peer);
        for (key, _) in self.rows_of(Table::Conversations, peer.number, 0, usize::MAX)? {
            self.journal_message(UpdateKind::Added, peer, second(&key)?);
        }
        Ok(())
    }

    fn update_shared_usage(
        &self,
        peer: &Peer,
        update: impl Fn(MessageQuota) -> MessageQuota,
    ) -> Result<(), StoreError> {
        if !peer.network.is_empty() {
            for key in [self.network_key(&peer.network).as_slice(), &ALL] {
                self.put_usage(key, update(self.usage(key)?))?;
            }
        }
        Ok(())
    }

    fn put_usage(&self, key: &[u8], usage: MessageQuota) -> Result<(), StoreError> {
        if usage == MessageQuota::default() {
            return self.rows.remove(Table::Strangers, key);
        }
        self.rows.put(Table::Strangers, key, &pair(usage.messages, usage.bytes))
    }
}
