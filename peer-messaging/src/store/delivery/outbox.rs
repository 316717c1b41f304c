//! Outgoing messages: composing them, preparing them for delivery, and recording the answers.
//!
//! An index finds the envelopes that concern a message, without reading the whole outbox. A message
//! knows the sequence number of its own envelope, so only control messages are indexed. An older
//! program queues those without the index. It then drops the peer's mark `has_outbox_index`, a
//! field that it does not know, and the index is built again.

use std::collections::BTreeSet;

use prost::Message as _;
use telegraph_proto::account::AccountId;
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::{ContactRequest, Content, Profile};

use crate::model::content::{is_control, of_kind};
use crate::model::conversation::{Page, UpdateKind};
use crate::model::envelope::{self, BATCH_BYTES, MAX_ENVELOPES, Sender};
use crate::model::message::{DeliveryStage, MessageId};
use crate::store::delivery::inbox::UsedSequence;
use crate::store::error::StoreError;
use crate::store::history::message::{OWN, stage_of};
use crate::store::people::peer::Peer;
use crate::store::rows::record::{MessageRow, OutboxRow, content_of, decode, id_of};
use crate::store::rows::table::{Order, Rows, Table, WritableRows, number, pair, second};
use crate::store::rows::view::{View, decode_record};

/// Size of a first message that fits into the quota of a stranger, with a few control messages.
const MAX_FIRST_BYTES: usize = 12 << 10;

/// Author and time of an outgoing envelope.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) sender: Sender,
    pub(crate) unix_ms: u64,
}

/// Limits for pending outgoing messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OutboxLimits {
    pub(crate) per_recipient: u64,
    pub(crate) total: u64,
}

/// Result of composing a message.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum ComposeResult {
    /// The message is stored, by this call or an earlier one with the same id.
    Queued,
    /// Another message has the same id.
    IdTaken,
    /// Too many messages are pending already, for this person or in total.
    Full { waiting: u64 },
    /// The recipient is blocked.
    Blocked,
}

/// Envelope in the outbox.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Queued {
    pub(crate) id: MessageId,
    pub(crate) sequence: u64,
    pub(crate) entry: OutboxRow,
}

/// Final answer of the recipient.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum DeliveryResult {
    Delivered,
    Refused(String),
}

/// Answer to one call that delivered envelopes.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Answer {
    /// Sequence numbers with their results.
    pub(crate) results: Vec<(u64, DeliveryResult)>,
    /// Whether the recipient has yet to accept our user.
    pub(crate) is_request: bool,
    pub(crate) sent_unix_ms: u64,
    pub(crate) answered_unix_ms: u64,
}

