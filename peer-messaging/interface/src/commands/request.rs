//! Requests of the local interface. Most of them are also commands of `telegraph`, and of `run`
//! after a slash: one definition gives the parser, the help and the schema.

mod arguments;
pub mod files;

use std::path::PathBuf;

use clap::Subcommand;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::rest::Secret;

pub use crate::commands::request::arguments::{
    ConversationSettings, ExportFormat, HistoryPage, MessageRef, Outgoing, Search, TargetStage,
    Verification, Whom,
};
use crate::commands::request::files::{FileCommand, NewFile};
use crate::text::time::parse_duration;

/// Request to the program that holds a profile.
#[derive(Debug, Clone, PartialEq, Subcommand, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "command", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Request {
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
    ///
    /// If the key has changed once more, this is refused until `verify` has shown the newest.
    AcceptKey {
        /// Username.
        username: String,
        /// Accepts only the key of this account: `new_account_id` in `contacts --json`.
        #[arg(long, value_name = "ID")]
        #[serde(skip_serializing_if = "Option::is_none")]
        account: Option<String>,
    },
    /// Shows the safety number that you share with a user, or marks the user as verified.
    ///
    /// Both of you run this, and compare in person or by telephone. If the numbers are equal, no
    /// other person can read your messages, not even with the help of the managers.
    Verify(Verification),
    /// Sends, accepts and saves files of up to 4 GiB. Alone, lists them.
    ///
    /// A file travels once it is accepted and both of you are online. It lies encrypted in both
    /// profiles, and only `save` writes it in the clear.
    Files {
        #[command(subcommand)]
        action: Option<FileCommand>,
    },
    /// Shows or sets how long this device keeps messages and files. Older ones are deleted at once.
    ///
    /// Unread and undelivered messages stay. The other side keeps its copies: see `timer`.
    Retention {
        /// Age from which messages are deleted, such as 30d or 52w (at least 1d), or off. In JSON:
        /// seconds, or 0.
        #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
        messages: Option<u32>,
        /// The same for files. Their messages stay.
        #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
        files: Option<u32>,
    },
    /// Gives unused space back, and overwrites what is left of deleted messages and files.
    ///
    /// An SSD, a snapshot or a backup can keep such remains all the same, encrypted. This needs
    /// room for a copy of the messages.
    Compact,
    /// Shows whether a user is online, or when they last were.
    Seen {
        /// Username.
        username: String,
    },
    /// Lists the devices that have logged in to your account.
    Devices,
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
        /// Deprecated: use `page` and `shown`. If given, the default page is the newest; if false,
        /// its messages are marked as shown at once.
        #[serde(skip_serializing_if = "Option::is_none")]
        peek: Option<bool>,
        /// If true, pages go by time instead of by number. The two differ after an import.
        #[serde(skip_serializing_if = "Option::is_none")]
        by_time: Option<bool>,
    },
    /// Announces that these messages are about to be shown. Until `shown`, they are then
    /// `repeated`.
    #[command(skip)]
    Showing { numbers: Vec<u64> },
    /// Writes the history to a new file, by its absolute path. The format `age` needs a passphrase.
    #[command(skip)]
    Export {
        path: PathBuf,
        format: ExportFormat,
        #[schemars(with = "Option<String>")]
        passphrase: Option<Secret>,
    },
    /// Adds what is missing here from an export in the format `age`.
    #[command(skip)]
    Import {
        path: PathBuf,
        #[schemars(with = "String")]
        passphrase: Secret,
    },
    /// Writes the whole profile to a new file.
    #[command(skip)]
    Backup {
        path: PathBuf,
        #[schemars(with = "String")]
        passphrase: Secret,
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
    /// Ends all other sessions.
    #[command(skip)]
    RevokeOthers,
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

impl Request {
    /// Returns the request with the user that it names as the store spells them: `bob` for `@bob`.
    pub fn with_plain_name(mut self) -> Self {
        if let Self::Search(Search { with: Some(name), .. })
        | Self::Conversation(ConversationSettings { whom: name, .. })
        | Self::Timer { username: name, .. }
        | Self::Connect(Whom { whom: name })
        | Self::Accept(Whom { whom: name })
        | Self::Ignore(Whom { whom: name })
        | Self::Block { whom: Some(name) }
        | Self::Unblock(Whom { whom: name })
        | Self::AcceptKey { username: name, .. }
        | Self::Verify(Verification { whom: name, .. })
        | Self::Files { action: Some(FileCommand::Send(NewFile { username: name, .. })) }
        | Self::Seen { username: name }
        | Self::Send(Outgoing { to: name, .. })
        | Self::Read { with: Some(name), .. }
        | Self::Typing { to: name } = &mut self
        {
            *name = telegraph_input::name(name).to_owned();
        }
        self
    }

    /// Returns `true` if the request can leave something to deliver, and does not wait for that.
    pub fn starts_delivery(&self) -> bool {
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
                | Self::Verify(Verification { number: Some(_), .. })
        ) || matches!(
            self.file_command(),
            Some(FileCommand::Accept { .. } | FileCommand::Pause(_) | FileCommand::Remove(_))
        )
    }

    /// Returns `true` if the time that the request takes depends on the amount of data.
    pub fn is_long(&self) -> bool {
        match self {
            Self::Send(it) => it.file.is_some() || it.forward.is_some(),
            Self::Files { action } => {
                matches!(action, Some(FileCommand::Save { .. } | FileCommand::Send(_)))
            }
            Self::Export { .. } | Self::Import { .. } | Self::Backup { .. } => true,
            other => matches!(other, Self::Compact | Self::Retention { .. }),
        }
    }

    /// Returns the time from which the request reads or searches.
    pub fn since_unix_ms(&self) -> Option<u64> {
        match self {
            Self::Read { page: HistoryPage::Since(unix_ms), .. } => Some(*unix_ms),
            Self::Search(search) => search.since_unix_ms,
            _ => None,
        }
    }

    /// Returns the message whose transfer a command follows to its end.
    pub fn followed_file(&self) -> Option<&MessageRef> {
        match self.file_command()? {
            FileCommand::Accept { message, background: false } => Some(message),
            FileCommand::Wait(file) => Some(&file.message),
            _ => None,
        }
    }

    pub fn file_command(&self) -> Option<&FileCommand> {
        if let Self::Files { action } = self { action.as_ref() } else { None }
    }
}

impl From<FileCommand> for Request {
    fn from(action: FileCommand) -> Self {
        Self::Files { action: Some(action) }
    }
}
