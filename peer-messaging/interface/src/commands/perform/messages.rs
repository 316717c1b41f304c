//! Requests about messages.

use std::io::{BufRead, BufReader, Read, Seek};
use std::path::Path;
use std::time::Duration;

use peer_messaging::content::{Attachment, FileOffer, NewMessage};
use peer_messaging::conversation::{Page, Scope};
use peer_messaging::search::Query;
use peer_messaging::{
    AmendError, ComposeError, DeliveryStage, HistoryOrder, Message, MessageId, MessengerError,
};
use telegraph_proto::account::Username;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::local_file::{self, blocking};

use crate::commands::markdown;
use crate::commands::perform::contacts::trying;
use crate::commands::request::{HistoryPage, MessageRef, Outgoing, Search, TargetStage};
use crate::response::picture;
use crate::response::row::{MessageRow, Progress, is_unread};
use crate::response::{Response, SendStatus};
use crate::text::language::phrase;

/// Usual and maximum number of messages in a reply.
const PAGE: u32 = 50;
const MAX_PAGE: u32 = 1000;
/// Usual and maximum time for which a request waits for a stage: the default of `--timeout`, and a
/// bound for a connection that is held. Delivery goes on afterwards.
const WAIT_MS: u64 = 15_000;
const MAX_WAIT_MS: u64 = 3_600_000;

type Content = Box<dyn Read + Send>;

pub(super) async fn send(client: &Client, outgoing: Outgoing) -> Result<Response, ClientError> {
    let Outgoing { id, to, text, markdown, reply, forward, file, request, wait, timeout_ms } =
        outgoing;
    let (id, to) = (id.map_or(Ok(MessageId::generate()), |id| id.parse())?, Username::parse(&to)?);
    if wait == TargetStage::Read && !client.options().read_receipts {
        return Err(ClientError::ReceiptsOff);
    }
    let mut message = formatted(text, markdown);
    let (messenger, mut source) = (client.messenger().await?, None);
    if let Some(original) = &forward {
        let Message { number, text, spans, transfer, .. } = find(client, original).await?;
        if transfer.is_some() {
            let (offer, content) = messenger.open_file(number)?;
            source = Some((offer, Box::new(content) as Content));
        }
        message = NewMessage { spans, is_forwarded: true, ..text.into() };
    }
    if let Some(original) = &reply {
        let Message { id, number, with, .. } = find(client, original).await?;
        if with.username.as_ref() != Some(&to) {
            return Err(ClientError::OtherConversation { number, with: with.to_string() });
        }
        message.in_reply_to = Some(id);
    }
    message.attachment = request.then_some(Attachment::ContactRequest);
    if let Some(path) = file {
        source = Some(blocking(move || describe(&path)).await?);
    }
    let has_file = source.is_some();
    let sent = match source {
        Some((offer, content)) => client.send_file(id, &to, message, offer, content).await,
        None => client.send_once(id, &to, message).await,
    };
    sent.map_err(|error| match error {
        ClientError::Compose(source @ ComposeError::Store(_)) => {
            ClientError::MaybeSent { id, source: source.into() }
        }
        refused => refused,
    })?;
    let stored = messenger.own_message(id).await.ok();
    let timeout = Duration::from_millis(timeout_ms.unwrap_or(WAIT_MS).min(MAX_WAIT_MS));
    let reached = messenger.wait_unless_request(id, wait.stage(), timeout).await;
    // The message is stored: an error from here on does not mean that it was rejected.
    let (stage, is_request) = reached.unwrap_or((DeliveryStage::Pending, false));
    let mut progress = Progress::new(to.as_str(), &stage, is_request);
    if let Some(message) = &stored {
        progress = progress.explained(&messenger, &message.with);
    }
    Ok(Response::Sent(SendStatus {
        number: stored.map(|message| message.number),
        message_id: id.to_string(),
        to: to.to_string(),
        progress,
        done: stage >= wait.stage(),
        has_file,
        message: None,
    }))
}

pub(super) async fn status(
    client: &Client,
    message: &MessageRef,
    wait: TargetStage,
) -> Result<Response, ClientError> {
    let message = find(client, message).await?;
    let row = MessageRow::explained(&client.messenger().await?, &message);
    Ok(Response::Sent(SendStatus {
        number: Some(message.number),
        message_id: message.id.to_string(),
        to: message.with.to_string(),
        progress: row.progress.clone(),
        done: message.stage >= wait.stage(),
        has_file: message.transfer.is_some(),
        message: Some(row.into()),
    }))
}

