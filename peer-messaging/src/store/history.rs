//! Message history and unread messages, as shown to users.
//!
//! `message.rs` changes single messages, `placement.rs` orders them, `counts.rs` counts those that
//! wait, and `journal.rs` lists the changes.

pub(super) mod counts;
pub(super) mod journal;
pub(crate) mod message;
pub(super) mod placement;

use std::collections::HashMap;
use std::ops::Range;

use crate::model::conversation::Page;
use crate::model::message::Message;
use crate::model::order::HistoryOrder;
use crate::store::error::StoreError;
use crate::store::rows::table::{Order, Rows, Table, pair, second};
use crate::store::rows::view::View;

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
    /// first in `order`.
    pub(crate) fn unread_of(
        &self,
        order: &HistoryOrder,
        peers: &[u64],
    ) -> Result<(u64, Option<u64>), StoreError> {
        let counts = peers.iter().map(|peer| Ok(self.counts(*peer)?.unread));
        let all = order.numbers(0..u64::MAX);
        let oldest = self.listed(Table::Unread, peers, all, Order::Ascending, 1)?.pop();
        Ok((counts.sum::<Result<_, StoreError>>()?, oldest))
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

    /// Returns at most `limit` messages exchanged with these peers, in the order of time.
    pub(crate) fn history(
        &self,
        peers: &[u64],
        page: Page,
        limit: usize,
    ) -> Result<Vec<Message>, StoreError> {
        self.history_in(&self.order()?, peers, page, limit)
    }

    /// Like [`View::history`], in the order `places`.
    pub(crate) fn history_in(
        &self,
        places: &HistoryOrder,
        peers: &[u64],
        page: Page,
        limit: usize,
    ) -> Result<Vec<Message>, StoreError> {
        let (runs, order) = match page {
            Page::Before(row) => (places.numbers(0..places.place(row)), Order::Descending),
            Page::From(row) => (places.numbers(places.place(row)..u64::MAX), Order::Ascending),
            Page::Since(unix_ms) => {
                let mut runs = self.order()?.numbers(self.first_place_since(unix_ms)?..u64::MAX);
                runs.sort_by_cached_key(|run| places.place(run.start));
                (runs, Order::Ascending)
            }
            Page::Around(row) => {
                let mut messages = self.history_in(places, peers, Page::Before(row), limit / 2)?;
                let more = limit - messages.len();
                messages.extend(self.history_in(places, peers, Page::From(row), more)?);
                return Ok(messages);
            }
        };
        self.messages(self.listed(Table::Conversations, peers, runs, order, limit)?)
    }

    /// Returns the first `limit` messages exchanged with these peers from a place on.
    pub(crate) fn history_at(
        &self,
        peers: &[u64],
        place: u64,
        limit: usize,
    ) -> Result<Vec<Message>, StoreError> {
        let runs = self.order()?.numbers(place..u64::MAX);
        self.messages(self.listed(Table::Conversations, peers, runs, Order::Ascending, limit)?)
    }

    /// Returns the first or last `limit` rows in `runs` that a table lists for these peers, in the
    /// order of the runs.
    pub(crate) fn listed(
        &self,
        table: Table,
        peers: &[u64],
        mut runs: Vec<Range<u64>>,
        order: Order,
        limit: usize,
    ) -> Result<Vec<u64>, StoreError> {
        let (mut found, is_backward) = (Vec::new(), order == Order::Descending);
        if !is_backward {
            runs.reverse();
        }
        while found.len() < limit
            && let Some(run) = runs.pop()
        {
            let (mut rows, more) = (Vec::new(), limit - found.len());
            for peer in peers {
                let (first, last) = (pair(*peer, run.start), pair(*peer, run.end - 1));
                for (key, _) in self.rows.scan(table, &first, &last, order, more)? {
                    rows.push(second(&key)?);
                }
                rows.sort_unstable_by(|a, b| if is_backward { b.cmp(a) } else { a.cmp(b) });
                rows.truncate(more);
            }
            // Hidden messages leave room for the rest of the run.
            if let Some(&last) = rows.last().filter(|_| rows.len() == more) {
                let rest = if is_backward { run.start..last } else { last + 1..run.end };
                runs.extend(Some(rest).filter(|it| !it.is_empty()));
            }
            for row in rows {
                if !self.is_hidden(row)? {
                    found.push(row);
                }
            }
        }
        if is_backward {
            found.reverse();
        }
        Ok(found)
    }

    fn messages(&self, rows: Vec<u64>) -> Result<Vec<Message>, StoreError> {
        rows.into_iter().filter_map(|row| self.message(row).transpose()).collect()
    }
}
