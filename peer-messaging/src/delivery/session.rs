//! Deliveries to one peer: each attempt finds the peer, connects, and sends what is pending.

use std::time::Duration;

use telegraph_proto::peer::{KnockRequest, TypingRequest};
use tokio::time::{Instant, timeout};
use tonic::{Response, Status};

use crate::context::{LookupError, MessengerContext};
use crate::delivery::error::{AttemptOutcome, DeliveryError};
use crate::delivery::lookup;
use crate::delivery::route::{Route, Search};
use crate::delivery::wake::{WakeReason, WakeReasons, WakeSignal};
use crate::model::directory::DirectoryError;
use crate::model::envelope::PROTOCOL_VERSION;
use crate::model::reach::Path;
use crate::store::people::peer::{Peer, PinResult};
use crate::transport::connection::{self, Connection};

/// Maximum silence on a connection that is used for messages without a check. After a longer
/// silence, the other end must first answer a call, because it may have moved without closing the
/// connection.
const MAX_UNCHECKED_SILENCE: Duration = Duration::from_secs(5);
/// Time in which a replaced device goes offline. About one that stays connected for longer, the
/// directory is not asked.
const REPLACEMENT_TIME: Duration = Duration::from_secs(30);

/// State of the deliveries to one peer, kept from one attempt to the next.
pub(crate) struct DeliverySession {
    pub(crate) peer: u64,
    pub(crate) connection: Option<ActiveConnection>,
    /// Whether to query the directory before connecting.
    pub(crate) needs_lookup: bool,
    /// Whether to announce our address to the peer.
    pub(crate) needs_announcement: bool,
    /// Whether the announcement is all that is left to do. It does not justify a second attempt.
    pub(crate) is_only_announcement: bool,
    /// Whether the name of the peer is unknown.
    pub(crate) is_nameless: bool,
    /// Whether it was reported that the peer has messages of ours that are missing here.
    pub(crate) is_outdated: bool,
    /// Number of the peer's changes of device that the connection is not older than.
    pub(crate) device_changes: u64,
    /// Whether envelopes were delivered since [`DeliverySession::has_moved`].
    pub(crate) has_delivered: bool,
    /// Whether this attempt only spreads our address, which a caller through a relay does not need.
    is_direct_only: bool,
    route: Route,
}

/// Connection, and the time of the last answer on it.
pub(crate) struct ActiveConnection {
    pub(crate) connection: Connection,
    last_answer: Instant,
    /// Whether we have opened it to an address of the peer.
    is_dialled: bool,
}

impl DeliverySession {
    pub(crate) fn new(peer: u64) -> Self {
        Self {
            peer,
            connection: None,
            needs_lookup: false,
            needs_announcement: false,
            is_only_announcement: false,
            is_nameless: false,
            is_outdated: false,
            device_changes: 0,
            has_delivered: false,
            is_direct_only: false,
            route: Route::default(),
        }
    }

    /// Delivers everything that is pending. Ends when nothing is left, or at the first error.
    pub(crate) async fn attempt(
        &mut self,
        context: &MessengerContext,
        reasons: WakeReasons,
    ) -> Result<AttemptOutcome, DeliveryError> {
        let number = self.peer;
        let mut peer = context.store.read_now(|view| view.peer(number))?;
        if peer.state.is_retired {
            self.connection = None;
            return Ok(AttemptOutcome::Held);
        }
        self.is_nameless = peer.username.is_none();
        let mut name_result = Ok(AttemptOutcome::Complete);
        if self.is_nameless && (reasons.has(WakeReason::FindName) || self.needs_lookup) {
            match find_name(context, peer.clone()).await {
                Ok(found) => peer = found,
                // Everything that does not need the name is still done.
                Err(error) => name_result = Err(error),
            }
        }
        let is_accepted = is_accepted_by_policy(context, &peer)?;
        if is_accepted {
            peer = context.accept(number).await?;
            self.needs_announcement = true;
        }
        if peer.is_blocked || peer.state.is_self || !context.may_connect(number) {
            self.connection = None;
            return Ok(AttemptOutcome::Held);
        }
        let is_idle = !context.store.read_now(|view| view.has_work(&peer))?;

        let is_typing = reasons.has(WakeReason::Typing) && is_idle;
        if is_idle && !self.needs_announcement && !is_typing {
            return name_result;
        }
        self.is_direct_only =
            is_idle && !is_typing && !is_accepted && !reasons.has(WakeReason::Announce);
        self.is_only_announcement = is_idle && name_result.is_ok();
        if !self.is_nameless
            && self.needs_lookup
            && self.connection.is_none()
            && !self.is_only_announcement
        {
            let answer = lookup::ask(context, peer.clone()).await;
            lookup::learn(context, &mut peer, answer).await?;
        }
        if peer.is_held()
            || self.ensure_connection(context, &mut peer).await? == AttemptOutcome::Held
        {
            return Ok(AttemptOutcome::Held);
        }
        if is_typing {
            let request = TypingRequest { protocol_version: PROTOCOL_VERSION };
            self.call(context, |mut client| async move { client.typing(request).await }).await?;
        }
        // The exchange may have left envelopes for a new device.
        self.is_only_announcement &= !context.store.read_now(|view| view.has_envelopes(number))?;
        let sent = self.send_messages(context).await;
        // A recipient that takes no more messages still takes receipts.
        if matches!(sent, Ok(()) | Err(DeliveryError::Busy)) {
            self.send_read_receipts(context).await?;
        }
        sent?;
        name_result
    }

