//! Records that are stored encrypted. They are encoded in protobuf so that fields can be added.
//! Field numbers are never reused.

use prost::Message as _;
use telegraph_proto::peer::file_status::Decision;
use telegraph_proto::peer::{Content, Envelope};

use crate::model::message::MessageId;
use crate::store::error::StoreError;

/// Person, identified by the pinned account.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PeerRow {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) account_id: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) public_key: Vec<u8>,
    /// Username, or empty if it is not known yet.
    #[prost(string, tag = "3")]
    pub(crate) username: String,
    #[prost(string, repeated, tag = "4")]
    pub(crate) addresses: Vec<String>,
    #[prost(uint64, tag = "5")]
    pub(crate) address_sequence: u64,
    /// Sequence number of our last message to this person, or 0 if there is none.
    #[prost(uint64, tag = "6")]
    pub(crate) last_sequence: u64,
    /// Link to that message, or empty if there is none.
    #[prost(bytes = "vec", tag = "7")]
    pub(crate) last_hash: Vec<u8>,
    // Format 1 used the numbers 8 and 9.
    /// Whether we wrote to this person or accepted them.
    #[prost(bool, tag = "10")]
    pub(crate) is_known: bool,
    /// Public key that the directory returns instead of the pinned one, or empty if there is none.
    #[prost(bytes = "vec", tag = "11")]
    pub(crate) new_public_key: Vec<u8>,
    /// Number of the peer that had the username before, or 0 if there is none.
    #[prost(uint64, tag = "12")]
    pub(crate) predecessor: u64,
    /// Network whose quota is charged for the messages this person left as a stranger. Empty if no
    /// messages count.
    #[prost(string, tag = "13")]
    pub(crate) network: String,
    /// Whether messages from and to this person are blocked.
    #[prost(bool, tag = "14")]
    pub(crate) is_blocked: bool,
    #[prost(message, required, tag = "15")]
    pub(crate) state: ConversationRow,
}

/// State of the conversation with a person. Empty texts stand for none.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ConversationRow {
    #[prost(string, tag = "1")]
    pub(crate) nickname: String,
    #[prost(string, tag = "2")]
    pub(crate) display_name: String,
    /// Display name of our user that this person was sent last.
    #[prost(string, tag = "3")]
    pub(crate) sent_display_name: String,
    #[prost(bool, tag = "4")]
    pub(crate) is_self: bool,
    #[prost(bool, tag = "5")]
    pub(crate) is_ignored: bool,
    #[prost(bool, tag = "6")]
    pub(crate) is_muted: bool,
    #[prost(bool, tag = "7")]
    pub(crate) is_archived: bool,
    #[prost(bool, tag = "8")]
    pub(crate) is_pinned: bool,
    #[prost(bool, tag = "9")]
    pub(crate) awaits_acceptance: bool,
    #[prost(uint32, tag = "10")]
    pub(crate) timer_seconds: u32,
    #[prost(uint64, tag = "11")]
    pub(crate) timer_revision: u64,
    /// Number of all failed attempts to deliver to this person.
    #[prost(uint64, tag = "12")]
    pub(crate) failures: u64,
    #[prost(uint64, tag = "13")]
    pub(crate) last_failure_unix_ms: u64,
    /// Number of control messages received since our user last read or wrote here.
    #[prost(uint64, tag = "14")]
    pub(crate) controls: u64,
    /// Whether the username has passed to another key. This one may be stolen, and is sent nothing.
    #[prost(bool, tag = "15")]
    pub(crate) is_superseded: bool,
    /// Whether our user has compared the safety number of this key.
    #[prost(bool, tag = "16")]
    pub(crate) is_verified: bool,
    /// Device that this person was last seen with.
    #[prost(bytes = "vec", tag = "17")]
    pub(crate) device: Vec<u8>,
    /// Number of times that another device has taken its place.
    #[prost(uint64, tag = "18")]
    pub(crate) device_changes: u64,
    /// Whether that device has yet to be sent our earlier changes.
    #[prost(bool, tag = "19")]
    pub(crate) lacks_changes: bool,
    /// Revision of the timer that was repeated in the history, because a message did not have it.
    #[prost(uint64, tag = "20")]
    pub(crate) shown_revision: u64,
    /// Account of the new key that our user was warned of first, or has looked at since.
    #[prost(bytes = "vec", tag = "21")]
    pub(crate) shown_account: Vec<u8>,
    /// Whether the directory's last answer was that it has no such account.
    #[prost(bool, tag = "22")]
    pub(crate) is_gone: bool,
    /// Time at which we last reached this person, who cannot call us; 0 if they can.
    #[prost(uint64, tag = "23")]
    pub(crate) way_back_unix_ms: u64,
    /// Whether all waiting control messages are in [`crate::store::delivery::outbox`].
    #[prost(bool, tag = "24")]
    pub(crate) has_outbox_index: bool,
    /// See [`crate::PinnedKey`] for these three; 0 stands for no time.
    #[prost(bool, tag = "25")]
    pub(crate) is_unconfirmed: bool,
    #[prost(bool, tag = "26")]
    pub(crate) is_retired: bool,
    #[prost(uint64, tag = "27")]
    pub(crate) new_since_unix_ms: u64,
    /// Whether our user has deleted the conversation, and not opened it since.
    #[prost(bool, tag = "28")]
    pub(crate) is_deleted: bool,
    /// Whether a contact's key has signed its name over to this one.
    #[prost(bool, tag = "29")]
    pub(crate) is_successor: bool,
}

