//! Events of the local interface. Those with a cursor come from the journal on disk, at the pace of
//! their reader. The others are passing states, which a slow reader may miss.

use futures_util::stream::{self, BoxStream, StreamExt};
use peer_messaging::conversation::{Subject, Update, UpdateKind};
use peer_messaging::{Event, Message, Messenger, StoreHealth};
use schemars::JsonSchema;
use serde::Serialize;
use telegraph_sdk::client::Client;
use tokio::sync::broadcast::error::RecvError;

use crate::response::row::{ConversationRow, MessageRow};
use crate::text::event_text::describe;
pub use crate::view::journal::updates;

/// Event for a subscriber.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct EventRow {
    /// With a cursor: `added`, `stage`, `edited`, `deleted`, `reacted`, `removed`, `file` or
    /// `conversation`. Without: `typing`, `transfer` (progress of a file), `store-waiting`,
    /// `store-well`, `contact-gone`, or a state of the client such as `managers-away`.
    event: &'static str,
    /// Position from which `subscribe` resumes.
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<u64>,
    /// Number of the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    number: Option<u64>,
    /// Message as it is now; absent if it has left the history.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<MessageRow>,
    /// Conversation as it is now.
    #[serde(skip_serializing_if = "Option::is_none")]
    conversation: Option<ConversationRow>,
    /// Contact who is typing, has a new key, or is gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    with: Option<String>,
    /// Description of a state of the client, in English.
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
}

/// Returns the events without a cursor, from now on.
pub(crate) fn passing(client: &Client, messenger: &Messenger) -> BoxStream<'static, EventRow> {
    let live = stream::unfold(
        (messenger.events(), messenger.clone()),
        |(mut events, messenger)| async move {
            loop {
                let row = match events.recv().await? {
                    Event::Typing { with } => EventRow {
                        event: "typing",
                        with: Some(with.to_string()),
                        ..EventRow::default()
                    },
                    Event::ContactGone { with } => EventRow {
                        event: "contact-gone",
                        with: Some(with.to_string()),
                        ..EventRow::default()
                    },
                    Event::ContactRekeyed { with, .. } => EventRow {
                        event: "contact-rekeyed",
                        with: Some(with.to_string()),
                        ..EventRow::default()
                    },
                    Event::Transfer(number) => match messenger.message(number).await {
                        Ok(message) => EventRow::transfer(&message),
                        Err(_) => continue,
                    },
                    _ => continue,
                };
                return Some((row, (events, messenger)));
            }
        },
    );
    let health = stream::unfold(messenger.store_health(), |mut health| async move {
        health.changed().await.ok()?;
        let (event, detail) = match &*health.borrow_and_update() {
            StoreHealth::Healthy => ("store-well", None),
            StoreHealth::Waiting(why) | StoreHealth::Failed(why) => {
                ("store-waiting", Some(why.to_string()))
            }
        };
        Some((EventRow { event, detail, ..EventRow::default() }, health))
    });
    let states = stream::unfold(client.events(), |mut events| async move {
        loop {
            let (event, text) = match events.recv().await {
                Ok(event) => describe(&event),
                Err(RecvError::Lagged(_)) => continue,
                Err(RecvError::Closed) => return None,
            };
            return Some((
                EventRow { event, detail: Some(text.english()), ..EventRow::default() },
                events,
            ));
        }
    });
    stream::select(live, stream::select(health, states)).boxed()
}

impl EventRow {
    pub fn of(messenger: &Messenger, update: &Update) -> Self {
        let event = match update.kind {
            UpdateKind::Conversation => "conversation",
            UpdateKind::Added => "added",
            UpdateKind::Stage => "stage",
            UpdateKind::Edited => "edited",
            UpdateKind::Deleted => "deleted",
            UpdateKind::Reacted => "reacted",
            UpdateKind::Removed => "removed",
            UpdateKind::File => "file",
        };
        let row = Self { event, cursor: Some(update.cursor), ..Self::default() };
        match &update.subject {
            Subject::Conversation(it) => {
                Self { conversation: Some(ConversationRow::of(messenger, it)), ..row }
            }
            Subject::Message(it) => {
                Self { number: Some(it.number), message: Some(it.as_ref().into()), ..row }
            }
            Subject::Gone(number) => Self { number: Some(*number), ..row },
        }
    }

    /// Returns the event for the progress of a file.
    pub fn transfer(message: &Message) -> Self {
        Self {
            event: "transfer",
            number: Some(message.number),
            message: Some(message.into()),
            ..Self::default()
        }
    }
}
