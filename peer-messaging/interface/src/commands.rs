//! The lists of all requests and replies. Each has its entry in the file of its subject, from which
//! the command line, the slash command, the socket and the schema follow
//! (`docs/messenger/socket-api.md`).

pub mod account;
pub mod arguments;
pub(crate) mod contacts;
pub mod conversations;
pub mod entry;
pub mod files;
pub mod history;
pub mod invitation;
pub(crate) mod markdown;
pub mod messages;
pub mod status;
pub mod storage;
pub mod typed_line;

use std::io;

use clap::Subcommand;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::client::{Client, WhoAmI};
use telegraph_sdk::error::ClientError;

use crate::archive::export::{Exported, Imported};
use crate::commands::arguments::MessageRef;
use crate::commands::entry::{Reply, Traits, replies, requests};
use crate::commands::files::FileCommand;
use crate::output::print_text;
use crate::picture::Thumbnail;
use crate::response::command_error::CommandError;
use crate::text::language::Phrase;

requests!(
    /// Request to the program that holds a profile.
    #[derive(Debug, Clone, PartialEq, Subcommand, Serialize, Deserialize, JsonSchema)]
    #[serde(tag = "command", rename_all = "kebab-case", deny_unknown_fields)]
    pub enum Request {
        Search(history::Search),
        Conversations(conversations::Conversations),
        Conversation(conversations::Conversation),
        DeleteConversation(conversations::DeleteConversation),
        Timer(conversations::Timer),
        Edit(messages::Edit),
        React(messages::React),
        Delete(messages::Delete),
        Cancel(messages::Cancel),
        Retry(messages::Retry),
        Connect(conversations::Connect),
        Status(status::ShowStatus),
        Requests(contacts::Requests),
        Accept(contacts::Accept),
        Ignore(contacts::Ignore),
        Block(contacts::Block),
        Unblock(contacts::Unblock),
        AcceptKey(contacts::AcceptKey),
        Verify(contacts::Verify),
        Files(files::Files),
        Retention(storage::Retention),
        Compact(storage::Compact),
        Seen(account::Seen),
        Devices(account::Devices),
        Contacts(contacts::Contacts),
        Invite(invitation::Invite),
        Link(contacts::Link),
        Add(contacts::Add),
        Name(account::Name),
        Peers(account::Peers),
        Whoami(status::Whoami),
        Logout(account::Logout),
        #[command(skip)]
        Send(messages::Outgoing),
        #[command(skip)]
        Read(history::Read),
        #[command(skip)]
        Showing(history::Showing),
        #[command(skip)]
        Export(storage::Export),
        #[command(skip)]
        Import(storage::Import),
        #[command(skip)]
        Backup(storage::Backup),
        #[command(skip)]
        Shown(history::Shown),
        #[command(skip)]
        Typing(conversations::Typing),
        #[command(skip)]
        Subscribe(status::Subscribe),
        #[command(skip)]
        Sessions(account::Sessions),
        #[command(skip)]
        Revoke(account::Revoke),
        #[command(skip)]
        RevokeOthers(account::RevokeOthers),
        #[command(skip)]
        Passwd(account::Passwd),
        #[command(skip)]
        DeleteAccount(account::DeleteAccount),
    }
);

replies!(
    /// Result of a request.
    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
    #[serde(tag = "kind", rename_all = "kebab-case")]
    pub enum Response {
        Whoami(WhoAmI),
        Status(status::Status),
        Peers(account::PeerList),
        Contacts(contacts::ContactList),
        Requests(contacts::RequestList),
        Conversations(conversations::ConversationList),
        Sent(status::SendStatus),
        Messages(history::Messages),
        Hits(history::Hits),
        Link(contacts::OwnLink),
        Invitation(invitation::InvitationLink),
        Subscribed(status::Subscribed),
        Sessions(account::SessionList),
        Devices(account::DeviceList),
        Files(files::FileList),
        Picture(Thumbnail),
        SafetyNumber(contacts::Safety),
        Retention(storage::RetentionAges),
        Exported(Exported),
        Imported(Imported),
        Recovered(account::Recovered),
        Enrolled(account::Enrolled),
        Done(status::Done),
    }
);

impl Request {
    /// Returns the message whose transfer a command follows to its end.
    pub fn followed_file(&self) -> Option<&MessageRef> {
        let Self::Files(files) = self else { return None };
        match files.action.as_ref()? {
            FileCommand::Accept { message, background: false } => Some(message),
            FileCommand::Wait(file) => Some(&file.message),
            _ => None,
        }
    }
}

impl Response {
    pub fn format(&self, json: bool) -> io::Result<String> {
        Ok(if json { serde_json::to_string(self)? } else { self.text() })
    }

    /// Prints the reply on stdout. A closed pipe is not an error.
    pub fn print(&self, json: bool) -> Result<(), CommandError> {
        let printed = self.format(json).and_then(|text| print_text(&text));
        printed.map_err(|error| CommandError::output(&error))
    }

    /// Returns the warnings that are no part of the text.
    pub fn warnings(&self) -> &[Phrase] {
        match self {
            Self::Sent(it) => &it.warnings,
            Self::Messages(it) => &it.warnings,
            _ => &[],
        }
    }

    pub fn exit_code(&self) -> u8 {
        if let Self::Sent(sent) = self { sent.exit_code() } else { 0 }
    }
}

impl From<FileCommand> for Request {
    fn from(action: FileCommand) -> Self {
        files::Files { action: Some(action) }.into()
    }
}

impl From<Phrase> for Response {
    fn from(phrase: Phrase) -> Self {
        status::Done { message: phrase.english(), phrase }.into()
    }
}