    /// Returns `true` if the peer took envelopes, and has a new address by now. A device that was
    /// already replaced may have taken them, so the connection is then given up. A signal puts the
    /// question off until the next call.
    pub(crate) async fn has_moved(
        &mut self,
        context: &MessengerContext,
        signal: &WakeSignal,
    ) -> bool {
        let is_in_use = |it: &ActiveConnection| {
            it.connection.is_open() && context.config.keep_connection >= REPLACEMENT_TIME
        };
        if !std::mem::take(&mut self.has_delivered)
            || self.connection.as_ref().is_some_and(is_in_use)
        {
            return false;
        }
        let Ok(peer) = context.store.read_now(|view| view.peer(self.peer)) else { return false };
        let account = peer.account_id();
        let woken = async {
            while signal.is_clear() {
                signal.wait().await;
            }
        };
        let answer = tokio::select! {
            answer = context.query_account(&account) => answer.ok(),
            () = woken => {
                self.has_delivered = true;
                None
            }
        };
        let newer = answer.filter(|it| it.address_sequence > peer.address_sequence);
        let Some(contact) = newer else { return false };
        let has_moved = context.store_contact(contact).await.is_ok();
        self.connection.take_if(|_| has_moved);
        has_moved
    }

    /// Ensures a connection on which the peer has answered recently.
    pub(crate) async fn ensure_connection(
        &mut self,
        context: &MessengerContext,
        peer: &mut Peer,
    ) -> Result<AttemptOutcome, DeliveryError> {
        let known = std::mem::replace(&mut self.device_changes, peer.state.device_changes);
        if known != self.device_changes
            || self.connection.as_ref().is_some_and(|active| !active.connection.is_open())
        {
            self.connection = None;
        }
        self.improve_path(context, peer).await?;
        if let Some(active) = &self.connection
            && active.last_answer.elapsed() < MAX_UNCHECKED_SILENCE
            && !self.needs_announcement
        {
            return Ok(AttemptOutcome::Complete);
        }
        if self.connection.is_some() && self.exchange_addresses(context, peer, false).await.is_ok()
        {
            return Ok(AttemptOutcome::Complete);
        }
        self.route = Route::avoiding(self.connection.take().map(|failed| failed.connection));
        let may_look_up = !self.needs_lookup && !self.is_only_announcement;
        let mut search = Search::new(context, may_look_up, self.is_direct_only);
        while let Some(connection) = Box::pin(search.next(&mut self.route, peer)).await? {
            if Box::pin(self.adopt(context, peer, connection)).await? {
                return Ok(AttemptOutcome::Complete);
            }
        }
        Ok(AttemptOutcome::Held)
    }

    /// Changes to a better connection, if one has come about. Returns whether it did.
    pub(crate) async fn improve_path(
        &mut self,
        context: &MessengerContext,
        peer: &mut Peer,
    ) -> Result<bool, DeliveryError> {
        let Some(active) = &self.connection else { return Ok(false) };
        match self.route.better(context, peer, &active.connection)? {
            Some(better) => Box::pin(self.adopt(context, peer, better)).await,
            None => Ok(false),
        }
    }

