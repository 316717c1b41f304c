//! Requests about files.

use std::io;
use std::path::PathBuf;

use peer_messaging::Messenger;
use peer_messaging::file::{FileAction, FileError, safe_name};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::local_file::{self, blocking, failed};

use crate::commands::perform::messages::{find, send};
use crate::commands::request::files::{FileCommand, FileRef};
use crate::response::Response;
use crate::response::picture::Thumbnail;
use crate::text::language::phrase;

/// Number of files in a list.
const PAGE: usize = 40;

pub(super) async fn perform(
    client: &Client,
    command: Option<FileCommand>,
) -> Result<Response, ClientError> {
    let messenger = client.messenger().await?;
    let (message, action) = match command.unwrap_or(FileCommand::List { before: None }) {
        FileCommand::List { before } => {
            let files = messenger.files(before.unwrap_or(u64::MAX), PAGE).await?;
            let next = files.first().filter(|_| files.len() == PAGE).map(|it| it.number);
            return Ok(Response::Files { messages: files.iter().map(Into::into).collect(), next });
        }
        FileCommand::Send(file) => return send(client, file.into()).await,
        FileCommand::Save { message, path } => {
            let number = find(client, &message).await?.number;
            return blocking(move || save(&messenger, number, path)).await;
        }
        FileCommand::Show(FileRef { message }) => {
            let (_, content) = messenger.open_file(find(client, &message).await?.number)?;
            return blocking(|| {
                Thumbnail::of(content).map(Response::Picture).ok_or(ClientError::NotAPicture)
            })
            .await;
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
    Ok(Response::Files { messages: vec![(&message).into()], next: None })
}

fn save(messenger: &Messenger, number: u64, mut path: PathBuf) -> Result<Response, ClientError> {
    let (offer, mut content) = messenger.open_file(number)?;
    if path.is_dir() {
        path.push(safe_name(&offer.name));
    }
    local_file::create(&path, offer.size_bytes, |file| {
        io::copy(&mut content, file).map_err(failed(&path))
    })?;
    Ok(phrase!("saved", path = path.display()).into())
}
