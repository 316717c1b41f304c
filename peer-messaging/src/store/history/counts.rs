//! Counts of waiting messages: outgoing ones to be delivered and incoming ones to be shown.

use crate::store::error::StoreError;
use crate::store::rows::table::{Rows, Table, WritableRows, number, pair, second};
use crate::store::rows::view::View;

/// Peer number of the total: all pending outgoing messages.
const TOTAL: u64 = 0;

/// Counts of the waiting messages of one peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct MessageCounts {
    /// Number of outgoing messages without a final answer.
    pub(crate) pending: u64,
    /// Number of incoming messages that were not shown.
    pub(crate) unread: u64,
}

impl<R: Rows> View<'_, R> {
    pub(crate) fn counts(&self, peer: u64) -> Result<MessageCounts, StoreError> {
        let Some(bytes) = self.rows.get(Table::Counts, &peer.to_be_bytes())? else {
            return Ok(MessageCounts::default());
        };
        let pending = number(bytes.get(..8).unwrap_or_default())?;
        Ok(MessageCounts { pending, unread: second(&bytes)? })
    }

    /// Returns the number of pending outgoing messages to all peers.
    pub(crate) fn pending_total(&self) -> Result<u64, StoreError> {
        Ok(self.counts(TOTAL)?.pending)
    }
}

impl<C: WritableRows> View<'_, C> {
    pub(crate) fn count_pending(&self, peer: u64, more: i64) -> Result<(), StoreError> {
        for number in [peer, TOTAL] {
            let counts = self.counts(number)?;
            self.put_counts(
                number,
                MessageCounts { pending: add(counts.pending, more)?, ..counts },
            )?;
        }
        Ok(())
    }

    pub(crate) fn count_unread(&self, peer: u64, more: i64) -> Result<(), StoreError> {
        let counts = self.counts(peer)?;
        self.put_counts(peer, MessageCounts { unread: add(counts.unread, more)?, ..counts })
    }

    fn put_counts(&self, peer: u64, counts: MessageCounts) -> Result<(), StoreError> {
        self.rows.put(Table::Counts, &peer.to_be_bytes(), &pair(counts.pending, counts.unread))
    }
}

fn add(count: u64, more: i64) -> Result<u64, StoreError> {
    count.checked_add_signed(more).ok_or(StoreError::Damaged("a counter is out of range"))
}
