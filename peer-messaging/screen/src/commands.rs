//! Messages and commands from the composer. Text leaves it only when it has been taken.

use peer_messaging::MessageId;
use telegraph_interface::CommandError;
use telegraph_interface::commands::arguments::MessageRef;
use telegraph_interface::commands::history::{Hits, Read};
use telegraph_interface::commands::messages::Outgoing;
use telegraph_interface::commands::typed_line::TypedLine;
use telegraph_interface::commands::typed_line::implied::spell_out;
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::socket::holder::Holder;
use telegraph_interface::text::language::t;
use telegraph_interface::view::query::Query;
use telegraph_interface::view::timeline::Position;

use crate::overlay::Overlay;
use crate::state::{Chat, Finished, editor, text_of};

impl Chat {
    pub(super) async fn submit(&mut self) -> Result<(), CommandError> {
        let (whom, typed) = (self.whom(), text_of(self.editor()));
        let line = match self.command {
            Some(_) => spell_out(&format!("/{}", typed.trim_start_matches('/')), &whom),
            None => spell_out(&typed, &whom),
        };
        match if line.starts_with('@') { TypedLine::Send(&line) } else { TypedLine::parse(&line) } {
            TypedLine::Empty | TypedLine::SendTo(..) => {}
            TypedLine::Quit => self.leave(),
            TypedLine::Help | TypedLine::SetRecipient(None) => {
                self.overlay = Some(Overlay::help(&self.keys))
            }
            TypedLine::Send(text) => self.send(text, None).await?,
            TypedLine::Reply(number, text) => self.send(text, Some(number)).await?,
            TypedLine::SetRecipient(Some(name)) => return self.change_to(name).await,
            TypedLine::Perform(Request::Read(Read { with, .. })) => {
                self.change_to(&with.unwrap_or(whom)).await?;
                self.history.reveals = true;
                self.reload_history().await;
                return Ok(());
            }
            TypedLine::Perform(edit @ Request::Edit(_)) => drop(self.holder.perform(edit).await?),
            TypedLine::Perform(request) => {
                if let (Holder::Other(_), Some(absence)) = (&self.holder, self.holder.absence()) {
                    return Err(absence.error);
                }
                // A later write of the draft could undo what the command does.
                self.clear();
                self.save_draft().await;
                self.start(request);
                return Ok(());
            }
            TypedLine::Invalid(help) if line.ends_with("--help") => {
                self.overlay = Some(Overlay::text(&help))
            }
            TypedLine::Invalid(why) => {
                self.outcome = Some((why, true));
                return Ok(());
            }
        }
        self.clear();
        Ok(())
    }

    pub(super) fn leave(&mut self) {
        self.is_leaving = self.tasks.is_empty() || std::mem::replace(&mut self.is_warned, true);
        self.outcome = Some((t!("ui-still-working"), false));
    }

    fn answer(&mut self, overlay: Overlay) {
        if self.has_typed { self.late_answer = Some(overlay) } else { self.overlay = Some(overlay) }
    }

    /// Performs a request in the background.
    pub(super) fn start(&mut self, request: Request) {
        (self.has_typed, self.is_warned, self.late_answer) = (false, false, None);
        let holder = self.holder.clone();
        self.tasks.spawn(async move { (request.clone(), holder.perform(request).await) });
    }

    pub(super) async fn finish(&mut self, finished: Finished) {
        match finished {
            (_, Err(error)) => self.fail(error),
            (Request::Search(search), Ok(Response::Hits(Hits { messages, next }))) => {
                self.answer(Overlay::hits(search, &messages, next))
            }
            (_, Ok(done @ Response::Done(_))) => self.outcome = Some((done.text(), false)),
            // The history and the list show these.
            (Request::Files(_), Ok(Response::Sent(_))) => {}
            (Request::Conversation(_), _) => self.outcome = Some((t!("done"), false)),
            (request, Ok(Response::Files(_))) if request.traits().starts_delivery => {}
            (_, Ok(response)) => self.answer(Overlay::of(&response, &self.palette)),
        }
        self.reload().await;
    }

    /// Returns the name of a user who is stored from now on.
    pub(super) async fn look_up(&self, name: &str) -> Result<String, CommandError> {
        self.holder.ask(Query::LookUp(raft_core_base::input::name(name).into())).await
    }

    async fn change_to(&mut self, name: &str) -> Result<(), CommandError> {
        let whom = self.look_up(name).await?;
        self.clear();
        self.open(&whom, Position::Unread).await
    }

    async fn send(&mut self, text: &str, reply: Option<u64>) -> Result<(), CommandError> {
        // The store removes a draft that is equal to the message in the same write.
        self.save_draft().await;
        self.saved = None;
        let earlier = self.unconfirmed.take();
        let mut message = Outgoing {
            id: earlier.as_ref().and_then(|it| it.id.clone()),
            to: self.whom(),
            text: text.into(),
            reply: reply.map(MessageRef::Number),
            ..Outgoing::default()
        };
        if earlier.as_ref() != Some(&message) {
            message.id = Some(MessageId::generate().to_string());
        }
        self.unconfirmed = Some(message.clone());
        self.holder.perform(Request::Send(message)).await?;
        (self.unconfirmed, self.reports_typing) = (None, false);
        self.history.follow_end();
        self.reload_history().await;
        Ok(())
    }

    fn clear(&mut self) {
        if self.command.take().is_none() {
            self.composer = editor("");
        }
    }
}
