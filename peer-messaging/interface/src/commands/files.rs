//! Commands about files.

pub mod automatic;

use std::io;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use peer_messaging::Messenger;
use peer_messaging::file::{FileAction, FileError, safe_name};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::{self, blocking, failed, parse_path};

use crate::commands::arguments::{MessageRef, find};
use crate::commands::entry::{Reply, entries};
use crate::commands::messages::Outgoing;
use crate::commands::status::SendStatus;
use crate::output::{file, list, stdout};
use crate::picture::Thumbnail;
use crate::response::row::MessageRow;
use crate::text::language::{Phrase, phrase, t};

/// Number of files in a list.
const PAGE: usize = 40;

entries!(
    /// Sends, accepts and saves files of up to 4 GiB. Alone, lists them.
    ///
    /// A file travels once it is accepted and both of you are online. It lies encrypted in both
    /// profiles, and only `save` writes it in the clear.
    #[derive(Args)]
    #[traits(
        has_path = action.as_ref().is_some_and(FileCommand::copies),
        is_long = action.as_ref().is_some_and(FileCommand::copies),
        starts_delivery = action.as_ref().is_some_and(FileCommand::changes_transfer)
    )]
    async fn Files(
        client: &Client,
        #[command(subcommand)] action: Option<FileCommand>,
    ) -> OneOf<FileList, Phrase, SendStatus, Thumbnail> {
        let messenger = client.messenger().await?;
        let (message, action) = match action.unwrap_or(FileCommand::List { before: None }) {
            FileCommand::List { before } => {
                let files = messenger.files(before.unwrap_or(u64::MAX), PAGE).await?;
                let next = files.first().filter(|_| files.len() == PAGE).map(|it| it.number);
                return Ok(
                    FileList { messages: files.iter().map(Into::into).collect(), next }.into()
                );
            }
            FileCommand::Send(file) => return Outgoing::from(file).perform(client).await,
            FileCommand::Save { message, path } => {
                let number = find(client, &message).await?.number;
                return blocking(move || save(&messenger, number, path)).await.map(Into::into);
            }
            FileCommand::Show(FileRef { message }) => {
                let (_, content) = messenger.open_file(find(client, &message).await?.number)?;
                let picture = blocking(|| Thumbnail::of(content));
                return Ok(picture.await?.into());
            }
            FileCommand::Wait(FileRef { message }) => (message, None),
            FileCommand::Accept { message, .. } => (message, Some(FileAction::Start)),
            FileCommand::Pause(FileRef { message }) => (message, Some(FileAction::Pause)),
            FileCommand::Remove(FileRef { message }) => (message, Some(FileAction::Remove)),
        };
        let mut message = find(client, &message).await?;
        message.transfer.ok_or(FileError::NotAFile)?;
        if let Some(action) = action {
            message = messenger.act_on_file(message.number, action).await?;
        }
        Ok(FileList { messages: vec![(&message).into()], next: None }.into())
    }

    /// Messages with files, oldest first.
    fn FileList(
        messages: Vec<MessageRow>,
        /// Value of `before` that continues the list, if there may be more.
        next: Option<u64>,
    ) -> String {
        let more = next.map(|number| t!("more-files", number) + "\n");
        more.unwrap_or_default() + &list(messages, file::line, t!("no-files"))
    }
);

impl Reply for Thumbnail {
    fn text(&self) -> String {
        self.draw(stdout::is_styled())
    }
}

/// Request about a file. On the socket, paths are absolute, and no request waits for a transfer.
#[derive(Debug, Clone, PartialEq, Subcommand, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum FileCommand {
    /// Lists the newest 40 files with their numbers and states.
    List {
        /// Shows older messages: the newest below this number.
        #[arg(long, value_name = "NUMBER")]
        before: Option<u64>,
    },
    /// Copies a file into the profile, and offers it. Then stay online: `run`, or `files wait`.
    Send(NewFile),
    /// Accepts a file or ends your pause, and shows the progress. It continues where it stopped.
    #[command(visible_alias = "resume")]
    Accept {
        /// Number or id of the message.
        message: MessageRef,
        /// Returns at once, and leaves the transfer to `telegraph run`.
        #[arg(long)]
        #[serde(default)]
        background: bool,
    },
    /// Pauses a transfer in either direction, until `files resume`.
    Pause(FileRef),
    /// Stays online and shows the progress until a transfer is over, without a time limit.
    Wait(FileRef),
    /// Writes a complete file in the clear. Nothing is overwritten, opened or run.
    Save {
        /// Number or id of the message.
        message: MessageRef,
        /// New file, or a folder in which the file gets its own name.
        #[arg(value_parser = parse_path)]
        path: PathBuf,
    },
    /// Draws a picture in the terminal: PNG, JPEG, GIF or WebP.
    Show(FileRef),
    /// Declines or withdraws a file, and deletes it from the profile. Its message stays.
    #[command(visible_alias = "decline")]
    Remove(FileRef),
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileRef {
    /// Number or id of the message.
    pub message: MessageRef,
}

#[derive(Debug, Clone, PartialEq, Args, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewFile {
    /// Username of the recipient.
    username: String,
    /// File to send. It is sent as it is, with any place and time that a photo contains.
    #[arg(value_parser = parse_path)]
    path: PathBuf,
    /// Text that goes with it.
    #[arg(long, value_name = "TEXT")]
    caption: Option<String>,
    /// Id of the message, a UUID of version 7. Repeating this with the same id offers the file
    /// once.
    #[arg(long, value_name = "UUID")]
    id: Option<String>,
}

impl From<NewFile> for Outgoing {
    fn from(NewFile { username, path, caption, id }: NewFile) -> Self {
        Self {
            id,
            to: username,
            text: caption.unwrap_or_default(),
            file: Some(path),
            ..Self::default()
        }
    }
}

impl FileCommand {
    fn copies(&self) -> bool {
        matches!(self, Self::Send(_) | Self::Save { .. })
    }

    fn changes_transfer(&self) -> bool {
        matches!(self, Self::Accept { .. } | Self::Pause(_) | Self::Remove(_))
    }
}

fn save(messenger: &Messenger, number: u64, mut path: PathBuf) -> Result<Phrase, ClientError> {
    let (offer, mut content) = messenger.open_file(number)?;
    if path.is_dir() {
        path.push(safe_name(&offer.name));
    }
    local_file::create(&path, offer.size_bytes, |file| {
        io::copy(&mut content, file).map_err(failed(&path))
    })?;
    Ok(phrase!("saved", path = path.display()))
}
