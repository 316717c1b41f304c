//! Commands that send a message, or change one.

mod reaction;

use std::io::{self, BufRead, BufReader, Seek};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use peer_messaging::content::{Attachment, FileOffer, NewMessage};
use peer_messaging::{AmendError, ComposeError, DeliveryStage, Message, MessageId, MessengerError};
use telegraph_proto::account::Username;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::{self, blocking};

use crate::commands::arguments::{MessageRef, TargetStage, find};
use crate::commands::conversations::trying;
use crate::commands::entry::entries;
use crate::commands::markdown;
use crate::commands::status::SendStatus;
use crate::picture;
use crate::response::keys;
use crate::response::row::Progress;
use crate::text::language::{Phrase, phrase};

/// Usual and maximum time for which a request waits for a stage: the default of `--timeout`, and a
/// bound for a connection that is held. Delivery goes on afterwards.
const WAIT_MS: u64 = 15_000;
const MAX_WAIT_MS: u64 = 3_600_000;

type Content = Box<dyn io::Read + Send>;

entries!(
    /// Sends a message.
    #[derive(Default)]
    #[user(to)]
    #[traits(
        connects = true,
        has_path = file.is_some(),
        is_long = file.is_some() || forward.is_some()
    )]
    async fn Outgoing(
        client: &Client,
        /// UUID of version 7. Repeating a request with the same id sends nothing more.
        id: Option<String>,
        /// Username of the recipient; your own for a note.
        to: String,
        #[serde(default)] text: String,
        /// Whether marks in the text are converted into formatting.
        #[serde(default)]
        markdown: bool,
        /// Message of this conversation that is answered.
        reply: Option<MessageRef>,
        /// Message whose text and file are sent instead of `text`.
        forward: Option<MessageRef>,
        /// Absolute path of a file that is offered. The text is its caption.
        file: Option<PathBuf>,
        /// Whether this is a contact request, which needs no text.
        #[serde(default)]
        request: bool,
        /// Stage that the reply waits for.
        #[serde(default)]
        wait: TargetStage,
        /// Time limit for that: 15 s unless given, an hour at most.
        timeout_ms: Option<u64>,
    ) -> OneOf<SendStatus> {
        let (id, to) =
            (id.map_or(Ok(MessageId::generate()), |id| id.parse())?, Username::parse(&to)?);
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
            message.in_reply_to = Some(answered(find(client, original).await?, &to)?);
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
        if let Err(ClientError::Compose(source @ ComposeError::Store(_))) = sent {
            return Err(ClientError::MaybeSent { id, source: source.into() });
        }
        sent?;
        let stored = messenger.own_message(id).await.ok();
        let mut warnings = keys::warnings(client, &messenger).await;
        warnings.retain(keys::is_lasting);
        warnings.extend(keys::of_messages(&messenger, stored.as_slice()).await);
        let timeout = Duration::from_millis(timeout_ms.unwrap_or(WAIT_MS).min(MAX_WAIT_MS));
        let reached = messenger.wait_unless_request(id, wait.stage(), timeout).await;
        // The message is stored: an error from here on does not mean that it was rejected.
        let (stage, is_request) = reached.unwrap_or((DeliveryStage::Pending, false));
        let mut progress = Progress::new(to.as_str(), &stage, is_request);
        if let Some(message) = &stored {
            progress = progress.explained(&messenger, &message.with);
        }
        let (number, message_id, to) = (stored.map(|it| it.number), id.to_string(), to.to_string());
        let (done, message) = (stage >= wait.stage(), None);
        Ok(SendStatus { number, message_id, to, progress, done, has_file, message, warnings }
            .into())
    }

    /// Replaces the text of a message of yours, pending or delivered.
    #[derive(Args)]
    #[traits(starts_delivery = true)]
    async fn Edit(
        client: &Client,
        /// Number or id of the message.
        message: MessageRef,
        /// New text, as one argument.
        text: String,
        /// Converts **bold**, *italic*, ~~strikethrough~~ and `code`.
        #[arg(long)]
        #[serde(default)]
        markdown: bool,
    ) -> OneOf<Phrase> {
        let number = find(client, &message).await?.number;
        client.messenger().await?.edit(number, formatted(text, markdown)).await?;
        Ok(phrase!("edited", number).into())
    }

    /// Reacts to a message.
    #[derive(Args)]
    #[traits(starts_delivery = true)]
    async fn React(
        client: &Client,
        /// Number or id of the message.
        message: MessageRef,
        /// An emoji, a short code such as :+1:, or a short text. Without it, your former reaction
        /// is removed. Short codes are not translated in JSON.
        #[arg(value_parser = reaction::argument)]
        emoji: Option<String>,
    ) -> OneOf<Phrase> {
        let number = find(client, &message).await?.number;
        client.messenger().await?.react(number, &emoji.unwrap_or_default()).await?;
        Ok(phrase!("done").into())
    }

    /// Deletes a message on this device. A pending one is not sent any more.
    #[derive(Args)]
    #[traits(starts_delivery = true)]
    async fn Delete(
        client: &Client,
        /// Number or id of the message.
        message: MessageRef,
        /// Deletes a message of yours at its recipient, too.
        #[arg(long)]
        #[serde(default)]
        for_both: bool,
    ) -> OneOf<Phrase> {
        let (messenger, number) = (client.messenger().await?, find(client, &message).await?.number);
        if for_both {
            messenger.delete_for_both(number).await?;
            return Ok(phrase!("deleted-for-both", number).into());
        }
        messenger.delete_for_me(number).await?;
        Ok(phrase!("deleted-here", number).into())
    }

    /// Withdraws a message that is not delivered yet.
    #[derive(Args)]
    #[traits(starts_delivery = true)]
    async fn Cancel(
        client: &Client,
        /// Number or id of the message.
        message: MessageRef,
    ) -> OneOf<Phrase> {
        let number = find(client, &message).await?.number;
        client.messenger().await?.cancel(number).await?;
        Ok(phrase!("cancelled", number).into())
    }

    /// Tries now to deliver a pending or failed message.
    #[derive(Args)]
    #[traits(starts_delivery = true)]
    async fn Retry(
        client: &Client,
        /// Number or id of the message.
        message: MessageRef,
    ) -> OneOf<Phrase, SendStatus> {
        let Message { number, with, stage, is_of_former_key, .. } = find(client, &message).await?;
        if stage >= DeliveryStage::Delivered || stage == DeliveryStage::Cancelled {
            return Ok(SendStatus::of(client, &message, TargetStage::Pending).await?.into());
        }
        // The messenger decides whether a failed message may go to the new key.
        if is_of_former_key && !matches!(stage, DeliveryStage::Failed(_)) {
            return Err(MessengerError::from(AmendError::KeyReplaced).into());
        }
        client.messenger().await?.retry(number).await?;
        Ok(trying(client, &with).await?.into())
    }
);

/// Returns the id of a message, if it may be answered to this user.
fn answered(original: Message, to: &Username) -> Result<MessageId, ClientError> {
    let Message { id, number, with, .. } = original;
    if with.username.as_ref() != Some(to) {
        return Err(ClientError::OtherConversation { number, with: with.to_string() });
    }
    Ok(id)
}

fn formatted(text: String, is_markdown: bool) -> NewMessage {
    if is_markdown { markdown::parse(&text) } else { text.into() }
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
