//! Results of the requests of the local interface, in the form that `--json` prints.

pub mod command_error;
pub mod picture;
pub mod row;

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use telegraph_sdk::PortMapping;
use telegraph_sdk::client::WhoAmI;

use crate::response::command_error::CommandError;
use crate::response::picture::Thumbnail;
use crate::response::row::{ConversationRow, DeviceRow, MessageRow, PeerRow, Progress, SessionRow};
use crate::text::language::Phrase;

/// Result of a request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Response {
    Whoami(WhoAmI),
    Status(Status),
    Peers {
        peers: Vec<PeerRow>,
    },
    Contacts {
        contacts: Vec<ConversationRow>,
    },
    Requests {
        requests: Vec<ConversationRow>,
    },
    Conversations {
        conversations: Vec<ConversationRow>,
    },
    Sent(SendStatus),
    /// Messages, oldest first.
    Messages {
        messages: Vec<MessageRow>,
        /// Number of unread messages that are not included here.
        more_unread: u64,
    },
    /// Messages, newest first.
    Hits {
        messages: Vec<MessageRow>,
        /// Value of `before` that continues the search, if there may be more.
        next: Option<u64>,
    },
    Link {
        link: String,
    },
    /// Events follow: those after this cursor.
    Subscribed {
        cursor: u64,
    },
    Sessions {
        sessions: Vec<SessionRow>,
    },
    Devices {
        devices: Vec<DeviceRow>,
    },
    /// Messages with files, oldest first.
    Files {
        messages: Vec<MessageRow>,
        /// Value of `before` that continues the list, if there may be more.
        next: Option<u64>,
    },
    Picture(Thumbnail),
    SafetyNumber(Safety),
    /// Ages in seconds from which this device deletes; 0 for never.
    Retention {
        messages: u32,
        files: u32,
    },
    Exported(Exported),
    Imported(Imported),
    Recovered {
        recovery_code: String,
    },
    Enrolled {
        username: String,
        account_id: Option<String>,
        recovery_code: String,
    },
    Done {
        /// Description in English.
        message: String,
        #[serde(flatten)]
        phrase: Phrase,
    },
}

/// Safety number with a user.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Safety {
    pub with: String,
    /// Twelve groups of five digits. The QR code has them without spaces.
    pub digits: String,
    pub emoji: String,
    pub verified: bool,
    /// True if the number is that of a new key, which waits for acceptance.
    pub key_changed: bool,
}

/// Content of an export.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Exported {
    pub path: PathBuf,
    pub encrypted: bool,
    pub messages: u64,
    pub files: u64,
    /// Number of disappearing messages, which are left out.
    pub disappearing: u64,
    /// Numbers of the messages whose files could not be read.
    pub unreadable: Vec<u64>,
}

/// Additions by an import.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Imported {
    pub messages: u64,
    pub files: u64,
    /// Number of messages here that took an edit, a deletion, a reaction or a stage.
    #[serde(default)]
    pub changed: u64,
    /// Number of messages here that keep another text or reaction than the export has.
    #[serde(default)]
    pub kept: u64,
    /// Number of the newest message that was here before. The imported ones have higher numbers.
    pub after: Option<u64>,
    /// Contacts who have another key here than in the export.
    pub other_keys: Vec<String>,
    /// True if a retention is set, which deletes old ones of them again.
    pub has_retention: bool,
}

/// State of a message.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct SendStatus {
    /// Number of the message in this profile.
    pub number: Option<u64>,
    pub message_id: String,
    pub to: String,
    #[serde(flatten, serialize_with = "with_reason")]
    pub progress: Progress,
    /// True if the message offers a file.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_file: bool,
    /// True when the message reached the requested stage.
    pub done: bool,
    /// The whole message, in the reply to `status`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<Box<MessageRow>>,
}

/// State of the program that holds the profile.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    pub username: String,
    pub display_name: String,
    /// Address that is announced to others, if there is one.
    pub address: Option<String>,
    pub hidden: bool,
    pub receipts: bool,
    pub typing: bool,
    pub accept_all: bool,
    pub port_mapping: PortMapping,
    pub pending: u64,
    pub unread: u64,
    pub requests: u64,
    /// Cursor of the newest event.
    pub cursor: u64,
    /// Reason why the message store cannot be written now, so that nothing is received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_error: Option<Box<CommandError>>,
}

impl From<Phrase> for Response {
    fn from(phrase: Phrase) -> Self {
        Self::Done { message: phrase.english(), phrase }
    }
}

/// Writes the key `reason` even if there is none, as null.
fn with_reason<S: Serializer>(progress: &Progress, serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct WithReason<'a> {
        #[serde(flatten)]
        rest: Progress,
        reason: &'a Option<String>,
    }
    let rest = Progress { reason: None, ..progress.clone() };
    WithReason { rest, reason: &progress.reason }.serialize(serializer)
}