/// Incoming or outgoing message.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct MessageRow {
    #[prost(uint64, tag = "1")]
    pub(crate) peer: u64,
    #[prost(bool, tag = "2")]
    pub(crate) is_outgoing: bool,
    /// Encoded envelope, with the current content.
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) envelope: Vec<u8>,
    #[prost(uint64, tag = "4")]
    pub(crate) delivered_unix_ms: u64,
    #[prost(uint64, tag = "5")]
    pub(crate) read_unix_ms: u64,
    /// Reason for a final refusal, or empty if the message was not refused.
    #[prost(string, tag = "6")]
    pub(crate) failed: String,
    #[prost(bool, tag = "7")]
    pub(crate) has_gap: bool,
    /// Whether the content needs a newer program.
    #[prost(bool, tag = "8")]
    pub(crate) is_unknown: bool,
    /// Whether the author has deleted the content.
    #[prost(bool, tag = "9")]
    pub(crate) is_deleted: bool,
    #[prost(bool, tag = "10")]
    pub(crate) is_cancelled: bool,
    #[prost(uint64, tag = "11")]
    pub(crate) edited_unix_ms: u64,
    #[prost(uint64, tag = "12")]
    pub(crate) expires_unix_ms: u64,
    #[prost(string, tag = "13")]
    pub(crate) own_reaction: String,
    #[prost(string, tag = "14")]
    pub(crate) their_reaction: String,
    /// [`ConversationRow::failures`] when the message was composed.
    #[prost(uint64, tag = "15")]
    pub(crate) earlier_failures: u64,
    /// Number of attempts, and time of the last one, once there is a final answer.
    #[prost(uint64, tag = "16")]
    pub(crate) attempts: u64,
    #[prost(uint64, tag = "17")]
    pub(crate) sent_unix_ms: u64,
    /// Whether an incoming message was shown without a read receipt.
    #[prost(bool, tag = "18")]
    pub(crate) is_read_privately: bool,
    /// Whether a program was about to show this message.
    #[prost(bool, tag = "19")]
    pub(crate) is_showing: bool,
    /// Times at which the reactions were set or removed; 0 if unknown.
    #[prost(uint64, tag = "20")]
    pub(crate) own_reaction_unix_ms: u64,
    #[prost(uint64, tag = "21")]
    pub(crate) their_reaction_unix_ms: u64,
}

/// File that a message offers.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct FileRow {
    /// Key of the blob; empty if there is none.
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) key: Vec<u8>,
    #[prost(enumeration = "Decision", tag = "2")]
    pub(crate) ours: i32,
    #[prost(enumeration = "Decision", tag = "3")]
    pub(crate) theirs: i32,
    /// Progress, for display. The blob itself decides where a transfer resumes.
    #[prost(uint64, tag = "4")]
    pub(crate) done_bytes: u64,
    /// Time since which the whole blob is durable; 0 if it is not.
    #[prost(uint64, tag = "5")]
    pub(crate) stored_unix_ms: u64,
}

