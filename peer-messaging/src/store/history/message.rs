//! Single messages of the history: finding, adding, changing and removing them. These functions
//! keep the lists, the counts, the search index and the journal consistent with the messages.

use telegraph_proto::peer::Content;
use telegraph_proto::peer::content::Kind;

use crate::model::conversation::UpdateKind;
use crate::model::message::{
    Attempts, DeliveryStage, Direction, HoldReason, Message, MessageId, MessageKind,
};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::rows::record::{MessageRow, id_of, optional, with_content};
use crate::store::rows::table::{Order, Rows, Table, WritableRows, number, pair, second};
use crate::store::rows::view::View;

/// Peer number that stands for our user as the author of a message.
pub(crate) const OWN: u64 = 0;
/// Maximum number of messages that one change marks or removes. Further ones take further changes.
pub(crate) const CHUNK: usize = 512;
/// Key of the highest removed row in [`Table::Meta`].
const REMOVED: &[u8] = b"removed";

impl<R: Rows> View<'_, R> {
    pub(crate) fn message_row(&self, row: u64) -> Result<Option<MessageRow>, StoreError> {
        self.record(Table::Messages, &row.to_be_bytes())
    }

    /// Returns the message in a row, as users see it.
    pub(crate) fn message(&self, row: u64) -> Result<Option<Message>, StoreError> {
        if self.is_hidden(row)? {
            return Ok(None);
        }
        let Some(record) = self.message_row(row)? else { return Ok(None) };
        let (peer, (envelope, content)) = (self.peer(record.peer)?, record.open()?);
        let in_reply_to = match MessageId::from_slice(&content.in_reply_to) {
            Ok(id) => {
                let own = self.find_in(&peer, OWN, id.as_bytes())?;
                let found = own.or(self.find_in(&peer, peer.number, id.as_bytes())?);
                Some((id, found.map(|(row, _)| row)))
            }
            Err(_) => None,
        };
        let is_forwarded = content.is_forwarded && !matches!(content.kind, Some(Kind::Timer(_)));
        let offer =
            if matches!(content.kind, Some(Kind::File(_))) { self.offer(row)? } else { None };
        Ok(Some(Message {
            number: row,
            id: id_of(&envelope)?,
            direction: if record.is_outgoing { Direction::Outgoing } else { Direction::Incoming },
            with: peer.correspondent(),
            is_stranger: !peer.is_known,
            is_muted: peer.state.is_muted,
            sequence: envelope.sequence,
            has_gap: record.has_gap,
            transfer: offer.map(|it| it.transfer()),
            is_of_former_key: peer.state.is_superseded && !peer.state.is_self,
            is_repeated: record.is_showing && record.is_unread(),
            kind: match content.kind {
                _ if record.is_deleted => MessageKind::Deleted,
                _ if record.is_unknown => MessageKind::Unknown,
                Some(Kind::File(offer)) => MessageKind::File(offer),
                Some(Kind::ContactRequest(_)) => MessageKind::ContactRequest,
                Some(Kind::Timer(timer)) => MessageKind::Timer(timer.seconds),
                _ => MessageKind::Text,
            },
            text: content.text,
            spans: content.spans,
            in_reply_to,
            is_forwarded,
            own_reaction: optional(&record.own_reaction),
            their_reaction: optional(&record.their_reaction),
            composed_unix_ms: envelope.composed_unix_ms,
            delivered_unix_ms: time(record.delivered_unix_ms),
            read_unix_ms: time(record.read_unix_ms),
            edited_unix_ms: time(record.edited_unix_ms),
            expires_unix_ms: time(record.expires_unix_ms),
            attempts: attempts_of(&record, &peer),
            awaits_acceptance: record.is_outgoing && peer.state.awaits_acceptance,
            stage: stage_of(&record, &peer),
        }))
    }

    /// Returns the row that a message of this author has or had.
    pub(crate) fn row_of(&self, author: u64, id: MessageId) -> Result<Option<u64>, StoreError> {
        self.number(Table::Ids, &self.id_key(author, id))
    }

    /// Returns the first row that a message with this id got. A peer can repeat the id of another
    /// message, but only after it.
    pub(crate) fn first_row_of(&self, id: MessageId) -> Result<Option<u64>, StoreError> {
        let (first, last) = (self.id_key(OWN, id), self.id_key(u64::MAX, id));
        let found = self.rows.scan(Table::Ids, &first, &last, Order::Ascending, usize::MAX)?;
        Ok(found.iter().filter_map(|(_, row)| number(row).ok()).filter(|row| *row > 0).min())
    }

    /// Returns a message that a peer names, if it belongs to the conversation with that peer.
    pub(crate) fn find_in(
        &self,
        peer: &Peer,
        author: u64,
        id: &[u8],
    ) -> Result<Option<(u64, MessageRow)>, StoreError> {
        let Ok(id) = MessageId::from_slice(id) else { return Ok(None) };
        let Some(row) = self.row_of(author, id)? else { return Ok(None) };
        Ok(self.message_row(row)?.filter(|it| it.peer == peer.number).map(|record| (row, record)))
    }

    /// Returns the key of an id in [`Table::Ids`]. Ids of the same quarter of a second begin alike,
    /// so that a commit of many messages changes few pages.
    pub(crate) fn id_key(&self, author: u64, id: MessageId) -> Vec<u8> {
        let moment = self.sealer.hash("moment", &[&id.as_bytes()[..5]]);
        [&moment[..4], &self.sealer.hash("id", &[id.as_bytes()]), &author.to_be_bytes()].concat()
    }

    /// Returns the number of the next message. Numbers of removed messages are not used again.
    pub(crate) fn next_row(&self) -> Result<u64, StoreError> {
        let removed = self.number(Table::Meta, REMOVED)?.unwrap_or(0);
        // A scan of all rows would step over each one that was just removed.
        let (first, last) = (removed.to_be_bytes(), u64::MAX.to_be_bytes());
        let newest = self.rows.scan(Table::Messages, &first, &last, Order::Descending, 1)?.pop();
        Ok(newest.map_or(Ok(removed), |(key, _)| number(&key))? + 1)
    }

    /// Returns the rows of at most [`CHUNK`] messages whose time is over.
    pub(crate) fn expired(&self, now_unix_ms: u64) -> Result<Vec<u64>, StoreError> {
        let last = pair(now_unix_ms, u64::MAX);
        let rows = self.rows.scan(Table::Expiries, &[], &last, Order::Ascending, CHUNK)?;
        rows.iter().map(|(key, _)| second(key)).collect()
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Adds a message to the history. The caller has to save the peer.
    pub(crate) fn add_message(
        &self,
        peer: &mut Peer,
        row: u64,
        record: &MessageRow,
    ) -> Result<(), StoreError> {
        self.rows.put(Table::Conversations, &pair(peer.number, row), &[])?;
        if record.is_unread() {
            self.set_unread(peer.number, row, true)?;
        }
        if record.is_unknown {
            self.rows.put(Table::Unknown, &row.to_be_bytes(), &[])?;
        }
        if std::mem::take(&mut peer.state.is_deleted) {
            self.journal_conversation(peer);
        }
        if peer.state.is_archived && !peer.state.is_muted {
            peer.state.is_archived = false;
            self.journal_conversation(peer);
        }
        self.save_message(UpdateKind::Added, peer, row, record)
    }

    /// Saves a changed message, and records the change in the journal.
    pub(crate) fn save_message(
        &self,
        kind: UpdateKind,
        peer: &Peer,
        row: u64,
        record: &MessageRow,
    ) -> Result<(), StoreError> {
        self.journal_message(kind, peer, row);
        self.put_record(Table::Messages, &row.to_be_bytes(), record)
    }

    /// Replaces the content of a message. The caller has to save the message.
    pub(crate) fn replace_content(
        &self,
        row: u64,
        record: &mut MessageRow,
        content: &Content,
    ) -> Result<(), StoreError> {
        self.set_indexed(row, record, false)?;
        record.envelope = with_content(&record.envelope, content)?;
        if std::mem::take(&mut record.is_unknown) {
            self.rows.remove(Table::Unknown, &row.to_be_bytes())?;
        }
        self.set_indexed(row, record, true)
    }

    /// Moves a message into the list of unread ones, or out of it.
    pub(crate) fn set_unread(
        &self,
        peer: u64,
        row: u64,
        is_unread: bool,
    ) -> Result<(), StoreError> {
        match is_unread {
            true => self.rows.put(Table::Unread, &pair(peer, row), &[])?,
            false => self.rows.remove(Table::Unread, &pair(peer, row))?,
        }
        self.count_unread(peer, if is_unread { 1 } else { -1 })
    }

    /// Starts the timer of a disappearing message, once. The caller has to save the message.
    pub(crate) fn start_timer(
        &self,
        row: u64,
        record: &mut MessageRow,
        now_unix_ms: u64,
    ) -> Result<(), StoreError> {
        let (_, content) = record.open()?;
        let seconds = u64::from(content.expires_after_seconds);
        // A change of the timer stays visible.
        if seconds == 0
            || matches!(content.kind, Some(Kind::Timer(_)))
            || record.expires_unix_ms > 0
        {
            return Ok(());
        }
        record.expires_unix_ms = now_unix_ms.saturating_add(seconds * 1000);
        self.rows.put(Table::Expiries, &pair(record.expires_unix_ms, row), &[])
    }

    /// Removes a message from the history, if it is there.
    pub(crate) fn remove_message(&self, row: u64) -> Result<(), StoreError> {
        let Some(record) = self.message_row(row)? else { return Ok(()) };
        self.put_number(Table::Meta, REMOVED, self.next_row()? - 1)?;
        self.stop_handing_on(row, &record)?;
        if record.is_deleted {
            self.keep_deletion(&record)?;
        }
        self.set_indexed(row, &record, false)?;
        if record.is_unread() {
            self.set_unread(record.peer, row, false)?;
        }
        self.set_file(row, None)?;
        self.rows.remove(Table::Conversations, &pair(record.peer, row))?;
        self.rows.remove(Table::Expiries, &pair(record.expires_unix_ms, row))?;
        self.rows.remove(Table::Unknown, &row.to_be_bytes())?;
        self.journal_message(UpdateKind::Removed, &self.peer(record.peer)?, row);
        self.rows.remove(Table::Messages, &row.to_be_bytes())
    }
}

