//! Messages and commands from the composer. Text leaves it only when it has been taken.

use std::time::Duration;

use peer_messaging::MessengerError;
use telegraph_interface::commands::arguments::MessageRef;
use telegraph_interface::commands::history::{Hits, Read};
use telegraph_interface::commands::messages::Outgoing;
use telegraph_interface::commands::typed_line::TypedLine;
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::text::language::t;
use telegraph_interface::text::time::parse_duration;
use telegraph_interface::view::timeline::Position;
use telegraph_sdk::error::ClientError;

use crate::overlay::Overlay;
use crate::state::{Chat, Finished, editor, text_of};

/// Commands that are about the open conversation unless they name a user.
const ABOUT_A_USER: [&str; 10] = [
    "/accept",
    "/accept-key",
    "/block",
    "/connect",
    "/conversation",
    "/ignore",
    "/read",
    "/seen",
    "/unblock",
    "/verify",
];
/// Time limit for finding a user. Keys wait meanwhile, so that none goes to the wrong conversation.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

impl Chat {
    pub(super) async fn submit(&mut self) -> Result<(), ClientError> {
        let (whom, typed) = (self.whom(), text_of(self.editor()));
        let line = complete(&typed, &whom, self.command.is_some());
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
            TypedLine::Perform(edit @ Request::Edit(_)) => drop(self.online.perform(edit).await?),
            TypedLine::Perform(request) => self.start(request),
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
        let online = self.online.clone();
        self.tasks.spawn(async move { (request.clone(), online.perform(request).await) });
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
    pub(super) async fn look_up(&self, name: &str) -> Result<String, ClientError> {
        let name = telegraph_input::name(name);
        let found = self.online.messenger.set_preferences(name, Default::default());
        let late = |why: tokio::time::error::Elapsed| {
            MessengerError::DirectoryUnavailable(why.to_string())
        };
        let limit = self.online.client.managers().distance().extend(LOOKUP_TIMEOUT);
        Ok(tokio::time::timeout(limit, found).await.map_err(late)??.with.to_string())
    }

    async fn change_to(&mut self, name: &str) -> Result<(), ClientError> {
        let whom = self.look_up(name).await?;
        self.clear();
        self.open(&whom, Position::Unread).await
    }

    async fn send(&mut self, text: &str, reply: Option<u64>) -> Result<(), ClientError> {
        // The store removes a draft that is equal to the message in the same write.
        self.save_draft().await;
        self.saved = None;
        let message = Outgoing {
            to: self.whom(),
            text: text.into(),
            reply: reply.map(MessageRef::Number),
            ..Outgoing::default()
        };
        self.online.perform(Request::Send(message)).await?;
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

/// Returns `true` if the arguments of `/timer` can be a name and a duration, as in `1h 30m`.
fn names_a_user(arguments: &str) -> bool {
    arguments.split_once(' ').is_some_and(|(_, time)| parse_duration(time).is_ok())
}

/// Adds what the screen implies to a line.
fn complete(typed: &str, whom: &str, is_command: bool) -> String {
    let typed =
        if is_command { format!("/{}", typed.trim_start_matches('/')) } else { typed.into() };
    let (name, rest) =
        typed.split_once(' ').map_or((&*typed, ""), |(name, rest)| (name, rest.trim()));
    let name = &*name.to_ascii_lowercase();
    match name {
        "/file" if rest.is_empty() || rest == "--help" => "/files --help".into(),
        "/file" => format!("/files send {whom} \"{}\"", rest.trim_matches(['"', '\''])),
        "/search" if rest.ends_with(char::is_alphanumeric) && !rest.contains("--") => {
            format!("/search {rest}*")
        }
        "/timer" if parse_duration(rest).is_ok() && !names_a_user(rest) => {
            format!("/timer {whom} {rest}")
        }
        "/timer" if !rest.contains(' ') => format!("/timer {whom} {rest}"),
        _ if ABOUT_A_USER.contains(&name) && (rest.is_empty() || rest.starts_with('-')) => {
            format!("{name} {whom} {rest}")
        }
        _ => typed,
    }
}
