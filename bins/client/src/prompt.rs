//! `telegraph run`: stays online, prints incoming messages, and sends typed lines.

mod delivery_updates;
mod dispatch;
mod editor;
mod incoming;
mod input;
mod keys;
mod output_tracker;
mod requests;
pub(crate) mod screen;
mod signals;
mod start_and_end;
mod tasks;
mod terminal;
mod transfers;
mod trust;
mod ways;

use std::collections::{HashMap, HashSet, VecDeque};
use std::io::IsTerminal;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use peer_messaging::conversation::Subject;
use peer_messaging::file::TransferState;
use peer_messaging::{
    Cursor, DeliveryStage, Direction, Event, EventStream, Message, MessageId, Messenger,
    MessengerError, StoreError,
};
use raft_core_net::descriptors;
use serde_json::json;
use telegraph_interface::output;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::response::row::Progress;
use telegraph_interface::socket::control::ControlServer;
use telegraph_interface::socket::subscription;
use telegraph_interface::text::escape::for_terminal;
use telegraph_interface::text::event_text::describe;
use telegraph_interface::text::language::t;
use telegraph_proto::account::{AccountId, Username};
use telegraph_screen::Notify;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::event::ClientEvent;
use telegraph_sdk::managers::error::ManagerError;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use crate::prompt::delivery_updates::DeliveryUpdates;
use crate::prompt::output_tracker::OutputTracker;
use crate::prompt::requests::Requests;
use crate::prompt::screen::Screen;
use crate::prompt::start_and_end::{go_online, wait_for_return};
use crate::prompt::tasks::TaskQueue;
use crate::prompt::ways::Ways;

/// Time that `/quit` allows for tasks under way, which may have to ask managers who a recipient is.
/// After Ctrl-C, only [`EXIT_TIMEOUT`] applies.
const QUIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time that every exit allows for tasks under way. Writing a message takes less.
const EXIT_TIMEOUT: Duration = Duration::from_millis(300);
/// Options of `run`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RunOptions {
    pub(crate) listen: SocketAddr,
    pub(crate) advertise: Option<SocketAddr>,
    /// Whether shown messages stay unread: they are not marked, and their senders are not notified.
    pub(crate) peek: bool,
    pub(crate) json: bool,
    pub(crate) notify: Notify,
}

struct Prompt {
    client: Client,
    messenger: Messenger,
    options: RunOptions,
    screen: Screen,
    /// Recipient of typed lines. Only the user chooses it. A failed lookup clears it.
    recipient: Option<Username>,
    /// Whether the hint on how to answer was shown.
    hint_shown: bool,
    tasks: TaskQueue,
    updates: DeliveryUpdates,
    cursor: Cursor,
    output_tracker: OutputTracker,
    /// Numbers of messages that were shown and are not marked as read yet.
    unmarked: Vec<u64>,
    /// Messages that were read from the store and are not shown yet.
    page: VecDeque<Message>,
    requests: Requests,
    /// Muted contacts whose messages were passed over.
    muted: HashSet<AccountId>,
    /// Times of the recent lines about files, by number and state.
    transfers: HashMap<(u64, TransferState), Instant>,
    last_notification: Option<Instant>,
}

/// Reason for an exit without an error.
#[derive(Debug, PartialEq, Eq)]
enum ExitReason {
    /// The user wants to exit at once.
    Interrupted,
    /// The user wants to exit after the lines typed before are processed.
    Requested,
    /// Another command has ended the session.
    SessionEnded,
}

