//! Messages as users see them.

use std::fmt;
use std::str::FromStr;

use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::peer::{FileOffer, Span};
use uuid::Uuid;

use crate::model::file::Transfer;

/// Reason in [`DeliveryStage::Failed`] of a message that was exported before it was delivered.
pub const IMPORTED_UNSENT: &str = "it was not delivered when it was exported";

/// Reason in [`DeliveryStage::Failed`] for a message that a replaced key has taken.
pub const TAKEN_BY_OLD_KEY: &str = "it went to a key that its owner had replaced";

/// Permanent id of a message: a UUIDv7 created when it was composed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageId(Uuid);

/// Error of input that is not a message id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid message id: it must be a UUID of version 7, such as `telegraph send` prints")]
pub struct NotAMessageId;

impl MessageId {
    /// Generates a new id.
    pub fn generate() -> Self {
        Self(Uuid::now_v7())
    }

    /// Creates an id from 16 bytes. Fails with [`NotAMessageId`] if they are not a UUIDv7.
    pub fn from_slice(bytes: &[u8]) -> Result<Self, NotAMessageId> {
        let uuid = Uuid::from_slice(bytes).map_err(|_| NotAMessageId)?;
        if uuid.get_version_num() == 7 { Ok(Self(uuid)) } else { Err(NotAMessageId) }
    }

    pub(crate) fn to_vec(self) -> Vec<u8> {
        self.as_bytes().to_vec()
    }

    /// Returns the 16 bytes.
    pub fn as_bytes(&self) -> &[u8; 16] {
        self.0.as_bytes()
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for MessageId {
    type Err = NotAMessageId;
    fn from_str(text: &str) -> Result<Self, NotAMessageId> {
        let uuid = Uuid::parse_str(text).map_err(|_| NotAMessageId)?;
        Self::from_slice(uuid.as_bytes())
    }
}

/// Delivery stage of an outgoing message. `Pending < Sent < Delivered < Read`; the others are
/// comparable only with themselves.
///
/// - The first four stages only advance, except that `Sent` becomes `Pending` again if the
///   attempt fails. After a crash, a message delivered in its last moment is sent once more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeliveryStage {
    /// Durable on this device. It is sent as soon as the recipient can be reached.
    Pending,
    /// Sent to the recipient's messenger over an authenticated connection, but not yet
    /// acknowledged. It is sent again if no acknowledgement arrives.
    Sent,
    /// Durable on the recipient's device.
    Delivered,
    /// Shown to the recipient.
    Read,
    /// Waiting for a decision of the user, for the reason given. No byte is sent before the
    /// decision.
    Held(HoldReason),
    /// Rejected permanently, for the reason given. It is sent again only on request.
    Failed(String),
    /// Withdrawn by the user before it was known to be delivered.
    Cancelled,
}

/// Reason why the messages to a user are held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldReason {
    /// The user is blocked.
    Blocked,
    /// The directory names another key for the user than the pinned one.
    KeyChanged,
}

/// Kind of a message in the history.
#[derive(Debug, Clone, PartialEq)]
pub enum MessageKind {
    /// Text alone.
    Text,
    /// Offer of a file or a picture. The text is its caption.
    File(FileOffer),
    /// Request to be accepted as a contact.
    ContactRequest,
    /// New lifetime of the following messages in seconds; 0 for ever.
    Timer(u32),
    /// Place of a message that its author has deleted or cancelled.
    Deleted,
    /// Message of a newer program. It is kept, and interpreted after an update.
    Unknown,
}

/// Attempts to deliver an outgoing message. Times are in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Attempts {
    /// Number of finished attempts, including a successful one.
    pub count: u64,
    /// Time of the last one. For a delivered message, this is when it was sent.
    pub last_unix_ms: Option<u64>,
    /// Time of the next one by the timer. It is made earlier if the recipient returns.
    pub next_unix_ms: Option<u64>,
}

impl DeliveryStage {
    /// Returns `true` if the message makes no further progress by itself.
    pub(crate) fn is_settled(&self) -> bool {
        matches!(self, Self::Read | Self::Held(_) | Self::Failed(_) | Self::Cancelled)
    }

    fn rank(&self) -> Option<u8> {
        match self {
            Self::Pending => Some(0),
            Self::Sent => Some(1),
            Self::Delivered => Some(2),
            Self::Read => Some(3),
            Self::Held(_) | Self::Failed(_) | Self::Cancelled => None,
        }
    }
}

impl PartialOrd for DeliveryStage {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        match (self.rank(), other.rank()) {
            (Some(a), Some(b)) => Some(a.cmp(&b)),
            _ => (self == other).then_some(std::cmp::Ordering::Equal),
        }
    }
}

