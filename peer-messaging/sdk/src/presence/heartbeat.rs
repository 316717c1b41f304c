//! Task that keeps the lease, and keeps this client's public address correct.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use peer_messaging::Messenger;
use telegraph_proto::account::Username;
use telegraph_proto::identity::SignedStatement;
use telegraph_proto::rest::{EndReason, Heartbeat, HeartbeatRequest};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::account::{Account, SaveError};
use crate::directory::ManagerDirectory;
use crate::directory::managers::ManagerClient;
use crate::directory::managers::connection::with_proxy_note;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::pulse::{MAX_INTERVAL, MAX_WATCHED};
use crate::directory::managers::unavailability::Cause;
use crate::error::{ClientError, chain};
use crate::event::{ClientEvent, EventSender};
use crate::log_target::LOG;
use crate::presence::port_mapping::PortMapper;
use crate::presence::restores::RestoreWatch;
use crate::presence::second_program::SecondProgram;
use crate::presence::standing::Standing;

/// Interval until the next heartbeat after one that reached no manager, or for which no address
/// could be signed.
const FIRST_INTERVAL: Duration = Duration::from_secs(2);
/// The same while the managers have no leader. All their clients then ask each of them.
const LEADERLESS_INTERVAL: Duration = Duration::from_secs(5);
/// Time for which going online waits until the managers accept the address, and a heartbeat for
/// each of its further requests. Known contacts can be reached without managers, so a cluster
/// without a leader must not delay a message.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for which going offline waits for the managers. Without them, the lease runs out. A
/// heartbeat that is still unanswered gets half this time first.
const SIGN_OFF_TIMEOUT: Duration = Duration::from_secs(1);
/// Shortest interval that managers may request.
const MIN_INTERVAL: Duration = Duration::from_millis(50);
/// Number of heartbeats from one search for the managers to the next, as a search may need a name
/// service. This is a minute at the interval that managers request. While they are unreachable,
/// every attempt includes a search.
const BEATS_PER_DISCOVERY: u32 = 12;
/// Interval at which a hidden client checks its session, in milliseconds.
const HIDDEN_INTERVAL_MS: u64 = 15_000;

/// Everything that is needed to keep the lease.
#[derive(Debug)]
pub(crate) struct PresenceContext {
    pub(crate) account: Arc<Account>,
    pub(crate) managers: ManagerClient,
    pub(crate) directory: ManagerDirectory,
    pub(crate) messenger: Messenger,
    pub(crate) events: EventSender,
    /// Address to announce, regardless of the addresses of this machine.
    pub(crate) advertise: Option<SocketAddr>,
    pub(crate) mapper: PortMapper,
    /// Whether to hold no lease and announce nothing. Only the session is watched then.
    pub(crate) is_hidden: bool,
}

/// State of the heartbeat task.
///
/// - `statement` contains the address in `announced`. While there is no address, none is signed.
pub(super) struct HeartbeatTask {
    pub(super) context: PresenceContext,
    pub(super) announced: watch::Sender<Option<SocketAddr>>,
    pub(super) statement: Option<SignedStatement>,
    /// Address in the local network that the statement contains.
    pub(super) local_address: Option<SocketAddr>,
    /// Whether the managers have accepted the statement.
    pub(super) published: bool,
    /// Address of this client that was last reported to the user.
    pub(super) reported_address: Option<SocketAddr>,
    pub(super) managers_reachable: bool,
    /// Address of a manager, as seen from this machine.
    pub(super) manager_address: Option<SocketAddr>,
    /// Number of heartbeats before the next search for the managers.
    beats_until_discovery: u32,
    pub(super) second_program: SecondProgram,
    /// Whether another program has its address on record and answers there.
    pub(super) second_program_answers: bool,
    /// Address given by a calling program with our key, as last reported to the user. The program
    /// may have given none.
    pub(super) reported_caller: Option<Option<SocketAddr>>,
    /// Reason why others do not learn this client's address, as last reported to the user.
    reported_problem: Option<String>,
    pub(super) standing: watch::Sender<Standing>,
    pub(super) restores: RestoreWatch,
    /// Request of the last heartbeat. It is kept here so that a stop does not cancel it.
    last_heartbeat: Option<Shared<BoxFuture<'static, Result<Heartbeat, ManagerError>>>>,
    replaced: CancellationToken,
}

