//! Client that stays online behind the page or the screen. Both perform requests of the local
//! interface, and draw again from the store whenever something has changed.
//!
//! [`Online::start`] is in `socket/holder.rs`, because it serves the socket.

pub mod availability;
mod concealed;
pub mod snapshot;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use peer_messaging::conversation::{Subject, Update, UpdateKind};
use peer_messaging::{Event, Messenger, StoreHealth};
use serde::{Deserialize, Serialize};
use telegraph_proto::account::Username;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::event::ClientEvent;
use telegraph_sdk::internal::pulse::Pulse;
use telegraph_sdk::session::SessionState;
use tokio::sync::{Notify, broadcast, watch};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::commands::{Request, Response, perform};
use crate::response::command_error::CommandError;
use crate::response::row::{ConversationRow, MessageRow, is_unread};
use crate::response::{keys, obstacles, reach};
use crate::text::ending;
use crate::text::event_text::{describe, merge_restore};
use crate::text::language::{Phrase, phrase};
use crate::view::journal;
use crate::view::online::availability::{Availability, INTERVAL, Outage, Survey};
use crate::view::online::concealed::Concealed;
use crate::view::online::snapshot::Snapshot;

/// Time for which a report of typing holds.
const TYPING: Duration = Duration::from_secs(5);
/// Interval at which it is checked whether others can reach this client, and keys are sound.
const WARNING_INTERVAL: Duration = Duration::from_secs(2);
/// Time by which a pulse may be late.
const PULSE_MARGIN: Duration = Duration::from_secs(2);
/// Number of arrivals that are kept for a slow listener.
pub(crate) const ARRIVALS: usize = 32;
/// Number of conversations whose presence is asked for by name, where too many are online to list.
const RECENT: usize = 10;

/// Client that is online, with the passing states that a user interface shows.
#[derive(Debug)]
pub struct Online {
    pub client: Client,
    pub messenger: Messenger,
    /// Signal that something may look different. Presence is asked for while it has a receiver.
    pub changes: watch::Sender<()>,
    pub arrivals: broadcast::Sender<Arrival>,
    /// Cancelled when the session or the messenger has ended, and by [`Online::stop`].
    pub ended: CancellationToken,
    /// Whether the client goes offline with this.
    owns_client: bool,
    stopping: CancellationToken,
    tasks: TaskTracker,
    survey_wanted: Notify,
    conversation_changed: Notify,
    state: Mutex<State>,
}

/// New message. That of a stranger, or of a key that is not accepted yet, comes without its text.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Arrival {
    pub message: MessageRow,
    pub is_muted: bool,
}

#[derive(Debug, Default)]
struct State {
    survey: Survey,
    /// Explanation of the end of the session, if the managers have caused it.
    ending: Option<Phrase>,
    /// User whose conversation is open, for each viewer.
    focus: BTreeMap<String, String>,
    typing_until: HashMap<String, Instant>,
    /// Newest warning of each kind.
    warnings: BTreeMap<&'static str, Phrase>,
    key_warnings: Vec<Phrase>,
    /// Reason why others cannot find this client now.
    presence_problem: Option<Phrase>,
    /// Whether a restore of the managers was reported, which explains their new key log.
    has_met_restore: bool,
}

impl State {
    /// Returns one warning for each event.
    fn warnings_to_show(&self) -> Vec<Phrase> {
        let mut all = self.key_warnings.clone();
        // The banner of an outage says the same.
        all.extend(self.presence_problem.clone().filter(|_| self.survey.outage.is_none()));
        all.extend(self.warnings.values().cloned());

        merge_restore(&mut all);
        // The new key log may be noticed only after the user has closed the restore's banner.
        all.retain(|it| !(self.has_met_restore && it.code == "key-restarted"));
        all
    }
}

impl Online {
    /// Watches a client that other code keeps online, and serves no socket.
    pub async fn beside(client: Client) -> Result<Arc<Self>, ClientError> {
        let events = client.events();
        Self::watch(client, events, false).await
    }

