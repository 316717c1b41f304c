//! Incoming messages one by one, and replies that a restart does not repeat.

use std::sync::Arc;

use futures_util::FutureExt as _;
use hkdf::Hkdf;
use peer_messaging::content::NewMessage;
use peer_messaging::message::MessageKind;
use peer_messaging::{
    ComposeError, Cursor, Direction, Message, MessageId, Messenger, MessengerError,
};
use sha2::Sha256;
use tokio::sync::broadcast;

use crate::account::Account;
use crate::client::Client;
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::event::ClientEvent;

/// Unread messages of contacts: the stored ones, then those that arrive. It holds the profile, like
/// a clone of its client.
#[derive(Debug)]
pub struct Inbox {
    client: Client,
    account: Arc<Account>,
    messenger: Messenger,
    cursor: Cursor,
}

/// Outcome of [`Client::reply_once`].
#[derive(Debug)]
#[non_exhaustive]
pub enum Reply {
    /// The reply with this id is on disk, since this call or an earlier one.
    Queued(MessageId),
    /// The message was deleted or has expired, or its sender's name now belongs to another key.
    Obsolete,
    /// The reply was not stored, and may be tried again: it is invalid, the outbox is full, or the
    /// sender is blocked or has no known name.
    Refused(ComposeError),
}

impl Client {
    /// Opens an inbox. Call it after [`Client::go_online`], which ends all earlier inboxes. Fails
    /// like [`Client::messenger`].
    pub async fn inbox(&self) -> Result<Inbox, ClientError> {
        let messenger = self.messenger().await?;
        let account = self.state().await.account()?.clone();
        Ok(Inbox { client: self.clone(), account, messenger, cursor: Cursor::default() })
    }

    /// Answers a message, unless this method has done so before, in this process or an earlier one.
    /// The first reply stands, even if the message was edited since. Needs no manager.
    ///
    /// Fails only if the profile is locked or its store fails. A problem with one message or its
    /// sender is a [`Reply`], so that `?` does not let a sender stop the program.
    pub async fn reply_once(
        &self,
        message: &Message,
        reply: impl Into<NewMessage>,
    ) -> Result<Reply, ClientError> {
        let reply = NewMessage { in_reply_to: Some(message.id), ..reply.into() };
        let messenger = self.messenger().await?;
        let secret = self.state().await.account()?.key.local_key();
        let author = match message.direction {
            Direction::Incoming => message.with.account_id,
            Direction::Outgoing => messenger.account_id(),
        };
        let id = reply_id(&secret, author.as_bytes(), message.id);
        if messenger.own_message(id).await.is_ok() {
            return Ok(Reply::Queued(id));
        }
        let with = match messenger.message(message.number).await {
            Ok(now) if now.id == message.id && is_answerable(&now) => now.with,
            Ok(_) | Err(MessengerError::UnknownMessage) => return Ok(Reply::Obsolete),
            Err(error) => return Err(error.into()),
        };
        let Some(name) = &with.username else {
            return Ok(Reply::Refused(ComposeError::UnknownUser(with.to_string())));
        };
        match messenger.compose_once(id, name, reply).await {
            // Only a concurrent call for the same message can have taken the id.
            Ok(()) | Err(ComposeError::IdTaken(_)) => Ok(Reply::Queued(id)),
            Err(ComposeError::Store(error)) => Err(error.into()),
            Err(refusal) => Ok(Reply::Refused(refusal)),
        }
    }
}

impl Inbox {
    /// Waits for the next message, and returns it with the edits so far. Each comes once, in its
    /// sender's order, and again in every new inbox until [`Client::mark_shown`]. Cancel safe.
    ///
    /// Returns `None` once the client has gone offline. Fails with [`ManagerError::SessionEnded`]
    /// once the session was ended and could not be resumed, and if the store cannot be read.
    pub async fn next(&mut self) -> Result<Option<Message>, ClientError> {
        let (mut events, mut outcome) = (self.client.events(), Ok(()));
        loop {
            // Both come before an error of the store, which closes with the messenger.
            let has_ended = self.messenger.ended().now_or_never().is_some();
            match self.account.end_reason() {
                Some((_, why)) => return Err(ManagerError::SessionEnded(why).into()),
                None if has_ended => return Ok(None),
                None => outcome?,
            }
            outcome = match self.read_or_wait(&mut events).await {
                Ok(Some(message)) => return Ok(Some(message)),
                Ok(None) | Err(MessengerError::CursorExpired(_)) => Ok(()),
                Err(error) => Err(error),
            };
        }
    }

    /// Returns an unread message, or else `None` after the next change of store or session.
    async fn read_or_wait(
        &mut self,
        events: &mut broadcast::Receiver<ClientEvent>,
    ) -> Result<Option<Message>, MessengerError> {
        // Taken before the read, so that no change between the two is missed.
        let (seen, mut health) = (self.messenger.last_cursor(), self.messenger.store_health());
        health.mark_unchanged();
        if let Some(message) = self.messenger.unread(&mut self.cursor, 1).await?.pop() {
            return Ok(Some(message));
        }
        tokio::select! {
            updates = self.messenger.updates(seen, 1) => updates.map(|_| None),
            _ = health.changed() => Ok(None),
            _ = events.recv() => Ok(None),
        }
    }
}

fn is_answerable(message: &Message) -> bool {
    message.kind != MessageKind::Deleted && !message.is_of_former_key
}

/// Derives a UUIDv7 with the time of `answered`. Senders choose their ids: `author` keeps equal
/// ones apart, and `secret` keeps them from predicting the result.
fn reply_id(secret: &[u8; 32], author: &[u8], answered: MessageId) -> MessageId {
    let mut id = *answered.as_bytes();
    Hkdf::<Sha256>::new(Some(b"telegraph/reply"), secret)
        .expand_multi_info(&[author, answered.as_bytes()], &mut id[6..])
        .expect("ten bytes are not too long");
    (id[6], id[8]) = (0x70 | (id[6] & 0x0f), 0x80 | (id[8] & 0x3f));
    MessageId::from_slice(&id).expect("the version is 7")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Another derivation would repeat replies after an upgrade.
    #[test]
    fn the_id_of_a_reply_never_changes() {
        let id = reply_id(&[1; 32], &[2; 32], MessageId::from_slice(&[0x77; 16]).unwrap());
        assert_eq!(id.to_string(), "77777777-7777-77b4-8dc4-06c7245bad06");
    }
}
