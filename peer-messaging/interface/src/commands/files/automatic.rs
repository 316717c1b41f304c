//! Fetches the small files of contacts without asking, within the default [`FileQuota`].

use std::time::Duration;

use peer_messaging::content::FileOffer;
use peer_messaging::conversation::{Subject, UpdateKind};
use peer_messaging::file::{FileQuota, TransferState};
use peer_messaging::message::MessageKind;
use peer_messaging::{Clock, Message, Messenger, MessengerError};

use crate::picture;
use crate::response::row::MessageRow;

/// Size up to which a file is small. It covers the usual photo of a phone.
const MAX_BYTES: u64 = 8 << 20;
const MEDIA_TYPES: [&str; 4] = ["image/png", "image/jpeg", "image/gif", "image/webp"];
/// Number of earlier files that are looked at, and of updates that are read at a time.
const PAGE: usize = 256;
/// Age up to which an earlier offer is fetched: a week.
const RECENT_MS: u64 = 7 * 86_400_000;
/// Pause after a failure of the store, which reports that itself.
const RETRY: Duration = Duration::from_secs(5);

type Filter = fn(&FileOffer) -> bool;

/// Accepts recent and new pictures. Never returns.
pub async fn fetch_pictures(messenger: Messenger) {
    keep_fetching(&messenger, |offer| {
        MEDIA_TYPES.contains(&&*offer.media_type)
            && picture::is_within_bounds((offer.width, offer.height))
    })
    .await;
}

/// Accepts recent and new files of any kind, for a user who may look only after their sender has
/// gone offline. Never returns.
pub async fn fetch_files(messenger: Messenger) {
    keep_fetching(&messenger, |_| true).await;
}

/// Returns the number of our user's recent files that their recipients have yet to fetch.
pub async fn count_unfetched(messenger: &Messenger) -> Result<usize, MessengerError> {
    use TransferState::{Offered, PausedByPeer, Transferring, Waiting};
    let files = recent(messenger).await?;
    let own = files.iter().filter(|it| MessageRow::from(*it).is_own());
    let states = own.filter_map(|it| Some(it.transfer?.state));
    Ok(states.filter(|it| [Offered, Waiting, Transferring, PausedByPeer].contains(it)).count())
}

/// Returns the offers that were delivered lately, in either direction, the newest first.
async fn recent(messenger: &Messenger) -> Result<Vec<Message>, MessengerError> {
    let since = Some(Clock::default().unix_ms().saturating_sub(RECENT_MS));
    let mut files = messenger.files(u64::MAX, PAGE).await?;
    files.retain(|it| it.delivered_unix_ms >= since);
    Ok(files)
}

async fn keep_fetching(messenger: &Messenger, is_wanted: Filter) {
    loop {
        if let Err(error) = follow(messenger, is_wanted).await {
            tracing::debug!(%error, "failed to fetch files; will retry");
        }
        tokio::time::sleep(RETRY).await;
    }
}

async fn follow(messenger: &Messenger, is_wanted: Filter) -> Result<(), MessengerError> {
    let mut cursor = messenger.last_cursor();
    for message in recent(messenger).await?.iter().rev() {
        fetch(messenger, message, is_wanted).await?;
    }
    loop {
        for update in messenger.updates(cursor, PAGE).await? {
            cursor = update.cursor;
            // The messages of a request are added when it is accepted.
            if let (UpdateKind::Added, Subject::Message(message)) = (update.kind, update.subject) {
                fetch(messenger, &message, is_wanted).await?;
            }
        }
    }
}

async fn fetch(
    messenger: &Messenger,
    message: &Message,
    is_wanted: Filter,
) -> Result<(), MessengerError> {
    if let MessageKind::File(offer) = &message.kind
        && message.transfer.is_some_and(|it| it.state == TransferState::Offered)
        && offer.size_bytes <= MAX_BYTES
        && is_wanted(offer)
    {
        messenger.accept_file_within(message.number, FileQuota::default()).await?;
    }
    Ok(())
}