pub(super) async fn read(
    client: &Client,
    with: Option<String>,
    page: HistoryPage,
    limit: Option<u32>,
    peek: Option<bool>,
    by_time: bool,
) -> Result<Response, ClientError> {
    let (messenger, limit) = (client.messenger().await?, bounded(limit));
    let mut scope = with.map_or(Scope::Contacts, Scope::With);
    // A stranger who has just written may have no name here yet, and is shown by account id.
    if let Scope::With(name) = &scope
        && messenger.page(&scope, Page::From(0), 1).await?.is_empty()
        && !messenger.is_known(&name.parse()?)
        && let Some(account_id) = client.expect_user(&name.parse()?).await?
    {
        scope = Scope::With(account_id);
    }
    let order = if by_time { messenger.order()? } else { HistoryOrder::default() };
    let (unread, oldest) = messenger.count_unread_in(&order, &scope).await?;
    let part = |page| messenger.page_in(&order, &scope, page, limit);
    let mut messages = match page {
        HistoryPage::Next => part(Page::Before(u64::MAX)).await?,
        HistoryPage::Before(number) => part(Page::Before(number)).await?,
        HistoryPage::After(number) if by_time => {
            messenger.page_at(&scope, order.place(number).saturating_add(1), limit).await?
        }
        HistoryPage::After(number) => part(Page::From(number.saturating_add(1))).await?,
        HistoryPage::From(number) => part(Page::From(number)).await?,
        HistoryPage::Around(number) => part(Page::Around(number)).await?,
        HistoryPage::Since(unix_ms) => part(Page::Since(unix_ms)).await?,
    };
    if let (HistoryPage::Next, Some(oldest), Some(first)) = (page, oldest, messages.first())
        && order.place(oldest) < order.place(first.number)
        && peek.is_none()
    {
        messages = part(Page::From(oldest)).await?;
    }
    let here = messages.iter().filter(|message| is_unread(message)).count() as u64;
    if peek == Some(false) {
        messenger.mark_shown(messages.iter().map(|it| it.number).collect::<Vec<_>>()).await?;
    }
    let messages = messages.iter().map(|it| MessageRow::explained(&messenger, it)).collect();
    Ok(Response::Messages { messages, more_unread: unread.saturating_sub(here) })
}

pub(super) async fn search(client: &Client, search: Search) -> Result<Response, ClientError> {
    let Search { words, with, since_unix_ms, before, limit } = search;
    // A shell has removed the quotes around a phrase.
    let text = words.iter().map(|word| format!("\"{}\"", word.replace('"', ""))).collect();
    let query = Query { text, with, since_unix_ms, before };
    let hits = client.messenger().await?.search(query, bounded(limit)).await?;
    let next = hits.last().filter(|_| hits.len() == bounded(limit)).map(|hit| hit.number);
    Ok(Response::Hits { next, messages: hits.iter().map(MessageRow::from).collect() })
}

pub(super) async fn edit(
    client: &Client,
    message: &MessageRef,
    text: String,
    markdown: bool,
) -> Result<Response, ClientError> {
    let number = find(client, message).await?.number;
    client.messenger().await?.edit(number, formatted(text, markdown)).await?;
    Ok(phrase!("edited", number).into())
}

pub(super) async fn react(
    client: &Client,
    message: &MessageRef,
    emoji: Option<String>,
) -> Result<Response, ClientError> {
    let number = find(client, message).await?.number;
    client.messenger().await?.react(number, &emoji.unwrap_or_default()).await?;
    Ok(phrase!("done").into())
}

pub(super) async fn delete(
    client: &Client,
    message: &MessageRef,
    for_both: bool,
) -> Result<Response, ClientError> {
    let (messenger, number) = (client.messenger().await?, find(client, message).await?.number);
    if for_both {
        messenger.delete_for_both(number).await?;
        return Ok(phrase!("deleted-for-both", number).into());
    }
    messenger.delete_for_me(number).await?;
    Ok(phrase!("deleted-here", number).into())
}

pub(super) async fn cancel(client: &Client, message: &MessageRef) -> Result<Response, ClientError> {
    let number = find(client, message).await?.number;
    client.messenger().await?.cancel(number).await?;
    Ok(phrase!("cancelled", number).into())
}

pub(super) async fn retry(client: &Client, message: &MessageRef) -> Result<Response, ClientError> {
    let Message { number, with, stage, is_of_former_key, .. } = find(client, message).await?;
    if stage >= DeliveryStage::Delivered || stage == DeliveryStage::Cancelled {
        return status(client, message, TargetStage::Pending).await;
    }
    if is_of_former_key {
        return Err(MessengerError::from(AmendError::KeyReplaced).into());
    }
    client.messenger().await?.retry(number).await?;
    trying(client, &with).await
}

pub(super) async fn find(client: &Client, message: &MessageRef) -> Result<Message, ClientError> {
    let messenger = client.messenger().await?;
    Ok(match message {
        MessageRef::Number(number) => messenger.message(*number).await?,
        MessageRef::Id(id) => messenger.message_by_id(id.parse()?).await?,
    })
}

fn formatted(text: String, is_markdown: bool) -> NewMessage {
    if is_markdown { markdown::parse(&text) } else { text.into() }
}

fn bounded(limit: Option<u32>) -> usize {
    limit.unwrap_or(PAGE).min(MAX_PAGE) as usize
}

/// Opens a file that is to be offered.
fn describe(path: &Path) -> Result<(FileOffer, Content), ClientError> {
    let (mut file, size_bytes) = local_file::open(path)?;
    let offer = offer(
        path.file_name().unwrap_or_default().to_string_lossy().into(),
        size_bytes,
        BufReader::new(&file),
    );
    file.rewind().map_err(local_file::failed(path))?;
    Ok((offer, Box::new(file)))
}

/// Describes a file by its content, of which the beginning is enough.
pub fn offer(name: String, size_bytes: u64, content: impl BufRead + Seek) -> FileOffer {
    let found = (size_bytes <= picture::MAX_FILE_BYTES).then(|| picture::describe(content));
    let (media_type, (width, height)) =
        found.flatten().unwrap_or(("application/octet-stream", (0, 0)));
    FileOffer { name, size_bytes, media_type: media_type.into(), sha256: Vec::new(), width, height }
}