/// Runs until Ctrl-C, SIGTERM or `/quit`. The end of piped input does not end it. `client` must be
/// unlocked. Fails with [`ManagerError::SessionEnded`] as `report_client_event` does.
pub(crate) async fn run(client: Client, options: RunOptions) -> Result<(), ClientError> {
    // Each incoming connection needs a file descriptor.
    descriptors::raise();
    let mut client_events = client.events();
    let address = go_online(&client, options.listen, options.advertise).await?;
    let who = client.whoami().await?;
    let control = ControlServer::bind(client.clone(), client.directory())
        .inspect_err(|error| output::note(&t!("no-socket", error)))
        .ok();
    let screen = Screen;
    // From here on, the terminal is restored on every exit.
    let _raw_mode = if options.json { None } else { screen.enter_raw_mode() };
    let stop = signals::watch(screen).map_err(ClientError::Output)?;
    let mut input_lines = input::spawn_reader(screen);
    let messenger = client.messenger().await?;
    let mut events = messenger.events();
    let mut prompt = Prompt::new(client.clone(), messenger, options, screen);
    prompt.print_online(&who.username.unwrap_or_default(), address)?;
    let ended = tokio::select! {
        // This drops the operation under way.
        () = stop.cancelled() => Ok(ExitReason::Interrupted),
        ended = prompt.run_events(&mut events, &mut client_events, &mut input_lines) => ended,
    };
    prompt.mark_shown_at_exit().await;
    if matches!(ended, Ok(ExitReason::Requested)) {
        stop.run_until_cancelled(prompt.finish_long_tasks()).await;
        let limit = client.managers().internal().distance().extend(QUIT_TIMEOUT);
        tokio::select! {
            () = stop.cancelled() => {}
            () = prompt.finish_tasks(limit) => prompt.await_delivery().await,
        }
    }
    prompt.finish_tasks(EXIT_TIMEOUT).await;
    prompt.report_unsent_input(&mut input_lines);
    prompt.report_pending().await;
    if let Some(control) = control {
        control.shutdown().await;
    }
    client.go_offline().await?;
    // A replaced session takes precedence over `ended`: it has caused any other failure.
    let outcome = prompt.drain_client_events(&mut client_events).and(ended);
    // This releases the profile for other processes.
    drop((prompt, client));
    let why = match &outcome {
        Ok(ExitReason::Requested | ExitReason::Interrupted) => return Ok(()),
        Ok(ExitReason::SessionEnded) => t!("ended-by-command"),
        Err(error) => explain(error),
    };
    // The caller of this function reports errors, too. At a terminal they are printed here, before
    // the wait for the user.
    if screen.is_raw() || outcome.is_ok() {
        screen.remark(&t!("ending-because", why));
    }
    if screen.is_raw() {
        wait_for_return(screen, &mut input_lines, &stop).await;
    }
    outcome.map(drop)
}

impl Prompt {
    /// Handles events and typed lines until there is a reason to exit.
    async fn run_events(
        &mut self,
        events: &mut EventStream,
        client_events: &mut Receiver<ClientEvent>,
        input_lines: &mut mpsc::Receiver<String>,
    ) -> Result<ExitReason, ClientError> {
        let mut health = self.messenger.store_health();
        let mut journal =
            subscription::updates(self.messenger.clone(), self.messenger.last_cursor());
        // The first attempt can fail before the pass for the relays has come.
        let (mut ways, mut ways_due) = (Ways::default(), Instant::now() + ways::INTERVAL);
        self.report_key_status().await?;
        for conversation in self.messenger.conversations().await? {
            self.requests.update(&conversation);
            self.report_key_of(&conversation).await?;
            if conversation.pending > 0 {
                ways.watch(&conversation.with);
            }
        }
        self.show_unread().await?;
        let mut is_input_open = true;
        loop {
            let (requests_due, updates_due) = (self.requests.due(), self.updates.due());
            let output_due = self.output_tracker.due();
            tokio::select! {
                () = sleep_until_due(requests_due) => self.report_requests()?,
                Some(update) = journal.next(), if output_due.is_none() => {
                    if let Subject::Message(it) = &update.subject
                        && it.direction == Direction::Outgoing
                    {
                        ways.watch(&it.with);
                    }
                    self.show_update(&update)?;
                }
                () = sleep_until(ways_due), if output_due.is_none() => {
                    ways_due = Instant::now() + ways::INTERVAL;
                    for (event, text) in ways.news(&self.client, &self.messenger) {
                        self.report(event, &text.to_string())?;
                    }
                }
                () = sleep_until_due(updates_due) => self.report_delivery().await,
                () = sleep_until_due(output_due) => self.show_unread().await?,
                Some((task, outcome)) = self.tasks.next() => {
                    self.report_task(task, outcome)?;
                    self.mark_shown().await?;
                }
                event = events.recv() => match event {
                    Some(event) => self.handle_event(event).await?,
                    None => return Ok(ExitReason::SessionEnded),
                },
                () = self.messenger.ended() => return Ok(ExitReason::SessionEnded),
                Ok(()) = health.changed() => {
                    let now = health.borrow_and_update().clone();
                    self.store_health_changed(now).await?;
                }
                Ok(event) = client_events.recv() => self.report_client_event(event)?,
                line = input_lines.recv(), if is_input_open && self.tasks.has_room() => match line {
                    Some(line) => {
                        if self.execute(&line).await.is_break() {
                            return Ok(ExitReason::Requested);
                        }
                    }
                    None if std::io::stdin().is_terminal() => return Ok(ExitReason::Requested),
                    None => {
                        is_input_open = false;
                        self.screen.remark(&t!("input-ended"));
                    }
                },
            }
        }
    }