    pub(crate) async fn watch(
        client: Client,
        events: broadcast::Receiver<ClientEvent>,
        owns_client: bool,
    ) -> Result<Arc<Self>, ClientError> {
        let messenger = client.messenger().await?;
        let online = Arc::new(Self {
            client,
            messenger,
            changes: watch::Sender::new(()),
            arrivals: broadcast::Sender::new(ARRIVALS),
            ended: CancellationToken::new(),
            survey_wanted: Notify::new(),
            conversation_changed: Notify::new(),
            owns_client,
            stopping: CancellationToken::new(),
            tasks: TaskTracker::new(),
            state: Mutex::default(),
        });
        let this = online.clone();
        let cursor = online.messenger.last_cursor();
        let all = online.conversations().await.unwrap_or_default();
        let concealed = Concealed::new(&all, Instant::now());
        online.tasks.spawn(async move {
            tokio::select! {
                () = this.follow(events, cursor) => {}
                () = this.announce(concealed) => {}
                () = this.keep_surveying() => {}
                () = this.watch_reach() => {}
                () = this.watch_keys() => {}
                () = this.watch_presence() => {}
                () = this.messenger.ended() => {}
                () = this.stopping.cancelled() => {}
            }
            this.client.managers().internal().watch_for_display(&[]);
            let session = this.client.whoami().await.map(|it| it.session);
            if let Ok(SessionState::Over { why, reason }) = session {
                this.state().ending = Some(ending::explain(reason, &why));
            }
            this.ended.cancel();
        });
        Ok(online)
    }

    /// Ends the watching. After [`Online::start`], also closes the socket and goes offline.
    pub async fn stop(&self) -> Result<(), ClientError> {
        self.stopping.cancel();
        self.tasks.close();
        self.tasks.wait().await;
        if self.owns_client { self.client.go_offline().await } else { Ok(()) }
    }

    pub(crate) fn at_stop(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(self.stopping.clone().cancelled_owned().then(|()| work));
    }

    pub fn snapshot(&self) -> Snapshot {
        let (warnings, state) = (self.warnings(), self.state());
        let typing = state.typing_until.keys().cloned().collect();
        Snapshot { survey: state.survey.clone(), typing, warnings }
    }

    pub async fn perform(&self, request: Request) -> Result<Response, ClientError> {
        Box::pin(perform(&self.client, request)).await
    }

    /// Returns the conversations of every standing: requests, pinned ones, then the newest.
    pub async fn conversations(&self) -> Result<Vec<ConversationRow>, ClientError> {
        let all = self.messenger.conversations().await?;
        let mut all = Vec::from_iter(all.iter().map(|it| ConversationRow::of(&self.messenger, it)));
        all.sort_by_key(|it| !it.is_request());
        Ok(all)
    }

    pub fn availability(&self, with: &ConversationRow) -> Availability {
        self.state().survey.availability(with)
    }

    pub fn outage(&self) -> Option<Outage> {
        self.state().survey.outage
    }

    /// Returns the first few hundred users who are online, by name.
    pub fn people(&self) -> Vec<String> {
        self.state().survey.people()
    }

    pub fn is_typing(&self, who: &str) -> bool {
        self.state().typing_until.contains_key(who)
    }

    /// Returns `true` while others cannot find this client.
    pub fn is_unserved(&self) -> bool {
        self.state().presence_problem.is_some()
    }

    /// Returns the warnings that stand beside the [`Online::outage`].
    pub fn warnings(&self) -> Vec<Phrase> {
        let mut all = self.state().warnings_to_show();
        if let StoreHealth::Waiting(why) | StoreHealth::Failed(why) =
            self.messenger.store_health().borrow().clone()
        {
            let waiting = phrase!("store-waiting", why);
            all.push(waiting.translating("why", CommandError::from(ClientError::from(why)).phrase));
        }
        all
    }

    /// Explains why the managers have ended the session. This names a device that replaced it.
    pub fn ending(&self) -> Option<Phrase> {
        self.state().ending.clone()
    }

    pub fn notify(&self, notice: Phrase) {
        self.warn("notice", notice);
    }

