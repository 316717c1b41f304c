//! One manager at one address: a persistent connection, and single attempts at requests.

use std::pin::pin;
use std::sync::atomic::{AtomicI64, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use peer_messaging::reach::Proxy;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, DATE, RETRY_AFTER};
use reqwest::{Method, Response, StatusCode, Url};
use serde::de::DeserializeOwned;
use telegraph_proto::diagnosis::{Failure, NoCertificate, with_causes};
use telegraph_proto::rest::{Problem, Reply, Secret};
use tokio::time::{Instant, timeout_at};

use crate::directory::managers::body::{Body, SentFlag};
use crate::directory::managers::connection::{Connection, with_proxy_note};
use crate::directory::managers::distance::{Distance, MAX_ROUND_TRIP};
use crate::directory::managers::error::{AttemptError, ManagerError, classify, end_reason};
use crate::directory::managers::unavailability::Cause;
use crate::log_target::LOG;
use crate::trust::SERVER_NAME;

/// Time for a manager that only has to look something up.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which a handshake is overdue, without its round trips. It is short because another
/// manager may answer at once.
pub(super) const HANDSHAKE_TIME: Duration = Duration::from_millis(1500);
/// Time that each byte of a reply adds to all limits, so that none ends a reply at 8 kbit/s.
const TIME_PER_BYTE: Duration = Duration::from_millis(1);
/// Maximum number of bytes in a reply: ten times a full page of `GET /peers`.
const MAX_REPLY_BYTES: usize = 2 << 20;

/// Request that can be sent to any manager.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) method: Method,
    /// Path segments, not yet escaped.
    pub(crate) path: Vec<String>,
    pub(crate) query: Vec<(&'static str, String)>,
    pub(crate) token: Option<Secret>,
    /// JSON body. It may contain secrets and is never logged.
    pub(crate) body: Option<Body>,
    /// Key by which the managers recognise a login that is sent again.
    pub(crate) key: Option<String>,
    /// Whether the person must learn that the request may have been performed without an answer.
    pub(crate) is_final: bool,
    /// Time that a manager needs at most, without the way there and back.
    pub(crate) timeout: Duration,
}

/// One manager at one address.
pub(crate) struct Endpoint {
    /// `host:port`.
    pub(crate) address: String,
    /// Node id of the manager, once it has been reported.
    pub(crate) node_id: OnceLock<u64>,
    /// Time in its latest reply, in milliseconds since 1970; 0 if that had none.
    pub(super) date_unix_ms: AtomicI64,
    base: Url,
    connect: Box<dyn Fn(usize) -> reqwest::Result<Connection> + Send + Sync>,
    connection: Mutex<Arc<Connection>>,
    certificate: Arc<NoCertificate>,
    distance: Distance,
}

impl std::fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Endpoint").field("address", &self.address).finish_non_exhaustive()
    }
}

impl Endpoint {
    /// Creates an endpoint for `address`; nothing is sent. Returns `None` when it is not
    /// `host:port`.
    pub(crate) fn new(
        address: &str,
        tls: &rustls::ClientConfig,
        distance: &Distance,
    ) -> Option<Self> {
        let first_hop = Proxy::current().map_or_else(|| address.into(), |it| it.address().into());
        Self::with_resolver(Arc::new(AddressResolver(first_hop)), address, tls, distance)
    }

    /// Creates an endpoint with another resolver for its name. All addresses that it returns are
    /// tried.
    pub(super) fn with_resolver(
        resolver: Arc<dyn Resolve>,
        address: &str,
        tls: &rustls::ClientConfig,
        distance: &Distance,
    ) -> Option<Self> {
        let (host, port) = address.rsplit_once(':')?;
        let port: u16 = port.parse().ok()?;
        // A proxy is told the host of the URL, and resolves it itself.
        let proxy = Proxy::current();
        let host = if proxy.is_some() { host } else { SERVER_NAME };
        let base = Url::parse(&format!("https://{host}:{port}/")).ok()?;
        let certificate = Arc::new(NoCertificate::default());
        let (mut tls, measured) = (tls.clone(), distance.clone());
        tls.client_auth_cert_resolver = certificate.clone();
        let connect = move |number| {
            Connection::new(resolver.clone(), tls.clone(), measured.clone(), number, proxy.as_ref())
        };
        let first = connect(0)
            .inspect_err(|error| {
                tracing::warn!(
                    target: LOG, address, %error,
                    "failed to create the HTTP client; this server address is skipped. Check \
                     --proxy if you use one, or else report this as a bug"
                );
            })
            .ok()?;
        Some(Self {
            address: address.to_owned(),
            node_id: OnceLock::new(),
            date_unix_ms: AtomicI64::new(0),
            base,
            connect: Box::new(connect),
            connection: Mutex::new(Arc::new(first)),
            certificate,
            distance: distance.clone(),
        })
    }

