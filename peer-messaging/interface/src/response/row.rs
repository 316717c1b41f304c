//! Messages, users and sessions as commands show them: the formats of `--json`.

mod account;
mod content;

use peer_messaging::conversation::{ContactStanding, Conversation};
use peer_messaging::message::{HoldReason, IMPORTED_UNSENT, TAKEN_BY_OLD_KEY};
use peer_messaging::{Correspondent, DeliveryStage, Direction, Message, Messenger};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::text::defuse;

use crate::response::reach;
pub(crate) use crate::response::row::account::{DeviceRow, PeerRow, SessionRow};
pub use crate::response::row::content::{ContentRow, SpanRow, TransferRow};
use crate::text::escape::quoted;
use crate::text::language::{Phrase, phrase};

/// One message of the history.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct MessageRow {
    /// Number in this profile, from 1, in the order of arrival or import.
    pub number: u64,
    /// UUIDv7.
    pub message_id: String,
    /// The contact: recipient or sender.
    pub with: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nickname: Option<String>,
    /// True while the contact was neither answered nor accepted.
    pub stranger: bool,
    /// `in` or `out`.
    pub direction: String,
    #[serde(flatten)]
    pub content: ContentRow,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transfer: Option<TransferRow>,
    /// True if the message was exchanged with a key that the contact no longer has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub former_key: bool,
    /// True for an unread message that may have been shown before, for example just before a crash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repeated: bool,
    /// Text as it was sent. Escape it before it is shown.
    pub text: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spans: Vec<SpanRow>,
    /// Id of the message that this one answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to_id: Option<String>,
    /// Number of that message, if it is in this conversation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply_to: Option<u64>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forwarded: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_reaction: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub their_reaction: Option<String>,
    /// True for a received message when an earlier one of the same sender is missing here.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gap: bool,
    /// Time by the sender's clock.
    pub composed_unix_ms: u64,
    #[serde(flatten)]
    pub progress: Progress,
    /// Number of finished attempts to deliver a sent message.
    pub attempts: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_attempt_unix_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_attempt_unix_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delivered_unix_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_unix_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub edited_unix_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_unix_ms: Option<u64>,
}

/// Stage of a message, and the reason why it gets no further.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Progress {
    /// `pending`, `sent`, `delivered`, `read`, `held`, `failed` or `cancelled` for a sent message;
    /// `read` or `unread` for a received one.
    pub stage: String,
    /// Reason in English.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Reason with the code `not-accepted`, `held-blocked`, `held-key-changed`, `imported-unsent`,
    /// `contact-gone` or `refused`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<Phrase>,
    /// Reason why the last attempt has failed: `obstacle-away`, `obstacle-no-relay`,
    /// `obstacle-not-at-relay`, `obstacle-relay-down` or `obstacle-relay-refused`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<Box<Phrase>>,
}

/// Conversation with a user of any standing.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct ConversationRow {
    /// Absent while no name is known for the account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    pub account_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nickname: Option<String>,
    /// Name that the user has chosen. It proves nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// `known`, `stranger`, `ignored`, `blocked`, or `you` for the notes to oneself.
    pub standing: String,
    /// True if the safety number was compared.
    pub verified: bool,
    /// True until a majority of the managers has signed the user's key, or it is verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed: bool,
    /// Time at which the user replaced their key. Earlier messages may be those of a thief.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_key_since_unix_ms: Option<u64>,
    /// Account that the managers name instead. Nothing is sent until `accept-key` or `verify`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_account_id: Option<String>,
    /// Number of messages from that account that wait for its acceptance. Present only if the
    /// user's former key has signed the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_key_messages: Option<u64>,
    /// True if the user had not accepted this account when they last answered.
    pub awaits_acceptance: bool,
    pub unread: u64,
    pub pending: u64,
    /// Number of messages that a stranger has left.
    pub request_messages: u64,
    /// Absent unless the user is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_message: Option<MessageRow>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draft: Option<String>,
    pub muted: bool,
    pub archived: bool,
    pub pinned: bool,
    /// True from `delete-conversation` until the next message, or until it is opened.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deleted: bool,
    /// Lifetime of new messages; 0 for ever.
    pub timer_seconds: u32,
    /// In lists, the last connection since the program's start: `direct` or `relayed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
}

