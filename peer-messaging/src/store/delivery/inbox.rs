//! Incoming messages. Each message is stored once, even if it is sent repeatedly.

use telegraph_proto::account::{DeviceId, PublicKey};
use telegraph_proto::peer::content::Kind;

use crate::model::content::is_control;
use crate::model::envelope::{self, Checked};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::store::people::stranger::MessageQuota;
use crate::store::rows::record::{DeviceRow, FileRow, MessageRow};
use crate::store::rows::table::{Rows, Table, WritableRows};
use crate::store::rows::view::View;

/// Size that a control message counts for at least. It can leave the record of a new stranger.
const MIN_CONTROL_BYTES: u64 = 1024;

/// Number of control messages from which a repeated timer counts as a message, for their limit.
const MAX_SILENT_TIMERS: u64 = 10_000;

/// Limits for messages from others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct InboxLimits {
    /// Maximum number of unread messages from one known person, and of control messages that
    /// arrive while our user neither reads nor writes in the conversation.
    pub(crate) per_sender: u64,
    /// Quota for one stranger. Read messages count, too.
    pub(crate) per_stranger: MessageQuota,
    /// Quota for all strangers together.
    pub(crate) all_strangers: MessageQuota,
}

/// Result of storing incoming messages.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct InboxResult {
    /// Number of messages that are new.
    pub(crate) new_messages: u64,
    /// Number of messages that are durable, since this call or an earlier one.
    pub(crate) stored: usize,
    /// Highest number used by the device, if the next message was refused because its number was
    /// used before. `None` if it was refused for lack of space.
    pub(crate) used: Option<UsedSequence>,
    /// Whether the device has to be sent something again, such as the read receipt of a message
    /// that was already stored.
    pub(crate) has_repeated: bool,
    /// Whether the sender is blocked. No messages are accepted then.
    pub(crate) is_blocked: bool,
    /// Whether the username of the sender is not known yet.
    pub(crate) is_nameless: bool,
    /// Whether the sender is known.
    pub(crate) is_known: bool,
    pub(crate) peer: u64,
}

/// Highest sequence number that a device has used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UsedSequence {
    pub(crate) up_to: u64,
    /// Link to the message with that number.
    pub(crate) hash: Vec<u8>,
}

