//! Listener for incoming connections. A caller must prove a key within a time limit. It is then
//! served until it disconnects, is silent for too long, or the listener is closed.
//!
//! Connections are accepted without waiting for earlier handshakes, so silent callers delay no
//! others. Half of the slots are for unauthenticated callers and for strangers. A caller that turns
//! out to be known moves to the other half, which strangers cannot use.

mod lines;
pub(crate) mod peer_server;
mod reverse;

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use raft_core_net::{Admission, Admitted, Limits, descriptors};
use telegraph_proto::account::{AccountId, PublicKey};
use telegraph_proto::peer::peer_service_server::PeerServiceServer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::context::MessengerContext;
use crate::delivery::Delivery;
use crate::listener::peer_server::{Caller, PeerServer};
use crate::model::envelope::MAX_MESSAGE_BYTES;
use crate::model::reach::Path;
use crate::transport::tls;

/// Maximum number of simultaneous calls on one connection.
const MAX_CALLS: u32 = 8;
/// Maximum size of the headers of a call in bytes.
const MAX_HEADER_BYTES: u32 = 16 * 1024;
/// Flow-control window of a connection in bytes. It allows one call of maximum size, and limits how
/// much this process buffers for each connection.
const WINDOW: u32 = MAX_MESSAGE_BYTES as u32 + 64 * 1024;
/// Interval between keep-alive pings on a silent connection, followed by the time limit for the
/// answer: five round trips of 2 s.
const KEEP_ALIVE: Duration = Duration::from_secs(30);
const KEEP_ALIVE_ANSWER: Duration = Duration::from_secs(10);
/// Time without a valid call after which a connection is closed, at the latest after twice this
/// time. A caller that has something to send connects again.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Percentage of this process's file descriptors that incoming connections can use.
const DESCRIPTORS_PERCENT: usize = 25;
/// Time limit for unfinished calls when a connection or the listener is closed. Their callers
/// repeat them.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Listener for incoming connections, with the state that their calls need.
#[derive(Debug)]
pub(crate) struct Listener {
    context: Arc<MessengerContext>,
    delivery: Delivery,
    acceptor: TlsAcceptorSlot,
    /// Slots for known callers. Strangers cannot take them.
    known: Admission,
    tasks: TaskTracker,
    stop: CancellationToken,
    kill: CancellationToken,
}

/// Wrapper for `TlsAcceptor`, which does not implement `Debug`.
struct TlsAcceptorSlot(TlsAcceptor);

impl std::fmt::Debug for TlsAcceptorSlot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TlsAcceptor(..)")
    }
}

/// Tokens that end a listener.
#[derive(Debug, Clone)]
pub(crate) struct StopTokens {
    /// Stops accepting callers. Calls in progress are finished.
    pub(crate) stop: CancellationToken,
    /// Closes every connection immediately.
    pub(crate) kill: CancellationToken,
}

/// Creates a listener on a socket, with slots for half of `connections`, or for fewer if this
/// process cannot open as many files.
pub(crate) fn limited_listener(
    socket: std::net::TcpListener,
    connections: usize,
) -> io::Result<raft_core_net::Listener> {
    let limits = Limits::of(affordable(connections).div_ceil(2));
    raft_core_net::Listener::new(socket, Admission::new(limits))
}

fn affordable(connections: usize) -> usize {
    descriptors::affordable(connections, DESCRIPTORS_PERCENT)
}

impl Listener {
    pub(crate) fn new(
        context: Arc<MessengerContext>,
        delivery: Delivery,
        tasks: TaskTracker,
        tokens: StopTokens,
    ) -> Result<Arc<Self>, rustls::Error> {
        let acceptor = TlsAcceptor::from(Arc::new(context.identity.server()?));
        let known = affordable(context.config.connections) / 2;
        // Known callers are few and authenticated. One of them may use all slots that the others do
        // not need.
        let known = Limits { per_network: known, per_address: known, ..Limits::of(known) };
        let known = Admission::new(known);
        let StopTokens { stop, kill } = tokens;
        let acceptor = TlsAcceptorSlot(acceptor);
        Ok(Arc::new(Self { context, delivery, acceptor, known, tasks, stop, kill }))
    }

