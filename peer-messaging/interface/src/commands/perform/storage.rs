//! Requests that keep or discard the data of a profile.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use peer_messaging::conversation::Retention;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::local_file::blocking;
use telegraph_sdk::password::Password;

use crate::archive::{backup, export};
use crate::commands::request::ExportFormat;
use crate::output::file::size;
use crate::response::Response;
use crate::text::language::phrase;

/// Shortest retention. `6m` must not delete a history that was meant to be kept for six months.
const MIN_RETENTION_SECONDS: u32 = 86_400;

pub(super) async fn export(
    client: &Client,
    path: PathBuf,
    format: ExportFormat,
    passphrase: Option<Secret>,
) -> Result<Response, ClientError> {
    let (messenger, owner) = (client.messenger().await?, client.link().await?);
    let written = blocking(move || match format {
        ExportFormat::Age => export::encrypted(
            &messenger,
            &owner,
            &path,
            &Password::new(passphrase.as_ref().map_or("", |it| &it.0))?,
        ),
        _ if passphrase.is_some() => Err(ClientError::PlainFormat),
        ExportFormat::Jsonl => export::json_lines(&messenger, &path),
        ExportFormat::Html => export::html(&messenger, &owner, &path),
    });
    written.await.map(Response::Exported)
}

pub(super) async fn import(
    client: &Client,
    path: PathBuf,
    passphrase: Secret,
) -> Result<Response, ClientError> {
    let (messenger, own) = (client.messenger().await?, client.link().await?);
    blocking(move || export::import(&messenger, &own, &path, &Password::new(&passphrase.0)?))
        .await
        .map(Response::Imported)
}

pub(super) async fn back_up(
    client: &Client,
    path: PathBuf,
    passphrase: Secret,
) -> Result<Response, ClientError> {
    let (profile, messenger, owner) =
        (client.profile().clone(), client.messenger().await?, client.link().await?);
    let done = phrase!("backed-up", path = path.display());
    blocking(move || {
        backup::write(&profile, &messenger, &owner, &path, &Password::new(&passphrase.0)?)
    })
    .await?;
    Ok(done.into())
}

pub(super) async fn retention(
    client: &Client,
    messages: Option<u32>,
    files: Option<u32>,
) -> Result<Response, ClientError> {
    if messages.iter().chain(&files).any(|it| (1..MIN_RETENTION_SECONDS).contains(it)) {
        return Err(ClientError::ShortRetention);
    }
    let messenger = client.messenger().await?;
    let old = messenger.retention()?;
    let new = Retention {
        messages_seconds: messages.unwrap_or(old.messages_seconds),
        files_seconds: files.unwrap_or(old.files_seconds),
    };
    if new != old {
        messenger.set_retention(new).await?;
    }
    Ok(Response::Retention { messages: new.messages_seconds, files: new.files_seconds })
}

pub(super) async fn compact(client: &Client) -> Result<Response, ClientError> {
    let (messenger, store) = (client.messenger().await?, client.profile().store_file());
    let files = [store.with_added_extension("wal"), store];
    let taken =
        || size(files.iter().flat_map(|it| it.metadata()).map(|it| it.blocks() * 512).sum());
    let before = taken();
    messenger.compact().await?;
    Ok(phrase!("compacted", before, after = taken()).into())
}