/// Reason why the lease is not kept.
#[derive(Debug)]
pub(super) enum LeaseError {
    Managers(ManagerError),
    /// The sequence number of a new statement could not be saved.
    Sequence(SaveError),
}

impl HeartbeatTask {
    /// Creates a task that has not announced anything yet. `announced` receives the announced
    /// address. `replaced` is cancelled once a session of another device has replaced this one.
    pub(super) fn new(
        context: PresenceContext,
        announced: watch::Sender<Option<SocketAddr>>,
        replaced: CancellationToken,
    ) -> Self {
        Self {
            restores: RestoreWatch::new(&context.account, &context.managers, &context.events),
            context,
            announced,
            statement: None,
            local_address: None,
            published: false,
            reported_address: None,
            managers_reachable: true,
            manager_address: None,
            beats_until_discovery: 0,
            second_program: SecondProgram::default(),
            second_program_answers: false,
            reported_caller: None,
            reported_problem: None,
            standing: watch::Sender::default(),
            last_heartbeat: None,
            replaced,
        }
    }

    /// Announces the address that leads to `manager`: to contacts, and to the managers if they
    /// answer soon.
    pub(super) async fn start(&mut self, manager: Option<SocketAddr>) -> Result<(), ClientError> {
        self.manager_address = manager;
        self.reported_address = self.current_address();
        match self.reported_address {
            Some(found) => self.announce(found)?,
            None if self.context.is_hidden => {}
            None => self.context.events.send(ClientEvent::NoAddress),
        }
        match timeout(self.request_timeout(), self.publish()).await {
            Ok(Err(LeaseError::Managers(error))) if !is_final(&error) => self.managers_lost(&error),
            Ok(Err(error)) => return Err(error.into()),
            Err(_) => self.managers_lost(&timed_out()),
            Ok(Ok(())) => {}
        }
        Ok(())
    }

    /// Keeps the lease until `stop`, or until the session is over.
    pub(super) async fn run(mut self, stop: CancellationToken) {
        let mut interval = Duration::ZERO;
        loop {
            let next = Instant::now() + interval;
            tokio::select! {
                () = stop.cancelled() => return self.sign_off().await,
                () = tokio::time::sleep_until(next) => {}
            }
            let begun = Instant::now();
            let beat = tokio::select! {
                () = stop.cancelled() => return self.sign_off().await,
                beat = self.send_heartbeat() => beat,
            };
            if let Some(event) = self.context.managers.internal().take_new_authorities() {
                self.context.events.send(event);
            }
            match beat {
                Ok(answer) => {
                    self.record_renewal(begun, &answer);
                    let wished = Duration::from_millis(answer.interval_ms);
                    // The lease ran while this heartbeat was under way.
                    interval =
                        wished.saturating_sub(begun.elapsed()).clamp(MIN_INTERVAL, MAX_INTERVAL);
                    self.retry_deliveries(answer);
                }
                Err(LeaseError::Managers(error @ ManagerError::SessionEnded(_))) => {
                    // A logout by this process stops the task before it releases the lock.
                    drop(stop.run_until_cancelled(self.context.account.leaving.lock()).await);
                    if !stop.is_cancelled() {
                        self.session_ended(&error).await;
                    }
                    return;
                }
                // The managers are reachable, and would refuse again.
                Err(LeaseError::Managers(error)) if is_refusal(&error) => {
                    self.report_problem(&error.to_string());
                    interval = MAX_INTERVAL;
                }
                Err(LeaseError::Managers(error)) => {
                    self.managers_lost(&error);
                    interval =
                        if error.is_leaderless() { LEADERLESS_INTERVAL } else { FIRST_INTERVAL };
                }
                Err(LeaseError::Sequence(error)) => {
                    self.report_problem(&chain(&error));
                    interval = FIRST_INTERVAL;
                }
            }
        }
    }

