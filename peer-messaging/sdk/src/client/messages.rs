//! Sent and received messages.

use std::io::Read;
use std::time::Duration;

use peer_messaging::content::{Attachment, FileOffer, NewMessage};
use peer_messaging::link::ContactLink;
use peer_messaging::{DeliveryStage, Message, MessageId, Messenger};
use telegraph_proto::account::Username;

use crate::client::Client;
use crate::error::ClientError;
use crate::local_file::blocking;

impl Client {
    /// Puts a message into the outbox, where it survives any failure of this process. It is sent
    /// while this client is online.
    ///
    /// Fails if no user has this name, if the name was never looked up before and no manager
    /// answers, if the text is too long, and if the outbox is full.
    pub async fn send(&self, to: &Username, text: &str) -> Result<MessageId, ClientError> {
        let id = MessageId::generate();
        self.send_once(id, to, text.into()).await?;
        Ok(id)
    }

    /// Sends a message like [`Client::send`], under an id that the caller chooses. If the outcome
    /// of a call is unknown, the caller may repeat it: the message is sent only once.
    pub async fn send_once(
        &self,
        id: MessageId,
        to: &Username,
        message: NewMessage,
    ) -> Result<(), ClientError> {
        Ok(self.messenger_for(to).await?.compose_once(id, to, message).await?)
    }

    /// Copies `content` into the profile and offers it, like [`Client::send_once`]. `offer` needs
    /// no hash. Also fails like [`Messenger::seal_file`].
    pub async fn send_file(
        &self,
        id: MessageId,
        to: &Username,
        caption: NewMessage,
        offer: FileOffer,
        content: impl Read + Send + 'static,
    ) -> Result<(), ClientError> {
        let messenger = self.messenger_for(to).await?;
        // A mistyped name is reported before gigabytes are copied.
        if !messenger.is_known(to) {
            self.internal().expect_user(to).await?;
        }
        let (sealer, size_bytes) = (messenger.clone(), offer.size_bytes);
        let file = blocking(move || Ok(sealer.seal_file(content, size_bytes)?)).await?;
        let message = NewMessage { attachment: Some(Attachment::File(offer)), ..caption };
        Ok(messenger.send_file(id, to, message, file).await?)
    }

    async fn messenger_for(&self, to: &Username) -> Result<Messenger, ClientError> {
        let messenger = self.messenger().await?;
        let own = self.link().await?;
        // A note to oneself needs no manager.
        if own.username == *to && !messenger.is_known(to) {
            messenger.add_contact(own).await?;
        }
        Ok(messenger)
    }

    /// Returns the link with which others add this user.
    pub async fn link(&self) -> Result<ContactLink, ClientError> {
        let username = self.state().await.account()?.username.clone();
        Ok(self.messenger().await?.link(username))
    }

    /// Waits until a message has reached `stage`, is held or has failed, or until the timeout.
    /// Returns the stage that it has reached.
    pub async fn wait_for(
        &self,
        id: MessageId,
        stage: DeliveryStage,
        timeout: Duration,
    ) -> Result<DeliveryStage, ClientError> {
        let messenger = self.messenger().await?;
        Ok(messenger.wait_for(id, stage, timeout).await?)
    }

    /// Returns a sent message with the stage that it has reached.
    pub async fn own_message(&self, id: MessageId) -> Result<Message, ClientError> {
        let messenger = self.messenger().await?;
        Ok(messenger.own_message(id).await?)
    }

    /// Returns the newest `limit` messages, oldest first: with one user, or with all.
    pub async fn history(
        &self,
        with: Option<&Username>,
        limit: usize,
    ) -> Result<Vec<Message>, ClientError> {
        let messenger = self.messenger().await?;
        Ok(messenger.history(with, limit).await?)
    }

    /// Marks exactly the messages with these numbers as shown. Their senders are notified now, or
    /// as soon as they can be reached.
    pub async fn mark_shown(
        &self,
        numbers: impl IntoIterator<Item = u64>,
    ) -> Result<(), ClientError> {
        let messenger = self.messenger().await?;
        Ok(messenger.mark_shown(numbers).await?)
    }
}