impl From<&Message> for MessageRow {
    fn from(message: &Message) -> Self {
        let direction = if message.direction == Direction::Outgoing { "out" } else { "in" };
        let spans = message.spans.iter().map(|span| SpanRow {
            start: span.start as usize,
            end: span.end as usize,
            style: span.style().as_str_name().to_ascii_lowercase(),
        });
        Self {
            number: message.number,
            message_id: message.id.to_string(),
            with: message.with.to_string(),
            stranger: message.is_stranger,
            direction: direction.to_owned(),
            text: message.text.clone(),
            gap: message.has_gap,
            transfer: message.transfer.map(Into::into),
            former_key: message.is_of_former_key,
            repeated: message.is_repeated,
            composed_unix_ms: message.composed_unix_ms,
            progress: Progress::of(message),
            nickname: message.with.nickname.clone(),
            content: message.kind.clone().into(),
            spans: spans.collect(),
            reply_to_id: message.in_reply_to.map(|(id, _)| id.to_string()),
            reply_to: message.in_reply_to.and_then(|(_, number)| number),
            forwarded: message.is_forwarded,
            own_reaction: message.own_reaction.clone(),
            their_reaction: message.their_reaction.clone(),
            attempts: message.attempts.count,
            last_attempt_unix_ms: message.attempts.last_unix_ms,
            next_attempt_unix_ms: message.attempts.next_unix_ms,
            edited_unix_ms: message.edited_unix_ms,
            expires_unix_ms: message.expires_unix_ms,
            delivered_unix_ms: message.delivered_unix_ms,
            read_unix_ms: message.read_unix_ms,
        }
    }
}

/// Returns `true` if a message was received and not shown yet.
pub fn is_unread(message: &Message) -> bool {
    message.direction == Direction::Incoming && message.read_unix_ms.is_none()
}

/// Returns `true` if a stranger waits for a decision.
pub fn is_request(conversation: &Conversation) -> bool {
    conversation.standing == ContactStanding::Stranger && conversation.request_messages > 0
}

impl MessageRow {
    /// Describes a message, with what only the running messenger knows about its delay.
    pub(crate) fn explained(messenger: &Messenger, message: &Message) -> Self {
        let row = Self::from(message);
        Self { progress: row.progress.explained(messenger, &message.with), ..row }
    }

    pub fn is_own(&self) -> bool {
        self.direction == "out"
    }

    pub fn is_unread(&self) -> bool {
        self.progress.stage == "unread"
    }

    /// Returns `true` if the message is in the outbox.
    pub fn is_waiting(&self) -> bool {
        ["pending", "sent", "held"].contains(&&*self.progress.stage)
    }

    pub fn has_received_picture(&self) -> bool {
        self.direction == "in"
            && matches!(self.content, ContentRow::File { width: 1.., .. })
            && self.transfer.as_ref().is_some_and(|it| it.stored)
    }
}

impl ConversationRow {
    pub fn of(messenger: &Messenger, it: &Conversation) -> Self {
        let key = messenger.pinned_key(&it.with.account_id).filter(|_| !it.is_self);
        let standing = match it.standing {
            _ if it.is_self => "you",
            ContactStanding::Known => "known",
            ContactStanding::Stranger => "stranger",
            ContactStanding::Ignored => "ignored",
            ContactStanding::Blocked => "blocked",
        };
        Self {
            username: it.with.username.as_ref().map(ToString::to_string),
            account_id: it.with.account_id.to_string(),
            nickname: it.with.nickname.clone(),
            display_name: it.display_name.clone(),
            standing: standing.to_owned(),
            verified: it.is_verified,
            unconfirmed: key.as_ref().is_some_and(|key| key.is_unconfirmed),
            new_key_since_unix_ms: key.and_then(|key| key.new_since_unix_ms),
            new_key_messages: messenger.messages_of_new_key(it),
            new_account_id: it.new_account_id.map(|id| id.to_string()),
            awaits_acceptance: it.awaits_acceptance,
            unread: it.unread,
            pending: it.pending,
            request_messages: it.request_messages,
            last_message: it.last_message.as_ref().map(MessageRow::from),
            draft: it.draft.clone(),
            muted: it.is_muted,
            archived: it.is_archived,
            pinned: it.is_pinned,
            deleted: it.last_message.is_none()
                && messenger.is_conversation_deleted(&it.with.account_id),
            timer_seconds: it.timer_seconds,
            path: None,
        }
    }

    /// Returns the name by which requests refer to the conversation.
    pub fn whom(&self) -> &str {
        self.username.as_deref().unwrap_or(&self.account_id)
    }

