//! Calls that other users' messengers can make. Each connection proves the caller's key.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::StreamExt;
use telegraph_proto::account::{AccountId, PublicKey};
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::peer_service_server::PeerService;
use telegraph_proto::peer::receipt::Outcome;
use telegraph_proto::peer::{
    DeliverReply, DeliverRequest, FetchRequest, KnockReply, KnockRequest, MarkReadReply,
    MarkReadRequest, Receipt, TypingReply, TypingRequest,
};
use tonic::{Request, Response, Status};

use crate::context::MessengerContext;
use crate::delivery::Delivery;
use crate::delivery::wake::WakeReason;
use crate::model::envelope::{self, Checked, MAX_ENVELOPES, PROTOCOL_VERSION, Refusal};
use crate::model::event::Event;
use crate::model::message::DeliveryStage;
use crate::model::reach::Path;
use crate::store::delivery::inbox::{InboxLimits, UsedSequence};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;
use crate::transfer::upload::{self, Chunks};

/// Reason given if a message cannot be accepted now. It is the same for all senders, so that it
/// reveals nothing.
const BUSY_DETAIL: &str = "the recipient cannot accept more messages from you now; retry later";

/// Minimum interval between two reports that the caller is typing, in milliseconds.
const TYPING_INTERVAL_MS: u64 = 1000;

/// Other end of a connection.
pub(crate) struct Caller {
    pub(crate) key: PublicKey,
    pub(crate) network: String,
    pub(crate) path: Path,
}

/// Handler for the calls of one connection.
///
/// - `caller` was proven in TLS. Statements about the caller in messages are not trusted.
#[derive(Debug)]
pub(crate) struct PeerServer {
    context: Arc<MessengerContext>,
    delivery: Delivery,
    caller: PublicKey,
    /// Network that the caller connects from.
    network: String,
    path: Path,
    account: AccountId,
    valid_calls: Arc<AtomicU64>,
    last_typing_unix_ms: AtomicU64,
    /// Addresses announced by a caller that was unknown at that time, with their sequence number.
    /// They are stored as soon as the caller is known to the store.
    announcement: Mutex<Option<(Vec<SocketAddr>, u64)>>,
}

impl PeerServer {
    /// Creates a handler. `valid_calls` counts valid calls: a connection without any is closed.
    pub(crate) fn new(
        context: Arc<MessengerContext>,
        delivery: Delivery,
        Caller { key: caller, network, path }: Caller,
        valid_calls: Arc<AtomicU64>,
    ) -> Self {
        let account = caller.account_id();
        Self {
            context,
            delivery,
            caller,
            network,
            path,
            account,
            valid_calls,
            announcement: Mutex::default(),
            last_typing_unix_ms: AtomicU64::new(0),
        }
    }

    fn limits(&self) -> InboxLimits {
        let config = &self.context.config;
        InboxLimits {
            per_sender: config.unread_per_sender,
            per_stranger: config.quota_per_stranger,
            all_strangers: config.quota_of_strangers,
        }
    }

    /// Stores the acceptable envelopes among `checked`, all in one commit. Returns a receipt for
    /// each.
    async fn store_messages(
        &self,
        checked: Vec<Result<Checked, Refusal>>,
    ) -> Result<DeliverReply, Status> {
        let fit: Vec<Checked> = checked.iter().filter_map(|c| c.as_ref().ok()).cloned().collect();
        let (mut stored, mut is_request) = (0, false);
        let mut rest = receipt(Outcome::Busy, BUSY_DETAIL);
        if !fit.is_empty() {
            let (caller, network) = (self.caller, self.network.clone());
            let (limits, origin) = (self.limits(), self.context.origin());
            let write = self.context.store.write(move |view| {
                view.store_and_reconcile(origin, (&caller, &network), &fit, limits)
            });
            let result = write.await.map_err(|error| store_failure(&error))?;
            if result.is_blocked {
                return Err(unavailable_status());
            }
            stored = result.stored;
            if stored > 0 {
                self.context.paths.record(self.account, Ok(self.path));
            }
            is_request = !result.is_known && !self.context.config.accept_all;
            if let Some(UsedSequence { up_to, hash }) = result.used {
                rest = receipt(
                    Outcome::NumberUsed,
                    "another message from this device already used this sequence number",
                );
                (rest.received_up_to, rest.received_hash) = (up_to, hash);
            }
            self.store_announcement(result.peer).await.map_err(|error| store_failure(&error))?;
            if (result.is_nameless || !result.is_known) && result.new_messages > 0 {
                self.delivery.wake(result.peer, WakeReason::FindName);
            }
            if checked
                .iter()
                .flatten()
                .flat_map(|it| &it.content)
                .any(|it| matches!(it.kind, Some(Kind::FileStatus(_))))
            {
                self.context.files_changed.notify_one();
                _ = self.context.returned.send(Some(result.peer));
            }
            if result.has_repeated {
                self.delivery.wake(result.peer, WakeReason::NewWork);
            }
            if result.new_messages > 0 {
                self.context.events.send(&Event::Received);
            }
        }
        let mut stopped = false;
        let answers = checked.iter().map(|checked| match checked {
            // No later message may overtake one that was not stored.
            _ if stopped => rest.clone(),
            Err(Refusal::NotAddressee) => receipt(Outcome::NotAddressee, ""),
            Err(Refusal::Refused(why)) => receipt(Outcome::Refused, why),
            Err(Refusal::Content(why)) => receipt(Outcome::Refused, &why.to_string()),
            Ok(_) if stored > 0 => {
                stored -= 1;
                receipt(Outcome::Delivered, "")
            }
            Ok(_) => {
                stopped = true;
                rest.clone()
            }
        });
        Ok(DeliverReply { receipts: answers.collect(), is_request })
    }

