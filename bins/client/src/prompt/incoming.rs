//! Received messages on the screen. Of a request, only its sender is shown.
//!
//! Messages are always read from the store. An event only reports that there are some. Exactly
//! those messages that the reader has taken are marked as read.

use std::time::Duration;

use peer_messaging::conversation::{Subject, Update, UpdateKind};
use peer_messaging::{Correspondent, Direction, Message, MessengerError, StoreError, StoreHealth};
use serde_json::{Value, json};
use telegraph_interface::output;
use telegraph_interface::response::row::{MessageRow, is_unread};
use telegraph_interface::socket::subscription::EventRow;
use telegraph_interface::text::language::t;
use telegraph_sdk::error::ClientError;
use tokio::time::Instant;

use crate::prompt::{Prompt, RunOptions, explain};

/// Maximum number of messages that are read from the store at a time, and marked with one durable
/// write.
const PAGE_SIZE: usize = 100;
/// Maximum number of lines shown of a new message. A longer message is shown up to this limit, and
/// stays unread.
const MAX_LINES: usize = 50;
/// Minimum time between two notifications.
const NOTIFICATION_INTERVAL: Duration = Duration::from_secs(3);

impl Prompt {
    /// Shows the messages that were not shown yet. Each is written after the reader has taken the
    /// one before. If the reader stops, the rest stays unread.
    pub(super) async fn show_unread(&mut self) -> Result<(), ClientError> {
        loop {
            let (consumed, outcome) = self.output_tracker.take_consumed();
            self.unmarked.extend(consumed);
            if outcome.is_err() || (self.page.is_empty() && self.output_tracker.due().is_none()) {
                self.mark_shown().await?;
            }
            outcome.map_err(ClientError::Output)?;
            if self.output_tracker.due().is_some() {
                return Ok(());
            }
            match self.page.pop_front() {
                Some(message) if message.is_muted && !self.options.json => {
                    self.muted.insert(message.with.account_id);
                }
                // Its author may have changed it while a slow reader took those before it.
                Some(message) => match self.messenger.message(message.number).await {
                    Err(MessengerError::UnknownMessage) => {}
                    current => self.show(&Message {
                        is_repeated: message.is_repeated,
                        ..current.unwrap_or(message)
                    })?,
                },
                None if self.load_page().await? => {}
                None => return Ok(()),
            }
        }
    }

    /// Reads the next messages from the store. Returns false if there are no more.
    async fn load_page(&mut self) -> Result<bool, ClientError> {
        let (mut cursor, RunOptions { peek, json, .. }) = (self.cursor.clone(), self.options);
        let load = async {
            let page = self.messenger.unread(&mut cursor, PAGE_SIZE).await?;
            let shown: Vec<_> = page
                .iter()
                .filter(|it| !peek && (json || !it.is_muted))
                .map(|it| it.number)
                .collect();
            self.messenger.mark_showing(&shown).await.map(|()| page)
        };
        match load.await {
            // Reading continues when the store is well again.
            Err(MessengerError::Store(StoreError::Full(_) | StoreError::Disk(_))) => {}
            page => (self.page, self.cursor) = (page?.into(), cursor),
        }
        Ok(!self.page.is_empty())
    }

    /// Marks the messages that were shown and taken by the reader.
    pub(super) async fn mark_shown(&mut self) -> Result<(), ClientError> {
        if self.options.peek {
            self.unmarked.clear();
        }
        if self.unmarked.is_empty() {
            return Ok(());
        }
        match self.messenger.mark_shown(self.unmarked.iter().copied()).await {
            // They are marked as soon as there is space.
            Err(MessengerError::Store(StoreError::Full(_))) => {}
            marked => {
                marked?;
                self.unmarked.clear();
            }
        }
        Ok(())
    }

    /// Marks the messages that the reader has taken until now, for any reason of the exit.
    pub(super) async fn mark_shown_at_exit(&mut self) {
        let (consumed, _) = self.output_tracker.take_consumed();
        self.unmarked.extend(consumed);
        if let Err(error) = self.mark_shown().await {
            tracing::debug!(%error, "failed to mark messages as shown; they will be shown again");
        }
    }