    /// Returns the username and then the display name, on one line: `dave "Dave Müller"`. The
    /// quotation marks keep a chosen name from passing for a username or a mark.
    pub fn label(&self) -> String {
        let who = self.username.as_deref().or(self.account_id.get(..8)).unwrap_or_default();
        let chosen = defuse(self.display_name.as_deref().unwrap_or_default(), |_| " ".into());
        match Vec::from_iter(chosen.split_whitespace()).join(" ") {
            name if name.is_empty() || name == who => who.to_owned(),
            name => format!("{who} {}", quoted(&name)),
        }
    }

    pub fn is_accepted(&self) -> bool {
        ["known", "you"].contains(&&*self.standing)
    }

    /// Returns `true` if the conversation is left out of the usual list.
    pub fn is_put_away(&self) -> bool {
        // Messages of a new key keep a conversation in the list until it is accepted or muted.
        let is_back = !self.muted && self.new_key_messages.is_some_and(|it| it > 0);
        let is_unwanted = ["ignored", "blocked"].contains(&&*self.standing);
        !self.is_request() && (is_unwanted || (self.archived && !is_back))
    }

    /// Counts what waits for the user: a contact's unread messages and those of their new key, or
    /// a stranger's request, which counts as one.
    pub fn waiting(&self) -> u64 {
        if self.is_accepted() {
            self.unread + self.new_key_messages.unwrap_or(0)
        } else {
            self.is_request().into()
        }
    }

    /// Returns `true` if something waits that counts in the total, and may make a device ring.
    pub fn wants_attention(&self) -> bool {
        self.waiting() > 0 && !self.muted && !self.is_put_away()
    }

    /// Returns the warning about a new key that waits for acceptance.
    pub fn key_warning(&self, who: &str) -> Option<Phrase> {
        self.new_account_id.as_ref().map(|_| match self.new_key_messages {
            Some(count) => phrase!("contact-signed-key", who, count),
            None => phrase!("ui-new-key", who),
        })
    }

    pub fn is_request(&self) -> bool {
        self.standing == "stranger" && self.request_messages > 0
    }
}

impl Progress {
    pub fn of(message: &Message) -> Self {
        if is_unread(message) {
            return Self { stage: "unread".into(), ..Self::default() };
        }
        Self::new(&message.with.to_string(), &message.stage, message.awaits_acceptance)
    }

    /// Describes a message to `who`.
    pub fn new(who: &str, stage: &DeliveryStage, is_request: bool) -> Self {
        let request = is_request.then(|| phrase!("not-accepted", who));
        let (stage, cause) = match stage {
            DeliveryStage::Pending => ("pending", request),
            DeliveryStage::Sent => ("sent", None),
            DeliveryStage::Delivered => ("delivered", request),
            DeliveryStage::Read => ("read", None),
            DeliveryStage::Cancelled => ("cancelled", None),
            DeliveryStage::Held(HoldReason::Blocked) => {
                ("held", Some(phrase!("held-blocked", who)))
            }
            DeliveryStage::Held(HoldReason::KeyChanged) => {
                ("held", Some(phrase!("held-key-changed", who)))
            }
            DeliveryStage::Failed(why) if why == IMPORTED_UNSENT => {
                ("failed", Some(phrase!("imported-unsent")))
            }
            DeliveryStage::Failed(why) if why == TAKEN_BY_OLD_KEY => {
                ("failed", Some(phrase!("taken-by-old-key", who)))
            }
            DeliveryStage::Failed(why) => ("failed", Some(phrase!("refused", who, why))),
        };
        let reason = cause.as_ref().map(Phrase::english);
        Self { stage: stage.to_owned(), reason, cause, obstacle: None }
    }

    /// Adds the reason of a message that is pending because `who` is gone or not reached.
    pub(crate) fn explained(self, messenger: &Messenger, who: &Correspondent) -> Self {
        if self.stage != "pending" {
            return self;
        }
        if !messenger.is_gone(&who.account_id) {
            let obstacle = reach::obstacle(messenger, who).map(Box::new);
            return Self { obstacle, ..self };
        }
        let cause = phrase!("contact-gone", who);
        Self { reason: Some(cause.english()), cause: Some(cause), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_display_name_follows_the_username_and_cannot_leave_its_place() {
        for (name, label) in [
            ("Dave Müller", r#"dave "Dave Müller""#),
            ("\u{202e}a\n\u{2067}  b\" ✓", r#"dave "a b\" ✓""#),
            (" \u{200b}", "dave"),
        ] {
            let (username, display_name) = (Some("dave".into()), Some(name.into()));
            let row = ConversationRow { username, display_name, ..ConversationRow::default() };
            assert_eq!(row.label(), label);
        }
    }
}