/// Envelope that waits for its delivery. It is independent of the history.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct OutboxRow {
    #[prost(bytes = "vec", tag = "1")]
    pub(crate) envelope: Vec<u8>,
    /// Row of the message that the envelope contains or changes; 0 if there is none.
    #[prost(uint64, tag = "2")]
    pub(crate) row: u64,
    /// Whether no pending message depends on it: it is a control message, or a repetition.
    #[prost(bool, tag = "3")]
    pub(crate) is_control: bool,
    /// Whether a device of the recipient has caused it, and not our user.
    #[prost(bool, tag = "4")]
    pub(crate) is_repetition: bool,
}

/// Changes of one commit.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct JournalRow {
    /// [`crate::model::conversation::UpdateKind`] of each change.
    #[prost(int32, repeated, tag = "1")]
    pub(crate) kinds: Vec<i32>,
    /// Row number, or peer number, of each change.
    #[prost(uint64, repeated, tag = "2")]
    pub(crate) subjects: Vec<u64>,
}

impl MessageRow {
    /// Returns the envelope and its content. The content is empty if it is unknown or deleted.
    pub(crate) fn open(&self) -> Result<(Envelope, Content), StoreError> {
        let envelope = decode(&self.envelope)?;
        let content = if self.is_unknown { Content::default() } else { content_of(&envelope)? };
        Ok((envelope, content))
    }

    pub(crate) fn id(&self) -> Result<MessageId, StoreError> {
        id_of(&decode(&self.envelope)?)
    }

    /// Returns `true` for an outgoing message without a final answer.
    pub(crate) fn is_pending(&self) -> bool {
        self.delivered_unix_ms == 0 && self.failed.is_empty() && !self.is_cancelled
    }

    /// Returns the time at which the message was written or received, on this device's clock.
    pub(crate) fn added_unix_ms(&self) -> Result<u64, StoreError> {
        Ok(if self.is_outgoing {
            decode(&self.envelope)?.composed_unix_ms
        } else {
            self.delivered_unix_ms
        })
    }

    pub(crate) fn is_unread(&self) -> bool {
        !self.is_outgoing && self.read_unix_ms == 0
    }

    /// Marks a message whose content was removed as deleted. It then needs no reading.
    pub(crate) fn set_deleted(&mut self, now_unix_ms: u64) {
        if self.is_unread() {
            self.read_at(now_unix_ms);
            self.is_read_privately = true;
        }
        (self.is_deleted, self.is_unknown, self.edited_unix_ms) = (true, false, 0);
        self.own_reaction.clear();
        self.their_reaction.clear();
    }

    /// Sets the time of reading, which may come from the clock of either side. It is never earlier
    /// than the time of delivery.
    pub(crate) fn read_at(&mut self, unix_ms: u64) {
        self.read_unix_ms = unix_ms.max(self.delivered_unix_ms).max(1);
    }
}

/// Device that sends messages to us.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct DeviceRow {
    /// Highest sequence number received.
    #[prost(uint64, tag = "2")]
    pub(crate) received_up_to: u64,
    /// Link to the message with that number.
    #[prost(bytes = "vec", tag = "3")]
    pub(crate) received_hash: Vec<u8>,
    // Format 1 also used the numbers 1, 4, 5 and 7.
    /// Sequence number up to which format 1 had sent read receipts.
    #[prost(uint64, tag = "6")]
    pub(crate) notified_up_to: u64,
    /// Whether envelopes are missing that no message in the history shows yet.
    #[prost(bool, tag = "8")]
    pub(crate) has_gap: bool,
}

pub(crate) fn decode(envelope: &[u8]) -> Result<Envelope, StoreError> {
    Envelope::decode(envelope).map_err(|_| StoreError::Damaged("a message cannot be decoded"))
}

pub(crate) fn id_of(envelope: &Envelope) -> Result<MessageId, StoreError> {
    MessageId::from_slice(&envelope.message_id)
        .map_err(|_| StoreError::Damaged("a message has no valid id"))
}

pub(crate) fn content_of(envelope: &Envelope) -> Result<Content, StoreError> {
    Content::decode(envelope.content.as_slice())
        .map_err(|_| StoreError::Damaged("a message's content cannot be decoded"))
}

/// Returns an encoded envelope with another content.
pub(crate) fn with_content(envelope: &[u8], content: &Content) -> Result<Vec<u8>, StoreError> {
    Ok(Envelope { content: content.encode_to_vec(), ..decode(envelope)? }.encode_to_vec())
}

/// Returns a stored text, or `None` if it is empty.
pub(crate) fn optional(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}