    /// Returns the caller's record, if there is one. Fails for a blocked caller.
    fn peer(&self) -> Result<Option<Peer>, Status> {
        let peer = self.context.store.read_now(|view| view.peer_of(&self.account));
        match peer.map_err(|error| store_failure(&error))? {
            Some(peer) if peer.is_refused() => Err(unavailable_status()),
            peer => Ok(peer),
        }
    }

    /// Stores the addresses that the caller announced before it was known to the store.
    async fn store_announcement(&self, peer: u64) -> Result<(), StoreError> {
        let announcement = self.announcement().take();
        match announcement {
            Some((addresses, sequence)) if peer > 0 => {
                self.context.update_address(peer, addresses, sequence).await
            }
            _ => Ok(()),
        }
    }

    fn announcement(&self) -> MutexGuard<'_, Option<(Vec<SocketAddr>, u64)>> {
        self.announcement.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes a contact's testimony to the directory, and returns ours.
    fn compare(&self, peer: Option<&Peer>, theirs: &[u8]) -> Vec<u8> {
        let directory = &self.context.directory;
        let Some(name) = peer.filter(|it| it.is_known).and_then(|it| it.username.as_ref()) else {
            directory.meet_stranger();
            return Vec::new();
        };
        directory.hear(name, theirs);
        directory.testimony()
    }

    fn count_call(&self) {
        self.valid_calls.fetch_add(1, Ordering::Relaxed);
    }
}

#[tonic::async_trait]
impl PeerService for PeerServer {
    type FetchStream = Chunks;

    async fn fetch(&self, request: Request<FetchRequest>) -> Result<Response<Chunks>, Status> {
        let (chunks, calls) = (
            upload::serve(&self.context, self.peer()?, request.get_ref())?,
            self.valid_calls.clone(),
        );
        // A connection is not idle while chunks leave.
        Ok(Response::new(
            chunks.inspect(move |_| _ = calls.fetch_add(1, Ordering::Relaxed)).boxed(),
        ))
    }

    async fn deliver(
        &self,
        request: Request<DeliverRequest>,
    ) -> Result<Response<DeliverReply>, Status> {
        let DeliverRequest { protocol_version, envelopes } = request.into_inner();
        check_version(protocol_version)?;
        if envelopes.is_empty() || envelopes.len() > MAX_ENVELOPES {
            return Err(Status::invalid_argument("a Deliver request must have 1 to 256 envelopes"));
        }
        let own = self.context.sender.account_id;
        if self.account == own {
            return Err(Status::permission_denied(
                "the sender and the recipient must be different accounts",
            ));
        }
        let checked: Vec<_> =
            envelopes.into_iter().map(|it| envelope::check(it, &self.account, &own)).collect();
        check_order(&checked)?;
        let reply = self.store_messages(checked).await?;
        self.count_call();
        Ok(Response::new(reply))
    }

    async fn mark_read(
        &self,
        request: Request<MarkReadRequest>,
    ) -> Result<Response<MarkReadReply>, Status> {
        let MarkReadRequest { protocol_version, receipts } = request.into_inner();
        check_version(protocol_version)?;
        if receipts.len() > MAX_ENVELOPES {
            return Err(Status::invalid_argument(
                "a MarkRead request must have at most 256 receipts",
            ));
        }
        let mut marked = 0;
        if let Some(peer) =
            self.peer()?.filter(|it| it.is_known && self.context.config.read_receipts)
        {
            let (peer, now) = (peer.number, self.context.unix_ms());
            let mark = self.context.store.write(move |view| view.mark_read(peer, &receipts, now));
            for id in mark.await.map_err(|error| store_failure(&error))? {
                self.context.report_stage(peer, id, DeliveryStage::Read, false);
                marked += 1;
            }
        }
        self.count_call();
        Ok(Response::new(MarkReadReply { marked }))
    }