    /// Sends the request once. It ends some time after it is overdue, because the measured
    /// distance may be that of a nearer manager.
    pub(crate) async fn attempt<T: DeserializeOwned>(
        self: &Arc<Self>,
        call: &Call,
    ) -> Result<T, AttemptError> {
        let attempt = Attempt::new(self);
        let mut answer = pin!(attempt.run(call));
        let end = || attempt.due(call) + MAX_ROUND_TRIP;
        while Instant::now() < end() {
            if let Ok(answer) = timeout_at(end(), &mut answer).await {
                return answer;
            }
        }
        attempt.suspect_connection();
        Err(AttemptError::OutcomeUnknown(attempt.silence()))
    }

    fn connection(&self) -> MutexGuard<'_, Arc<Connection>> {
        self.connection.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One request to one manager, and its progress.
pub(super) struct Attempt {
    pub(super) endpoint: Arc<Endpoint>,
    pub(super) sent: SentFlag,
    connection: Arc<Connection>,
    begun: Instant,
    received_bytes: AtomicU32,
}

impl Attempt {
    pub(super) fn new(endpoint: &Arc<Endpoint>) -> Self {
        Self {
            endpoint: endpoint.clone(),
            sent: SentFlag::default(),
            connection: endpoint.connection().clone(),
            begun: Instant::now(),
            received_bytes: AtomicU32::new(0),
        }
    }

    /// Returns the time at which this attempt is overdue, unless it makes progress before.
    pub(super) fn due(&self, call: &Call) -> Instant {
        let round_trip = self.endpoint.distance.round_trip();
        match self.asked() {
            Some(asked) => asked + call.timeout + round_trip + self.earned(),
            None => self.begun + HANDSHAKE_TIME + 2 * round_trip,
        }
    }

    /// Returns the extra time for the part of the reply that has arrived.
    pub(super) fn earned(&self) -> Duration {
        TIME_PER_BYTE * self.received_bytes.load(Ordering::Relaxed)
    }

    /// Makes later attempts open a new connection: a gateway may have forgotten this one without a
    /// word. It is used again if an answer does arrive on it.
    pub(super) fn suspect_connection(&self) {
        let mut current = self.endpoint.connection();
        if Arc::ptr_eq(&current, &self.connection)
            && let Ok(new) = (self.endpoint.connect)(current.number.wrapping_add(1))
        {
            *current = Arc::new(new);
        }
    }

    /// Returns the error for an attempt that has no answer so far.
    pub(super) fn silence(&self) -> ManagerError {
        let address = &self.endpoint.address;
        let lookup = raft_core_net::lookup_problem(address).filter(|_| self.asked().is_none());
        let reason = lookup.unwrap_or_else(|| format!("{address}: no answer in time"));
        ManagerError::unavailable(Cause::Unreachable(address.clone()), with_proxy_note(&reason))
    }

    /// Returns the time at which the request had a connection.
    fn asked(&self) -> Option<Instant> {
        self.connection.opened().map(|opened| opened.max(self.begun))
    }

    /// Sends the request, and reads the reply.
    pub(super) async fn run<T: DeserializeOwned>(&self, call: &Call) -> Result<T, AttemptError> {
        let mut url = self.endpoint.base.clone();
        if url.host_str().is_some_and(|it| it.starts_with('[')) {
            // The HTTP library cannot begin TLS in a tunnel to such an address.
            let why = format!(
                "{}: with a proxy, the server's address must be a host name or IPv4, not IPv6",
                self.endpoint.address
            );
            return Err(AttemptError::Retryable(ManagerError::unavailable(
                Cause::ProxyAndIpv6,
                why,
            )));
        }
        if let Ok(mut path) = url.path_segments_mut() {
            path.clear().extend(&call.path);
        }
        if !call.query.is_empty() {
            url.query_pairs_mut().extend_pairs(&call.query);
        }
        let mut request = self.connection.http.request(call.method.clone(), url);
        if let Some(Secret(token)) = &call.token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        if let Some(key) = &call.key {
            request = request.header("idempotency-key", key);
        }
        if let Some(body) = &call.body {
            request =
                request.header(CONTENT_TYPE, "application/json").body(body.to_http(&self.sent));
        }
        let response = request.send().await.map_err(|error| {
            self.endpoint.distance.record_failure();
            self.no_response(&error, call.body.is_none() || self.sent.is_sent())
        })?;
        *self.endpoint.connection() = self.connection.clone();
        let date = response.headers().get(DATE).and_then(|it| it.to_str().ok());
        let date = date.and_then(|it| jiff::fmt::rfc2822::parse(it).ok());
        self.endpoint
            .date_unix_ms
            .store(date.map_or(0, |it| it.timestamp().as_millisecond()), Ordering::Relaxed);
        // The time of a write or a refusal is mostly that of the manager.
        if call.timeout <= READ_TIMEOUT
            && response.status().is_success()
            && let Some(asked) = self.asked()
        {
            self.endpoint.distance.record(asked.elapsed());
        }
        read(response, &self.received_bytes).await
    }

