//! List of conversations, their settings, and the display name of our user.

use std::cmp::Reverse;

use crate::model::conversation::{ContactStanding, Conversation, Page, Preferences};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::rows::record::optional;
use crate::store::rows::table::{Rows, Table, WritableRows};
use crate::store::rows::view::View;

/// Number of changes of acceptance that are recorded while our user does nothing.
const MAX_JOURNALED_ANSWERS: u64 = 16;
/// Key of the display name in [`Table::Meta`].
const PROFILE: &[u8] = b"profile";

impl<R: Rows> View<'_, R> {
    /// Returns all conversations: pinned ones first, then by their last message, newest first.
    pub(crate) fn conversations(
        &self,
        with_deleted: bool,
    ) -> Result<Vec<Conversation>, StoreError> {
        let mut all = Vec::new();
        for peer in self.newest_peers(usize::MAX, |_| true)? {
            let conversation = self.conversation(&peer)?;
            // Others were only looked up.
            let is_met = conversation.standing != ContactStanding::Stranger
                || conversation.draft.is_some()
                || peer.state.is_verified
                || conversation.request_messages > 0
                || self.has_written(&peer)?;
            let is_listed = with_deleted || peer.is_blocked || !self.is_deleted(&peer)?;
            if is_met && is_listed && !peer.state.is_superseded && !peer.awaits_name() {
                all.push(conversation);
            }
        }
        let order = self.order()?;
        all.sort_by_key(|it| {
            Reverse((it.is_pinned, it.last_message.as_ref().map(|it| order.place(it.number))))
        });
        Ok(all)
    }

    pub(crate) fn conversation(&self, peer: &Peer) -> Result<Conversation, StoreError> {
        let (state, peers) = (&peer.state, self.with_predecessors(peer)?);
        let newest = self.history(&peers, Page::Before(u64::MAX), peer.is_contact().into())?.pop();
        let requests = peers.iter().filter(|_| !peer.is_known && !peer.awaits_name());
        let requests = requests.map(|it| self.stranger_usage(*it).map(|usage| usage.messages));
        Ok(Conversation {
            with: peer.correspondent(),
            display_name: optional(&state.display_name).filter(|_| peer.is_known),
            standing: match peer {
                _ if peer.is_blocked => ContactStanding::Blocked,
                _ if peer.is_known => ContactStanding::Known,
                _ if state.is_ignored => ContactStanding::Ignored,
                _ => ContactStanding::Stranger,
            },
            is_self: state.is_self,
            is_verified: state.is_verified && peer.new_public_key.is_none(),
            new_account_id: peer.new_public_key.map(|key| key.account_id()),
            awaits_acceptance: state.awaits_acceptance,
            unread: self.unread_of(&self.order()?, &peers)?.0,
            pending: self.counts(peer.number)?.pending,
            request_messages: requests.sum::<Result<_, _>>()?,
            last_message: newest,
            draft: self.draft(peer)?,
            is_muted: state.is_muted,
            is_archived: state.is_archived,
            is_pinned: state.is_pinned,
            timer_seconds: state.timer_seconds,
        })
    }

    pub(crate) fn draft(&self, peer: &Peer) -> Result<Option<String>, StoreError> {
        self.record(Table::Drafts, &peer.number.to_be_bytes())
    }

    /// Returns the display name of our user; empty if there is none.
    pub(crate) fn display_name(&self) -> Result<String, StoreError> {
        let Some(sealed) = self.rows.get(Table::Meta, PROFILE)? else { return Ok(String::new()) };
        Ok(String::from_utf8_lossy(&self.sealer.open(Table::Meta, PROFILE, &sealed)?).into_owned())
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Changes a peer. Saves it and records that in the journal if it differs afterwards.
    pub(crate) fn update_peer(
        &self,
        number: u64,
        change: impl FnOnce(&mut Peer) -> Result<(), StoreError>,
    ) -> Result<Peer, StoreError> {
        let before = self.peer(number)?;
        let mut peer = before.clone();
        change(&mut peer)?;
        if peer != before {
            self.put_peer(&peer)?;
            self.journal_conversation(&peer);
        }
        Ok(peer)
    }

    /// Records whether a peer has yet to accept our user.
    pub(crate) fn set_awaiting(&self, peer: u64, awaits: bool) -> Result<Peer, StoreError> {
        let mut peer = self.peer(peer)?;
        if std::mem::replace(&mut peer.state.awaits_acceptance, awaits) != awaits {
            // A peer that changes its answer again and again must not enlarge the journal.
            if peer.state.controls < MAX_JOURNALED_ANSWERS {
                peer.state.controls += 1;
                self.journal_conversation(&peer);
            }
            self.put_peer(&peer)?;
        }
        Ok(peer)
    }

    pub(crate) fn set_verified(&self, peer: u64, is_verified: bool) -> Result<(), StoreError> {
        let set = |peer: &mut Peer| {
            peer.state.is_verified = is_verified;
            Ok(())
        };
        self.update_peer(peer, set).map(drop)
    }

    pub(crate) fn set_preferences(&self, peer: u64, new: &Preferences) -> Result<Peer, StoreError> {
        match &new.draft {
            Some(text) if text.is_empty() => {
                self.rows.remove(Table::Drafts, &peer.to_be_bytes())?
            }
            Some(text) => self.put_record(Table::Drafts, &peer.to_be_bytes(), text)?,
            None => {}
        }
        // A user interface saves its empty draft when it leaves a deleted conversation.
        let is_leaving = *new == Preferences { draft: Some(String::new()), ..Default::default() };
        self.update_peer(peer, |Peer { state, .. }| {
            state.is_deleted &= is_leaving;
            state.nickname = new.nickname.as_ref().unwrap_or(&state.nickname).clone();
            state.is_muted = new.is_muted.unwrap_or(state.is_muted);
            state.is_archived = new.is_archived.unwrap_or(state.is_archived);
            state.is_pinned = new.is_pinned.unwrap_or(state.is_pinned);
            Ok(())
        })
    }

    /// Sets the display name of our user, unless one was set or removed on this device.
    pub(crate) fn adopt_display_name(&self, name: &str) -> Result<(), StoreError> {
        let is_unset = !name.is_empty() && self.rows.get(Table::Meta, PROFILE)?.is_none();
        if is_unset { self.set_display_name(name) } else { Ok(()) }
    }

    pub(crate) fn set_display_name(&self, name: &str) -> Result<(), StoreError> {
        self.rows.put(
            Table::Meta,
            PROFILE,
            &self.sealer.seal(Table::Meta, PROFILE, name.as_bytes())?,
        )
    }
}
