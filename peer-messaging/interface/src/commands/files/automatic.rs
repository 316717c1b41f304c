//! Fetches the small pictures of contacts without asking, within the default [`FileQuota`].

use std::time::Duration;

use peer_messaging::conversation::{Subject, UpdateKind};
use peer_messaging::file::{FileQuota, TransferState};
use peer_messaging::message::MessageKind;
use peer_messaging::{Clock, Message, Messenger, MessengerError};

use crate::response::picture;

/// Size up to which a picture is small. It covers the usual photo of a phone.
const MAX_BYTES: u64 = 8 << 20;
const MEDIA_TYPES: [&str; 4] = ["image/png", "image/jpeg", "image/gif", "image/webp"];
/// Number of earlier files that are looked at, and of updates that are read at a time.
const PAGE: usize = 256;
/// Age up to which an earlier offer is fetched: a week.
const RECENT_MS: u64 = 7 * 86_400_000;
/// Pause after a failure of the store, which reports that itself.
const RETRY: Duration = Duration::from_secs(5);

/// Accepts recent and new pictures. Never returns.
pub async fn fetch_pictures(messenger: Messenger) {
    loop {
        if let Err(error) = follow(&messenger).await {
            tracing::debug!(%error, "failed to fetch pictures; will retry");
        }
        tokio::time::sleep(RETRY).await;
    }
}

async fn follow(messenger: &Messenger) -> Result<(), MessengerError> {
    let mut cursor = messenger.last_cursor();
    let since = Some(Clock::default().unix_ms().saturating_sub(RECENT_MS));
    for message in messenger.files(u64::MAX, PAGE).await?.iter().rev() {
        if message.delivered_unix_ms >= since {
            fetch(messenger, message).await?;
        }
    }
    loop {
        for update in messenger.updates(cursor, PAGE).await? {
            cursor = update.cursor;
            // The messages of a request are added when it is accepted.
            if let (UpdateKind::Added, Subject::Message(message)) = (update.kind, update.subject) {
                fetch(messenger, &message).await?;
            }
        }
    }
}

async fn fetch(messenger: &Messenger, message: &Message) -> Result<(), MessengerError> {
    if let MessageKind::File(offer) = &message.kind
        && message.transfer.is_some_and(|it| it.state == TransferState::Offered)
        && MEDIA_TYPES.contains(&&*offer.media_type)
        && offer.size_bytes <= MAX_BYTES
        && picture::is_within_bounds((offer.width, offer.height))
    {
        messenger.accept_file_within(message.number, FileQuota::default()).await?;
    }
    Ok(())
}
