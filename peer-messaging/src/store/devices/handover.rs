//! State that two people share, repeated for a contact's device that lacks it.
//!
//! All of it travels as ordinary contents, so older programs take it, too. A repeated timer keeps
//! its revision, and is marked as forwarded.

use prost::Message as _;
use telegraph_proto::account::{DeviceId, PublicKey};
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::{Content, Envelope, Reaction, Timer};

use crate::model::content::{is_control, of_kind};
use crate::model::envelope::Checked;
use crate::model::message::MessageId;
use crate::store::delivery::inbox::{InboxLimits, InboxResult};
use crate::store::delivery::outbox::{Origin, OutboxLimits};
use crate::store::error::StoreError;
use crate::store::history::message::{CHUNK, OWN};
use crate::store::people::peer::Peer;
use crate::store::rows::record::{MessageRow, OutboxRow, decode, id_of, with_content};
use crate::store::rows::table::{Order, Rows, Table, WritableRows, pair};
use crate::store::rows::view::View;

/// Age up to which a text is sent again to a new device, on our clock. A thief of the password gets
/// no more by this than by a login that much earlier.
pub(in crate::store) const RECENT_MS: u64 = 180_000;
/// Number of waiting control messages from which none is repeated. A contact can claim any number
/// of devices.
const MAX_QUEUED: usize = 4 * CHUNK;

/// Device that a contact uses now.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sighting {
    pub(crate) device: DeviceId,
    /// Time at which it has announced its address, on its own clock.
    pub(crate) since_unix_ms: u64,
    /// Whether it has accepted our user. Before that, it takes only a few envelopes.
    pub(crate) has_accepted: bool,
}

impl Sighting {
    pub(crate) fn is_news(&self, peer: &Peer) -> bool {
        let is_other = peer.state.device != self.device.as_bytes();
        peer.is_contact()
            && !peer.state.is_self
            && (is_other || (self.has_accepted && peer.state.lacks_changes))
    }
}

