//! Conversations as users see them: their list, parts of their history, and changes to them.

use telegraph_proto::account::{AccountId, Username};

use crate::model::message::{Correspondent, Message};

/// Standing of another user: whether their messages are accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContactStanding {
    /// We wrote to the user, or accepted the user.
    Known,
    /// The user wrote, and was not answered yet. Strangers have a small quota.
    Stranger,
    /// The user is a stranger whose request was put aside. The user cannot notice the difference.
    Ignored,
    /// No messages are accepted from the user, and none are sent.
    Blocked,
}

/// Conversation with another user, or the notes to oneself.
#[derive(Debug, Clone, PartialEq)]
pub struct Conversation {
    /// The other user.
    pub with: Correspondent,
    /// Name that a known user has given themselves. It proves nothing.
    pub display_name: Option<String>,
    /// Standing of the user.
    pub standing: ContactStanding,
    /// Whether our user has compared the safety number, and no other key was named since.
    pub is_verified: bool,
    /// Account that the directory names instead of the pinned one. Nothing is sent until
    /// [`crate::Messenger::accept_new_key`].
    pub new_account_id: Option<AccountId>,
    /// Whether these are the notes to oneself.
    pub is_self: bool,
    /// Whether the user had not accepted our user when they last answered.
    pub awaits_acceptance: bool,
    /// Number of messages from the user that were not shown yet.
    pub unread: u64,
    /// Number of messages to the user that were not delivered yet.
    pub pending: u64,
    /// Number of messages that the user has left as a request; 0 once the user is known.
    pub request_messages: u64,
    /// Newest message. `None` unless the user is known: a request is shown only on demand.
    pub last_message: Option<Message>,
    /// Unsent text.
    pub draft: Option<String>,
    /// Whether new messages should not draw attention.
    pub is_muted: bool,
    /// Whether the conversation is put away. A new message ends this, unless it is also muted.
    pub is_archived: bool,
    /// Whether the conversation is listed first.
    pub is_pinned: bool,
    /// Lifetime of new messages in seconds; 0 for ever.
    pub timer_seconds: u32,
}

/// Settings of a conversation that stay on this device. `None` leaves a setting as it is.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Preferences {
    /// Nickname of at most 64 bytes; empty for none.
    pub nickname: Option<String>,
    /// Unsent text, as long as a message at most; empty for none. Sending it clears it.
    pub draft: Option<String>,
    /// See [`Conversation::is_muted`].
    pub is_muted: Option<bool>,
    /// See [`Conversation::is_archived`].
    pub is_archived: Option<bool>,
    /// See [`Conversation::is_pinned`].
    pub is_pinned: Option<bool>,
}

/// Ages in seconds from which this device deletes; 0 for never. They count from the last of
/// writing, delivery, reading here, and the completion of a file. Unread and undelivered messages
/// and unfinished downloads stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Retention {
    /// Age of messages, with their files.
    pub messages_seconds: u32,
    /// Age of files. Their messages stay.
    pub files_seconds: u32,
}

/// Conversations that a history covers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// All of them, including requests.
    All,
    /// All except requests, and conversations with blocked users.
    Contacts,
    /// One of them: a username, or at least the first eight digits of an account id.
    With(String),
}

impl From<Option<&Username>> for Scope {
    fn from(with: Option<&Username>) -> Self {
        with.map_or(Self::All, |name| Self::With(name.to_string()))
    }
}

/// Part of a history. [`Message::number`]s serve as cursors: they never change and are never
/// reused. Pages go by these numbers, except in [`crate::Messenger::page_in`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Page {
    /// Newest messages below this number.
    Before(u64),
    /// Oldest messages from this number on.
    From(u64),
    /// Messages on both sides of this number, with it.
    Around(u64),
    /// Oldest messages that were written or received here from this time on, in milliseconds since
    /// 1970. The start is approximate where this device's clock was set back.
    Since(u64),
}

/// Entry of the journal of all changes.
#[derive(Debug, Clone, PartialEq)]
pub struct Update {
    /// Position in the journal: from 1, without gaps, the same after a restart.
    pub cursor: u64,
    /// Kind of the change.
    pub kind: UpdateKind,
    /// Object of the change, in its current state.
    pub subject: Subject,
}

/// Kind of a change. The numbers are part of the disk format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum UpdateKind {
    /// A request arrived, or the standing, a name or a setting of a conversation changed.
    Conversation = 0,
    /// A message was written, or received from a known user, or its sender was accepted.
    Added = 1,
    /// A message was delivered, refused or read.
    Stage = 2,
    /// A message was edited, or is understood since an update.
    Edited = 3,
    /// A message was deleted or cancelled by its author.
    Deleted = 4,
    /// A reaction of the other user or of ours changed.
    Reacted = 5,
    /// A message left the history: it has expired, or was deleted on this device.
    Removed = 6,
    /// The file of a message was accepted, paused, completed or removed, by either side.
    File = 7,
}

/// Object of a change.
#[derive(Debug, Clone, PartialEq)]
pub enum Subject {
    /// Conversation.
    Conversation(Box<Conversation>),
    /// Message.
    Message(Box<Message>),
    /// Number of a message that is no longer in the history.
    Gone(u64),
}