impl<R: Rows> View<'_, R> {
    /// Returns the oldest envelopes to a peer with sequence numbers above `after`, as many as fit
    /// into one call.
    pub(crate) fn next_batch(&self, peer: u64, after: u64) -> Result<Vec<Queued>, StoreError> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for (key, value) in self.rows_of(Table::Outbox, peer, after + 1, MAX_ENVELOPES)? {
            bytes += value.len();
            if bytes > BATCH_BYTES {
                break;
            }
            let entry: OutboxRow = decode_record(&value)?;
            let id = id_of(&decode(&entry.envelope)?)?;
            batch.push(Queued { id, sequence: second(&key)?, entry });
        }
        Ok(batch)
    }

    /// Returns the envelopes to a peer that satisfy `is_match`, in order.
    pub(crate) fn queued(
        &self,
        peer: u64,
        is_match: impl Fn(&Queued) -> bool,
    ) -> Result<Vec<Queued>, StoreError> {
        let (mut found, mut after) = (Vec::new(), 0);
        loop {
            let batch = self.next_batch(peer, after)?;
            let Some(last) = batch.last() else { return Ok(found) };
            after = last.sequence;
            found.extend(batch.into_iter().filter(&is_match));
        }
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Stores a new message for `peer`, and marks `peer` as known.
    pub(crate) fn compose(
        &self,
        origin: Origin,
        mut peer: Peer,
        (id, mut content): (MessageId, Content),
        limits: OutboxLimits,
    ) -> Result<ComposeResult, StoreError> {
        let id_key = self.id_key(OWN, id);
        if let Some(row) = self.number(Table::Ids, &id_key)? {
            return self.repeated(row, &peer, &content);
        }
        if peer.is_blocked {
            return Ok(ComposeResult::Blocked);
        }
        let (own, all) = (self.counts(peer.number)?.pending, self.pending_total()?);
        for (waiting, limit) in [(own, limits.per_recipient), (all, limits.total)] {
            if waiting >= limit {
                return Ok(ComposeResult::Full { waiting });
            }
        }
        if content.encoded_len() > MAX_FIRST_BYTES && self.is_first_contact(&peer)? {
            // Otherwise the recipient would keep nothing, and have no request to accept.
            let request = (MessageId::generate(), of_kind(Kind::ContactRequest(ContactRequest {})));
            self.compose(origin, peer.clone(), request, limits)?;
            peer = self.peer(peer.number)?;
        }
        self.make_known(&mut peer)?;
        self.share_profile(origin, &mut peer)?;
        if let Some(Kind::Timer(timer)) = &mut content.kind {
            if !content.is_forwarded {
                // The time lets a new device, which knows no revision, overrule older settings.
                timer.revision = origin.unix_ms.max(peer.state.timer_revision.saturating_add(1));
            }
            (peer.state.timer_revision, peer.state.timer_seconds) = (timer.revision, timer.seconds);
            self.journal_conversation(&peer);
        } else {
            content.expires_after_seconds = peer.state.timer_seconds;
        }
        if self.draft(&peer)?.is_some_and(|draft| draft == content.text) {
            self.rows.remove(Table::Drafts, &peer.number.to_be_bytes())?;
        }
        let row = self.next_row()?;
        let mut record = MessageRow {
            peer: peer.number,
            is_outgoing: true,
            envelope: self.enqueue(origin, &mut peer, row, id, &content)?,
            earlier_failures: peer.state.failures,
            ..MessageRow::default()
        };
        if peer.state.is_self {
            (record.delivered_unix_ms, record.read_unix_ms) = (origin.unix_ms, origin.unix_ms);
            self.start_timer(row, &mut record, origin.unix_ms)?;
        }
        // A repeated timer is no act of our user.
        if !(content.is_forwarded && matches!(content.kind, Some(Kind::Timer(_)))) {
            peer.state.controls = 0;
        }
        self.add_message(&mut peer, row, &record)?;
        self.put_number(Table::Ids, &id_key, row)?;
        self.put_peer(&peer)?;
        Ok(ComposeResult::Queued)
    }

    /// Returns `true` if a peer has never written, and has no message of ours that could be a
    /// request.
    fn is_first_contact(&self, peer: &Peer) -> Result<bool, StoreError> {
        let newest = self.history(&[peer.number], Page::Before(u64::MAX), 8)?;
        let is_silent = self.rows_of(Table::Devices, peer.number, 0, 1)?.is_empty();
        Ok(is_silent
            && !peer.state.is_self
            && newest.iter().all(|it| it.stage == DeliveryStage::Cancelled))
    }

    /// Judges a message with the id of an earlier one.
    fn repeated(
        &self,
        row: u64,
        peer: &Peer,
        content: &Content,
    ) -> Result<ComposeResult, StoreError> {
        let Some(record) = self.message_row(row)? else { return Ok(ComposeResult::Queued) };
        let is_changed = record.is_deleted || record.edited_unix_ms > 0;
        let old = record.open()?.1;
        let is_same = record.peer == peer.number
            && (is_changed || (&old.text, &old.kind) == (&content.text, &content.kind));
        Ok(if is_same { ComposeResult::Queued } else { ComposeResult::IdTaken })
    }

    /// Sends our display name, unless the peer has it. The caller has to save the peer.
    pub(crate) fn share_profile(&self, origin: Origin, peer: &mut Peer) -> Result<(), StoreError> {
        let display_name = self.display_name()?;
        if display_name != peer.state.sent_display_name {
            peer.state.sent_display_name.clone_from(&display_name);
            let content = of_kind(Kind::Profile(Profile { display_name }));
            self.enqueue(origin, peer, 0, MessageId::generate(), &content)?;
        }
        Ok(())
    }

    /// Records the answers of the recipient. Returns the new stage of each message.
    pub(crate) fn record_answer(
        &self,
        peer: u64,
        answer: &Answer,
    ) -> Result<Vec<(MessageId, DeliveryStage)>, StoreError> {
        let peer = self.set_awaiting(peer, answer.is_request)?;
        let (mut changed, mut settled) = (Vec::new(), 0);
        for (sequence, result) in &answer.results {
            let entry = self.remove_queued(peer.number, *sequence)?;
            let Some(OutboxRow { row, is_control: false, .. }) = entry else { continue };
            settled += 1;
            let Some(mut record) = self.message_row(row)? else { continue };
            match result {
                _ if !record.is_pending() => {}
                DeliveryResult::Refused(why) => record.failed.clone_from(why),
                DeliveryResult::Delivered => record.delivered_unix_ms = answer.answered_unix_ms,
            }
            if record.failed.is_empty() {
                self.start_timer(row, &mut record, answer.answered_unix_ms)?;
            }
            record.attempts = peer.state.failures.saturating_sub(record.earlier_failures) + 1;
            record.sent_unix_ms = answer.sent_unix_ms;
            self.save_message(UpdateKind::Stage, &peer, row, &record)?;
            changed.push((record.id()?, stage_of(&record, &peer)));
        }
        self.count_pending(peer.number, -settled)?;
        Ok(changed)
    }

    /// Counts a failed attempt for all messages that are pending for a peer. Returns its account.
    pub(crate) fn record_failure(
        &self,
        peer: u64,
        now_unix_ms: u64,
    ) -> Result<AccountId, StoreError> {
        let mut peer = self.peer(peer)?;
        peer.state.failures += 1;
        peer.state.last_failure_unix_ms = now_unix_ms;
        self.put_peer(&peer).map(|()| peer.account_id())
    }

    /// Moves pending envelopes of `from` to `to`, the peer that now has the username. Ids, texts
    /// and order stay the same. The others, and receipts, are dropped.
    pub(crate) fn readdress(
        &self,
        sender: Sender,
        from: u64,
        to: &mut Peer,
        is_kept: fn(&OutboxRow) -> bool,
    ) -> Result<(), StoreError> {
        for Queued { entry, .. } in self.take_outbox(from)? {
            if is_kept(&entry) {
                self.enqueue_again(sender, to, &entry)?;
            }
        }
        for (key, _) in self.rows_of(Table::Due, from, 0, usize::MAX)? {
            self.rows.remove(Table::Due, &key)?;
        }
        self.put_peer(to)
    }

    /// Gives the pending envelopes for `peer` new sequence numbers above `used`, the highest number
    /// that this device has used according to the recipient. Ids, texts and order stay the same.
    pub(crate) fn renumber(
        &self,
        sender: Sender,
        peer: u64,
        used: &UsedSequence,
    ) -> Result<(), StoreError> {
        if self.next_batch(peer, 0)?.first().is_none_or(|first| used.up_to < first.sequence) {
            return Ok(());
        }
        // All pending messages follow this number, so the recipient does not notice a gap.
        self.restart_sequence(sender, self.peer(peer)?, used.up_to, &used.hash)
    }

    /// Saves a peer, whose pending envelopes then follow the one with this number and link.
    pub(crate) fn restart_sequence(
        &self,
        sender: Sender,
        mut peer: Peer,
        last: u64,
        link: &[u8],
    ) -> Result<(), StoreError> {
        (peer.last_sequence, peer.last_hash) = (last, link.to_vec());
        for Queued { entry, .. } in self.take_outbox(peer.number)? {
            self.enqueue_again(sender, &mut peer, &entry)?;
        }
        self.put_peer(&peer)
    }

    /// Puts a refused message back into the outbox. Returns the peer of any message.
    pub(crate) fn retry(&self, sender: Sender, row: u64) -> Result<Option<u64>, StoreError> {
        let Some(record) = self.message_row(row)? else { return Ok(None) };
        let to = self.recipient_of(&record)?;
        if !record.failed.is_empty() && !record.is_deleted && !to.state.is_superseded {
            let entry = OutboxRow { envelope: record.envelope, row, ..OutboxRow::default() };
            self.update_peer(to.number, |peer| self.enqueue_again(sender, peer, &entry))?;
        }
        Ok(Some(to.number))
    }

    fn take_outbox(&self, peer: u64) -> Result<Vec<Queued>, StoreError> {
        let all = self.queued(peer, |_| true)?;
        for queued in &all {
            self.remove_queued(peer, queued.sequence)?;
            self.count_pending(peer, -i64::from(!queued.entry.is_control))?;
        }
        Ok(all)
    }

    /// Gives an envelope a new sequence number for `to`, and updates its message.
    fn enqueue_again(
        &self,
        sender: Sender,
        to: &mut Peer,
        entry: &OutboxRow,
    ) -> Result<(), StoreError> {
        let (old, row) = (decode(&entry.envelope)?, entry.row);
        let origin = Origin { sender, unix_ms: old.composed_unix_ms };
        let envelope =
            self.enqueue_as(origin, to, (row, entry.is_control), id_of(&old)?, &content_of(&old)?)?;
        if entry.is_repetition {
            self.mark_repetitions(to, to.last_sequence - 1)?;
        }
        let (id, Some(old)) = (id_of(&old)?, self.message_row(row)?) else { return Ok(()) };
        // A message that is handed on finds its envelope by the number, too.
        if entry.is_control && (old.is_deleted || old.id()? != id) {
            return Ok(());
        }
        let new = MessageRow { peer: to.number, envelope, failed: String::new(), ..old.clone() };
        if old.peer != new.peer {
            self.set_indexed(row, &old, false)?;
            self.set_indexed(row, &new, true)?;
            self.rows.remove(Table::Conversations, &pair(old.peer, row))?;
            self.rows.put(Table::Conversations, &pair(new.peer, row), &[])?;
        }
        // A peer can ask for new numbers again and again, which must not enlarge the journal.
        if old.peer != new.peer || !old.failed.is_empty() {
            self.journal_message(UpdateKind::Stage, to, row);
        }
        self.put_record(Table::Messages, &row.to_be_bytes(), &new)
    }

    /// Gives a content its sequence number and envelope, and adds it to the outbox unless it is a
    /// note to oneself. Returns the envelope. The caller has to save the
    /// peer.
    pub(crate) fn enqueue(
        &self,
        origin: Origin,
        peer: &mut Peer,
        row: u64,
        id: MessageId,
        content: &Content,
    ) -> Result<Vec<u8>, StoreError> {
        self.enqueue_as(origin, peer, (row, is_control(content)), id, content)
    }

    /// Like [`View::enqueue`], with a choice of [`OutboxRow::is_control`].
    pub(crate) fn enqueue_as(
        &self,
        origin: Origin,
        peer: &mut Peer,
        (row, is_control): (u64, bool),
        id: MessageId,
        content: &Content,
    ) -> Result<Vec<u8>, StoreError> {
        peer.last_sequence += 1;
        let previous = std::mem::replace(&mut peer.last_hash, envelope::link(id));
        let (to, link) = (peer.account_id(), (peer.last_sequence, previous.as_slice()));
        let envelope = envelope::compose(&origin.sender, &to, id, link, origin.unix_ms, content);
        let entry =
            OutboxRow { envelope: envelope.encode_to_vec(), row, is_control, is_repetition: false };
        if !peer.state.is_self {
            self.push_queued(peer, &entry)?;
            self.count_pending(peer.number, (!entry.is_control).into())?;
        }
        Ok(entry.envelope)
    }
}

