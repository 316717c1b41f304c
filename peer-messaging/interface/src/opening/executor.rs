//! Runs a command in this process, or in the one that holds the profile.

use std::collections::HashSet;
use std::io::ErrorKind::TimedOut;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::event::ClientEvent;
use telegraph_sdk::internal::exit_code::CONFLICT;
use telegraph_sdk::internal::profile::ProfileError;
use telegraph_sdk::managers::ManagerClient;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;
use tokio::time::timeout;

use crate::commands::arguments::{MessageRef, TargetStage};
use crate::commands::messages::Outgoing;
use crate::commands::status::ShowStatus;
use crate::commands::{Request, Response, perform};
use crate::opening::{RETRY_INTERVAL, open_profile, password};
use crate::output;
use crate::response::command_error::CommandError;
use crate::response::obstacles;
use crate::socket::control::{self, ControlError, ControlServer};
use crate::text::event_text::{describe, merge_restore};
use crate::text::language::{Phrase, phrase, t};

/// Time for which a command without `run` stays to deliver what it has caused. The rest waits in
/// the outbox.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(3);
/// Extra time for another process to answer, beyond the time that the command itself has.
const RESPONSE_MARGIN: Duration = Duration::from_secs(5);
/// Maximum number of attempts to send a message when the process that held the profile ends
/// meanwhile.
const ATTEMPTS: usize = 5;

/// Executor of a command: this process, or the one that holds the profile.
#[derive(Debug)]
pub struct Executor {
    options: Options,
    password_file: Option<PathBuf>,
    uses_relay: bool,
    /// `None` when another process holds the profile.
    client: Option<Client>,
    warnings: Warnings,
}

/// Prints the warnings about trust, restores and the clock when a command ends or fails.
#[derive(Debug, Default)]
pub struct Warnings {
    source: Option<(ManagerClient, Receiver<ClientEvent>)>,
    /// Warnings of replies, which may come from another process.
    replied: Mutex<Vec<Phrase>>,
}

impl Warnings {
    pub fn of(client: &Client) -> Self {
        let source = Some((client.managers().clone(), client.events()));
        Self { source, replied: Mutex::default() }
    }

    fn replied(&self) -> MutexGuard<'_, Vec<Phrase>> {
        self.replied.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Warnings {
    fn drop(&mut self) {
        let mut all = std::mem::take(&mut *self.replied());
        let events = self.source.iter_mut().flat_map(|(managers, events)| {
            waiting(events).into_iter().chain(managers.internal().take_new_authorities())
        });
        for event in events {
            match &event {
                ClientEvent::FewCompared { username, .. } => {
                    all.retain(|it| *it != phrase!("contact-unconfirmed", who = username));
                }
                ClientEvent::AuthorityAdded { .. }
                | ClientEvent::KeyWarning(_)
                | ClientEvent::ManagersRestored
                | ClientEvent::SecretsRestored => {}
                _ => continue,
            }
            all.push(describe(&event).1);
        }
        merge_restore(&mut all);

        let mut shown = HashSet::new();
        for text in all.iter().map(Phrase::to_string).filter(|it| shown.insert(it.clone())) {
            output::note(&text);
        }
    }
}

/// Takes what a channel still holds, also if it has overflowed.
fn waiting<T: Clone>(receiver: &mut Receiver<T>) -> Vec<T> {
    let mut found = Vec::new();
    loop {
        match receiver.try_recv() {
            Ok(item) => found.push(item),
            Err(TryRecvError::Lagged(_)) => {}
            Err(TryRecvError::Empty | TryRecvError::Closed) => return found,
        }
    }
}

impl Executor {
    /// Opens the profile, or finds that another process holds it.
    pub async fn select(
        options: Options,
        password_file: Option<PathBuf>,
        uses_relay: bool,
    ) -> Result<Self, CommandError> {
        let client = match open_profile(options.clone()).await {
            Ok(client) => {
                client.set_relay(uses_relay);
                Some(client)
            }
            Err(ClientError::Profile(ProfileError::InUse(_))) => None,
            Err(error) => return Err(CommandError::from(&error)),
        };
        let warnings = client.as_ref().map(Warnings::of).unwrap_or_default();
        Ok(Self { options, password_file, uses_relay, client, warnings })
    }

    /// Returns the client, unless another process holds the profile.
    pub fn client(&self) -> Option<&Client> {
        self.client.as_ref()
    }

    /// Unlocks what `request` needs, and goes online if it sends a message.
    pub async fn prepare(&self, request: &Request) -> Result<(), CommandError> {
        let Some(client) = &self.client else { return self.check_privacy(request).await };
        let old = match request {
            // Without a password, `whoami` shows only what is not sealed.
            Request::Whoami(_) if self.password_file.is_none() => None,
            Request::Passwd(it) => Some(Password::new(&it.old.0)),
            Request::DeleteAccount(it) => Some(Password::new(&it.password.0)),
            _ => Some(Ok(password(self.password_file.as_deref())?)),
        };
        if let Some(password) = old {
            client.unlock(&password.map_err(ClientError::from)?).await?;
        }
        if matches!(request, Request::Send(_)) || request.followed_file().is_some() {
            client.go_online(raft_core_net::everywhere(0), None).await?;
        }
        if matches!(request, Request::Whoami(_)) && self.password_file.is_some() {
            // Opens the message store, to count the pending messages.
            client.messenger().await?;
        }
        Ok(())
    }

