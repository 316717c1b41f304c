//! Requests of the local interface. Most of them are also commands of `telegraph`, and of `run`
//! after a slash: one definition gives the parser, the help and the schema.

use std::str::FromStr;

use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand, ValueEnum};
use peer_messaging::{DeliveryStage, MessageId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::rest::Secret;

use crate::language::t;
use crate::time::{parse_date, parse_duration};

/// Request to the program that holds a profile.
#[derive(Debug, Clone, PartialEq, Subcommand, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "command", rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) enum Request {
    /// Finds messages, newest first. Case and accents do not matter.
    Search(Search),
    /// Lists conversations with their last message, pinned ones first.
    Conversations {
        /// Lists the archived ones instead.
        #[arg(long)]
        #[serde(default)]
        archived: bool,
    },
    /// Sets the nickname or the draft of a conversation, or mutes, archives or pins it.
    Conversation(ConversationSettings),
    /// Makes the following messages of a conversation disappear, on both sides.
    Timer {
        /// Username.
        username: String,
        /// Lifetime of a message, such as 30s, 5m, 8h, 1d or 4w, or off. In JSON: seconds, or 0.
        #[arg(value_name = "DURATION", value_parser = parse_duration)]
        seconds: u32,
    },
    /// Replaces the text of a message of yours, pending or delivered.
    Edit {
        /// Number or id of the message.
        message: MessageRef,
        /// New text, as one argument.
        text: String,
        /// Converts **bold**, *italic*, ~~strikethrough~~ and `code`.
        #[arg(long)]
        #[serde(default)]
        markdown: bool,
    },
    /// Reacts to a message.
    React {
        /// Number or id of the message.
        message: MessageRef,
        /// Reaction. Without one, your former reaction is removed.
        emoji: Option<String>,
    },
    /// Deletes a message on this device. A pending one is not sent any more.
    Delete {
        /// Number or id of the message.
        message: MessageRef,
        /// Deletes a message of yours at its recipient, too.
        #[arg(long)]
        #[serde(default)]
        for_both: bool,
    },
    /// Withdraws a message that is not delivered yet.
    Cancel {
        /// Number or id of the message.
        message: MessageRef,
    },
    /// Tries now to deliver a pending or failed message.
    Retry {
        /// Number or id of the message.
        message: MessageRef,
    },
    /// Tries now to deliver all that waits for a user. While hidden, also receives from that user.
    Connect(Whom),
    /// Shows the state of this client, or of one message with its times and attempts.
    Status {
        /// Number or id of the message.
        message: Option<MessageRef>,
        /// Stage for which the reply says `done`.
        #[arg(skip)]
        #[serde(default)]
        wait: TargetStage,
    },
    /// Lists the strangers who wait for your decision. `read NAME` shows what one of them wrote.
    Requests {
        /// Lists the ignored ones instead.
        #[arg(long)]
        #[serde(default)]
        ignored: bool,
    },
    /// Lets a user write to you, as an answer also does.
    Accept(Whom),
    /// Puts a request aside. Its sender is not notified.
    Ignore(Whom),
    /// Stops accepting messages from a user, who is not notified. Alone, lists the blocked users.
    Block {
        /// Username, or at least the first eight digits of the account's id.
        whom: Option<String>,
    },
    /// Accepts messages from a blocked user again.
    Unblock(Whom),
    /// Sends to the new key that the managers name for a user. It belongs to a new account of that
    /// name, or to an impostor: first ask the user in another way.
    AcceptKey {
        /// Username.
        username: String,
    },
    /// Lists your contacts, strangers who wrote, and blocked users.
    Contacts,
    /// Shows your contact link, and its QR code.
    Link,
    /// Adds the contact of a link. Its key is trusted instead of the managers' answer.
    Add {
        /// Contact link, in quotes.
        link: String,
    },
    /// Sets the name that your contacts see beside your username.
    Name {
        /// Display name, as one argument; empty for none.
        display_name: String,
    },
    /// Lists the users who are online.
    Peers,
    /// Shows the profile's account, session and connection.
    Whoami,
    /// Ends the session. Account and messages stay in the profile.
    Logout,
    /// Sends a message.
    #[command(skip)]
    Send(Outgoing),
    /// Returns messages and leaves them unread: the caller reports with `shown` which it has shown.
    #[command(skip)]
    Read {
        /// Username or account id. Without it, requests and blocked users are left out.
        with: Option<String>,
        #[serde(default)]
        page: HistoryPage,
        /// Maximum number of messages: 50 unless given, 1,000 at most.
        limit: Option<u32>,
    },
    /// Marks exactly the messages with these numbers as shown.
    #[command(skip)]
    Shown { numbers: Vec<u64> },
    /// Reports to a contact that the user is typing. Repeat it every few seconds.
    #[command(skip)]
    Typing { to: String },
    /// Turns the connection into a stream of events: those after this cursor, or from now on.
    #[command(skip)]
    Subscribe { after: Option<u64> },
    /// Lists the sessions of the account.
    #[command(skip)]
    Sessions,
    /// Ends a session.
    #[command(skip)]
    Revoke { session_id: String },
    /// Changes the password.
    #[command(skip)]
    Passwd {
        #[schemars(with = "String")]
        old: Secret,
        #[schemars(with = "String")]
        new: Secret,
    },
    /// Deletes the account.
    #[command(skip)]
    DeleteAccount {
        #[schemars(with = "String")]
        password: Secret,
    },
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Whom {
    /// Username, or at least the first eight digits of the account's id.
    pub(crate) whom: String,
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Search {
    /// Words, of which a message must contain all. 'holi*' is a prefix, 'see you' a phrase.
    #[arg(required = true)]
    pub(crate) words: Vec<String>,
    /// Searches only the conversation with this user.
    #[arg(long, value_name = "NAME")]
    pub(crate) with: Option<String>,
    /// Begins on this day (UTC), such as 2026-11-23.
    #[arg(long = "since", value_name = "DATE", value_parser = parse_date)]
    pub(crate) since_unix_ms: Option<u64>,
    /// Shows older messages: the newest below this number.
    #[arg(long, value_name = "NUMBER")]
    pub(crate) before: Option<u64>,
    /// Maximum number of messages: 50 unless given, 1,000 at most.
    #[arg(long)]
    pub(crate) limit: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ConversationSettings {
    /// Username, or at least the first eight digits of the account's id.
    pub(crate) whom: String,
    /// Name that only you see; empty for none.
    #[arg(long, value_name = "TEXT")]
    pub(crate) nickname: Option<String>,
    /// Text to be sent later; empty for none.
    #[arg(long, value_name = "TEXT")]
    pub(crate) draft: Option<String>,
    /// Keeps new messages off the screen of `run`. They stay unread.
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
    #[arg(hide_possible_values = true)]
    pub(crate) mute: Option<bool>,
    /// Leaves the conversation out of the list until its next message, or for good if it is muted.
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
    #[arg(hide_possible_values = true)]
    pub(crate) archive: Option<bool>,
    /// Lists the conversation first.
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
    #[arg(hide_possible_values = true)]
    pub(crate) pin: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Outgoing {
    /// UUID of version 7. Repeating a request with the same id sends nothing more.
    pub(crate) id: Option<String>,
    /// Username of the recipient; your own for a note.
    pub(crate) to: String,
    #[serde(default)]
    pub(crate) text: String,
    /// Whether marks in the text are converted into formatting.
    #[serde(default)]
    pub(crate) markdown: bool,
    /// Message of this conversation that is answered.
    pub(crate) reply: Option<MessageRef>,
    /// Message whose text is sent instead of `text`.
    pub(crate) forward: Option<MessageRef>,
    /// Whether this is a contact request, which needs no text.
    #[serde(default)]
    pub(crate) request: bool,
    /// Stage that the reply waits for.
    #[serde(default)]
    pub(crate) wait: TargetStage,
    /// Time limit for that: 15 s unless given, an hour at most.
    pub(crate) timeout_ms: Option<u64>,
}

/// Number of a message in this profile, or its id.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub(crate) enum MessageRef {
    Number(u64),
    Id(String),
}

/// Part of a history, by message numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum HistoryPage {
    /// Starts at the oldest unread message, or shows the newest ones if they include all unread
    /// ones.
    #[default]
    Next,
    /// Newest messages below a number.
    Before(u64),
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
pub(crate) enum TargetStage {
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

impl Request {
    /// Returns `true` if the request can leave something to deliver, and does not wait for that.
    pub(crate) fn starts_delivery(&self) -> bool {
        matches!(
            self,
            Self::Timer { .. }
                | Self::Edit { .. }
                | Self::React { .. }
                | Self::Delete { .. }
                | Self::Cancel { .. }
                | Self::Retry { .. }
                | Self::Connect(_)
                | Self::Accept(_)
                | Self::AcceptKey { .. }
                | Self::Shown { .. }
        )
    }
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
    pub(crate) fn stage(self) -> DeliveryStage {
        match self {
            Self::Pending => DeliveryStage::Pending,
            Self::Sent => DeliveryStage::Sent,
            Self::Delivered => DeliveryStage::Delivered,
            Self::Read => DeliveryStage::Read,
        }
    }
}
