//! Messages that a contact's old key has taken after its owner had replaced it.
//!
//! Recent ones wait again, and so reach the new key. Older ones are marked as failed, for our user
//! to retry: the signer of a handover chooses its time, and must not get the history by that.

use telegraph_proto::handover::Handover;

use crate::model::conversation::UpdateKind;
use crate::model::message::TAKEN_BY_OLD_KEY;
use crate::store::delivery::outbox::Origin;
use crate::store::devices::handover::{RECENT_MS, is_recent};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::rows::record::{FileRow, MessageRow, OutboxRow, decode};
use crate::store::rows::table::{Table, WritableRows, pair};
use crate::store::rows::view::View;

impl<C: WritableRows> View<'_, C> {
    /// Undoes the deliveries to a key since its handover. Call it before the key is retired.
    pub(in crate::store) fn take_back(
        &self,
        origin: Origin,
        handover: &Handover,
    ) -> Result<(), StoreError> {
        let peer = self.peer_of(&handover.old_key.account_id())?;
        let Some(peer) = peer.filter(|it| !it.state.is_retired && !it.state.is_self) else {
            return Ok(());
        };
        let since = match handover.issued_unix_ms {
            // The owner's clock is ahead of ours.
            issued if issued > origin.unix_ms => origin.unix_ms.saturating_sub(RECENT_MS),
            issued => issued,
        };
        for (row, record) in self.newest(peer.number)? {
            if record.is_outgoing && !record.is_deleted && record.delivered_unix_ms > since {
                self.undo_delivery(origin, &peer, row, record)?;
            }
        }
        Ok(())
    }

    fn undo_delivery(
        &self,
        origin: Origin,
        peer: &Peer,
        row: u64,
        mut record: MessageRow,
    ) -> Result<(), StoreError> {
        self.stop_handing_on(row, &record)?;
        // Under its old number, it stays ahead of the messages that wait.
        let sequence = decode(&record.envelope)?.sequence;
        if is_recent(origin, record.delivered_unix_ms)
            && !peer.state.is_superseded
            && sequence <= peer.last_sequence
            && self.rows.get(Table::Outbox, &pair(peer.number, sequence))?.is_none()
        {
            let entry = OutboxRow { envelope: record.envelope.clone(), row, ..Default::default() };
            self.put_queued(peer.number, sequence, &entry)?;
            self.count_pending(peer.number, 1)?;
            let expiry = std::mem::take(&mut record.expires_unix_ms);
            self.rows.remove(Table::Expiries, &pair(expiry, row))?;
        } else {
            record.failed = TAKEN_BY_OLD_KEY.into();
        }
        if let Some(file) = self.file_row(row)? {
            self.set_file(row, Some(&FileRow { theirs: 0, done_bytes: 0, ..file }))?;
        }
        (record.delivered_unix_ms, record.read_unix_ms) = (0, 0);
        self.save_message(UpdateKind::Stage, peer, row, &record)
    }

    /// Returns the peer to which a failed message is sent again.
    pub(in crate::store) fn recipient_of(&self, record: &MessageRow) -> Result<Peer, StoreError> {
        let peer = self.peer(record.peer)?;
        let name = peer.username.as_ref().filter(|_| record.failed == TAKEN_BY_OLD_KEY);
        Ok(name.map_or(Ok(None), |it| self.peer_named(it))?.unwrap_or(peer))
    }
}
