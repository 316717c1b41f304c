//! Read receipts: those that we send for incoming messages, and those that we receive for outgoing
//! messages. Each names one message, so none can cover a message that was not shown.

use std::collections::BTreeSet;

use telegraph_proto::peer::ReadReceipt;

use crate::model::conversation::UpdateKind;
use crate::model::envelope::MAX_ENVELOPES;
use crate::model::message::MessageId;
use crate::store::error::StoreError;
use crate::store::history::message::OWN;
use crate::store::people::peer::Peer;
use crate::store::rows::record::MessageRow;
use crate::store::rows::table::{Rows, Table, WritableRows, pair, second};
use crate::store::rows::view::{View, decode_record};

impl<R: Rows> View<'_, R> {
    /// Returns the receipts for one call to a peer, with the rows of their messages. Receipts for a
    /// stranger wait until the stranger is accepted.
    pub(crate) fn due_receipts(&self, peer: &Peer) -> Result<Vec<(u64, ReadReceipt)>, StoreError> {
        let limit = if peer.is_contact() { MAX_ENVELOPES } else { 0 };
        let rows = self.rows_of(Table::Due, peer.number, 0, limit)?;
        rows.iter().map(|(key, it)| Ok((second(key)?, decode_record(it)?))).collect()
    }

    /// Returns `true` if envelopes are waiting to be sent to a peer.
    pub(crate) fn has_envelopes(&self, peer: u64) -> Result<bool, StoreError> {
        Ok(!self.rows_of(Table::Outbox, peer, 0, 1)?.is_empty())
    }

    /// Returns `true` if envelopes or receipts are waiting to be sent to a peer.
    pub(crate) fn has_work(&self, peer: &Peer) -> Result<bool, StoreError> {
        let has = |table| self.rows_of(table, peer.number, 0, 1).map(|rows| !rows.is_empty());
        Ok(peer.is_known && (has(Table::Outbox)? || has(Table::Due)?))
    }

    /// Returns the contacts for which envelopes or receipts are waiting to be sent.
    pub(crate) fn peers_to_reach(&self) -> Result<Vec<u64>, StoreError> {
        let mut found = [self.peers_in(Table::Outbox)?, self.peers_in(Table::Due)?].concat();
        found.sort_unstable();
        found.dedup();
        self.contacts_among(found)
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Marks exactly these messages as read, and returns their peers. Skips outgoing messages,
    /// missing messages and those that were marked before.
    pub(crate) fn mark_shown(
        &self,
        rows: &[u64],
        now_unix_ms: u64,
        sends_receipts: bool,
    ) -> Result<BTreeSet<u64>, StoreError> {
        let mut peers = BTreeSet::new();
        for row in rows {
            let Some(mut record) = self.message_row(*row)?.filter(MessageRow::is_unread) else {
                continue;
            };
            let mut peer = self.peer(record.peer)?;
            if std::mem::take(&mut peer.state.controls) > 0 {
                self.put_peer(&peer)?;
            }
            record.read_at(now_unix_ms);
            // Of an unknown content, only a placeholder was shown.
            record.is_read_privately = !sends_receipts || record.is_unknown;
            self.start_timer(*row, &mut record, now_unix_ms)?;
            self.set_unread(peer.number, *row, false)?;
            self.schedule_receipt(*row, &record)?;
            self.save_message(UpdateKind::Stage, &peer, *row, &record)?;
            peers.insert(peer.number);
        }
        Ok(peers)
    }

    /// Records that these unread messages are about to be shown.
    pub(crate) fn mark_showing(&self, rows: &[u64]) -> Result<(), StoreError> {
        for row in rows {
            if let Some(record) =
                self.message_row(*row)?.filter(|it| it.is_unread() && !it.is_showing)
            {
                self.put_record(
                    Table::Messages,
                    &row.to_be_bytes(),
                    &MessageRow { is_showing: true, ..record },
                )?;
            }
        }
        Ok(())
    }

    /// Schedules the receipt of an incoming message, if it has one. Returns whether it has.
    pub(crate) fn schedule_receipt(
        &self,
        row: u64,
        record: &MessageRow,
    ) -> Result<bool, StoreError> {
        if record.is_unread() || record.is_read_privately {
            return Ok(false);
        }
        let receipt =
            ReadReceipt { message_id: record.id()?.to_vec(), read_unix_ms: record.read_unix_ms };
        self.put_record(Table::Due, &pair(record.peer, row), &receipt).map(|()| true)
    }

    /// Records that the receipts of these rows need not be sent again.
    pub(crate) fn remove_receipts(&self, peer: u64, rows: &[u64]) -> Result<(), StoreError> {
        rows.iter().try_for_each(|row| self.rows.remove(Table::Due, &pair(peer, *row)))
    }

    /// Marks our messages to `peer` as read. Returns the ids of those that were not marked before.
    pub(crate) fn mark_read(
        &self,
        peer: u64,
        receipts: &[ReadReceipt],
        now_unix_ms: u64,
    ) -> Result<Vec<MessageId>, StoreError> {
        let (mut peer, mut ids) = (self.set_awaiting(peer, false)?, Vec::new());
        for receipt in receipts {
            let Some((row, mut record)) = self.find_in(&peer, OWN, &receipt.message_id)? else {
                self.keep_receipt(
                    &mut peer,
                    &receipt.message_id,
                    receipt.read_unix_ms.min(now_unix_ms),
                )?;
                continue;
            };
            // The receipt can overtake the answer to the delivery.
            if record.is_pending() {
                record.delivered_unix_ms = now_unix_ms;
            }
            if record.read_unix_ms == 0 && record.delivered_unix_ms > 0 {
                record.read_at(receipt.read_unix_ms.min(now_unix_ms));
                self.save_message(UpdateKind::Stage, &peer, row, &record)?;
                ids.push(record.id()?);
            }
        }
        Ok(ids)
    }
}