/// Returns a key in [`Table::Meta`], which has no value.
fn key(peer: u64, row: u64, sequence: u64) -> Vec<u8> {
    [b"queued".as_slice(), &pair(peer, row), &sequence.to_be_bytes()].concat()
}

fn key_of(peer: u64, sequence: u64, entry: &OutboxRow) -> Option<Vec<u8>> {
    (entry.is_control && entry.row > 0).then(|| key(peer, entry.row, sequence))
}

impl<C: WritableRows> View<'_, C> {
    /// Returns the waiting envelopes of a message and of its changes, by sequence number.
    pub(in crate::store) fn queued_for(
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
    pub(in crate::store) fn push_queued(
        &self,
        peer: &mut Peer,
        entry: &OutboxRow,
    ) -> Result<(), StoreError> {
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
    pub(in crate::store) fn put_queued(
        &self,
        peer: u64,
        sequence: u64,
        entry: &OutboxRow,
    ) -> Result<(), StoreError> {
        self.put_record(Table::Outbox, &pair(peer, sequence), entry)?;
        key_of(peer, sequence, entry).map_or(Ok(()), |key| self.rows.put(Table::Meta, &key, &[]))
    }

    /// Takes an envelope out of the outbox.
    pub(in crate::store) fn remove_queued(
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
    pub(in crate::store) fn index_keys(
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

#[cfg(test)]
mod tests;
