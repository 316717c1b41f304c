//! Accepts connections, and decides when they end.
//!
//! Connection slots are shared out so that no caller can take them all (`raft_core_net`): idle
//! connections are evicted. A few more slots are reserved for health checks when there is no other,
//! because a node that does not answer them is restarted.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::response::Response;
use futures_util::future::{BoxFuture, Either};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use raft_core_net::{Admission, Admitted, accept_with, canonical};
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::Service;

use crate::http::connection::{Connection, Purpose};
use crate::http::system::limit_unacknowledged;
use crate::tasks;

/// Maximum time for requests in progress at a stop: a consensus deadline and a password check. It
/// does not grow with distance, because a supervisor waits no longer; clients ask elsewhere.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for a TLS handshake: two round trips of 2 s, and a packet that is sent again.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Idle timeout of a connection that has a slot reserved for health checks. These slots are few,
/// and a check sends its request with the end of its handshake.
const HEALTH_CHECK_IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// Minimum time for the client to finish a connection that is being closed. After that, the
/// connection is cut once it has been idle for as long.
const GRACEFUL_CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Longest round trip that is added to that time, so that no caller holds up a shutdown.
const ROUND_TRIP_MAX: Duration = Duration::from_secs(3);

/// Maximum size of a request's head, in bytes. A token and a request id take 150.
const MAX_HEAD_BYTES: usize = 16 * 1024;

/// Maximum number of simultaneous requests on one connection. Each request whose response is not
/// read costs some 4 KB, even if it was refused. One address with all its connections can therefore
/// occupy some 130 MB for 30 s.
const MAX_STREAMS: u32 = 32;

/// Answers the most frequent requests, and so spares them the router's layers and extensions.
pub trait Shortcut: Send + Sync {
    /// Returns whether it answers this request in place of the router.
    fn takes(&self, request: &Request) -> bool;

    fn answer(&self, request: Request, from: Arc<Connection>) -> BoxFuture<'static, Response>;
}

/// Connection and request slots, shared out among callers.
#[derive(Clone, Debug)]
pub struct Slots {
    /// Slots of connections.
    pub connections: Admission,
    /// Slots of requests whose response is not sent yet, except for health checks and metrics.
    pub requests: Admission,
    /// Slots of a few more connections, for health checks when `connections` is full.
    pub health_checks: Admission,
    /// Slots of the connections to the operators' port, if there is one.
    pub operations: Option<Admission>,
    /// Time after which an idle connection is closed.
    pub idle_timeout: Duration,
}

/// Listener that accepts and serves clients' connections; cheap to clone.
#[derive(Clone)]
pub struct Listener {
    limits: Slots,
    /// Connections that a shutdown waits for.
    tracker: TaskTracker,
    router: Router,
    shortcut: Option<Arc<dyn Shortcut>>,
    tls: Arc<watch::Sender<Option<TlsAcceptor>>>,
    http: Arc<Builder<TokioExecutor>>,
    /// Cancelled to accept no more connections, and to end the existing ones once their requests
    /// are answered.
    closing: CancellationToken,
    /// Cancelled to close all connections immediately.
    abort: CancellationToken,
    on_refused_handshake: fn(SocketAddr, &io::Error),
    drops_vanished_clients: bool,
}

impl Listener {
    /// Creates a listener that serves `router` until it is closed; without `tls`, as plain HTTP.
    pub fn new(
        limits: Slots,
        tracker: TaskTracker,
        router: Router,
        tls: Option<ServerConfig>,
    ) -> Self {
        let mut http = Builder::new(TokioExecutor::new());
        http.http1().max_buf_size(MAX_HEAD_BYTES);
        http.http2()
            .max_concurrent_streams(MAX_STREAMS)
            .max_header_list_size(u32::try_from(MAX_HEAD_BYTES).unwrap_or(u32::MAX));
        let (closing, abort) = (CancellationToken::new(), CancellationToken::new());
        let tls = watch::Sender::new(tls.map(|tls| Arc::new(tls).into()));
        let (tls, http) = (Arc::new(tls), Arc::new(http));
        Self {
            limits,
            tracker,
            // Without a state, axum builds the layers of a route anew for each request.
            router: router.with_state(()),
            shortcut: None,
            tls,
            http,
            closing,
            abort,
            on_refused_handshake: |_, _| {},
            drops_vanished_clients: false,
        }
    }

    /// Allows more requests at a time on one HTTP/2 connection. The router must then limit the
    /// refusals that nobody reads.
    #[must_use]
    pub fn with_streams(mut self, streams: usize) -> Self {
        let streams = u32::try_from(streams).unwrap_or(u32::MAX).max(MAX_STREAMS);
        Arc::make_mut(&mut self.http).http2().max_concurrent_streams(streams);
        self
    }

    #[must_use]
    pub fn with_shortcut(self, shortcut: Arc<dyn Shortcut>) -> Self {
        Self { shortcut: Some(shortcut), ..self }
    }

    /// Reports each TLS handshake that either side refuses.
    #[must_use]
    pub fn on_refused_handshake(self, report: fn(SocketAddr, &io::Error)) -> Self {
        Self { on_refused_handshake: report, ..self }
    }

    /// Ends a connection whose client has acknowledged nothing for the idle timeout.
    #[must_use]
    pub fn dropping_vanished_clients(self) -> Self {
        Self { drops_vanished_clients: true, ..self }
    }