    /// Reports that the store has stopped or resumed accepting messages. Fails if it never will
    /// again.
    pub(super) async fn store_health_changed(
        &mut self,
        health: StoreHealth,
    ) -> Result<(), ClientError> {
        let (name, text) = match health {
            StoreHealth::Failed(error) => return Err(error.into()),
            StoreHealth::Waiting(error) => {
                ("store-waiting", t!("store-waiting", why = explain(&error.into())))
            }
            StoreHealth::Healthy => ("store-well", t!("store-well")),
        };
        self.report(json!({ "event": name }), &text)?;
        self.show_unread().await
    }

    /// Shows what the other side has changed about a message, and notes requests.
    pub(super) fn show_update(&mut self, update: &Update) -> Result<(), ClientError> {
        let is_change = matches!(
            update.kind,
            UpdateKind::Edited
                | UpdateKind::Deleted
                | UpdateKind::Reacted
                | UpdateKind::Removed
                | UpdateKind::File
        );
        match &update.subject {
            Subject::Conversation(it) => {
                self.requests.update(it);
                if !it.is_muted && self.muted.remove(&it.with.account_id) && it.unread > 0 {
                    self.screen.remark(&t!("unmuted", count = it.unread, who = it.with));
                }
            }
            _ if !is_change => {}
            _ if self.options.json => {
                self.screen.line(json!(EventRow::of(&self.messenger, update)))?
            }
            Subject::Message(message) if update.kind == UpdateKind::File => {
                self.show_transfer(message)
            }
            Subject::Message(message) if !message.is_muted => {
                let is_theirs = match update.kind {
                    UpdateKind::Reacted => message.their_reaction.is_some(),
                    _ => message.direction == Direction::Incoming,
                };
                if is_theirs && (self.options.peek || !is_unread(message)) {
                    let line = output::message::in_chat(&message.as_ref().into());
                    self.screen
                        .remark(&line.lines().take(MAX_LINES).collect::<Vec<_>>().join("\n"));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Reports the strangers who have written since the last report, without their texts.
    pub(super) fn report_requests(&mut self) -> Result<(), ClientError> {
        let new = self.requests.take();
        if self.options.json {
            for with in new {
                self.screen.line(json!({ "event": "request", "with": with }))?;
            }
        } else if let [who] = new.as_slice() {
            self.screen.remark(&t!("new-request", who));
        } else if !new.is_empty() {
            self.screen.remark(&t!("new-requests", count = new.len()));
        }
        Ok(())
    }

    fn show(&mut self, message: &Message) -> Result<(), ClientError> {
        if !message.is_muted
            && !message.is_repeated
            && self.last_notification.is_none_or(|it| it.elapsed() >= NOTIFICATION_INTERVAL)
        {
            self.last_notification = Some(Instant::now());
            self.options.notify.message_from(&message.with);
        }
        let lines = message.text.lines().count();
        if lines > MAX_LINES && !self.options.json {
            let begun: Vec<&str> = message.text.lines().take(MAX_LINES).collect();
            self.print(&Message { text: begun.join("\n"), ..message.clone() })?;
            let (more, with) = (lines - MAX_LINES, &message.with);
            self.screen.remark(&t!("long-message", more, with));
            return Ok(());
        }
        self.print(message)?;
        self.output_tracker.written(message.number);
        self.hint_reply(&message.with);
        Ok(())
    }

    /// Shows how to answer when the first message arrives while no recipient is chosen.
    fn hint_reply(&mut self, who: &Correspondent) {
        let needs_hint = self.recipient.is_none() && !self.hint_shown && !self.options.json;
        if let Some(name) = who.username.as_ref().filter(|_| needs_hint) {
            self.screen.remark(&t!("hint-reply", name));
            self.hint_shown = true;
        }
    }

    fn print(&self, message: &Message) -> Result<(), ClientError> {
        let row = MessageRow::from(message);
        if !self.options.json {
            return self.screen.line(output::message::in_chat(&row));
        }
        let mut event = json!({ "event": "message" });
        if let (Some(event), Value::Object(fields)) = (event.as_object_mut(), json!(row)) {
            event.extend(fields);
        }
        self.screen.line(event)
    }
}