    /// Accepts connections until the listener is stopped.
    pub(crate) async fn run(self: Arc<Self>, incoming: raft_core_net::Listener) {
        loop {
            let (stream, from) = tokio::select! {
                () = self.stop.cancelled() => return,
                accepted = incoming.accept() => accepted,
            };
            let (listener, kill) = (self.clone(), self.kill.clone());
            self.tasks.spawn(async move {
                tokio::select! {
                    () = kill.cancelled() => {}
                    () = Box::pin(listener.handle_connection(stream, from.ip())) => {}
                }
            });
        }
    }

    async fn handle_connection(&self, stream: Admitted<TcpStream>, from: IpAddr) {
        let Some((mut stream, caller)) = self.handshake(stream).await else { return };
        let account = caller.account_id();
        let found = self.context.store.read(move |view| view.peer_of(&account));
        let found = match found.await {
            Ok(found) => found,
            // The store has reported the error itself. The caller will retry.
            Err(error) => return tracing::debug!(%error, "failed to accept a connection"),
        };
        if let Some(peer) = found {
            if peer.is_shut_out() {
                // The caller's first call fails, which its messenger takes for an unreachable peer.
                return;
            }
            self.context.paths.record_call(account, peer.address_sequence);
            if peer.is_known {
                let Ok(slot) = self.known.admit(from) else { return };
                stream.get_mut().0.move_to(slot);
            }
        }
        let network = self.known.limits().network(from).to_string();
        Box::pin(self.take(stream, Caller { key: caller, network, path: Path::Direct })).await;
    }

    /// Uses the connection of an admitted caller in the direction that the caller has asked for.
    async fn take(
        &self,
        stream: TlsStream<impl AsyncRead + AsyncWrite + Unpin + Send + 'static>,
        caller: Caller,
    ) {
        if stream.get_ref().1.alpn_protocol() == Some(tls::ALPN_REVERSE) {
            self.offer_to_delivery(stream, caller).await;
        } else {
            self.serve(stream, caller).await;
        }
    }

    async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
    ) -> Option<(TlsStream<S>, PublicKey)> {
        let accept = timeout(self.context.config.handshake_timeout, self.acceptor.0.accept(stream));
        match self.stop.run_until_cancelled(Box::pin(accept)).await?.ok()? {
            Ok(stream) => {
                let caller = tls::caller(stream.get_ref().1)?;
                Some((stream, caller))
            }
            Err(error) => {
                tracing::debug!(%error, "the TLS handshake of a peer connection failed");
                None
            }
        }
    }

    /// Returns when a user is blocked, or has replaced this key.
    async fn blocked(&self, account: AccountId) {
        let mut blocks = self.context.blocks.subscribe();
        let peer = || self.context.store.read_now(|view| view.peer_of(&account));
        while !matches!(peer(), Ok(Some(peer)) if peer.is_shut_out())
            && blocks.changed().await.is_ok()
        {}
    }

    async fn serve(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        caller: Caller,
    ) {
        let account = caller.key.account_id();
        let valid_calls = Arc::new(AtomicU64::new(0));
        let (context, delivery) = (self.context.clone(), self.delivery.clone());
        let server = PeerServer::new(context, delivery, caller, valid_calls.clone());
        let service = PeerServiceServer::new(server)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES);
        let mut builder = auto::Builder::new(TokioExecutor::new()).http2_only();
        builder
            .http2()
            .timer(TokioTimer::new())
            .max_concurrent_streams(MAX_CALLS)
            .max_header_list_size(MAX_HEADER_BYTES)
            .initial_connection_window_size(WINDOW)
            .initial_stream_window_size(WINDOW)
            .keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE_ANSWER);
        let service = TowerToHyperService::new(service);
        let connection = builder.serve_connection(TokioIo::new(stream), service);
        let mut connection = std::pin::pin!(connection);
        tokio::select! {
            ended = connection.as_mut() => {
                if let Err(error) = ended {
                    tracing::debug!(%error, "a peer connection failed");
                }
                return;
            }
            () = self.blocked(account) => return,
            () = wait_until_idle(&valid_calls) => {}
            () = self.stop.cancelled() => {}
        }
        connection.as_mut().graceful_shutdown();
        let _ = timeout(SHUTDOWN_TIMEOUT, connection).await;
    }
}

/// Returns when no call was answered for [`IDLE_TIMEOUT`], at the latest after twice this time.
async fn wait_until_idle(valid_calls: &AtomicU64) {
    let mut before = u64::MAX;
    loop {
        let now = valid_calls.load(Ordering::Relaxed);
        if now == before {
            return;
        }
        before = now;
        sleep(IDLE_TIMEOUT).await;
    }
}
