//! Results of the requests of the local interface, in the form that `--json` prints.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::client::WhoAmI;
use crate::language::Phrase;
use crate::presence::port_mapping::PortMapping;
use crate::row::{ConversationRow, MessageRow, PeerRow, Progress, SessionRow};

/// Result of a request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub(crate) enum Response {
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

/// State of a message.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct SendStatus {
    /// Number of the message in this profile.
    pub(crate) number: Option<u64>,
    pub(crate) message_id: String,
    pub(crate) to: String,
    #[serde(flatten)]
    pub(crate) progress: Progress,
    /// True when the message reached the requested stage.
    pub(crate) done: bool,
    /// The whole message, in the reply to `status`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) message: Option<Box<MessageRow>>,
}

/// State of the program that holds the profile.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Status {
    pub(crate) username: String,
    pub(crate) display_name: String,
    /// Address that is announced to others, if there is one.
    pub(crate) address: Option<String>,
    pub(crate) hidden: bool,
    pub(crate) receipts: bool,
    pub(crate) typing: bool,
    pub(crate) accept_all: bool,
    pub(crate) port_mapping: PortMapping,
    pub(crate) pending: u64,
    pub(crate) unread: u64,
    pub(crate) requests: u64,
    /// Cursor of the newest event.
    pub(crate) cursor: u64,
}

impl From<Phrase> for Response {
    fn from(phrase: Phrase) -> Self {
        Self::Done { message: phrase.english(), phrase }
    }
}