    /// Reports the remaining client events.
    fn drain_client_events(&self, events: &mut Receiver<ClientEvent>) -> Result<(), ClientError> {
        loop {
            match events.try_recv() {
                Ok(event) => self.report_client_event(event)?,
                // Only the oldest are lost. The last one shows how the session ended.
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty | TryRecvError::Closed) => return Ok(()),
            }
        }
    }

    fn new(client: Client, messenger: Messenger, options: RunOptions, screen: Screen) -> Self {
        Self {
            requests: Requests::new(client.options().accept_all),
            tasks: TaskQueue::new(client.clone(), !options.json),
            client,
            messenger,
            options,
            screen,
            recipient: None,
            hint_shown: false,
            updates: DeliveryUpdates::default(),
            cursor: Cursor::default(),
            muted: HashSet::new(),
            transfers: HashMap::new(),
            last_notification: None,
            output_tracker: OutputTracker::default(),
            unmarked: Vec::new(),
            page: VecDeque::new(),
        }
    }

    fn print_online(&self, username: &str, address: SocketAddr) -> Result<(), ClientError> {
        let address = (!self.client.options().hidden).then_some(address);
        if self.options.json {
            let event = json!({ "event": "online", "username": username, "address": address });
            return self.screen.line(event);
        }
        self.screen.note(&match address {
            Some(address) => t!("online", username, address),
            None => t!("online-hidden", username),
        });
        Ok(())
    }

    async fn handle_event(&mut self, event: Event) -> Result<(), ClientError> {
        match event {
            Event::Received | Event::ContactAccepted { .. } => self.show_unread().await,
            Event::Missed(count) => {
                if self.options.json {
                    self.screen.line(json!({ "event": "missed", "count": count }))?;
                }
                self.show_unread().await
            }
            Event::Typing { with } if self.options.json => {
                self.screen.line(json!({ "event": "typing", "with": with.to_string() }))
            }
            Event::Transfer(number) => self.show_progress(number).await,
            Event::StageChanged { id, stage } => self.show_stage(id, &stage).await,
            Event::ContactHeld { username, .. } => self.report(
                json!({ "event": "contact-held", "username": username.as_str() }),
                &t!("contact-held", username),
            ),
            Event::ContactRekeyed { with, since_unix_ms, .. } => {
                self.report_new_key(&with, since_unix_ms)
            }
            Event::ProfileOutdated { with } => self.report(
                json!({ "event": "profile-outdated", "with": with.to_string() }),
                &t!("profile-outdated", with),
            ),
            Event::ContactGone { with } => self.report(
                json!({ "event": "contact-gone", "with": with.to_string() }),
                &t!("contact-gone", who = with),
            ),
            other => {
                tracing::debug!(?other, "ignored an event that the prompt does not show");
                Ok(())
            }
        }
    }

    /// Reports a new delivery stage of a sent message.
    async fn show_stage(
        &mut self,
        id: MessageId,
        stage: &DeliveryStage,
    ) -> Result<(), ClientError> {
        let message = match self.messenger.own_message(id).await {
            // The disk is full, and `status` shows the stage later; or the message is gone.
            Err(MessengerError::Store(StoreError::Full(_)) | MessengerError::UnknownMessage) => {
                return Ok(());
            }
            message => message?,
        };
        if self.options.json {
            let progress =
                Progress::new(&message.with.to_string(), stage, message.awaits_acceptance);
            let event = json!({
                "event": "stage", "message_id": id.to_string(), "to": message.with.to_string(),
                "stage": progress.stage, "reason": progress.reason,
            });
            return self.screen.line(event);
        }
        if !matches!(stage, DeliveryStage::Pending | DeliveryStage::Sent) {
            self.updates.add(message, Instant::now());
        }
        Ok(())
    }

    /// Reports an event of the client. Fails if the user has logged in on another device, and at
    /// any end of the session while nobody is at a terminal to see it.
    fn report_client_event(&self, event: ClientEvent) -> Result<(), ClientError> {
        let (name, text) = describe(&event);
        self.report(json!({ "event": name }), &text.to_string())?;
        if let ClientEvent::SessionEnded { why, replaced, .. } = event
            && (replaced || !std::io::stdin().is_terminal())
        {
            return Err(ManagerError::SessionEnded(why).into());
        }
        Ok(())
    }

    /// Reports anything but a message: to the user as `text`, to programs as `event`.
    fn report(&self, mut event: serde_json::Value, text: &str) -> Result<(), ClientError> {
        if self.options.json {
            event["detail"] = text.into();
            return self.screen.line(event);
        }
        self.screen.note(&for_terminal(&format!("  {text}"), " "));
        Ok(())
    }
}

/// Completes at the given time, or never if there is none.
async fn sleep_until_due(due: Option<Instant>) {
    match due {
        Some(due) => sleep_until(due).await,
        None => std::future::pending().await,
    }
}

/// Describes an error in the user's language.
fn explain(error: &ClientError) -> String {
    CommandError::from(error).to_string()
}
