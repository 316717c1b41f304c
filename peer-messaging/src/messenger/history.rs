//! Methods of the messenger for reading: history, unread messages, search and the journal.

use std::collections::HashMap;

use telegraph_proto::account::Username;

use crate::delivery::wake::WakeReason;
use crate::messenger::Messenger;
use crate::messenger::error::MessengerError;
use crate::model::conversation::{Page, Scope, Subject, Update};
use crate::model::message::{Message, MessageId};
use crate::model::order::HistoryOrder;
use crate::model::search::{self, Query};
use crate::store::ReadView;
use crate::store::error::StoreError;
use crate::store::history::message::{CHUNK, OWN};

/// Maximum number of messages or updates that one call returns.
pub(super) const MAX_PAGE: usize = 10_000;

/// Position in the unread messages: the last message that was returned, for each sender.
#[derive(Debug, Clone, Default)]
pub struct Cursor(HashMap<u64, u64>);

impl Messenger {
    /// Returns the message with this [`Message::number`]. Fails with
    /// [`MessengerError::UnknownMessage`].
    pub async fn message(&self, number: u64) -> Result<Message, MessengerError> {
        self.one(|_| Ok(Some(number)))
    }

    /// Returns the message with this id. Fails with [`MessengerError::UnknownMessage`].
    pub async fn message_by_id(&self, id: MessageId) -> Result<Message, MessengerError> {
        self.one(|view| view.first_row_of(id))
    }

    /// Returns an outgoing message. Fails with [`MessengerError::UnknownMessage`].
    pub async fn own_message(&self, id: MessageId) -> Result<Message, MessengerError> {
        self.one(|view| view.row_of(OWN, id))
    }

    /// Returns the newest `limit` messages, with one user or with all. See [`Messenger::page`].
    pub async fn history(
        &self,
        with: Option<&Username>,
        limit: usize,
    ) -> Result<Vec<Message>, MessengerError> {
        self.page(&with.into(), Page::Before(u64::MAX), limit).await
    }

    /// Returns up to `limit` messages (10,000 at most), by number. The result is empty for a
    /// user never met. Fails with [`MessengerError::Ambiguous`] if the scope matches several users.
    pub async fn page(
        &self,
        scope: &Scope,
        page: Page,
        limit: usize,
    ) -> Result<Vec<Message>, MessengerError> {
        self.page_in(&HistoryOrder::default(), scope, page, limit).await
    }

    /// Like [`Messenger::page`], in an order. People read in that of [`Messenger::order`].
    pub async fn page_in(
        &self,
        order: &HistoryOrder,
        scope: &Scope,
        page: Page,
        limit: usize,
    ) -> Result<Vec<Message>, MessengerError> {
        let (order, peers) = (order.clone(), self.peers_of(scope).await?);
        self.many(move |view| view.history_in(&order, &peers, page, limit.min(MAX_PAGE))).await
    }

    /// Returns the order of the history. Only an import changes it.
    pub fn order(&self) -> Result<HistoryOrder, MessengerError> {
        Ok(self.inner.context.store.read_now(|view| view.order())?)
    }

    /// Returns the oldest messages from a [`HistoryOrder::place`] on, in [`Messenger::order`].
    pub async fn page_at(
        &self,
        scope: &Scope,
        place: u64,
        limit: usize,
    ) -> Result<Vec<Message>, MessengerError> {
        let peers = self.peers_of(scope).await?;
        self.many(move |view| view.history_at(&peers, place, limit.min(MAX_PAGE))).await
    }

    /// Returns the newest `limit` hits (10,000 at most), highest number first. Fails with
    /// [`MessengerError::Query`], and with [`MessengerError::UnknownContact`].
    pub async fn search(&self, query: Query, limit: usize) -> Result<Vec<Message>, MessengerError> {
        self.search_in(&HistoryOrder::default(), query, limit).await
    }

    /// Like [`Messenger::search`], backwards in an order, which also applies to [`Query::before`].
    pub async fn search_in(
        &self,
        order: &HistoryOrder,
        query: Query,
        limit: usize,
    ) -> Result<Vec<Message>, MessengerError> {
        let order = order.clone();
        let phrases = search::parse(&query.text).ok_or(MessengerError::Query)?;
        let with = match query.with {
            Some(it) => {
                Some(self.find_stored(&it).await?.ok_or(MessengerError::UnknownContact(it))?)
            }
            None => None,
        };
        let hits = self.many(move |view| {
            let first = query.since_unix_ms.map_or(Ok(0), |since| view.first_place_since(since))?;
            let (mut runs, mut hits) = (view.order()?.numbers(first..u64::MAX), Vec::new());
            let end = order.place(query.before.unwrap_or(u64::MAX));
            runs.retain(|run| order.place(run.start) < end);
            runs.sort_by_cached_key(|run| order.place(run.start));
            for mut rows in runs.into_iter().rev() {
                rows.end = rows.end.min(rows.start.saturating_add(end - order.place(rows.start)));
                hits.extend(view.search(
                    &phrases,
                    with.as_ref(),
                    rows,
                    limit.min(MAX_PAGE) - hits.len(),
                )?);
            }
            Ok(hits)
        });
        hits.await
    }

