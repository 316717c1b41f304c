//! Stores that an older program has written: their format, and the contents it could not interpret.

use std::collections::HashMap;

use prost::Message as _;
use telegraph_proto::account::DeviceId;

use crate::model::content::{self, CONTENT_VERSION, is_control};
use crate::model::conversation::UpdateKind;
use crate::model::envelope;
use crate::store::error::StoreError;
use crate::store::history::message::OWN;
use crate::store::rows::record::{DeviceRow, OutboxRow, decode, id_of};
use crate::store::rows::table::{Table, WritableRows, number, pair};
use crate::store::rows::view::View;

/// Key in [`Table::Meta`] of the version of contents that the last program interpreted.
pub(crate) const CONTENTS: &[u8] = b"contents";

impl<C: WritableRows> View<'_, C> {
    /// Derives the tables that format 1 did not have from its messages.
    pub(crate) fn upgrade_from_format_1(&self) -> Result<(), StoreError> {
        let mut links = HashMap::new();
        for row in 1..self.next_row()? {
            let Some(record) = self.message_row(row)? else { continue };
            let mut envelope = decode(&record.envelope)?;
            let id = id_of(&envelope)?;
            let author = if record.is_outgoing { OWN } else { record.peer };
            self.put_number(Table::Ids, &self.id_key(author, id), row)?;
            self.journal_message(UpdateKind::Added, &self.peer(record.peer)?, row);
            self.write_journal()?;
            if record.is_pending() {
                // The first one keeps its link to an envelope that was delivered in the old format.
                if let Some(previous) = links.insert(record.peer, envelope::link(id)) {
                    envelope.previous = previous;
                }
                let entry =
                    OutboxRow { envelope: envelope.encode_to_vec(), row, ..OutboxRow::default() };
                self.put_record(Table::Outbox, &pair(record.peer, envelope.sequence), &entry)?;
            } else if !record.is_outgoing
                && let Ok(device) = DeviceId::from_slice(&envelope.from_device_id)
            {
                let key = self.device_key(record.peer, &device);
                let device: DeviceRow = self.record(Table::Devices, &key)?.unwrap_or_default();
                if envelope.sequence > device.notified_up_to {
                    self.schedule_receipt(row, &record)?;
                }
            }
        }
        for mut peer in self.newest_peers(usize::MAX, |_| true)? {
            let Some(name) = &peer.username else { continue };
            peer.state.is_superseded = self.number_named(name)? != Some(peer.number);
            self.put_peer(&peer)?;
        }
        for (peer, link) in links {
            let mut peer = self.peer(peer)?;
            peer.last_hash = link;
            self.put_peer(&peer)?;
        }
        Ok(())
    }

    /// Interprets the unknown messages that this program understands, in the order of their
    /// arrival.
    pub(crate) fn interpret_unknown(&self) -> Result<(), StoreError> {
        if self.number(Table::Meta, CONTENTS)? == Some(CONTENT_VERSION.into()) {
            return Ok(());
        }
        for (key, _) in self.rows_from(Table::Unknown, 0, usize::MAX)? {
            let row = number(&key)?;
            let Some(mut record) = self.message_row(row)? else { continue };
            let Ok(Some(content)) = content::parse(&decode(&record.envelope)?.content) else {
                continue;
            };
            let arrived = record.delivered_unix_ms;
            let peer =
                self.update_peer(record.peer, |it| self.apply_incoming(it, &content, arrived))?;
            if is_control(&content) {
                self.remove_message(row)?;
                continue;
            }
            if !record.is_unread() {
                record.read_unix_ms = 0;
                self.set_unread(peer.number, row, true)?;
            }
            record.is_unknown = false;
            self.rows.remove(Table::Unknown, &key)?;
            self.set_indexed(row, &record, true)?;
            self.save_message(UpdateKind::Edited, &peer, row, &record)?;
        }
        self.put_number(Table::Meta, CONTENTS, CONTENT_VERSION.into())
    }
}
