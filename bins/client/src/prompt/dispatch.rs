//! Execution of typed lines, and reports on their results.

use std::ops::ControlFlow;

use peer_messaging::{DeliveryStage, Message};
use serde_json::json;
use telegraph_interface::commands::Response;
use telegraph_interface::commands::account::PeerList;
use telegraph_interface::commands::arguments::MessageRef;
use telegraph_interface::commands::history::Messages;
use telegraph_interface::commands::typed_line::TypedLine;
use telegraph_interface::output;
use telegraph_interface::text::escape::{for_terminal, preview};
use telegraph_interface::text::language::t;
use telegraph_proto::account::Username;
use telegraph_sdk::error::ClientError;
use tokio::sync::mpsc::Receiver;
use tokio::time::{Duration, Instant, timeout, timeout_at};

use crate::prompt::tasks::{Task, TaskOutput};
use crate::prompt::{Prompt, delivery_updates, explain};

/// Maximum number of lines of a response that are shown between messages.
const MAX_LINES: usize = 50;
/// Maximum number of unsent lines that are reported one by one.
const MAX_UNSENT: usize = 5;
/// Time that an exit allows for a message that only has to be written to the store.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time that an exit allows for the delivery of the last messages. The rest waits in the outbox.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(1);

impl Prompt {
    /// Starts what a typed line asks for. Returns `Break` if the user wants to exit.
    pub(super) async fn execute(&mut self, typed: &str) -> ControlFlow<()> {
        match TypedLine::parse(typed) {
            TypedLine::Empty => {}
            TypedLine::Quit => return ControlFlow::Break(()),
            TypedLine::Help => self.screen.remark(&t!("typed-help")),
            TypedLine::Perform(request) => self.tasks.add(Task::Perform(request)),
            TypedLine::Reply(number, text) => match self.messenger.message(number).await {
                Ok(original) if original.with.username.is_none() => {
                    self.report_unsent(None, text, &t!("no-name-yet"))
                }
                Ok(original) => {
                    self.send(original.with.username, text, Some(MessageRef::Number(number)))
                }
                Err(error) => self.report_unsent(None, text, &explain(&error.into())),
            },
            TypedLine::SetRecipient(None) => self.set_recipient(None),
            TypedLine::SetRecipient(Some(name)) => match Username::parse(name) {
                Ok(who) => {
                    if !self.messenger.is_known(&who) {
                        self.tasks.add(Task::Lookup(who.clone()));
                    }
                    self.set_recipient(Some(who));
                }
                // The following lines are not meant for the previous recipient.
                Err(error) => {
                    self.screen.remark(&explain(&error.into()));
                    self.set_recipient(None);
                }
            },
            TypedLine::Send(text) => self.send(self.recipient.clone(), text, None),
            TypedLine::SendTo(name, text) => match Username::parse(name) {
                Ok(to) => self.tasks.add(Task::Send { to, text: text.to_owned(), reply: None }),
                Err(error) => self.report_unsent(None, text, &explain(&error.into())),
            },
            TypedLine::Invalid(why) => self.screen.remark(&why),
        }
        ControlFlow::Continue(())
    }

    fn send(&mut self, to: Option<Username>, text: &str, reply: Option<MessageRef>) {
        match to {
            Some(to) => self.tasks.add(Task::Send { to, text: text.to_owned(), reply }),
            None => self.report_unsent(None, text, &t!("no-recipient")),
        }
    }

    /// Makes `who` the recipient of the following lines.
    fn set_recipient(&mut self, who: Option<Username>) {
        if !self.screen.is_raw() {
            self.screen.remark(&match &who {
                Some(who) => t!("chosen", who),
                None => t!("none-chosen"),
            });
        }
        self.screen.show_recipient(who.as_ref());
        self.recipient = who;
    }

    /// Shows the result of a task.
    pub(super) fn report_task(
        &mut self,
        task: Task,
        outcome: Result<TaskOutput, ClientError>,
    ) -> Result<(), ClientError> {
        match (task, outcome) {
            (Task::Send { to, .. }, Ok(TaskOutput::Queued(id, _))) if self.options.json => {
                let event = json!({
                    "event": "accepted", "message_id": id.to_string(), "to": to.to_string(),
                });
                self.screen.line(event)?;
            }
            (_, Ok(TaskOutput::Queued(_, message))) => {
                if let Some(message) = message {
                    self.show_sent(&message);
                    self.updates.add(*message, Instant::now());
                }
            }
            (_, Ok(TaskOutput::UserExists)) => {}
            (_, Ok(TaskOutput::Response(response))) => self.show_response(&response),
            (Task::Send { to, text, .. }, Err(error)) => {
                self.report_unsent(Some(&to), &text, &explain(&error))
            }
            (Task::Lookup(who), Err(error)) => {
                self.screen.note(&format!("  {who}: {}", explain(&error)));
                if self.recipient.as_ref() == Some(&who) {
                    self.set_recipient(None);
                }
            }
            (Task::Perform(_), Err(error)) => self.screen.remark(&explain(&error)),
        }
        Ok(())
    }

    /// Reports how far sent messages have come.
    pub(super) async fn report_delivery(&mut self) {
        let mut messages = self.updates.take();
        for message in
            messages.iter_mut().filter(|message| message.stage <= DeliveryStage::Delivered)
        {
            // The message may have reached a later stage, whose event has not arrived yet.
            if let Ok(now) = self.messenger.own_message(message.id).await {
                *message = now;
            }
        }
        for line in delivery_updates::summarize(&messages) {
            self.screen.note(&line);
        }
    }