    async fn typing(
        &self,
        request: Request<TypingRequest>,
    ) -> Result<Response<TypingReply>, Status> {
        check_version(request.into_inner().protocol_version)?;
        let (now, last) = (self.context.unix_ms(), &self.last_typing_unix_ms);
        if let Some(peer) = self.peer()?.filter(|it| it.is_known && self.context.config.typing)
            && now.abs_diff(last.load(Ordering::Relaxed)) >= TYPING_INTERVAL_MS
        {
            last.store(now, Ordering::Relaxed);
            self.context.events.send(&Event::Typing { with: peer.correspondent() });
        }
        Ok(Response::new(TypingReply {}))
    }

    async fn knock(&self, request: Request<KnockRequest>) -> Result<Response<KnockReply>, Status> {
        let KnockRequest { protocol_version, address, has_accepted, testimony } =
            request.into_inner();
        check_version(protocol_version)?;
        let announcement =
            address.as_ref().map(|statement| self.context.verify_address(statement, &self.caller));
        let announcement =
            announcement.transpose().map_err(|e| Status::invalid_argument(e.to_string()))?;
        let account = self.account;
        if account == self.context.sender.account_id {
            let addresses = announcement.as_ref().map(|(addresses, _)| addresses.clone());
            self.context.record_duplicate(addresses.unwrap_or_default());
        }
        let (peer, is_first) = (self.peer()?, self.valid_calls.load(Ordering::Relaxed) == 0);
        let testimony = if is_first { self.compare(peer.as_ref(), &testimony) } else { Vec::new() };
        if let Some(peer) = &peer {
            let recorded = self.context.record_acceptance(peer, has_accepted).await;
            recorded.map_err(|error| store_failure(&error))?;
            if let Some((addresses, sequence)) = announcement
                && sequence > peer.address_sequence
            {
                let update = self.context.update_address(peer.number, addresses, sequence);
                update.await.map_err(|error| store_failure(&error))?;
            }
            if let Some(statement) = &address {
                let met = self.context.meet(peer.number, statement, has_accepted).await;
                met.map_err(|error| store_failure(&error))?;
            }

            if is_first && self.path == Path::Relayed && self.context.needs_way_back(peer) {
                // The caller cannot reach us, but we may reach the caller.
                self.context.ways_back.keep(peer.number);
            }
            let waits = self.context.store.read_now(|view| view.has_work(peer));
            let waits = waits.map_err(|error| store_failure(&error))?;
            _ = self.context.returned.send(Some(peer.number));
            if waits {
                // A mere connection must not do this: two programs that refuse each other's version
                // would answer each attempt with another, and never pause.
                self.delivery.wake(peer.number, WakeReason::PeerOnline);
            }
        } else {
            *self.announcement() = announcement;
        }
        self.count_call();
        let has_accepted = peer.is_some_and(|peer| peer.is_known);
        let address = self.context.address_statement();
        Ok(Response::new(KnockReply { address, has_accepted, testimony }))
    }
}

fn receipt(outcome: Outcome, detail: &str) -> Receipt {
    Receipt { outcome: outcome.into(), detail: detail.to_owned(), ..Receipt::default() }
}

fn check_version(version: u32) -> Result<(), Status> {
    if version == PROTOCOL_VERSION {
        Ok(())
    } else {
        Err(Status::failed_precondition("this program speaks version 2"))
    }
}

/// Checks that the envelopes of a call come from one device and are in ascending order. Invalid
/// envelopes are ignored here, because each gets its own receipt.
fn check_order(checked: &[Result<Checked, Refusal>]) -> Result<(), Status> {
    let mut last: Option<&Checked> = None;
    for next in checked.iter().flatten() {
        if let Some(last) = last {
            if last.device_id != next.device_id {
                return Err(Status::invalid_argument(
                    "all envelopes of a Deliver request must have the same from_device_id",
                ));
            }
            if last.sequence >= next.sequence {
                return Err(Status::invalid_argument(
                    "the envelopes of a Deliver request must have increasing sequence numbers",
                ));
            }
        }
        last = Some(next);
    }
    Ok(())
}

/// Returns the status for a failure of our store, which has reported the error itself. The sender
/// keeps its messages, and does not learn the reason.
fn store_failure(error: &StoreError) -> Status {
    tracing::debug!(%error, "refused a peer's request: the message store failed");
    unavailable_status()
}

/// Returns the status for a failure of the store and for a blocked caller, which look the same.
fn unavailable_status() -> Status {
    Status::unavailable("the peer cannot handle this request now; retry later")
}
