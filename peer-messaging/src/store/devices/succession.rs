//! Keys that their owners have replaced: those of contacts, and our own.

use telegraph_proto::account::PublicKey;

use crate::model::directory::{Confirmation, Contact};
use crate::model::envelope::Sender;
use crate::model::message::MessageId;
use crate::store::delivery::outbox::Origin;
use crate::store::error::StoreError;
use crate::store::people::peer::{Peer, PinResult};
use crate::store::rows::record::DeviceRow;
use crate::store::rows::table::{Table, WritableRows, second};
use crate::store::rows::view::View;

impl<C: WritableRows> View<'_, C> {
    /// Works like [`View::pin_contact`], and acts on the directory's judgement. Also returns
    /// whether a conversation has followed to a new key.
    pub(crate) fn pin_judged(
        &self,
        origin: Origin,
        contact: &Contact,
        judgement: &Confirmation,
    ) -> Result<(PinResult, bool), StoreError> {
        let pinned = self.peer_named(&contact.username)?;
        // A restored directory, or a late answer, can name a retired key.
        if let Some(peer) = pinned.clone()
            && self.peer_of(&contact.account_id)?.is_some_and(|it| it.state.is_retired)
        {
            return Ok((PinResult::KeyChanged { peer, is_new_key: false }, false));
        }
        let has_followed = self.follow(origin, contact, judgement)?;
        let mark = match judgement {
            Confirmation::Confirmed(_) => Some(false),
            Confirmation::Unconfirmed if pinned.is_none() => Some(true),
            _ => None,
        };
        let mut result = self.pin_contact(contact)?;
        if let PinResult::Pinned { peer, .. } = &mut result
            && mark == Some(!peer.state.is_unconfirmed)
        {
            peer.state.is_unconfirmed ^= true;
            self.put_peer(peer)?;
            if peer.is_known {
                self.journal_conversation(peer);
            }
        }
        Ok((result, has_followed))
    }

    fn follow(
        &self,
        origin: Origin,
        contact: &Contact,
        judgement: &Confirmation,
    ) -> Result<bool, StoreError> {
        let (sender, handovers) = (origin.sender, judgement.handovers());
        // Our own key ends with its session, and a login.
        for former in handovers.iter().filter(|it| it.old_key.account_id() != sender.account_id) {
            self.take_back(origin, former)?;
            self.retire(&former.old_key)?;
        }
        let has_signed = |old: &Peer| {
            old.state.is_retired
                && handovers.iter().any(|it| it.old_key.account_id() == old.account_id())
        };
        let Some(mut old) = self.peer_named(&contact.username)?.filter(has_signed) else {
            return Ok(false);
        };
        let mut new = self.peer_with_key(&contact.public_key)?;
        new.state.is_successor = old.is_known;
        new.state.new_since_unix_ms = handovers.last().map_or(0, |it| it.issued_unix_ms.max(1));
        self.put_peer(&new)?;
        if old.state.is_verified || !matches!(judgement, Confirmation::Confirmed(_)) {
            // What the new key has written is no longer a request.
            if self.has_written(&new)? && old.new_public_key != Some(contact.public_key) {
                self.journal_conversation(&new);
            }
            return Ok(false);
        }
        self.release_shared_quota(&mut old)?;
        self.pass_name(sender, old, &contact.public_key).map(|()| true)
    }

    /// Takes over a store of one of our former keys. To contacts, this device is then a new sender.
    pub(crate) fn inherit(&self, sender: Sender, former: &[PublicKey]) -> Result<(), StoreError> {
        let owner = self.owner()?;
        let rest = former.iter().find_map(|it| owner.strip_prefix(it.account_id().as_bytes()));
        let Some(rest) = rest else { return Ok(()) };
        self.set_owner(&[sender.account_id.as_bytes(), rest].concat())?;
        for mut peer in self.newest_peers(usize::MAX, |_| true)? {
            // Contacts number their messages to the new key from 1, too.
            for (key, _) in self.rows_of(Table::Devices, peer.number, 0, usize::MAX)? {
                self.put_record(Table::Devices, &key, &DeviceRow::default())?;
            }
            peer.state.sent_display_name.clear();
            self.restart_sequence(sender, peer, 0, &[])?;
        }
        Ok(())
    }

    /// Refuses our former keys, and moves the notes to oneself to the present one.
    pub(crate) fn retire_own(
        &self,
        sender: Sender,
        own: &PublicKey,
        former: &[PublicKey],
    ) -> Result<(), StoreError> {
        for key in former {
            let old = self.retire(key)?;
            if old.state.is_self && !old.state.is_superseded {
                self.pass_name(sender, old, own)?;
            }
        }
        Ok(())
    }

    /// Returns `true` if a message has already come under a former key of its author.
    pub(crate) fn came_before(&self, peer: &Peer, id: MessageId) -> Result<bool, StoreError> {
        if peer.predecessor == 0 {
            return Ok(false);
        }
        let former = self.with_predecessors(peer)?.into_iter().skip(1);
        former
            .map(|it| self.row_of(it, id))
            .try_fold(false, |found, row| Ok(found || row?.is_some()))
    }

    /// Removes what the new key has repeated before it was known to be that of the same person.
    pub(crate) fn drop_repetitions(&self, old: &Peer, new: &Peer) -> Result<(), StoreError> {
        let unaccepted = if new.is_known { 0 } else { usize::MAX };
        for (key, _) in self.rows_of(Table::Conversations, new.number, 0, unaccepted)? {
            if let Some(record) = self.message_row(second(&key)?)?
                && self.row_of(old.number, record.id()?)?.is_some()
            {
                self.remove_message(second(&key)?)?;
            }
        }
        Ok(())
    }

    fn retire(&self, key: &PublicKey) -> Result<Peer, StoreError> {
        let mut peer = self.peer_with_key(key)?;
        if !std::mem::replace(&mut peer.state.is_retired, true) {
            self.put_peer(&peer)?;
        }
        Ok(peer)
    }

    /// Moves the name and the waiting messages. A stranger stays one.
    fn pass_name(&self, sender: Sender, mut old: Peer, key: &PublicKey) -> Result<(), StoreError> {
        old.new_public_key = Some(*key);
        let is_known = old.is_known;
        let Some(mut new) = self.transfer_username(&mut old, is_known)? else { return Ok(()) };
        // The owner still has the history, so edits and deletions find their messages.
        self.readdress(sender, old.number, &mut new, |it| !it.is_repetition || !it.is_control)
    }
}
