//! Long-lived connections to the other members: for consensus, for its data, and for all else.
//!
//! Separate connections keep entries, snapshots and forwarded commands from delaying a heartbeat
//! (openraft#1716). Each connection is established on first use and again after it breaks, and
//! resolves the member's host name anew. The addresses are looked up on each use, because members
//! are added, removed and moved.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fmt, io};

use hyper_util::rt::TokioIo;
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::keepalive::{Keepalive, PING_TIMEOUT};
use raft_core_wire::rpc::receipts::{ReceiptCount, Receipts};
use raft_core_wire::rpc::tls::CallerTls;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout};
use tonic::transport::{Channel, Endpoint, Uri};

use crate::config::{Config, TimeScale};
use crate::runtime::tasks::TaskSet;
use crate::transport::socket::{Remote, Socket};
use crate::transport::{AnyConnection, CurrentCredentials, Transport};

/// Flow-control window of a stream, in bytes: a gigabit link at a round trip of 100 ms.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 16 << 20;

/// Flow-control window of a connection, in bytes: a few full streams hold up no other.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = 4 * STREAM_WINDOW_BYTES;

/// Maximum size of a message between members, in bytes: an append of the highest configurable size,
/// or with a single entry of the maximum size, plus framing.
pub(crate) const MESSAGE_MAX_BYTES: usize = 10 << 20;

/// Extra time for the handshake and the silence of a bulk connection with TLS. The receiver sees
/// nothing until a whole record has arrived, which on a narrow link waits behind the handshakes of
/// a starting member. Whatever is given up lengthens the queue for the next attempt.
const BULK_TLS_GRACE: Duration = Duration::from_secs(3);

/// Connections to one member.
#[derive(Clone, Debug)]
pub(crate) struct PeerChannels {
    /// Votes and heartbeats.
    pub(crate) consensus: Channel,
    /// Entries and snapshots.
    pub(crate) bulk: Channel,
    /// Forwarded commands, reads and the application's own calls.
    pub(crate) application: Channel,
    /// True once the member has received a hello and needs no other one.
    pub(crate) is_verified: Arc<AtomicBool>,
}

/// Looks up the addresses of a member, the most likely first; empty for an unknown node and for
/// this node itself.
pub(crate) type Addresses = Arc<dyn Fn(NodeId) -> Vec<String> + Send + Sync>;

/// Connections to all other members; cheap to clone.
#[derive(Clone)]
pub(crate) struct Channels {
    inner: Arc<Inner>,
}

struct Inner {
    addresses: Addresses,
    dialer: Dialer,
    peers: Mutex<BTreeMap<NodeId, MemberChannels>>,
    /// Receipts of the bulk connections. They outlast a change of address, as transfers do.
    receipts: Mutex<BTreeMap<NodeId, ReceiptCount>>,
}

/// Channels and their addresses.
struct MemberChannels {
    channels: PeerChannels,
    known_addresses: Vec<String>,
    /// Number of times the member was not found at the first address, which then moves to the end.
    wrong: usize,
}

impl fmt::Debug for Channels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Channels").finish_non_exhaustive()
    }
}

impl Channels {
    /// Prepares the connections without establishing any.
    pub(crate) fn new(
        transport: &Arc<dyn Transport>,
        addresses: Addresses,
        credentials: Option<CurrentCredentials>,
        config: &Config,
        tasks: &TaskSet,
    ) -> Channels {
        let (transport, tasks) = (Arc::clone(transport), tasks.clone());
        let (connect_timeout, scale) = (config.connect_timeout, config.time_scale());
        let tls_grace = Duration::ZERO;
        let dialer = Dialer { transport, credentials, connect_timeout, tls_grace, scale, tasks };
        let (peers, receipts) = Default::default();
        Channels { inner: Arc::new(Inner { addresses, dialer, peers, receipts }) }
    }

    /// Connections to a member; `None` for an unknown node and for this node itself.
    pub(crate) fn get(&self, id: NodeId) -> Option<PeerChannels> {
        let known_addresses = (self.inner.addresses)(id);
        let mut peers = self.inner.peers.lock().unwrap_or_else(PoisonError::into_inner);
        if known_addresses.is_empty() {
            peers.remove(&id);
            return None;
        }
        match peers.get(&id) {
            Some(made) if made.known_addresses == known_addresses => Some(made.channels.clone()),
            _ => Some(self.inner.make(&mut peers, id, known_addresses, 0)),
        }
    }

    /// Creates a channel to an address. The connection is established on first use.
    pub(crate) fn dial(&self, known_address: &str) -> Channel {
        self.inner.dialer.channel(vec![known_address.to_owned()], ReceiptCount::default())
    }

    /// Records that a member did not answer at its address, or that another node did. The next
    /// address is tried first from now on, if there is another one.
    pub(crate) fn try_next_address(&self, id: NodeId) {
        let mut peers = self.inner.peers.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(made) = peers.get(&id).filter(|made| made.known_addresses.len() > 1) else {
            return;
        };
        let (known_addresses, wrong) = (made.known_addresses.clone(), made.wrong.wrapping_add(1));
        self.inner.make(&mut peers, id, known_addresses, wrong);
    }

