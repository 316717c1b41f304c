//! Methods of the messenger for files.

use std::io::Read;
use std::time::Duration;

use telegraph_proto::account::Username;
use tokio::time::{Instant, sleep};

use crate::delivery::wake::WakeReason;
use crate::messenger::Messenger;
use crate::messenger::error::{ComposeError, MessengerError};
use crate::messenger::history::MAX_PAGE;
use crate::model::content::{Attachment, ContentError, FileOffer, NewMessage};
use crate::model::file::{FileAction, FileError, FileQuota};
use crate::model::message::{Message, MessageId};
use crate::store::delivery::file::Offer;
use crate::store::engine::blob::{FileReader, SealedFile, new_key};
use crate::store::error::StoreError;

/// Time within which a store notices that its disk has room again.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(10);

impl Messenger {
    /// Copies a file of exactly `size_bytes` into the store, encrypted. The original is not needed
    /// afterwards. Blocks, so call it through [`tokio::task::spawn_blocking`].
    ///
    /// Fails with [`FileError::TooLarge`] or [`FileError::NoSpace`] before anything is read, and
    /// with [`FileError::Changed`].
    pub fn seal_file(&self, source: impl Read, size_bytes: u64) -> Result<SealedFile, FileError> {
        self.inner.context.store.seal_file(source, size_bytes)
    }

    /// Offers a file, like [`Messenger::compose_once`]. The message needs an [`Attachment::File`]
    /// with its name; size and hash are filled in. The recipient can fetch it while both are
    /// online, until it is removed here.
    pub async fn send_file(
        &self,
        id: MessageId,
        to: &Username,
        mut message: NewMessage,
        file: SealedFile,
    ) -> Result<(), ComposeError> {
        let Some(Attachment::File(offer)) = &mut message.attachment else {
            return Err(ContentError::Malformed.into());
        };
        (offer.size_bytes, offer.sha256) = (file.size_bytes, file.sha256.clone());
        self.compose_content(id, to, message.into_content()?, Some(file)).await
    }

    /// Accepts, pauses or removes the file of the message with this [`Message::number`], and
    /// returns the message. The other side is notified as reliably as messages are delivered.
    ///
    /// Fails with [`MessengerError::File`]; with [`FileError::NoSpace`] if the rest would not fit.
    pub async fn act_on_file(
        &self,
        number: u64,
        action: FileAction,
    ) -> Result<Message, MessengerError> {
        let (context, offer) = (&self.inner.context, self.offer(number)?);
        if action == FileAction::Start && !offer.is_outgoing && !offer.is_stored() {
            context
                .store
                .blobs()
                .check_space(offer.description.size_bytes.saturating_sub(offer.file.done_bytes))?;
        }
        let (origin, key) = (context.origin(), new_key().map_err(FileError::Io)?);
        let act = |key: Vec<u8>| {
            context.store.write(move |view| view.act_on_file(origin, number, action, &key))
        };
        match act(key).await {
            // The file itself makes the room that recording its removal needs.
            Err(StoreError::Full(_)) if action == FileAction::Remove => {
                context.store.blobs().discard(&offer.file.key).map_err(FileError::Io)?;
                let end = Instant::now() + RECOVERY_TIMEOUT;
                while context.store.write(|_| Ok(())).await.is_err() && Instant::now() < end {
                    sleep(RECOVERY_TIMEOUT / 100).await;
                }
                act(Vec::new()).await??;
            }
            outcome => outcome??,
        }
        context.files_changed.notify_one();
        self.inner.delivery.wake(offer.peer.number, WakeReason::PeerOnline);
        self.message(number).await
    }

    /// Accepts a contact's file on behalf of our user, if neither side has decided about it and the
    /// quota covers it. Returns whether it was accepted. The used quota survives restarts.
    ///
    /// A hidden messenger accepts none, because fetching would show that it is online.
    pub async fn accept_file_within(
        &self,
        number: u64,
        quota: FileQuota,
    ) -> Result<bool, MessengerError> {
        let context = &self.inner.context;
        let (store, origin) = (&context.store, context.origin());
        let offer =
            store.read(move |view| view.offer_within(number, quota, origin.unix_ms)).await?;
        let Some(offer) = offer.filter(|_| !context.config.hidden) else { return Ok(false) };
        let needed = offer.description.size_bytes.saturating_add(quota.free_bytes);
        if store.blobs().check_free(needed).is_err() {
            return Ok(false);
        }
        let key = new_key().map_err(FileError::Io)?;
        let accept = store.write(move |view| view.accept_within(origin, number, quota, &key));
        let is_accepted = accept.await?;
        context.files_changed.notify_one();
        self.inner.delivery.wake(offer.peer.number, WakeReason::PeerOnline);
        Ok(is_accepted)
    }

    /// Returns the newest `limit` messages with files (10,000 at most) below the number `before`,
    /// oldest first. Requests are left out.
    pub async fn files(&self, before: u64, limit: usize) -> Result<Vec<Message>, MessengerError> {
        self.many(move |view| view.files(before, limit.min(MAX_PAGE))).await
    }

    /// Returns description and content of a file. Fails with [`FileError::NotStored`] unless it is
    /// complete and verified.
    pub fn open_file(&self, number: u64) -> Result<(FileOffer, FileReader), MessengerError> {
        let offer =
            Some(self.offer(number)?).filter(Offer::is_stored).ok_or(FileError::NotStored)?;
        let blob =
            self.inner.context.store.blobs().open(&offer.file.key, offer.description.size_bytes);
        Ok((offer.description, blob.map_err(FileError::Io)?.into_reader()))
    }

    fn offer(&self, number: u64) -> Result<Offer, MessengerError> {
        Ok(self
            .inner
            .context
            .store
            .read_now(|view| if view.is_hidden(number)? { Ok(None) } else { view.offer(number) })?
            .ok_or(FileError::NotAFile)?)
    }
}