    /// Performs the request. If the process that holds the profile ends while it sends a message,
    /// the next holder of the profile sends it. The message is sent only once.
    pub async fn perform(&mut self, request: &Request) -> Result<Response, CommandError> {
        let Request::Send(Outgoing { id: Some(id), wait, .. }) = request else {
            return self.request(request).await;
        };
        let mut lost = match self.attempt(request).await {
            Ok(response) => return response,
            Err(error @ ControlError::NotListening(_)) => return Err(no_response(&error)),
            Err(error) => error,
        };
        for _ in 1..ATTEMPTS {
            if matches!(&lost, ControlError::NoResponse(error) if error.kind() == TimedOut) {
                break;
            }
            *self = Self::select(self.options.clone(), self.password_file.clone(), self.uses_relay)
                .await?;
            if self.prepare(request).await.is_err() {
                // The message cannot be sent now, but it may have been accepted before.
                let status = ShowStatus { message: Some(MessageRef::Id(id.clone())), wait: *wait };
                if let Ok(Ok(taken)) = self.attempt(&status.into()).await {
                    return Ok(taken);
                }
                break;
            }
            match self.attempt(request).await {
                Ok(response) => return response,
                Err(error) => lost = error,
            }
        }
        let id = id.parse().map_err(|error| CommandError::from(&ClientError::MessageId(error)))?;
        Err(CommandError::from(&ClientError::MaybeSent { id, source: lost.into() }))
    }

    /// Performs a request that must not, or need not, be repeated.
    pub async fn request(&self, request: &Request) -> Result<Response, CommandError> {
        self.attempt(request).await.unwrap_or_else(|error| Err(no_response(&error)))
    }

    /// Performs the request here, or sends it to the process that holds the profile. Fails when
    /// that process gives no answer.
    async fn attempt(
        &self,
        request: &Request,
    ) -> Result<Result<Response, CommandError>, ControlError> {
        let outcome = match &self.client {
            Some(client) => {
                let response = Box::pin(perform(client, request.clone())).await;
                if response.is_ok() && request.traits().starts_delivery {
                    // A hidden client cannot know whether the other side has anything for it.
                    self.linger(self.options.hidden && matches!(request, Request::Connect(_)))
                        .await;
                }
                Ok(response.map_err(CommandError::from))
            }
            None => {
                let asked = control::send_request(&self.options.profile, request);
                // Longer than the other process may take.
                let limit = self.options.timeout.saturating_mul(2) + RESPONSE_MARGIN;
                timeout(if request.traits().is_long { Duration::MAX } else { limit }, asked)
                    .await
                    .unwrap_or_else(|_| Err(ControlError::NoResponse(TimedOut.into())))
                    .map(|(outcome, _)| outcome)
            }
        };
        if let Ok(Ok(response)) = &outcome {
            self.warnings.replied().extend_from_slice(response.warnings());
        }
        outcome
    }

    /// Gives this process a moment to deliver what waits; with `listens`, the whole moment.
    pub async fn linger(&self, listens: bool) {
        let Some(client) = &self.client else { return };
        let (Ok(messenger), deadline) = (
            client.messenger().await,
            Instant::now() + client.managers().internal().distance().extend(DELIVERY_TIMEOUT),
        ) else {
            return;
        };
        while (listens || messenger.is_delivering()) && Instant::now() < deadline {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Performs the requests of other commands, if this process holds the profile for long.
    pub fn serve(&self) -> Option<ControlServer> {
        let client = self.client.as_ref()?;
        ControlServer::bind(client.clone(), client.directory())
            .inspect_err(|error| output::note(&t!("no-socket", error)))
            .ok()
    }

    /// Goes offline, and prints the warnings that arose meanwhile.
    pub async fn finish(self) -> Result<(), CommandError> {
        let Some(client) = &self.client else { return Ok(()) };
        let jump = client.internal().clock_jump_ms().await;
        self.warnings.replied().extend(jump.map(obstacles::of_clock));
        client.go_offline().await.map_err(CommandError::from)
    }

    /// Fails if this command was asked for more privacy than the process has that would perform it.
    pub async fn check_privacy(&self, request: &Request) -> Result<(), CommandError> {
        let Options { hidden, read_receipts, .. } = self.options;
        let traits = request.traits();
        let status = Request::Status(ShowStatus { message: None, wait: TargetStage::Pending });
        if (traits.starts_delivery || traits.connects)
            && self.client.is_none()
            && (hidden || !read_receipts || !self.uses_relay)
            && let Response::Status(running) = self.request(&status).await?
            && ((hidden && !running.hidden)
                || (!read_receipts && running.receipts)
                || (!self.uses_relay && running.reach.relay))
        {
            return Err(CommandError::new(CONFLICT, phrase!("error-less-private")));
        }
        Ok(())
    }
}

fn no_response(error: &ControlError) -> CommandError {
    let phrase = match error {
        ControlError::NotListening(why) => phrase!("error-not-listening", why),
        ControlError::NoResponse(why) => phrase!("error-no-response", why),
    };
    CommandError::new(CONFLICT, phrase)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_that_has_overflowed_is_read_to_its_end() {
        let (sender, mut receiver) = tokio::sync::broadcast::channel(2);
        for number in 0..5 {
            sender.send(number).unwrap();
        }
        assert_eq!(waiting(&mut receiver), [3, 4]);
    }
}