    /// Shows a warning in place of the last one of its kind.
    pub fn warn(&self, kind: &'static str, warning: Phrase) {
        self.state().warnings.insert(kind, warning);
        self.changes.send_replace(());
    }

    /// Removes the warnings with these codes, whose advice was followed.
    pub fn withdraw(&self, codes: &[&str]) {
        self.state().warnings.retain(|_, it| !codes.contains(&&*it.code));
        self.changes.send_replace(());
    }

    pub fn dismiss_warnings(&self) {
        self.state().warnings.clear();
        self.state().key_warnings.retain(keys::is_lasting);
        self.changes.send_replace(());
    }

    /// Asks the managers now, and from now on also when this user was last seen.
    pub fn focus(&self, who: Option<String>) {
        self.focus_for("", who);
    }

    /// Sets the focus of one of several viewers.
    pub fn focus_for(&self, viewer: &str, who: Option<String>) {
        self.state().focus.remove(viewer);
        self.state().focus.extend(who.map(|it| (viewer.to_owned(), it)));
        self.survey_wanted.notify_one();
    }

    /// Asks the managers who is online.
    pub async fn survey(&self) {
        self.update_survey(None).await;
    }

    async fn update_survey(&self, pulse: Option<&Pulse>) {
        let managers = self.client.managers();
        if !pulse.is_some_and(|it| self.state().survey.follow(it)) {
            let survey = Survey::take(managers, self.names_of_interest().await, pulse).await;
            self.state().survey = survey;
        }
        let is_partial = self.state().survey.is_partial();
        let watched = if is_partial { self.names_of_interest().await } else { Vec::new() };
        managers.internal().watch_for_display(&watched);
        self.changes.send_replace(());
    }

    async fn names_of_interest(&self) -> Vec<Username> {
        let focus = BTreeSet::from_iter(self.state().focus.values().cloned());
        let is_partial = self.state().survey.is_partial();
        let recent =
            if is_partial { self.conversations().await.unwrap_or_default() } else { Vec::new() };
        let recent =
            recent.into_iter().filter(ConversationRow::is_accepted).filter_map(|it| it.username);
        focus.into_iter().chain(recent.take(RECENT)).filter_map(|it| it.parse().ok()).collect()
    }

    /// Follows the heartbeats. Polls only without them: while hidden, in an outage, or with older
    /// managers.
    async fn keep_surveying(&self) {
        let (mut pulses, mut pulse) = (self.client.managers().internal().pulses(), None::<Pulse>);
        let (mut overdue, mut was_shown) = (Instant::now(), false);
        loop {
            let is_shown = self.changes.receiver_count() > 0;
            if is_shown {
                self.update_survey(pulse.as_ref()).await;
            } else if was_shown {
                // Only once: another user interface may watch the same client.
                self.client.managers().internal().watch_for_display(&[]);
            }
            was_shown = is_shown;
            let next_try = Instant::now() + INTERVAL;
            let next_try = if self.outage().is_some() { next_try } else { next_try.max(overdue) };
            pulse = None;
            tokio::select! {
                Ok(()) = pulses.changed() => {
                    pulse.clone_from(&pulses.borrow_and_update());
                    let interval = pulse.as_ref().map_or(Duration::ZERO, |it| it.interval);
                    overdue = Instant::now() + interval + PULSE_MARGIN;
                }
                () = self.survey_wanted.notified() => {}
                () = sleep_until(next_try) => {}
            }
        }
    }

    /// Warns while others cannot reach this client. A dismissed warning returns if it changes.
    async fn watch_reach(&self) {
        let mut last = None;
        loop {
            let now = reach::warning(&self.client, &self.messenger).await;
            if now != last {
                match now.clone() {
                    Some(warning) => self.state().warnings.insert("unreachable", warning),
                    None => self.state().warnings.remove("unreachable"),
                };
                self.changes.send_replace(());
                last = now;
            }
            tokio::time::sleep(WARNING_INTERVAL).await;
        }
    }