impl<R: Rows> View<'_, R> {
    pub(crate) fn device_key(&self, peer: u64, device: &DeviceId) -> [u8; 24] {
        let mut key = [0; 24];
        key[..8].copy_from_slice(&peer.to_be_bytes());
        key[8..].copy_from_slice(&self.sealer.hash("device", &[device.as_bytes()]));
        key
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Stores the new messages that `sender` sent from `network`, in order. Stops at the first
    /// message that exceeds a limit or has a used number. Accepts nothing from blocked senders.
    pub(crate) fn store_incoming(
        &self,
        (sender, network): (&PublicKey, &str),
        envelopes: &[Checked],
        limits: InboxLimits,
        now_unix_ms: u64,
    ) -> Result<InboxResult, StoreError> {
        let known = self.peer_of(&sender.account_id())?;
        if known.as_ref().is_some_and(Peer::is_refused) {
            return Ok(InboxResult { is_blocked: true, ..InboxResult::default() });
        }
        let quota = self.remaining_quota(known.as_ref(), network, limits)?;
        let Some(first) = envelopes.first().filter(|it| known.is_some() || quota.covers(cost(it)))
        else {
            // Otherwise an unlimited number of strangers could fill the disk with their peer
            // records.
            return Ok(InboxResult::default());
        };
        let before = known.map_or_else(|| self.peer_with_key(sender), Ok)?;
        let mut peer = before.clone();
        let device_key = self.device_key(peer.number, &first.device_id);
        let stored: Option<DeviceRow> = self.record(Table::Devices, &device_key)?;
        let mut device = stored.clone().unwrap_or_default();
        let (mut result, mut added) = (InboxResult::default(), MessageQuota::default());
        for checked in envelopes {
            let (id_key, cost) = (self.id_key(peer.number, checked.id), cost(checked));
            let former = self.came_before(&peer, checked.id)?.then_some(0);
            if let Some(row) = self.number(Table::Ids, &id_key)?.or(former) {
                // Format 1 has recorded another link, and a restored sender has other numbers.
                if matches!(checked.sequence.checked_sub(device.received_up_to), Some(0 | 1)) {
                    device.received_up_to = checked.sequence;
                    device.received_hash = envelope::link(checked.id);
                }
                // A device that sends a message twice may have lost the read receipt, too.
                if let Some(record) = self.message_row(row)? {
                    result.has_repeated |= self.schedule_receipt(row, &record)?;
                }
            } else if checked.sequence <= device.received_up_to {
                let hash = device.received_hash.clone();
                result.used = Some(UsedSequence { up_to: device.received_up_to, hash });
                break;
            } else if quota.covers(added.plus(cost))
                && (cost.messages > 0 || peer.state.controls < limits.per_sender)
            {
                added = added.plus(cost);
                let row = self.receive(&mut peer, &mut device, checked, now_unix_ms)?;
                self.put_number(Table::Ids, &id_key, row)?;
            } else {
                break;
            }
            result.stored += 1;
        }
        // Repetitions alone record a new device only as often as a contact may send controls.
        if added.bytes > 0
            || stored.is_some()
            || (peer.is_known && peer.state.controls < limits.per_sender)
        {
            peer.state.controls += u64::from(added.bytes == 0 && stored.is_none());
            self.put_record(Table::Devices, &device_key, &device)?;
        }
        if !peer.is_known && added.bytes > 0 {
            self.count_stranger_messages(&mut peer, network, added)?;
        }
        if peer != before {
            self.put_peer(&peer)?;
        }
        Ok(InboxResult {
            new_messages: added.messages,
            is_nameless: peer.username.is_none(),
            is_known: peer.is_known,
            peer: peer.number,
            ..result
        })
    }

    fn remaining_quota(
        &self,
        peer: Option<&Peer>,
        network: &str,
        limits: InboxLimits,
    ) -> Result<MessageQuota, StoreError> {
        match peer {
            Some(peer) if peer.is_known => {
                let unread = self.counts(peer.number)?.unread;
                let messages = limits.per_sender.saturating_sub(unread);
                Ok(MessageQuota { messages, ..MessageQuota::UNLIMITED })
            }
            _ => {
                let limits = (limits.per_stranger, limits.all_strangers);
                self.stranger_quota(peer, network, limits)
            }
        }
    }

    /// Takes a new envelope. Returns its row, or 0 for a control message. The caller has to save
    /// the peer and the device.
    fn receive(
        &self,
        peer: &mut Peer,
        device: &mut DeviceRow,
        checked: &Checked,
        now_unix_ms: u64,
    ) -> Result<u64, StoreError> {
        assert!(checked.sequence > device.received_up_to, "numbers of one device only rise");
        device.has_gap |= follows_gap(device, checked);
        device.received_up_to = checked.sequence;
        device.received_hash = envelope::link(checked.id);
        if let Some(content) = &checked.content {
            let seconds = peer.state.timer_seconds;
            self.apply_incoming(peer, content, now_unix_ms)?;
            // A repeated timer is shown only if it changes the one here.
            let is_silent = matches!(content.kind, Some(Kind::Timer(_)))
                && content.is_forwarded
                && peer.is_known
                && peer.state.timer_seconds == seconds
                && peer.state.controls < MAX_SILENT_TIMERS;
            if is_control(content) || is_silent {
                peer.state.controls += 1;
                return Ok(0);
            }
        }
        let record = MessageRow {
            peer: peer.number,
            envelope: checked.encoded.clone(),
            delivered_unix_ms: now_unix_ms,
            has_gap: std::mem::take(&mut device.has_gap),
            is_unknown: checked.content.is_none(),
            ..MessageRow::default()
        };
        let row = self.next_row()?;
        if checked.content.as_ref().is_some_and(|it| matches!(it.kind, Some(Kind::File(_)))) {
            self.set_file(row, Some(&FileRow::default()))?;
        }
        self.add_message(peer, row, &record).map(|()| row)
    }
}

/// Returns the part of a quota that an envelope takes.
fn cost(checked: &Checked) -> MessageQuota {
    let is_control = checked.content.as_ref().is_some_and(is_control);
    let bytes = checked.encoded.len() as u64;
    match is_control {
        true => MessageQuota { messages: 0, bytes: bytes.max(MIN_CONTROL_BYTES) },
        false => MessageQuota { messages: 1, bytes },
    }
}

/// Returns `true` if messages are missing between the last one from a device and this one. Compares
/// the sequence numbers, and the hash of the previous envelope as stated by the sender.
fn follows_gap(device: &DeviceRow, checked: &Checked) -> bool {
    let is_next = Some(checked.sequence) == device.received_up_to.checked_add(1);
    let is_first = device.received_up_to == 0;
    !is_next || (!is_first && checked.previous != device.received_hash)
}