/// Direction of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// Received from another user.
    Incoming,
    /// Sent to another user.
    Outgoing,
}

/// Other user of a conversation. Displayed by name, or by the short account id while the name of a
/// sender who wrote first is unknown.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Correspondent {
    /// Account of the user; proven in TLS.
    pub account_id: AccountId,
    /// Name of the user, if known.
    pub username: Option<Username>,
    /// Name that our user has given them. It is displayed, and never used as an address.
    pub nickname: Option<String>,
}

impl fmt::Display for Correspondent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.username {
            Some(name) => name.fmt(f),
            None => f.write_str(&self.account_id.short()),
        }
    }
}

/// Message in the history.
#[derive(Clone, PartialEq)]
pub struct Message {
    /// Number on this device, from 1, in the order of arrival or import.
    pub number: u64,
    /// Permanent id of the message.
    pub id: MessageId,
    /// Direction of the message.
    pub direction: Direction,
    /// Other user of the conversation.
    pub with: Correspondent,
    /// Sequence number among the messages from one sender device to one account, from 1.
    pub sequence: u64,
    /// Whether the other user is a stranger: neither written to nor accepted yet.
    pub is_stranger: bool,
    /// Whether the conversation is muted.
    pub is_muted: bool,
    /// Whether the message was received while an earlier one from the same device was missing here.
    pub has_gap: bool,
    /// Text of the message: 0 to 16,384 bytes with any characters. Escape it before printing it to
    /// a terminal.
    pub text: String,
    /// Kind of the message.
    pub kind: MessageKind,
    /// Transfer of the file that the message offers.
    pub transfer: Option<Transfer>,
    /// Whether the message was exchanged with a key that the other user's name no longer has.
    pub is_of_former_key: bool,
    /// Whether this unread message may have been shown by a program that ended before it could
    /// record that. See [`crate::Messenger::mark_showing`].
    pub is_repeated: bool,
    /// Formatted parts of the text.
    pub spans: Vec<Span>,
    /// Id of the message that this one answers, and its number if it is in this conversation.
    pub in_reply_to: Option<(MessageId, Option<u64>)>,
    /// Whether the text comes from another message.
    pub is_forwarded: bool,
    /// Reaction of our user.
    pub own_reaction: Option<String>,
    /// Reaction of the other user.
    pub their_reaction: Option<String>,
    /// Time of the last edit, on this device's clock.
    pub edited_unix_ms: Option<u64>,
    /// Time at which the message disappears, once its timer runs.
    pub expires_unix_ms: Option<u64>,
    /// Attempts to deliver an outgoing message.
    pub attempts: Attempts,
    /// Whether the recipient had not accepted our user when it last answered.
    pub awaits_acceptance: bool,
    /// Time when the message was composed, on the sender's clock.
    pub composed_unix_ms: u64,
    /// Time when the message became durable on the recipient's device, on this device's clock: when
    /// the receipt or the message arrived here.
    pub delivered_unix_ms: Option<u64>,
    /// Time when the message was shown to the recipient, on the recipient's clock.
    pub read_unix_ms: Option<u64>,
    /// Delivery stage. Received messages are `Delivered` or `Read`.
    pub stage: DeliveryStage,
}

impl fmt::Debug for Message {
    /// Omits the text, because messages can appear in logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Message")
            .field("id", &self.id.to_string())
            .field("direction", &self.direction)
            .field("with", &self.with.to_string())
            .field("sequence", &self.sequence)
            .field("stage", &self.stage)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stages_rise_and_the_stuck_ones_compare_with_nothing() {
        assert!(
            DeliveryStage::Pending < DeliveryStage::Sent
                && DeliveryStage::Sent < DeliveryStage::Delivered
        );
        assert!(DeliveryStage::Delivered < DeliveryStage::Read);
        let held = DeliveryStage::Held(HoldReason::Blocked);
        let failed = DeliveryStage::Failed("x".into());
        for other in [
            DeliveryStage::Pending,
            DeliveryStage::Sent,
            DeliveryStage::Delivered,
            DeliveryStage::Read,
            failed,
        ] {
            assert_eq!(held.partial_cmp(&other), None);
        }
    }

    #[test]
    fn only_version_seven_names_a_message() {
        let id = MessageId::generate();
        assert_eq!(id.to_string().parse::<MessageId>().unwrap(), id);
        assert!(MessageId::from_slice(&[0; 16]).is_err());
        assert!(MessageId::from_slice(&[0x77; 15]).is_err());
        assert!("67e55044-10b1-426f-9247-bb680e5fe0c8".parse::<MessageId>().is_err());
    }
}