impl<R: Rows> View<'_, R> {
    /// Returns `true` if the first envelope for a peer was delivered to its former device.
    pub(crate) fn is_handing_on(&self, peer: u64) -> Result<bool, StoreError> {
        let Some(first) = self.next_batch(peer, 0)?.into_iter().next() else { return Ok(false) };
        let found = self.find_in(&self.peer(peer)?, OWN, first.id.as_bytes())?;
        Ok(first.entry.is_control && found.is_some_and(|(_, it)| it.delivered_unix_ms > 0))
    }

    /// Returns `true` if more than repetitions waits for a peer.
    pub(crate) fn has_users_envelopes(&self, peer: u64) -> Result<bool, StoreError> {
        let mut after = 0;
        loop {
            let batch = self.next_batch(peer, after)?;
            match batch.last() {
                Some(last) if batch.iter().all(|it| it.entry.is_repetition) => {
                    after = last.sequence
                }
                last => return Ok(last.is_some()),
            }
        }
    }

    fn has_heard(&self, peer: u64, device: &DeviceId) -> Result<bool, StoreError> {
        Ok(self.rows.get(Table::Devices, &self.device_key(peer, device))?.is_some())
    }

    /// Returns the newest [`CHUNK`] messages with a peer.
    pub(in crate::store) fn newest(&self, peer: u64) -> Result<Vec<(u64, MessageRow)>, StoreError> {
        let (all, mut found) = (self.order()?.numbers(0..u64::MAX), Vec::new());
        for row in self.listed(Table::Conversations, &[peer], all, Order::Descending, CHUNK)? {
            found.extend(self.message_row(row)?.map(|it| (row, it)));
        }
        Ok(found)
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Records the device of a contact. Returns `true` if it is a new one that may be sent more.
    pub(crate) fn meet(
        &self,
        origin: Origin,
        peer: u64,
        seen: Sighting,
    ) -> Result<bool, StoreError> {
        let mut peer = self.peer(peer)?;
        if !seen.is_news(&peer) {
            return Ok(false);
        }
        let former = std::mem::replace(&mut peer.state.device, seen.device.as_bytes().to_vec());
        let is_new = if former.is_empty() {
            !self.has_heard(peer.number, &seen.device)?
                && !self.rows_of(Table::Devices, peer.number, 0, 1)?.is_empty()
        } else {
            former != peer.state.device
        };
        if is_new {
            peer.state.device_changes += 1;
            (peer.state.lacks_changes, peer.state.shown_revision) = (true, 0);
            self.hand_on(origin, &peer, seen.since_unix_ms)?;
        }
        let (is_behind, after) = (peer.state.lacks_changes, peer.last_sequence);
        if is_behind && self.queued(peer.number, |it| it.entry.is_control)?.len() < MAX_QUEUED {
            // A running timer cannot wait for the acceptance, which may be the first answer.
            let is_due = if peer.state.timer_seconds > 0 { is_new } else { seen.has_accepted };
            if is_due && peer.state.timer_revision > 0 {
                let timer = repeated_timer(&peer);
                self.enqueue_as(origin, &mut peer, (0, true), MessageId::generate(), &timer)?;
            }
            if seen.has_accepted {
                self.repeat_changes(origin, &mut peer)?;
            }
        }
        self.mark_repetitions(&peer, after)?;
        self.put_peer(&peer).map(|()| is_behind)
    }

    /// Sets [`OutboxRow::is_repetition`] for the envelopes with sequence numbers above `after`.
    pub(crate) fn mark_repetitions(&self, peer: &Peer, after: u64) -> Result<(), StoreError> {
        for key in (after..peer.last_sequence).map(|it| pair(peer.number, it + 1)) {
            if let Some(entry) = self.record::<OutboxRow>(Table::Outbox, &key)? {
                self.put_record(Table::Outbox, &key, &OutboxRow { is_repetition: true, ..entry })?;
            }
        }
        Ok(())
    }

    /// Stores envelopes like [`View::store_incoming`], and acts on what they show of the sender.
    pub(crate) fn store_and_reconcile(
        &self,
        origin: Origin,
        from: (&PublicKey, &str),
        envelopes: &[Checked],
        limits: InboxLimits,
    ) -> Result<InboxResult, StoreError> {
        let mut has_work = false;
        // A hidden device announces no address. A replaced one may still write for a moment.
        if let (Some(peer), Some(first)) = (self.peer_of(&from.0.account_id())?, envelopes.first())
            && !peer.is_refused()
            && !self.has_heard(peer.number, &first.device_id)?
        {
            let seen =
                Sighting { device: first.device_id, since_unix_ms: u64::MAX, has_accepted: true };
            has_work = self.meet(origin, peer.number, seen)?;
        }
        let mut result = self.store_incoming(from, envelopes, limits, origin.unix_ms)?;
        let stored = envelopes[..result.stored].iter();
        let last =
            stored.filter_map(|it| Some((it, it.content.as_ref()?))).rfind(|it| !is_control(it.1));
        if let Some((checked, content)) = last.filter(|_| result.new_messages > 0) {
            has_work |= self.compare_timer(origin, result.peer, checked, content)?;
        }
        result.has_repeated |= has_work;
        Ok(result)
    }

    /// Takes the repeated texts of a message out of the outbox, when it leaves the history.
    pub(crate) fn stop_handing_on(&self, row: u64, record: &MessageRow) -> Result<(), StoreError> {
        if record.is_outgoing && record.delivered_unix_ms > 0 && !record.is_deleted {
            let own = decode(&record.envelope)?.sequence;
            let entry = self.record::<OutboxRow>(Table::Outbox, &pair(record.peer, own))?;
            if entry.is_some_and(|it| it.row == row && it.is_control) {
                self.remove_queued(record.peer, own)?;
            }
            if record.edited_unix_ms > 0 {
                let queued = self.queued_for(row, record)?;
                for (sequence, mut entry) in queued.into_iter().filter(|it| it.1.is_repetition) {
                    let id = id_of(&decode(&entry.envelope)?)?;
                    let nothing = of_kind(Kind::DeletionOf(id.to_vec()));
                    entry.envelope = with_content(&entry.envelope, &nothing)?;
                    self.put_queued(record.peer, sequence, &entry)?;
                }
            }
        }
        Ok(())
    }

    /// Queues the messages that the replaced device has just taken, unless they were read there
    /// before the new one was online. They keep their sequence numbers, and so their order.
    fn hand_on(&self, origin: Origin, peer: &Peer, since_unix_ms: u64) -> Result<(), StoreError> {
        for (row, record) in self.newest(peer.number)? {
            let (envelope, content) = record.open()?;
            let key = pair(peer.number, envelope.sequence);
            if record.is_outgoing
                && !record.is_deleted
                && !matches!(content.kind, Some(Kind::Timer(_)))
                && is_recent(origin, record.delivered_unix_ms)
                && (record.read_unix_ms == 0 || record.delivered_unix_ms > since_unix_ms)
                && envelope.from_device_id == origin.sender.device_id.as_bytes()
                && envelope.from_account_id == origin.sender.account_id.as_bytes()
                && envelope.sequence <= peer.last_sequence
                && self.rows.get(Table::Outbox, &key)?.is_none()
            {
                let entry = OutboxRow {
                    envelope: record.envelope,
                    row,
                    is_control: true,
                    is_repetition: true,
                };
                self.put_queued(peer.number, envelope.sequence, &entry)?;
            }
        }
        Ok(())
    }

    /// Queues our display name, and our changes that an export or a backup may be too old for.
    fn repeat_changes(&self, origin: Origin, peer: &mut Peer) -> Result<(), StoreError> {
        peer.state.lacks_changes = false;
        if !self.display_name()?.is_empty() {
            peer.state.sent_display_name.clear();
            self.share_profile(origin, peer)?;
        }
        let mut messages = self.newest(peer.number)?;
        // After a signed change of key, a thief may have taken changes of the older messages.
        if peer.predecessor > 0 && peer.state.new_since_unix_ms > 0 {
            messages.extend(self.newest(peer.predecessor)?);
            messages.truncate(CHUNK);
        }
        for (row, record) in messages {
            let (id, is_own_message) = (record.id()?.to_vec(), record.is_outgoing);
            let mut changes = Vec::new();
            if is_own_message && record.is_deleted {
                changes.push(of_kind(Kind::DeletionOf(id.clone())));
            } else if is_own_message && is_recent(origin, record.edited_unix_ms) {
                let Content { text, spans, .. } = record.open()?.1;
                changes.push(Content { text, spans, ..of_kind(Kind::EditOf(id.clone())) });
            }
            if !record.is_deleted
                && (record.own_reaction_unix_ms > 0 || !record.own_reaction.is_empty())
            {
                let reaction =
                    Reaction { message_id: id, is_own_message, emoji: record.own_reaction };
                changes.push(of_kind(Kind::Reaction(reaction)));
            }
            for change in changes {
                self.enqueue(origin, peer, row, MessageId::generate(), &change)?;
            }
        }
        Ok(())
    }

    /// Acts on a message with another lifetime than the timer here. A device that knows no timer
    /// adopts it, and any other repeats its own, once. Either shows in the history. Returns `true`
    /// if there is more to send.
    fn compare_timer(
        &self,
        origin: Origin,
        peer: u64,
        checked: &Checked,
        content: &Content,
    ) -> Result<bool, StoreError> {
        let (mut peer, seconds) = (self.peer(peer)?, content.expires_after_seconds);
        if seconds == peer.state.timer_seconds || matches!(content.kind, Some(Kind::Timer(_))) {
            return Ok(false);
        }
        let (envelope, id) = (decode(&checked.encoded)?, MessageId::generate());
        let revision = peer.state.timer_revision;
        if revision == 0 {
            // Any setting by a user has a higher revision.
            let timer = of_kind(Kind::Timer(Timer { seconds, revision: 1 }));
            self.apply_incoming(&mut peer, &timer, origin.unix_ms)?;
            let line =
                Envelope { message_id: id.to_vec(), content: timer.encode_to_vec(), ..envelope };
            let record = MessageRow {
                peer: peer.number,
                envelope: line.encode_to_vec(),
                delivered_unix_ms: origin.unix_ms,
                ..MessageRow::default()
            };
            let row = self.next_row()?;
            self.add_message(&mut peer, row, &record)?;
            self.put_number(Table::Ids, &self.id_key(peer.number, id), row)?;
            return self.put_peer(&peer).map(|()| false);
        }
        // The revision is a time: a message from before the setting shows no disagreement.
        let is_due = peer.is_contact()
            && envelope.composed_unix_ms > revision
            && peer.state.shown_revision != revision;
        if is_due {
            peer.state.shown_revision = revision;
            let (timer, most) = (repeated_timer(&peer), MAX_QUEUED as u64);
            let (number, after) = (peer.number, peer.last_sequence);
            self.compose(
                origin,
                peer,
                (id, timer),
                OutboxLimits { per_recipient: most, total: u64::MAX },
            )?;
            self.mark_repetitions(&self.peer(number)?, after)?;
        }
        Ok(is_due)
    }
}

fn repeated_timer(peer: &Peer) -> Content {
    let timer = Timer { seconds: peer.state.timer_seconds, revision: peer.state.timer_revision };
    Content { is_forwarded: true, ..of_kind(Kind::Timer(timer)) }
}

pub(in crate::store) fn is_recent(origin: Origin, unix_ms: u64) -> bool {
    unix_ms > 0 && origin.unix_ms.abs_diff(unix_ms) < RECENT_MS
}