    /// Polls the warnings about keys and this machine, because no event reports the end of one.
    async fn watch_keys(&self) {
        let mut last = Vec::new();
        loop {
            let mut now = keys::warnings(&self.client, &self.messenger).await;
            now.extend(obstacles::of_machine(&self.messenger));
            if now != last {
                self.state().key_warnings.clone_from(&now);
                self.changes.send_replace(());
                last = now;
            }
            tokio::time::sleep(WARNING_INTERVAL).await;
        }
    }

    /// Polls whether the managers keep this client online, because no event reports a lease's end.
    async fn watch_presence(&self) {
        loop {
            let now = obstacles::of_presence(&self.client).await;
            let last = std::mem::replace(&mut self.state().presence_problem, now.clone());
            if now != last {
                self.changes.send_replace(());
            }
            tokio::time::sleep(WARNING_INTERVAL).await;
        }
    }

    /// Records events until the session ends.
    async fn follow(&self, mut client_events: broadcast::Receiver<ClientEvent>, cursor: u64) {
        let (mut events, mut health) = (self.messenger.events(), self.messenger.store_health());
        let mut updates = journal::updates(self.messenger.clone(), cursor);
        loop {
            let due = self.state().typing_until.values().min().copied();
            tokio::select! {
                Some(update) = updates.next() => self.record_update(update).await,
                Some(event) = events.recv() => self.record_event(event),
                event = client_events.recv() => match event {
                    Ok(ClientEvent::SessionEnded { .. }) => return,
                    Ok(event) => self.record_client_event(&event),
                    Err(_) => {}
                },
                Ok(()) = health.changed() => {}
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                    self.state().typing_until.retain(|_, until| Some(*until) > due);
                }
            }
            self.changes.send_replace(());
        }
    }

    async fn announce(&self, mut concealed: Concealed) {
        loop {
            let due = concealed.due;
            tokio::select! {
                () = self.conversation_changed.notified() => {}
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            }
            let Ok(all) = self.conversations().await else {
                tokio::time::sleep(WARNING_INTERVAL).await;
                self.conversation_changed.notify_one();
                continue;
            };
            for message in concealed.news(&all, Instant::now()) {
                let _ = self.arrivals.send(Arrival { message, is_muted: false });
            }
        }
    }

    async fn record_update(&self, update: Update) {
        if update.kind == UpdateKind::Conversation {
            self.conversation_changed.notify_one();
        }
        let (UpdateKind::Added, Subject::Message(message)) = (update.kind, update.subject) else {
            return;
        };
        if is_unread(&message) {
            let message = MessageRow::from(&*message);
            self.state().typing_until.remove(&message.with);
            let is_muted =
                self.messenger.conversation(&message.with).await.is_ok_and(|it| it.is_muted);
            let _ = self.arrivals.send(Arrival { message, is_muted });
        }
    }

    fn record_event(&self, event: Event) {
        let mut state = self.state();
        match event {
            Event::Typing { with } => {
                state.typing_until.insert(with.to_string(), Instant::now() + TYPING);
            }
            Event::ProfileOutdated { with } => {
                state.warnings.insert("profile-outdated", phrase!("profile-outdated", with));
            }
            _ => {}
        }
    }

    fn record_client_event(&self, event: &ClientEvent) {
        match event {
            ClientEvent::ManagersAway { .. } => self.survey_wanted.notify_one(),
            ClientEvent::ManagersBack => {
                self.state().presence_problem = None;
                self.survey_wanted.notify_one();
            }
            ClientEvent::ManagersRestored | ClientEvent::SecretsRestored => {
                let mut state = self.state();
                state.has_met_restore = true;
                state.warnings.extend([describe(event)]);
            }
            ClientEvent::AddressChanged { .. } | ClientEvent::AddressRestored { .. } => {
                self.state().warnings.remove("no-address");
            }
            // Both are polled, so that their warnings end.
            ClientEvent::KeyWarning(_) | ClientEvent::NotAnnounced { .. } => {}
            // The conversation has a warning of its own, which ends with the confirmation.
            ClientEvent::FewCompared { .. } if self.client.managers().roster().is_some() => {}
            other => self.state().warnings.extend([describe(other)]),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
