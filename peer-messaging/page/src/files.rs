//! Files between browser and profile, as streams. An upload is a line of JSON, then the bytes.

use std::fs::{self, File};
use std::io::{self, Cursor, Read};
use std::path::Path;
use std::sync::Arc;

use axum::body::Body;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use axum::{Json, extract};
use futures_util::StreamExt;
use peer_messaging::file::FileError;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use telegraph_interface::commands::messages::offer;
use telegraph_interface::commands::storage::{Export, ExportFormat, Import};
use telegraph_interface::commands::{Request, perform};
use telegraph_interface::opening::open_profile;
use telegraph_interface::picture::{is_displayable, location};
use telegraph_interface::text::language::phrase;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::{blocking, failed};
use telegraph_sdk::password::Password;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, DuplexStream, duplex};
use tokio_util::io::{ReaderStream, SyncIoBridge};

use crate::app::{App, Open};
use crate::failure::{Failure, Outcome};

/// Size of buffers, of the longest line of JSON, and of the part in which a picture states its
/// size.
const CHUNK: usize = 256 << 10;
/// Maximum size of a picture that is shown in the history.
pub(super) const MAX_PICTURE_BYTES: u64 = 16 << 20;
/// Maximum size of a file from a remote browser.
pub(super) const MAX_REMOTE_BYTES: usize = 256 << 20;
/// Folder in the profile for encrypted exports on their way.
const SCRATCH: &str = "page-transfers";

#[derive(Deserialize)]
struct NewFile {
    id: String,
    to: String,
    name: String,
    size_bytes: u64,
    caption: String,
    keeps_location: bool,
}

#[derive(Deserialize)]
pub(super) struct Archive {
    passphrase: Secret,
}

#[derive(Deserialize)]
pub(super) struct OfflineExport {
    password: Secret,
    passphrase: Secret,
}

pub(super) fn remove_leftovers(profile: &Path) {
    let _ = fs::remove_dir_all(profile.join(SCRATCH));
}

pub(super) async fn send(Open(online): Open, body: Body) -> Outcome {
    receive(body, |mut file: NewFile, mut content| async move {
        let mut head = Vec::new();
        (&mut content).take(CHUNK as u64).read_to_end(&mut head).await.map_err(FileError::Io)?;
        if !file.keeps_location && location::is_photo(&head) {
            head = without_location(&file, head, &mut content).await?;
            file.size_bytes = head.len() as u64;
        }
        let offer = offer(file.name, file.size_bytes, Cursor::new(&head));
        let content = Read::chain(Cursor::new(head), SyncIoBridge::new(content));
        Ok(online
            .client
            .send_file(file.id.parse()?, &file.to.parse()?, file.caption.into(), offer, content)
            .await?)
    })
    .await
}

/// Reads the rest of a photo. Fails rather than let a location through.
async fn without_location(
    file: &NewFile,
    mut photo: Vec<u8>,
    rest: &mut BufReader<DuplexStream>,
) -> Outcome<Vec<u8>> {
    let refusal = || Failure::of(phrase!("error-location", name = file.name));
    if file.size_bytes > location::MAX_PHOTO_BYTES {
        return Err(refusal());
    }
    rest.take(file.size_bytes).read_to_end(&mut photo).await.map_err(FileError::Io)?;
    // A cancelled upload ends early.
    if photo.len() as u64 != file.size_bytes {
        return Err(FileError::Io(io::ErrorKind::UnexpectedEof.into()).into());
    }
    blocking(move || Ok(location::remove(photo))).await?.ok_or_else(refusal)
}

/// Answers with a file whose own bytes, not only its offer, say that a browser can show it.
pub(super) async fn picture(Open(online): Open, number: extract::Path<u64>) -> Outcome<Vec<u8>> {
    let (_, content) = online.messenger.open_file(*number)?;
    let bytes = blocking(move || {
        let mut bytes = Vec::new();
        content.take(MAX_PICTURE_BYTES).read_to_end(&mut bytes).map_err(FileError::Io)?;
        is_displayable(&bytes).then_some(bytes).ok_or(ClientError::NotAPicture)
    });
    Ok(bytes.await?)
}

pub(super) async fn download(Open(online): Open, number: extract::Path<u64>) -> Outcome<Response> {
    let (offer, content) = online.messenger.open_file(*number)?;
    Ok(attachment(content, offer.size_bytes))
}