    /// Uses a connection from now on, if the peer answers on it. In TLS 1.3, a rejection by the
    /// server is visible only at the first call.
    async fn adopt(
        &mut self,
        context: &MessengerContext,
        peer: &mut Peer,
        connection: Connection,
    ) -> Result<bool, DeliveryError> {
        let is_dialled = connection.path == Path::Direct && !self.route.is_reverse(&connection);
        let active = ActiveConnection { connection, last_answer: Instant::now(), is_dialled };
        let before = self.connection.replace(active);
        let Err(error) = self.exchange_addresses(context, peer, true).await else {
            return Ok(true);
        };
        tracing::debug!(%error, "failed to exchange addresses on a new connection to a peer");
        self.connection = before;
        if matches!(error, DeliveryError::Store(_)) { Err(error) } else { Ok(false) }
    }

    /// Exchanges addresses with the peer. This is the first call on every connection, and later
    /// checks that the peer still answers.
    async fn exchange_addresses(
        &mut self,
        context: &MessengerContext,
        peer: &mut Peer,
        is_first: bool,
    ) -> Result<(), DeliveryError> {
        let witness = peer.username.clone().filter(|_| is_first && peer.is_known);
        let request = KnockRequest {
            testimony: witness.as_ref().map(|_| context.directory.testimony()).unwrap_or_default(),
            protocol_version: PROTOCOL_VERSION,
            address: context.address_statement(),
            has_accepted: peer.is_known,
        };
        let reply =
            self.call(context, |mut client| async move { client.knock(request).await }).await?;
        witness.inspect(|name| context.directory.hear(name, &reply.testimony));
        let active = self.connection.as_ref().ok_or(DeliveryError::Unreachable(None))?;
        if active.is_dialled {
            context.offer_way_back(peer).await;
        } else if reply.address.as_ref().is_some_and(|it| it.sequence < peer.address_sequence) {
            // A replaced device may still have a line or a reverse connection.
            return Err(DeliveryError::Unreachable(None));
        }
        context.paths.record(peer.account_id(), Ok(active.connection.path));
        self.needs_announcement = false;
        context.receive_from(peer.number);
        context.record_acceptance(peer, reply.has_accepted).await?;
        context.set_gone(peer, false).await?;
        let Some(statement) = reply.address else { return Ok(()) };
        let verified = context.verify_address(&statement, &peer.public_key()?);
        let Ok((addresses, sequence)) = verified else { return Ok(()) };
        if sequence > peer.address_sequence {
            peer.set_addresses(&addresses, sequence);
            context.update_address(peer.number, addresses, sequence).await?;
        }
        if context.meet(peer.number, &statement, reply.has_accepted).await? {
            peer.state = context.store.read_now(|view| view.peer(self.peer))?.state;
            self.device_changes = peer.state.device_changes;
        }
        Ok(())
    }

    /// Makes one call with a time limit. After an error, the connection stays open until the caller
    /// of this function drops it.
    pub(crate) async fn call<T, F>(
        &mut self,
        context: &MessengerContext,
        call: impl FnOnce(connection::PeerClient) -> F,
    ) -> Result<T, DeliveryError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let Some(active) = &mut self.connection else {
            return Err(DeliveryError::Unreachable(None));
        };
        match timeout(context.config.call_timeout, call(active.connection.client.clone())).await {
            Ok(Ok(reply)) => {
                active.last_answer = Instant::now();
                Ok(reply.into_inner())
            }
            Ok(Err(status)) => Err(DeliveryError::CallFailed(status)),
            Err(_) => Err(DeliveryError::Timeout),
        }
    }
}

/// Returns `true` for a stranger that is accepted without asking. Keys cost nothing, so this needs
/// an account that the directory has named.
fn is_accepted_by_policy(context: &MessengerContext, peer: &Peer) -> Result<bool, DeliveryError> {
    let is_undecided = !peer.is_known && !peer.is_blocked && !peer.state.is_ignored;
    Ok(context.config.accept_all
        && is_undecided
        && peer.username.is_some()
        && context.store.read_now(|view| view.has_written(peer))?)
}

/// Looks up the name of a peer that wrote first. It is not an error if the directory does not know
/// the peer.
async fn find_name(context: &MessengerContext, peer: Peer) -> Result<Peer, DeliveryError> {
    match context.look_up_account(&peer.account_id()).await {
        Ok(PinResult::Pinned { peer, .. }) => Ok(peer),
        // The name belongs to another contact here, or there is none. The short id stays.
        Ok(PinResult::KeyChanged { .. }) | Err(LookupError::Directory(DirectoryError::Unknown)) => {
            Ok(peer)
        }
        Err(error) => Err(error.into()),
    }
}
