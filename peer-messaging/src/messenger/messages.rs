//! Methods of the messenger for sending and changing messages.

use std::time::Duration;

use telegraph_proto::account::Username;
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::{Content, Timer};

use crate::context::LookupError;
use crate::delivery::wake::WakeReason;
use crate::messenger::Messenger;
use crate::messenger::error::{ComposeError, MessengerError};
use crate::model::content::{NewMessage, check_label, of_kind};
use crate::model::directory::DirectoryError;
use crate::model::message::{DeliveryStage, MessageId, TAKEN_BY_OLD_KEY};
use crate::model::progress::Report;
use crate::store::amendment::{AmendError, Amendment};
use crate::store::delivery::outbox::{ComposeResult, OutboxLimits};
use crate::store::engine::blob::SealedFile;
use crate::store::history::message::OWN;
use crate::store::rows::record::FileRow;

impl Messenger {
    /// Accepts a message for delivery. The message is on disk when this returns. It is delivered as
    /// soon as `to` can be reached, by this process or a later one. A message to our user's own
    /// name is a note, which stays on this device.
    ///
    /// A recipient met before is not looked up in the directory, and is no longer a stranger. On an
    /// error, nothing is stored; only after [`ComposeError::Store`] is that unknown. Fails with
    /// [`ComposeError::UnknownUser`] if the directory is certain that the name does not exist, with
    /// [`ComposeError::DirectoryUnavailable`] if it cannot answer at first contact, and if the text
    /// is too long or the outbox is full.
    pub async fn compose(
        &self,
        to: &Username,
        message: NewMessage,
    ) -> Result<MessageId, ComposeError> {
        let id = MessageId::generate();
        self.compose_once(id, to, message).await?;
        Ok(id)
    }

    /// Accepts a message like [`Messenger::compose`], under an id that the caller has chosen. If
    /// the result of a call is unknown, the caller can repeat it: the message is sent only once.
    /// Also fails with [`ComposeError::IdTaken`] if the id belongs to another message.
    pub async fn compose_once(
        &self,
        id: MessageId,
        to: &Username,
        message: NewMessage,
    ) -> Result<(), ComposeError> {
        self.compose_content(id, to, message.into_content()?, None).await
    }

    /// Sets the lifetime of the following messages of both sides; 0 turns it off. The change
    /// appears in both histories. A message's time runs from its delivery at the sender, and from
    /// its display at the recipient. Fails like [`Messenger::compose`].
    pub async fn set_timer(
        &self,
        with: &Username,
        seconds: u32,
    ) -> Result<MessageId, ComposeError> {
        let (id, timer) = (MessageId::generate(), Timer { seconds, revision: 0 });
        self.compose_content(id, with, of_kind(Kind::Timer(timer)), None).await.map(|()| id)
    }

    /// Gives the outgoing message with this [`crate::Message::number`] the text and formatting of
    /// `new`, on both sides. The old text of a pending message does not leave this device any more.
    ///
    /// Fails with [`MessengerError::UnknownMessage`], [`MessengerError::Amend`] and
    /// [`MessengerError::Content`].
    pub async fn edit(&self, number: u64, new: NewMessage) -> Result<(), MessengerError> {
        let new = NewMessage { spans: new.spans, ..new.text.into() }.into_content()?;
        self.amend(number, Amendment::Edit(new.into())).await
    }

    /// Sets our reaction to a message; an empty one removes it. Fails like [`Messenger::edit`].
    pub async fn react(&self, number: u64, emoji: &str) -> Result<(), MessengerError> {
        check_label(emoji)?;
        self.amend(number, Amendment::React(emoji.to_owned())).await
    }

    /// Withdraws a message that is not known to be delivered. If it has arrived all the same, it is
    /// deleted there. Fails like [`Messenger::edit`].
    pub async fn cancel(&self, number: u64) -> Result<(), MessengerError> {
        self.amend(number, Amendment::Cancel).await
    }

    /// Deletes the content of an outgoing message on both sides. The other side is trusted to do
    /// so. Fails like [`Messenger::edit`].
    pub async fn delete_for_both(&self, number: u64) -> Result<(), MessengerError> {
        self.amend(number, Amendment::DeleteForBoth).await
    }

    /// Removes any message from this device, and cancels it if it is pending. Fails with
    /// [`MessengerError::UnknownMessage`].
    pub async fn delete_for_me(&self, number: u64) -> Result<(), MessengerError> {
        self.amend(number, Amendment::DeleteForMe).await
    }

    /// Tries at once to deliver a pending message with all before it, or sends a failed one again.
    /// Fails with [`MessengerError::UnknownMessage`], and with [`AmendError::KeyReplaced`].
    pub async fn retry(&self, number: u64) -> Result<(), MessengerError> {
        let message = self.message(number).await?;
        if message.is_of_former_key
            && matches!(&message.stage, DeliveryStage::Failed(why) if why != TAKEN_BY_OLD_KEY)
        {
            return Err(AmendError::KeyReplaced.into());
        }
        let sender = self.inner.context.sender;
        let peer = self.inner.context.store.write(move |view| view.retry(sender, number)).await?;
        self.inner
            .delivery
            .wake(peer.ok_or(MessengerError::UnknownMessage)?, WakeReason::PeerMoved);
        Ok(())
    }