pub(super) async fn export(
    Open(online): Open,
    Json(Archive { passphrase }): Json<Archive>,
) -> Outcome<Response> {
    exported(&online.client, passphrase).await
}

/// Exports without a login, which would end the session of the device that is to import it.
pub(super) async fn export_offline(
    extract::State(app): extract::State<Arc<App>>,
    Json(OfflineExport { password, passphrase }): Json<OfflineExport>,
) -> Outcome<Response> {
    let options = app.options.lock().await;
    if app.is_hosted || app.current().online.is_some() {
        return Err(Failure::of(phrase!("error-running")));
    }

    let client = open_profile(options.clone()).await?;
    client.set_relay(app.present_settings().uses_relay);
    client.unlock(&Password::new(&password.0)?).await?;
    let answer = exported(&client, passphrase).await;
    client.go_offline().await?;
    answer
}

/// Answers with the export, and with its summary in a header, in hexadecimal.
async fn exported(client: &Client, passphrase: Secret) -> Outcome<Response> {
    let folder = scratch(client.directory())?;
    let path = folder.path().join("telegraph.age");
    let request = Request::Export(Export {
        path: path.clone(),
        format: ExportFormat::Age,
        passphrase: Some(passphrase),
    });
    let reply = Box::pin(perform(client, request)).await?;
    let summary = reply.text().replace(&*path.to_string_lossy(), "telegraph.age");
    let file = File::open(&path).map_err(failed(&path))?;
    let size_bytes = file.metadata().map_err(failed(&path))?.len();
    Ok(([("telegraph-summary", hex::encode(summary))], attachment(file, size_bytes))
        .into_response())
}

pub(super) async fn import(Open(online): Open, body: Body) -> Outcome<Json<Value>> {
    receive(body, |Archive { passphrase }, mut content| async move {
        let folder = scratch(online.client.directory())?;
        let path = folder.path().join("import");
        let mut file = tokio::fs::File::create(&path).await.map_err(failed(&path))?;
        tokio::io::copy_buf(&mut content, &mut file).await.map_err(failed(&path))?;
        let imported = online.perform(Request::Import(Import { path, passphrase })).await?;
        online.withdraw(&["new-device", "recovered-empty"]);
        Ok(Json(json!({ "message": imported.text() })))
    })
    .await
}

fn scratch(profile: &Path) -> Outcome<TempDir> {
    let path = profile.join(SCRATCH);
    Ok(fs::create_dir_all(&path).and_then(|()| TempDir::new_in(&path)).map_err(failed(&path))?)
}

/// Passes an upload on. Reads all of it even after an error, which a browser would not show
/// otherwise.
async fn receive<D: DeserializeOwned, T, F: Future<Output = Outcome<T>>>(
    body: Body,
    take: impl FnOnce(D, BufReader<DuplexStream>) -> F,
) -> Outcome<T> {
    let ((mut input, output), mut chunks) = (duplex(CHUNK), body.into_data_stream());
    let feeding = async move {
        while let Some(Ok(chunk)) = chunks.next().await {
            let _ = input.write_all(&chunk).await;
        }
    };
    let taking = async move {
        let (mut content, mut line) =
            (BufReader::with_capacity(CHUNK, output), zeroize::Zeroizing::new(Vec::new()));
        (&mut content)
            .take(CHUNK as u64)
            .read_until(b'\n', &mut line)
            .await
            .map_err(FileError::Io)?;
        let details = serde_json::from_slice(&line)
            .map_err(|error| Failure::of(phrase!("error-request", error)))?;
        take(details, content).await
    };
    tokio::join!(feeding, Box::pin(taking)).1
}

/// Returns bytes that no browser interprets. After an error they end short of their length, and the
/// browser discards them.
fn attachment(content: impl Read + Send + 'static, size_bytes: u64) -> Response {
    let (input, output) = duplex(CHUNK);
    tokio::task::spawn_blocking(move || {
        io::copy(&mut io::BufReader::with_capacity(CHUNK, content), &mut SyncIoBridge::new(input))
    });
    let headers = [(CONTENT_TYPE, "application/octet-stream"), (CONTENT_DISPOSITION, "attachment")];
    (
        headers,
        [(CONTENT_LENGTH, size_bytes)],
        Body::from_stream(ReaderStream::with_capacity(output, CHUNK)),
    )
        .into_response()
}