/// Returns the stage of an outgoing or incoming message.
pub(crate) fn stage_of(record: &MessageRow, peer: &Peer) -> DeliveryStage {
    match record {
        _ if record.is_cancelled => DeliveryStage::Cancelled,
        _ if !record.failed.is_empty() => DeliveryStage::Failed(record.failed.clone()),
        _ if record.read_unix_ms > 0 => DeliveryStage::Read,
        _ if record.delivered_unix_ms > 0 => DeliveryStage::Delivered,
        _ if peer.is_blocked => DeliveryStage::Held(HoldReason::Blocked),
        _ if peer.is_held() => DeliveryStage::Held(HoldReason::KeyChanged),
        _ => DeliveryStage::Pending,
    }
}

/// Failures are counted for the peer, so that an attempt does not rewrite every pending message.
fn attempts_of(record: &MessageRow, peer: &Peer) -> Attempts {
    let (count, last) = match peer.state.failures.saturating_sub(record.earlier_failures) {
        failures @ 1.. if record.is_pending() => (failures, peer.state.last_failure_unix_ms),
        _ => (record.attempts, record.sent_unix_ms),
    };
    Attempts { count, last_unix_ms: time(last), next_unix_ms: None }
}

fn time(unix_ms: u64) -> Option<u64> {
    (unix_ms > 0).then_some(unix_ms)
}
