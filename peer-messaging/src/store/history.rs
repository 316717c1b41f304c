//! Message history and unread messages, as shown to users.

use std::collections::HashMap;

use crate::conversation::Page;
use crate::message::Message;
use crate::store::error::StoreError;
use crate::store::record::MessageRow;
use crate::store::table::{Order, Rows, Table, number, pair, second};
use crate::store::view::{View, decode_record};

impl<R: Rows> View<'_, R> {
    /// Returns the oldest `limit` messages of these peers that were not shown. `passed` maps the
    /// number of a peer to the last row that is skipped for that peer, and is moved past the
    /// result.
    pub(crate) fn unread(
        &self,
        peers: &[u64],
        passed: &mut HashMap<u64, u64>,
        limit: usize,
    ) -> Result<Vec<Message>, StoreError> {
        let mut rows = Vec::new();
        for peer in peers {
            let from = passed.get(peer).map_or(0, |row| row + 1);
            for (key, _) in self.rows_of(Table::Unread, *peer, from, limit)? {
                rows.push((*peer, second(&key)?));
            }
            rows.sort_by_key(|(_, row)| *row);
            rows.truncate(limit);
        }
        passed.extend(rows.iter().copied());
        rows.into_iter().filter_map(|(_, row)| self.message(row).transpose()).collect()
    }

    /// Returns the number of messages of these peers that were not shown, and the row of the
    /// oldest.
    pub(crate) fn unread_of(&self, peers: &[u64]) -> Result<(u64, Option<u64>), StoreError> {
        let counts = peers.iter().map(|peer| Ok(self.counts(*peer)?.unread));
        let oldest = self.unread(peers, &mut HashMap::new(), 1)?.pop();
        Ok((counts.sum::<Result<_, StoreError>>()?, oldest.map(|message| message.number)))
    }

    /// Returns the contacts that have unread messages.
    pub(crate) fn contacts_with_unread(&self) -> Result<Vec<u64>, StoreError> {
        self.contacts_among(self.peers_in(Table::Unread)?)
    }

    /// Returns the peers that have messages.
    pub(crate) fn peers_with_history(&self) -> Result<Vec<u64>, StoreError> {
        self.peers_in(Table::Conversations)
    }

    /// Returns the peers that are known and not blocked.
    pub(crate) fn contacts_among(&self, peers: Vec<u64>) -> Result<Vec<u64>, StoreError> {
        let contact = |number| self.peer(number).map(|peer| peer.is_contact().then_some(number));
        peers.into_iter().filter_map(|number| contact(number).transpose()).collect()
    }

    /// Returns at most `limit` messages exchanged with these peers, oldest first.
    pub(crate) fn history(
        &self,
        peers: &[u64],
        page: Page,
        limit: usize,
    ) -> Result<Vec<Message>, StoreError> {
        let (first, last, order) = match page {
            Page::Before(row) => (0, row.saturating_sub(1), Order::Descending),
            Page::From(row) => (row, u64::MAX, Order::Ascending),
            Page::Since(unix_ms) => (self.first_row_since(unix_ms)?, u64::MAX, Order::Ascending),
            Page::Around(row) => {
                let mut messages = self.history(peers, Page::Before(row), limit / 2)?;
                messages.extend(self.history(peers, Page::From(row), limit - messages.len())?);
                return Ok(messages);
            }
        };
        let mut rows = Vec::new();
        for peer in peers {
            let (first, last) = (pair(*peer, first), pair(*peer, last));
            for (key, _) in self.rows.scan(Table::Conversations, &first, &last, order, limit)? {
                rows.push(second(&key)?);
            }
            rows.sort_unstable();
            match order {
                Order::Ascending => rows.truncate(limit),
                Order::Descending => drop(rows.drain(..rows.len().saturating_sub(limit))),
            }
        }
        rows.into_iter().filter_map(|row| self.message(row).transpose()).collect()
    }

    /// Returns the first row that was added at this time or later, by bisection. Only the clock of
    /// this device counts, so a sender cannot disturb the order.
    pub(crate) fn first_row_since(&self, unix_ms: u64) -> Result<u64, StoreError> {
        let (mut low, mut high) = (1, self.highest(Table::Messages)? + 1);
        while low < high {
            let middle = u64::midpoint(low, high);
            let Some((key, value)) = self.rows_from(Table::Messages, middle, 1)?.pop() else {
                break;
            };
            let record: MessageRow = decode_record(&value)?;
            if record.added_unix_ms()? < unix_ms { low = number(&key)? + 1 } else { high = middle }
        }
        Ok(low)
    }
}