    /// Replaces the certificate for new connections.
    pub(crate) fn replace_certificate(&self, tls: ServerConfig) {
        self.tls.send_replace(Some(Arc::new(tls).into()));
    }

    /// Stops accepting connections, and waits until the requests in progress are answered. Returns
    /// `false` if some take too long, and are cut off.
    pub async fn drain(&self) -> bool {
        self.closing.cancel();
        self.tracker.close();
        let is_drained = timeout(DRAIN_TIMEOUT, self.tracker.wait()).await.is_ok();
        self.abort();
        // This only lets their memory be released.
        let _ = timeout(tasks::STOP_TIMEOUT, self.tracker.wait()).await;
        is_drained
    }

    /// Closes all connections immediately.
    pub fn abort(&self) {
        self.closing.cancel();
        self.abort.cancel();
    }

    /// Accepts connections for a purpose until the listener is closed.
    pub async fn run(self, listener: TcpListener, purpose: Purpose) {
        let accept = || accept_with(|| listener.accept());
        while let Some((stream, from)) = self.closing.run_until_cancelled(accept()).await {
            let Some((connection, stream)) = self.admit(stream, canonical(from), purpose) else {
                continue;
            };
            let (server, abort) = (self.clone(), self.abort.clone());
            self.tracker.spawn(async move {
                tokio::select! {
                    biased;
                    () = seldom(abort.cancelled()) => {}
                    () = server.serve(connection, stream) => {}
                }
            });
        }
    }

    /// Assigns a slot to a connection. Returns `None` if there is none.
    fn admit(
        &self,
        stream: TcpStream,
        from: SocketAddr,
        purpose: Purpose,
    ) -> Option<(Arc<Connection>, Admitted<TcpStream>)> {
        let (limits, ip) = (&self.limits, from.ip());
        let (slot, purpose) = match purpose {
            Purpose::Operations => (limits.operations.as_ref()?.admit(ip).ok()?, purpose),
            _ if let Ok(slot) = limits.connections.admit(ip) => (slot, purpose),
            _ => (limits.health_checks.admit(ip).ok()?, Purpose::HealthChecks),
        };
        let slot = Arc::new(slot);
        // Responses are small, and clients wait for them. The connection also works if this fails.
        let _ = stream.set_nodelay(true);
        if self.drops_vanished_clients {
            limit_unacknowledged(&stream, limits.idle_timeout);
        }
        let connection = Connection::new(from, Arc::clone(&slot), purpose);
        Some((connection, Admitted::new(stream, slot)))
    }

    /// Serves a connection until it ends.
    async fn serve(self, connection: Arc<Connection>, stream: Admitted<TcpStream>) {
        let (tls, began) = (self.tls.borrow().clone(), Instant::now());
        let Some(tls) = tls else { return self.answer(connection, stream, Duration::ZERO).await };
        let handshake = timeout(HANDSHAKE_TIMEOUT, tls.accept(stream));
        let stream = match self.closing.run_until_cancelled(handshake).await {
            Some(Ok(Ok(stream))) => stream,
            // Other kinds come from the socket, as when a load balancer only tries the port.
            Some(Ok(Err(error))) if error.kind() == io::ErrorKind::InvalidData => {
                return (self.on_refused_handshake)(connection.from, &error);
            }
            _ => return,
        };
        self.answer(connection, stream, began.elapsed().min(ROUND_TRIP_MAX)).await;
    }

    async fn answer(
        self,
        connection: Arc<Connection>,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        round_trip: Duration,
    ) {
        let router = self.router.clone();
        let shortcut = self.shortcut.clone();
        let shared = Arc::clone(&connection);
        let service = service_fn(move |request: hyper::Request<Incoming>| {
            let mut request: Request = request.map(Body::new);
            if let Some(shortcut) = shortcut.as_ref().filter(|it| it.takes(&request)) {
                return Either::Left(shortcut.answer(request, Arc::clone(&shared)).map(Ok));
            }
            request.extensions_mut().insert(ConnectInfo(shared.from));
            request.extensions_mut().insert(Arc::clone(&shared));
            Either::Right(router.clone().call(request))
        });
        let idle_timeout = match connection.purpose {
            Purpose::HealthChecks => HEALTH_CHECK_IDLE_TIMEOUT,
            Purpose::Clients | Purpose::Operations => self.limits.idle_timeout,
        };
        let mut serving = pin!(self.http.serve_connection(TokioIo::new(stream), service));
        let unwanted = self.closing.run_until_cancelled(connection.wait_until_idle(idle_timeout));
        tokio::select! {
            biased;
            () = seldom(unwanted) => {}
            _ = serving.as_mut() => return,
        }
        // HTTP/2 announces the shutdown, so that requests already on their way are not lost.
        serving.as_mut().graceful_shutdown();
        let abandoned = async {
            sleep(GRACEFUL_CLOSE_TIMEOUT + round_trip).await;
            connection.wait_until_idle(GRACEFUL_CLOSE_TIMEOUT).await;
        };
        tokio::select! {
            _ = serving => {}
            () = abandoned => {}
        }
    }
}

/// Awaits a rare event, and polls it only when it has woken the task itself. Each request wakes its
/// connection several times, and to poll a token takes a lock that all connections share.
async fn seldom(event: impl Future) {
    FuturesUnordered::from_iter([event]).next().await;
}

impl std::fmt::Debug for Listener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Listener").field("closing", &self.closing).finish_non_exhaustive()
    }
}
