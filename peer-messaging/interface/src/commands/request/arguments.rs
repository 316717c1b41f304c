//! Arguments of the requests of the local interface.

use std::path::PathBuf;
use std::str::FromStr;

use clap::builder::BoolishValueParser;
use clap::{Args, ValueEnum};
use peer_messaging::{DeliveryStage, MessageId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::language::t;
use crate::text::time::parse_date;

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Whom {
    /// Username, or at least the first eight digits of the account's id.
    pub whom: String,
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Search {
    /// Words, of which a message must contain all. 'holi*' is a prefix, 'see you' a phrase.
    #[arg(required = true)]
    pub words: Vec<String>,
    /// Searches only the conversation with this user.
    #[arg(long, value_name = "NAME")]
    pub with: Option<String>,
    /// Begins on this day: today, yesterday, 2026-11-23+09:00, or 2026-11-23, which is in UTC
    /// (in `chat`: local).
    #[arg(long = "since", value_name = "DATE", value_parser = parse_date)]
    pub since_unix_ms: Option<u64>,
    /// Shows older messages: the newest below this number.
    #[arg(long, value_name = "NUMBER")]
    pub before: Option<u64>,
    /// Maximum number of messages: 50 unless given, 1,000 at most.
    #[arg(long)]
    pub limit: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Default, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConversationSettings {
    /// Username, or at least the first eight digits of the account's id.
    pub whom: String,
    /// Name that only you see; empty for none.
    #[arg(long, value_name = "TEXT")]
    pub nickname: Option<String>,
    /// Text to be sent later; empty for none.
    #[arg(long, value_name = "TEXT")]
    pub draft: Option<String>,
    /// Keeps new messages off the screen of `run`. They stay unread.
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
    #[arg(hide_possible_values = true)]
    pub mute: Option<bool>,
    /// Leaves the conversation out of the list until its next message, or for good if it is muted.
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
    #[arg(hide_possible_values = true)]
    pub archive: Option<bool>,
    /// Lists the conversation first.
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
    #[arg(hide_possible_values = true)]
    pub pin: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Outgoing {
    /// UUID of version 7. Repeating a request with the same id sends nothing more.
    pub id: Option<String>,
    /// Username of the recipient; your own for a note.
    pub to: String,
    #[serde(default)]
    pub text: String,
    /// Whether marks in the text are converted into formatting.
    #[serde(default)]
    pub markdown: bool,
    /// Message of this conversation that is answered.
    pub reply: Option<MessageRef>,
    /// Message whose text and file are sent instead of `text`.
    pub forward: Option<MessageRef>,
    /// Absolute path of a file that is offered. The text is its caption.
    pub file: Option<PathBuf>,
    /// Whether this is a contact request, which needs no text.
    #[serde(default)]
    pub request: bool,
    /// Stage that the reply waits for.
    #[serde(default)]
    pub wait: TargetStage,
    /// Time limit for that: 15 s unless given, an hour at most.
    pub timeout_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Verification {
    /// Username, or at least the first eight digits of the account's id.
    pub whom: String,
    /// Marks the user as verified: you have compared the numbers yourself.
    #[arg(long, group = "mark")]
    #[serde(default)]
    pub confirm: bool,
    /// Marks the user as verified if these digits from their screen or QR code, in quotes, are
    /// yours. This also accepts a new key.
    #[arg(long, group = "mark", value_name = "DIGITS")]
    pub number: Option<String>,
    /// Removes the mark.
    #[arg(long, group = "mark")]
    #[serde(default)]
    pub clear: bool,
}

/// Format of an export.
#[derive(Debug, Clone, Copy, PartialEq, ValueEnum, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportFormat {
    /// Encrypted, with contacts and files. For `import`, or for `age -d FILE | tar x`.
    Age,
    /// Unencrypted: one message on each line, as JSON.
    Jsonl,
    /// Unencrypted: a page to read.
    Html,
}

/// Part of a history, by message numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum HistoryPage {
    /// Starts at the oldest unread message, or shows the newest ones if they include all unread
    /// ones.
    #[default]
    Next,
    /// Newest messages below a number.
    Before(u64),
    /// Oldest messages above a number; 0 for the beginning.
    After(u64),
    /// Oldest messages from a number on.
    From(u64),
    /// Messages on both sides of a number.
    Around(u64),
    /// Oldest messages written or received here from a time on, in milliseconds since 1970.
    Since(u64),
}

/// Stage that a message must reach.
#[derive(Debug, Clone, Copy, PartialEq, Default, ValueEnum, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TargetStage {
    /// Stored durably on this machine.
    #[default]
    Pending,
    /// Sent to the recipient's client, which proved its identity.
    Sent,
    /// Stored durably by the recipient's client.
    Delivered,
    /// Shown to the recipient.
    Read,
}

/// Number of a message in this profile, or its id.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum MessageRef {
    Number(u64),
    Id(String),
}

impl FromStr for MessageRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match (text.strip_prefix('#').unwrap_or(text).parse(), text.parse::<MessageId>()) {
            (Ok(number), _) => Ok(Self::Number(number)),
            (_, Ok(id)) => Ok(Self::Id(id.to_string())),
            _ => Err(t!("not-a-message")),
        }
    }
}

impl TargetStage {
    pub fn stage(self) -> DeliveryStage {
        match self {
            Self::Pending => DeliveryStage::Pending,
            Self::Sent => DeliveryStage::Sent,
            Self::Delivered => DeliveryStage::Delivered,
            Self::Read => DeliveryStage::Read,
        }
    }
}