    /// Returns the error for a request that got no answer. A request that was not sent had no
    /// effect.
    fn no_response(&self, error: &reqwest::Error, is_sent: bool) -> AttemptError {
        let address = &self.endpoint.address;
        let (cause, reason) = match Failure::of(error, &self.endpoint.certificate) {
            _ if Proxy::notice_refusal(&with_causes(error)) => {
                (Cause::ProxyPassword, Proxy::REFUSED.into())
            }
            Failure::Stranger(reason) => {
                let address = address.clone();
                return AttemptError::Retryable(ManagerError::Untrusted { address, reason });
            }
            Failure::Away(reason) => {
                let reason = raft_core_net::lookup_problem(address)
                    .filter(|_| error.is_connect() && error.is_timeout())
                    .unwrap_or_else(|| format!("{address}: {reason}"));
                (Cause::Unreachable(address.clone()), reason)
            }
        };
        let unavailable = ManagerError::unavailable(cause, with_proxy_note(&reason));
        if !is_sent || error.is_connect() || error.is_builder() {
            return AttemptError::Retryable(unavailable);
        }
        AttemptError::OutcomeUnknown(unavailable)
    }
}

/// Reads a reply of limited size, and returns its message or the problem that it reports.
async fn read<T: DeserializeOwned>(
    mut response: Response,
    received_bytes: &AtomicU32,
) -> Result<T, AttemptError> {
    let status = response.status();
    let retry_after = response
        .headers()
        .get(RETRY_AFTER)
        .and_then(|value| value.to_str().ok())
        .and_then(|text| text.parse().ok());
    let mut body = Vec::new();
    loop {
        match response.chunk().await {
            Ok(Some(chunk)) if body.len() + chunk.len() <= MAX_REPLY_BYTES => {
                body.extend_from_slice(&chunk);
                received_bytes.store(body.len() as u32, Ordering::Relaxed);
            }
            Ok(Some(_)) => {
                let error = ManagerError::Malformed("the response is too large".into());
                return Err(AttemptError::OutcomeUnknown(error));
            }
            Ok(None) => break,
            Err(error) => {
                let why = with_causes(&error.without_url());
                let error = ManagerError::unavailable(Cause::Other, why);
                return Err(AttemptError::OutcomeUnknown(error));
            }
        }
    }
    if status.is_success() {
        return match serde_json::from_slice::<Reply<T>>(&body) {
            Ok(reply) => Ok(reply.message),
            Err(error) => {
                Err(AttemptError::OutcomeUnknown(ManagerError::Malformed(error.to_string())))
            }
        };
    }
    Err(match classify(problem(status, &body), retry_after) {
        AttemptError::Final(ManagerError::SessionEnded(why)) => {
            AttemptError::SessionOver(end_reason(&body), why)
        }
        other => other,
    })
}

/// Parses the problem in a failed reply. A proxy between this client and the manager may answer in
/// another format.
fn problem(status: StatusCode, body: &[u8]) -> Problem {
    serde_json::from_slice(body).unwrap_or_else(|_| Problem {
        kind: "/problems/unreadable".into(),
        title: String::new(),
        status: status.as_u16(),
        detail: format!("HTTP {status} without an explanation"),
        request_id: String::new(),
    })
}

/// Resolves every name to one address, which is looked up again for each connection. The name in
/// the URL is fixed by the certificate; the address comes from discovery.
struct AddressResolver(String);

impl Resolve for AddressResolver {
    fn resolve(&self, _: Name) -> Resolving {
        let address = self.0.clone();
        Box::pin(async move {
            // Each new connection begins here. Those that are open send no password again.
            Proxy::check_password()?;
            let found = raft_core_net::resolve(&address).await?;
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tls() -> rustls::ClientConfig {
        crate::trust::Trust::Fingerprint([1; 32]).client_config().unwrap()
    }

    #[test]
    fn an_address_needs_a_port() {
        assert!(Endpoint::new("manager", &tls(), &Distance::default()).is_none());
        assert!(Endpoint::new("manager:seven", &tls(), &Distance::default()).is_none());
        assert!(Endpoint::new("[::1]:8000", &tls(), &Distance::default()).is_some());
        assert!(Endpoint::new("manager:8000", &tls(), &Distance::default()).is_some());
    }

    #[test]
    fn a_reply_that_is_no_problem_is_still_explained() {
        let problem = problem(StatusCode::BAD_GATEWAY, b"<html>");
        assert_eq!(problem.status, 502);
        assert!(problem.detail.contains("502"), "{}", problem.detail);
    }

    #[test]
    fn a_request_shows_neither_body_nor_token() {
        let call = Call {
            method: Method::POST,
            path: vec!["login".into()],
            query: Vec::new(),
            token: Some(Secret("tg_secret".into())),
            body: Some(Body::new(b"hunter2".to_vec())),
            key: None,
            is_final: false,
            timeout: READ_TIMEOUT,
        };
        let shown = format!("{call:?}");
        assert!(!shown.contains("hunter2") && !shown.contains("tg_secret"), "{shown}");
    }
}
