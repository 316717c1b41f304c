//! Deletion of a whole conversation on this device.
//!
//! One change records the decision, and further ones of bounded size remove the messages, so a
//! deletion goes on after a crash. Ids, sequence numbers and the pinned key stay.

use crate::model::message::MessageId;
use crate::store::amendment::Amendment;
use crate::store::delivery::outbox::Origin;
use crate::store::error::StoreError;
use crate::store::history::message::CHUNK;
use crate::store::people::peer::Peer;
use crate::store::rows::table::{Order, Rows, Table, WritableRows, number, pair, second};
use crate::store::rows::view::View;

/// Beginning of the keys in [`Table::Meta`] that map a peer to the last row to be removed.
const DELETING: &[u8] = b"deleting";

fn key(peer: u64) -> Vec<u8> {
    [DELETING, &peer.to_be_bytes()].concat()
}

impl<R: Rows> View<'_, R> {
    /// Returns `true` if a conversation was deleted, and is still empty and unopened.
    pub(crate) fn is_deleted(&self, peer: &Peer) -> Result<bool, StoreError> {
        if !peer.state.is_deleted {
            return Ok(false);
        }
        // An import, or a new key of the person, brings messages and leaves the mark.
        for number in self.with_predecessors(peer)? {
            if !self.rows_of(Table::Conversations, number, 0, 1)?.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the peer and the last row of an unfinished deletion.
    pub(crate) fn next_deletion(&self) -> Result<Option<(u64, u64)>, StoreError> {
        let mut found =
            self.rows.scan(Table::Meta, &key(0), &key(u64::MAX), Order::Descending, 1)?;
        let Some((key, last)) = found.pop() else { return Ok(None) };
        Ok(Some((number(&key[DELETING.len()..])?, number(&last)?)))
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Decides to delete the present messages with a person, under all of their keys.
    pub(crate) fn begin_deletion(&self, peer: u64) -> Result<(), StoreError> {
        for number in self.with_predecessors(&self.peer(peer)?)? {
            let mut peer = self.peer(number)?;
            self.forget_request(&mut peer)?;
            (peer.state.is_pinned, peer.state.is_archived) = (false, false);
            peer.state.is_deleted = true;
            self.put_peer(&peer)?;
            self.rows.remove(Table::Drafts, &number.to_be_bytes())?;
        }
        self.put_number(Table::Meta, &key(peer), self.next_row()? - 1)
    }

    /// Removes up to [`CHUNK`] messages of an unfinished deletion, from the newest, which may be
    /// pending. Returns the peers and ids of those that were.
    pub(crate) fn continue_deletion(
        &self,
        origin: Origin,
    ) -> Result<Vec<(u64, MessageId)>, StoreError> {
        let Some((peer, last)) = self.next_deletion()? else { return Ok(Vec::new()) };
        let (peer, mut entries, mut cancelled) = (self.peer(peer)?, Vec::new(), Vec::new());
        for number in self.with_predecessors(&peer)? {
            let (from, to, more) = (pair(number, 0), pair(number, last), CHUNK - entries.len());
            let rows = self.rows.scan(Table::Conversations, &from, &to, Order::Descending, more)?;
            entries.extend(rows.into_iter().map(|(key, _)| key));
        }
        for entry in &entries {
            let row = second(entry)?;
            let record = self
                .message_row(row)?
                .ok_or(StoreError::Damaged("an indexed message is missing"))?;
            if record.is_pending() {
                cancelled.push((record.peer, record.id()?));
            }
            // This amendment is never refused.
            let _ = self.amend(origin, (row, record), &Amendment::DeleteForMe)?;
        }
        if entries.len() < CHUNK {
            self.rows.remove(Table::Meta, &key(peer.number))?;
            self.journal_conversation(&peer);
        }
        Ok(cancelled)
    }
}