    /// Waits until an outgoing message has reached `stage`, is held, failed or cancelled, or until
    /// `timeout` has passed. Returns the stage that it has reached.
    ///
    /// Fails with [`MessengerError::UnknownMessage`] if there is no such message.
    pub async fn wait_for(
        &self,
        id: MessageId,
        stage: DeliveryStage,
        timeout: Duration,
    ) -> Result<DeliveryStage, MessengerError> {
        Ok(self.wait_until(id, timeout, |(now, _)| *now >= stage).await?.0)
    }

    /// Waits like [`Messenger::wait_for`], but also ends when the recipient answers that it has yet
    /// to accept our user. Returns the stage, and whether that is the answer.
    pub async fn wait_unless_request(
        &self,
        id: MessageId,
        stage: DeliveryStage,
        timeout: Duration,
    ) -> Result<(DeliveryStage, bool), MessengerError> {
        self.wait_until(id, timeout, |(now, is_request)| *now >= stage || *is_request).await
    }

    /// Returns the stage of an outgoing message. Fails with [`MessengerError::UnknownMessage`].
    pub async fn stage(&self, id: MessageId) -> Result<DeliveryStage, MessengerError> {
        Ok(self.own_message(id).await?.stage)
    }

    async fn wait_until(
        &self,
        id: MessageId,
        timeout: Duration,
        is_enough: impl Fn(&Report) -> bool,
    ) -> Result<Report, MessengerError> {
        // Registered before the stage is read, so that no change between the two is missed.
        let mut waiter = self.inner.context.progress.wait_for(id);
        let mut end = std::pin::pin!(tokio::time::timeout(timeout, self.ended()));
        let mut report = self.stored_report(id).await?;
        while !is_enough(&report) && !report.0.is_settled() {
            report = tokio::select! {
                next = waiter.next() => match next {
                    Some(report) => report,
                    None => self.stored_report(id).await?,
                },
                _ = &mut end => break,
            };
        }
        Ok(report)
    }

    async fn stored_report(&self, id: MessageId) -> Result<Report, MessengerError> {
        let message = self.own_message(id).await?;
        // Before the first answer about this message, the recipient may have accepted unnoticed.
        let is_request = message.awaits_acceptance && message.stage == DeliveryStage::Delivered;
        Ok((message.stage, is_request))
    }

    async fn amend(&self, row: u64, amendment: Amendment) -> Result<(), MessengerError> {
        let context = &self.inner.context;
        let origin = context.origin();
        let amend = context.store.write(move |view| {
            let Some(record) = view.message_row(row)? else { return Ok(None) };
            let (peer, id, was_pending) = (record.peer, record.id()?, record.is_pending());
            let outcome = view.amend(origin, (row, record), &amendment)?;
            let is_cancelled =
                was_pending && view.message_row(row)?.is_none_or(|it| it.is_cancelled);
            Ok(Some(outcome.map(|()| (peer, is_cancelled.then_some(id)))))
        });
        let (peer, cancelled) = amend.await?.ok_or(MessengerError::UnknownMessage)??;
        if let Some(id) = cancelled {
            context.report_stage(peer, id, DeliveryStage::Cancelled, false);
        }
        self.inner.delivery.wake(peer, WakeReason::NewWork);
        Ok(())
    }

    pub(super) async fn compose_content(
        &self,
        id: MessageId,
        to: &Username,
        content: Content,
        file: Option<SealedFile>,
    ) -> Result<(), ComposeError> {
        let context = &self.inner.context;
        let unknown = || ComposeError::UnknownUser(to.to_string());
        if context.store.read_now(|view| view.number_named(to))?.is_none() {
            context.look_up(to).await.map_err(|error| match error {
                LookupError::Store(error) => error.into(),
                LookupError::Directory(DirectoryError::Unknown) => unknown(),
                LookupError::Directory(DirectoryError::Unavailable(why)) => {
                    ComposeError::DirectoryUnavailable(why)
                }
            })?;
        }
        let (origin, name) = (context.origin(), to.clone());
        let limits = OutboxLimits {
            per_recipient: context.config.outbox_per_recipient,
            total: context.config.outbox,
        };
        let compose = context.store.write(move |view| {
            let Some(peer) = view.peer_named(&name)? else { return Ok(None) };
            let is_new_file = file.is_some() && view.row_of(OWN, id)?.is_none();
            let result = view.compose(origin, peer.clone(), (id, content.clone()), limits)?;
            if let Some(file) = file.as_ref().filter(|_| is_new_file)
                && let Some(row) = view.row_of(OWN, id)?
            {
                let file = FileRow {
                    key: file.key.clone(),
                    stored_unix_ms: origin.unix_ms,
                    ..FileRow::default()
                };
                view.set_file(row, Some(&file))?;
            }
            Ok(Some((result, peer)))
        });
        match compose.await?.ok_or_else(unknown)? {
            (ComposeResult::Full { waiting }, _) => {
                return Err(ComposeError::OutboxFull { waiting });
            }
            (ComposeResult::Blocked, _) => return Err(ComposeError::Blocked(to.to_string())),
            (ComposeResult::IdTaken, _) => return Err(ComposeError::IdTaken(id)),
            (ComposeResult::Queued, peer) if peer.is_known => {
                self.inner.delivery.wake(peer.number, WakeReason::NewWork)
            }
            (ComposeResult::Queued, peer) => self.notify_accepted(&peer),
        }
        Ok(())
    }
}