    /// Returns the oldest `limit` messages of contacts (10,000 at most) that were not shown and
    /// that `cursor` has not passed. Moves the cursor past them.
    ///
    /// To show all messages, call this until a page is empty. Show each page, then mark exactly its
    /// messages with [`Messenger::mark_shown`]. [`crate::Event::Received`] reports when to
    /// continue. Messages that were not marked are returned again for the next cursor.
    pub async fn unread(
        &self,
        cursor: &mut Cursor,
        limit: usize,
    ) -> Result<Vec<Message>, MessengerError> {
        let mut passed = cursor.0.clone();
        let unread = self.inner.context.store.read(move |view| {
            let page =
                view.unread(&view.contacts_with_unread()?, &mut passed, limit.min(MAX_PAGE))?;
            Ok((page, passed))
        });
        let page;
        (page, cursor.0) = unread.await?;
        Ok(page)
    }

    /// Returns the number of messages that were not shown, and the [`Message::number`] of the
    /// first.
    pub async fn count_unread(&self, scope: &Scope) -> Result<(u64, Option<u64>), MessengerError> {
        self.count_unread_in(&HistoryOrder::default(), scope).await
    }

    /// Like [`Messenger::count_unread`], with the first in an order.
    pub async fn count_unread_in(
        &self,
        order: &HistoryOrder,
        scope: &Scope,
    ) -> Result<(u64, Option<u64>), MessengerError> {
        let (order, peers) = (order.clone(), self.peers_of(scope).await?);
        Ok(self.inner.context.store.read(move |view| view.unread_of(&order, &peers)).await?)
    }

    /// Records that unread messages are about to be shown. Showing and [`Messenger::mark_shown`]
    /// cannot be one step: after a crash between the two, they return with
    /// [`Message::is_repeated`], instead of being lost or passing for new. Nothing is sent.
    pub async fn mark_showing(&self, numbers: &[u64]) -> Result<(), MessengerError> {
        for rows in numbers.chunks(CHUNK).map(Vec::from) {
            self.inner.context.store.write(move |view| view.mark_showing(&rows)).await?;
        }
        Ok(())
    }

    /// Marks exactly the messages with these [`Message::number`]s as shown, and starts their
    /// timers. Outgoing messages are ignored.
    ///
    /// The senders are notified now or as soon as they can be reached, even if this process ends. A
    /// stranger is notified only once accepted.
    pub async fn mark_shown(
        &self,
        numbers: impl IntoIterator<Item = u64>,
    ) -> Result<(), MessengerError> {
        let context = &self.inner.context;
        let numbers: Vec<u64> = numbers.into_iter().collect();
        let (now, receipts) = (context.unix_ms(), context.config.read_receipts);
        for rows in numbers.chunks(CHUNK) {
            let rows = rows.to_vec();
            for peer in
                context.store.write(move |view| view.mark_shown(&rows, now, receipts)).await?
            {
                self.inner.delivery.wake(peer, WakeReason::NewWork);
            }
        }
        Ok(())
    }

    /// Returns the oldest cursor from which updates can be followed; 0 before any compaction.
    pub fn first_cursor(&self) -> Result<u64, MessengerError> {
        Ok(self.inner.context.store.read_now(|view| view.first_cursor())?)
    }

    /// Returns the cursor of the newest update; 0 if there is none.
    pub fn last_cursor(&self) -> u64 {
        *self.inner.context.store.cursor().borrow()
    }

    /// Waits until there are updates with cursors above `after`, and returns the first `limit` (1
    /// to 10,000). They are on disk, so a cursor stays valid after a crash. Cancel safe, and marks
    /// nothing as shown.
    ///
    /// Fails with [`MessengerError::CursorAhead`] or [`MessengerError::CursorExpired`], and when
    /// the messenger has ended.
    pub async fn updates(&self, after: u64, limit: usize) -> Result<Vec<Update>, MessengerError> {
        let context = &self.inner.context;
        let mut cursor = context.store.cursor();
        let last = *cursor.wait_for(|last| *last != after).await.map_err(|_| StoreError::Closed)?;
        if last < after {
            return Err(MessengerError::CursorAhead(last));
        }
        let last = last.min(after + limit.clamp(1, MAX_PAGE) as u64);
        let updates =
            context.store.read(move |view| Ok((view.first_cursor()?, view.updates(after, last)?)));
        let (first, mut updates) = updates.await?;
        if after < first {
            return Err(MessengerError::CursorExpired(first));
        }
        for update in &mut updates {
            if let Subject::Message(message) = &mut update.subject {
                context.progress.complete(message);
            }
        }
        Ok(updates)
    }

    async fn peers_of(&self, scope: &Scope) -> Result<Vec<u64>, MessengerError> {
        let store = &self.inner.context.store;
        Ok(match scope {
            Scope::All => store.read(|view| view.peers_with_history()).await?,
            Scope::Contacts => {
                store.read(|view| view.contacts_among(view.peers_with_history()?)).await?
            }
            Scope::With(whom) => match self.find_stored(whom).await? {
                Some(peer) => store.read_now(|view| view.with_predecessors(&peer))?,
                None => Vec::new(),
            },
        })
    }

    fn one(
        &self,
        row: impl FnOnce(&ReadView<'_, '_>) -> Result<Option<u64>, StoreError>,
    ) -> Result<Message, MessengerError> {
        let context = &self.inner.context;
        let found =
            context.store.read_now(|view| row(view)?.map_or(Ok(None), |it| view.message(it)))?;
        let mut message = found.ok_or(MessengerError::UnknownMessage)?;
        context.progress.complete(&mut message);
        Ok(message)
    }

    pub(super) async fn many(
        &self,
        read: impl FnOnce(&ReadView<'_, '_>) -> Result<Vec<Message>, StoreError> + Send + 'static,
    ) -> Result<Vec<Message>, MessengerError> {
        let mut messages = self.inner.context.store.read(read).await?;
        messages.iter_mut().for_each(|message| self.inner.context.progress.complete(message));
        Ok(messages)
    }
}