    /// Finishes the tasks that end within `timeout_after`. Messages that only have to be written to
    /// the store get at least [`WRITE_TIMEOUT`].
    pub(super) async fn finish_tasks(&mut self, timeout_after: Duration) {
        let begun = Instant::now();
        loop {
            let is_written = |task: &Task| match task {
                Task::Send { to, .. } => self.messenger.is_known(to),
                _ => false,
            };
            let is_writing = self.tasks.active().any(is_written);
            let until =
                begun + if is_writing { timeout_after.max(WRITE_TIMEOUT) } else { timeout_after };
            let Ok(Some((task, outcome))) = timeout_at(until, self.tasks.next()).await else {
                return;
            };
            if let Err(error) = self.report_task(task, outcome) {
                self.screen.remark(&explain(&error));
            }
        }
    }

    /// Finishes the tasks that take as long as their data needs.
    pub(super) async fn finish_long_tasks(&mut self) {
        if self.tasks.active().any(Task::is_long) {
            self.screen.remark(&t!("task-finishing"));
        }
        while self.tasks.active().any(Task::is_long) {
            self.finish_tasks(WRITE_TIMEOUT).await;
        }
    }

    /// Gives the last messages time to be delivered, and reports how far they have come.
    pub(super) async fn await_delivery(&mut self) {
        let limit = self.client.managers().internal().distance().extend(DELIVERY_TIMEOUT);
        let arrive = async {
            for id in self.updates.message_ids() {
                let _ = self.messenger.wait_for(id, DeliveryStage::Delivered, limit).await;
            }
        };
        let _ = timeout(limit, arrive).await;
        self.report_delivery().await;
    }

    /// Reports typed text that is not sent because the program ends.
    pub(super) fn report_unsent_input(&mut self, typed: &mut Receiver<String>) {
        let mut unsent: Vec<(Option<Username>, String)> = Vec::new();
        for (task, is_begun) in self.tasks.cancel() {
            if task.is_long() {
                self.screen.remark(&t!("task-cut-off"));
            }
            let Task::Send { to, text, .. } = task else { continue };
            if is_begun && self.messenger.is_known(&to) {
                let text = preview(&text);
                self.screen.remark(&t!("maybe-sent", text, to));
            } else {
                unsent.push((Some(to), text));
            }
        }
        while let Ok(line) = typed.try_recv() {
            unsent.push((None, line));
        }
        unsent.push((None, self.screen.take_draft()));
        unsent.retain(|(_, text)| !text.trim().is_empty());
        // Programs get all of them.
        let limit = if self.options.json { unsent.len() } else { MAX_UNSENT };
        for (to, text) in unsent.iter().take(limit) {
            self.report_unsent(to.as_ref(), text, &t!("ending"));
        }
        if let Some(more @ 1..) = unsent.len().checked_sub(limit) {
            self.screen.remark(&t!("more-unsent", more));
        }
    }

    /// Reports which recipients have messages that are not delivered yet.
    pub(super) async fn report_pending(&self) {
        let people = self.messenger.conversations().await.unwrap_or_default();
        let waiting: Vec<String> = people
            .iter()
            .filter(|person| person.pending > 0)
            .map(|person| t!("count-to", count = person.pending, who = person.with))
            .collect();
        if !waiting.is_empty() {
            self.screen.remark(&t!("still-pending", waiting = waiting.join(", ")));
        }
    }

    /// Reports that a message is not sent, and why.
    fn report_unsent(&self, to: Option<&Username>, text: &str, why: &str) {
        if self.options.json {
            let event = json!({
                "event": "refused", "to": to.map(ToString::to_string), "text": text, "detail": why,
            });
            // If the reader is gone, the next received message will show it.
            let _ = self.screen.line(event);
        }
        let head = to.map_or(t!("not-sent"), |to| t!("not-sent-to", to));
        self.screen.remark(&format!("{head}: {}: {why}", preview(text)));
    }

    /// Shows a sent message in its place among the received ones.
    fn show_sent(&self, message: &Message) {
        if self.screen.is_raw() {
            self.screen.note(&output::message::in_chat(&message.into()));
        }
    }

    fn show_response(&mut self, response: &Response) {
        let text = match response {
            Response::Peers(PeerList { peers }) if !peers.is_empty() => {
                let names = peers.iter().map(|peer| for_terminal(&peer.username, " "));
                names.collect::<Vec<_>>().join("\n")
            }
            other => other.text(),
        };
        if let Response::Messages(Messages { messages, more_unread: next, warnings }) = response {
            self.screen.remark(&text);
            warnings.iter().for_each(|it| self.screen.remark(&it.to_string()));
            if *next > 0 {
                self.screen.remark(&t!("more-new", next));
            }
            // Stderr is known to have a reader only at a terminal.
            if self.screen.is_raw() {
                self.unmarked.extend(messages.iter().map(|message| message.number));
            }
            return;
        }
        for line in text.lines().take(MAX_LINES) {
            self.screen.note(&format!("  {line}"));
        }
        if let Some(more @ 1..) = text.lines().count().checked_sub(MAX_LINES) {
            self.screen.remark(&t!("more-lines", more));
        }
    }
}