    /// Returns whether a new connection to a member is refused at all of its addresses, so that no
    /// process listens there. May never return.
    pub(crate) async fn refuses_connections(&self, id: NodeId) -> bool {
        let known_addresses = (self.inner.addresses)(id);
        for address in &known_addresses {
            let connected = self.inner.dialer.transport.connect(address).await;
            if !connected.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused) {
                return false;
            }
        }
        !known_addresses.is_empty()
    }

    /// Returns the count of a member's receipts for entries and snapshots.
    pub(crate) fn receipts(&self, id: NodeId) -> ReceiptCount {
        self.inner.receipts(id)
    }

    /// Measures the round trip to an address by opening a connection, without the usual timeout.
    /// `None` without TLS, where a proxy may answer in the member's place. May never return.
    pub(crate) async fn handshake_round_trip(&self, address: &str) -> Option<Duration> {
        let dialer = &self.inner.dialer;
        let tls = dialer.credentials.as_ref()?.borrow().caller.clone();
        let began = Instant::now();
        tls.connect(dialer.transport.connect(address).await.ok()?).await.ok()?;
        // TCP and TLS take one each.
        Some(began.elapsed() / 2)
    }

    /// Scales a timeout to the configured round trip.
    pub(crate) fn scaled(&self, timeout: Duration) -> Duration {
        self.inner.dialer.scale.of(timeout)
    }

    /// Drops the connections to nodes that have no address any more.
    pub(crate) fn forget_strangers(&self) {
        let mut peers = self.inner.peers.lock().unwrap_or_else(PoisonError::into_inner);
        peers.retain(|id, _| !(self.inner.addresses)(*id).is_empty());
    }
}

impl Inner {
    fn receipts(&self, id: NodeId) -> ReceiptCount {
        self.receipts.lock().unwrap_or_else(PoisonError::into_inner).entry(id).or_default().clone()
    }

    fn make(
        &self,
        peers: &mut BTreeMap<NodeId, MemberChannels>,
        id: NodeId,
        known_addresses: Vec<String>,
        wrong: usize,
    ) -> PeerChannels {
        let mut dialed = known_addresses.clone();
        let turn = wrong.checked_rem(dialed.len()).unwrap_or_default();
        dialed.rotate_left(turn);
        let channel = || self.dialer.channel(dialed.clone(), ReceiptCount::default());
        let (consensus, application) = (channel(), channel());
        let tls_grace = self.dialer.scale.of(BULK_TLS_GRACE);
        let patient = Dialer { tls_grace, ..self.dialer.clone() };
        let bulk = patient.channel(dialed, self.receipts(id));
        let channels = PeerChannels { consensus, bulk, application, is_verified: Arc::default() };
        peers.insert(id, MemberChannels { channels: channels.clone(), known_addresses, wrong });
        channels
    }
}

/// Establishes connections.
#[derive(Clone)]
struct Dialer {
    transport: Arc<dyn Transport>,
    credentials: Option<CurrentCredentials>,
    connect_timeout: Duration,
    /// Extra time for the handshake and the keepalive, if there is TLS.
    tls_grace: Duration,
    scale: TimeScale,
    tasks: TaskSet,
}

impl Dialer {
    /// Creates a channel to the first reachable address of `known_addresses`, tried in this order.
    fn channel(&self, known_addresses: Vec<String>, count: ReceiptCount) -> Channel {
        let grace = if self.credentials.is_some() { self.tls_grace } else { Duration::ZERO };
        let timeout = self.scale.of(Keepalive::CALLER.timeout).saturating_add(grace);
        let keepalive = Keepalive::new(Keepalive::CALLER.interval, timeout);
        // The URI is a placeholder: the connector determines the address and the expected server
        // name.
        let endpoint = Endpoint::from_static("http://member.invalid")
            .http2_keep_alive_interval(keepalive.interval)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        let (dialer, _runtime) = (self.clone(), self.tasks.enter());
        endpoint.connect_with_connector_lazy(tower::service_fn(move |_: Uri| {
            let (known_addresses, dialer) = (known_addresses.clone(), dialer.clone());
            let receipts = Receipts::of_caller(count.clone());
            async move {
                let connected = dialer.dial(&known_addresses);
                let stream = dialer
                    .tasks
                    .ended()
                    .run_until_cancelled(connected)
                    .await
                    .ok_or(io::ErrorKind::ConnectionAborted)??;
                let stream = Box::new(keepalive.watch(stream, receipts));
                let socket = Socket::new(stream, Remote::default(), &dialer.tasks);
                Ok::<_, io::Error>(TokioIo::new(socket))
            }
        }))
    }

    async fn dial(&self, known_addresses: &[String]) -> io::Result<AnyConnection> {
        let tls = self.credentials.as_ref().map(|now| now.borrow().caller.clone());
        // An address that never answers must not use up the time of the others.
        let each =
            self.connect_timeout / u32::try_from(known_addresses.len()).unwrap_or(u32::MAX).max(1);
        let mut failure = io::Error::from(io::ErrorKind::AddrNotAvailable);
        for known_address in known_addresses {
            match self.connect(known_address, tls.as_ref(), each).await {
                Ok(Ok(stream)) => return Ok(stream),
                Ok(Err(error)) => failure = error,
                Err(late) => {
                    let lookup = raft_core_net::lookup_problem(known_address);
                    failure = lookup.map_or_else(|| late.into(), io::Error::other);
                }
            }
        }
        Err(failure)
    }

    async fn connect(
        &self,
        address: &str,
        tls: Option<&CallerTls>,
        limit: Duration,
    ) -> Result<io::Result<AnyConnection>, Elapsed> {
        let began = Instant::now();
        match (timeout(limit, self.transport.connect(address)).await?, tls) {
            (Ok(stream), Some(tls)) => {
                let left = limit.saturating_add(self.tls_grace).saturating_sub(began.elapsed());
                let secured = timeout(left, tls.connect(stream)).await?;
                Ok(secured.map(|stream| Box::new(stream) as AnyConnection))
            }
            (plain, _) => Ok(plain),
        }
    }
}