    pub(super) fn request_timeout(&self) -> Duration {
        self.context.managers.distance().extend(REQUEST_TIMEOUT)
    }

    /// Handles the end of the session.
    async fn session_ended(&self, why: &ManagerError) {
        let PresenceContext { account, managers, messenger, events, .. } = &self.context;
        let reason = managers.end_reason().unwrap_or(EndReason::Other);
        let replaced = reason.is_replaced();
        if let Err(error) = account.end_session(managers, why.to_string()) {
            tracing::warn!(
                target: LOG, %error,
                "failed to save that the session has ended; the next start may try it again. Check \
                 the profile's free space and permissions"
            );
        }
        if replaced {
            messenger.shutdown().await;
            self.replaced.cancel();
        }
        events.send(ClientEvent::SessionEnded { why: why.to_string(), reason, replaced });
    }

    /// Removes the user from the list of online users, unless another program is online for them.
    async fn sign_off(&mut self) {
        if !self.managers_reachable || self.second_program_answers {
            return;
        }
        let managers = &self.context.managers;
        let limit = managers.distance().extend(SIGN_OFF_TIMEOUT);

        // A heartbeat that the managers process after the sign-off would renew the lease.
        if let Some(heartbeat) = self.last_heartbeat.take() {
            drop(timeout(limit / 2, heartbeat).await);
        }

        match timeout(limit, managers.leave()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::debug!(target: LOG, %error, "failed to sign off; the lease will expire");
            }
            Err(_) => {
                tracing::debug!(
                    target: LOG,
                    "signing off timed out; the presence lease will expire"
                )
            }
        }
    }

    /// Finishes a change of the password whose answer was lost. The next heartbeat tries again.
    async fn settle_password(&self) {
        let PresenceContext { account, managers, .. } = &self.context;
        if account.is_changing_password()
            && let Ok(Ok(own)) = timeout(self.request_timeout(), managers.account()).await
            && let Err(error) = account.settle_password(&own)
        {
            tracing::debug!(target: LOG, %error, "failed to save the new password");
        }
    }

    async fn send_heartbeat(&mut self) -> Result<Heartbeat, LeaseError> {
        if !self.managers_reachable {
            // The only manager that this client knows may be cut off from the others.
            drop(timeout(self.request_timeout(), self.context.managers.learn_addresses()).await);
        }
        self.settle_password().await;
        if self.context.is_hidden {
            return self.check_session().await;
        }
        let needs_discovery = self.beats_until_discovery == 0;
        if needs_discovery {
            self.locate_managers().await;
        }
        // The lease is kept even if no new address can be signed.
        let signed = if self.second_program_answers { Ok(()) } else { self.update_address() };
        if let Err(error) = &signed {
            self.report_problem(&chain(error));
        }
        let beats = if needs_discovery { BEATS_PER_DISCOVERY } else { self.beats_until_discovery };
        self.beats_until_discovery = beats.saturating_sub(1);
        if !self.published {
            self.publish().await?;
        }
        let mut watch: Vec<Username> = self.context.messenger.waiting_for();
        let mut ways_back = self.context.messenger.ways_back();
        ways_back.retain(|name| !watch.contains(name));
        watch.extend(ways_back);
        let request = HeartbeatRequest {
            username: self.context.account.username.to_string(),
            watch: watch.iter().take(MAX_WATCHED).map(Username::to_string).collect(),
        };
        let asked = Instant::now();
        let managers = self.context.managers.clone();
        let heartbeat = async move { managers.heartbeat(&request).await }.boxed().shared();
        let answer = self.last_heartbeat.insert(heartbeat).clone().await?;
        if asked.elapsed() > self.request_timeout() || self.announced.borrow().is_none() {
            // The network may have changed.
            self.beats_until_discovery = 0;
        }
        self.managers_found();
        if signed.is_ok() {
            self.reported_problem = None;
        }
        self.report_second_program();
        // Failures of the following requests do not affect the lease. The requests are repeated.
        if let Err(LeaseError::Managers(error)) =
            self.check_recorded_address(answer.address_sequence).await
        {
            tracing::debug!(target: LOG, %error, "failed to check the announced address");
        }
        if needs_discovery
            && !matches!(timeout(self.request_timeout(), self.restores.check()).await, Ok(Ok(())))
        {
            tracing::debug!(target: LOG, "failed to refresh the list of servers");
        }
        Ok(answer)
    }

    /// Takes the place of a heartbeat while hidden: it extends the session, and notices its end.
    async fn check_session(&mut self) -> Result<Heartbeat, LeaseError> {
        self.publish().await?;
        self.restores.check().await?;
        // No reply to a heartbeat will hint at a changed key.
        self.context.directory.read_keys_soon();
        self.managers_found();
        self.reported_problem = None;
        Ok(Heartbeat {
            text: String::new(),
            lease_ms: 0,
            interval_ms: HIDDEN_INTERVAL_MS,
            watched: Vec::new(),
            address_sequence: None,
        })
    }

    /// Makes the messenger retry the users who came online or have a new address.
    fn retry_deliveries(&self, answer: Heartbeat) {
        for peer in answer.watched.iter().take(MAX_WATCHED) {
            if let Some(person) = self.context.directory.refresh(peer) {
                tracing::debug!(
                    target: LOG, username = %person.username,
                    "peer is online; delivering pending messages"
                );
                self.context.messenger.report_online(&person.username);
            }
        }
    }

    fn record_renewal(&self, begun: Instant, answer: &Heartbeat) {
        let failure = self.reported_problem.clone().map(|why| ClientEvent::NotAnnounced { why });
        self.standing.send_replace(Standing::renewed(begun, answer.lease_ms, failure));
    }

    fn managers_lost(&mut self, error: &ManagerError) {
        self.beats_until_discovery = 0;
        let event = ClientEvent::ManagersAway { why: error.to_string() };
        self.standing.send_modify(|it| it.failure = Some(event.clone()));
        if std::mem::replace(&mut self.managers_reachable, false) {
            self.context.events.send(event);
        }
    }

    /// Reports once why others do not learn this client's address.
    fn report_problem(&mut self, why: &str) {
        let event = ClientEvent::NotAnnounced { why: why.to_owned() };
        self.standing.send_modify(|it| it.failure = Some(event.clone()));
        if self.reported_problem.as_deref() != Some(why) {
            self.reported_problem = Some(why.to_owned());
            self.context.events.send(event);
        }
    }

    fn managers_found(&mut self) {
        if !std::mem::replace(&mut self.managers_reachable, true) {
            self.context.events.send(ClientEvent::ManagersBack);
        }
    }
}

impl From<ManagerError> for LeaseError {
    fn from(error: ManagerError) -> Self {
        Self::Managers(error)
    }
}

impl From<SaveError> for LeaseError {
    fn from(error: SaveError) -> Self {
        Self::Sequence(error)
    }
}

impl From<LeaseError> for ClientError {
    fn from(error: LeaseError) -> Self {
        match error {
            LeaseError::Managers(error) => error.into(),
            LeaseError::Sequence(error) => error.into(),
        }
    }
}

pub(super) fn timed_out() -> ManagerError {
    ManagerError::unavailable(Cause::Other, with_proxy_note("no answer in time"))
}

/// Returns `true` if the managers refuse the request itself, rather than being unable to serve it
/// now.
fn is_refusal(error: &ManagerError) -> bool {
    matches!(error, ManagerError::Refused { .. } | ManagerError::Forbidden(_))
}

/// Returns `true` if another attempt would be refused like this one.
fn is_final(error: &ManagerError) -> bool {
    matches!(error, ManagerError::SessionEnded(_) | ManagerError::Forbidden(_))
}
