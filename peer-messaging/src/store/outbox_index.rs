//! Finds the envelopes that concern a message, without reading the whole outbox.
//!
//! A message knows the sequence number of its own envelope, so only control messages are indexed.
//! An older program queues those without the index. It then drops the peer's mark
//! `has_outbox_index`, a field that it does not know, and the index is built again.

use std::collections::BTreeSet;

use crate::store::error::StoreError;
use crate::store::peer::Peer;
use crate::store::record::{MessageRow, OutboxRow, decode};
use crate::store::table::{Order, Table, WritableRows, number, pair};
use crate::store::view::View;

/// Returns a key in [`Table::Meta`], which has no value.
fn key(peer: u64, row: u64, sequence: u64) -> Vec<u8> {
    [b"queued".as_slice(), &pair(peer, row), &sequence.to_be_bytes()].concat()
}

fn key_of(peer: u64, sequence: u64, entry: &OutboxRow) -> Option<Vec<u8>> {
    (entry.is_control && entry.row > 0).then(|| key(peer, entry.row, sequence))
}

impl<C: WritableRows> View<'_, C> {
    /// Returns the waiting envelopes of a message and of its changes, by sequence number.
    pub(super) fn queued_for(
        &self,
        row: u64,
        record: &MessageRow,
    ) -> Result<Vec<(u64, OutboxRow)>, StoreError> {
        let peer = record.peer;
        if !self.peer(peer)?.state.has_outbox_index {
            let all = self.queued(peer, |it| it.entry.row == row)?;
            return Ok(all.into_iter().map(|it| (it.sequence, it.entry)).collect());
        }
        let mut sequences = BTreeSet::from([decode(&record.envelope)?.sequence]);
        for key in self.index_keys(peer, row, row)? {
            sequences.insert(number(&key[key.len() - 8..])?);
        }
        let mut found = Vec::new();
        for sequence in sequences {
            let entry = self.record::<OutboxRow>(Table::Outbox, &pair(peer, sequence))?;
            found.extend(entry.filter(|it| it.row == row).map(|it| (sequence, it)));
        }
        Ok(found)
    }

    /// Queues an envelope under the peer's last sequence number. The caller has to save the peer.
    pub(super) fn push_queued(&self, peer: &mut Peer, entry: &OutboxRow) -> Result<(), StoreError> {
        if !std::mem::replace(&mut peer.state.has_outbox_index, true) {
            for key in self.index_keys(peer.number, 0, u64::MAX)? {
                self.rows.remove(Table::Meta, &key)?;
            }
            for it in self.queued(peer.number, |it| it.entry.is_control)? {
                self.put_queued(peer.number, it.sequence, &it.entry)?;
            }
        }
        self.put_queued(peer.number, peer.last_sequence, entry)
    }

    /// Adds an envelope to the outbox, or replaces one for the same message.
    pub(super) fn put_queued(
        &self,
        peer: u64,
        sequence: u64,
        entry: &OutboxRow,
    ) -> Result<(), StoreError> {
        self.put_record(Table::Outbox, &pair(peer, sequence), entry)?;
        key_of(peer, sequence, entry).map_or(Ok(()), |key| self.rows.put(Table::Meta, &key, &[]))
    }

    /// Takes an envelope out of the outbox.
    pub(super) fn remove_queued(
        &self,
        peer: u64,
        sequence: u64,
    ) -> Result<Option<OutboxRow>, StoreError> {
        let entry = self.record(Table::Outbox, &pair(peer, sequence))?;
        self.rows.remove(Table::Outbox, &pair(peer, sequence))?;
        if let Some(key) = entry.as_ref().and_then(|it| key_of(peer, sequence, it)) {
            self.rows.remove(Table::Meta, &key)?;
        }
        Ok(entry)
    }

    /// Returns the keys for the rows from `first` to `last`.
    pub(super) fn index_keys(
        &self,
        peer: u64,
        first: u64,
        last: u64,
    ) -> Result<Vec<Vec<u8>>, StoreError> {
        let (first, last) = (key(peer, first, 0), key(peer, last, u64::MAX));
        let rows = self.rows.scan(Table::Meta, &first, &last, Order::Ascending, usize::MAX)?;
        Ok(rows.into_iter().map(|(key, _)| key).collect())
    }
}
