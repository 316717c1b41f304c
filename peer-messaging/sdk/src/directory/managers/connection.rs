//! Connection to one manager, which is opened when a request needs it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use peer_messaging::reach::Proxy;
use reqwest::Client;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::redirect::Policy;
use tokio::time::Instant;
use tower::util::MapResponseLayer;

use crate::directory::managers::distance::Distance;

/// Time limit for connecting: a lookup past two dead name servers, and a handshake at a round trip
/// of 2 s. Other attempts begin much earlier, so neither this nor the next limit delays a request.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
/// Time without a part of the reply after which an attempt ends. It includes connecting.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time after which an unused connection is closed, as the manager would close it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// HTTP client with at most one lasting connection.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) http: Client,
    /// Number of connections to this manager that were given up before.
    pub(super) number: usize,
    times: Times,
}

/// Times of the latest handshake, shared with the HTTP client.
#[derive(Debug, Clone, Default)]
struct Times(Arc<Mutex<Handshake>>);

#[derive(Debug, Default)]
struct Handshake {
    begun: Option<Instant>,
    finished: Option<Instant>,
}

impl Times {
    fn lock(&self) -> MutexGuard<'_, Handshake> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Connection {
    /// Creates a connection to the addresses of `resolver`; nothing is sent.
    pub(super) fn new(
        resolver: Arc<dyn Resolve>,
        tls: rustls::ClientConfig,
        distance: Distance,
        number: usize,
        proxy: Option<&Proxy>,
    ) -> reqwest::Result<Self> {
        let times = Times::default();
        let observed = times.clone();
        let measure = MapResponseLayer::new(move |connection| {
            let mut handshake = observed.lock();
            handshake.finished = Some(Instant::now());
            if let Some(begun) = handshake.begun {
                // TCP and TLS take one round trip each.
                distance.record(begun.elapsed() / 2);
            }
            connection
        });
        let mut http = Client::builder().no_proxy();
        if let Some(proxy) = proxy {
            // The resolver gives this name the proxy's address and port.
            let mut tunnel = reqwest::Proxy::all("http://proxy")?;
            if let Some(Ok(value)) = proxy.authorization().map(str::parse) {
                tunnel = tunnel.custom_http_auth(value);
            }
            http = http.proxy(tunnel);
        }
        let http = http
            .tls_backend_preconfigured(tls)
            .https_only(true)
            .redirect(Policy::none())
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(SILENCE_TIMEOUT)
            .pool_idle_timeout(IDLE_TIMEOUT)
            .dns_resolver(Lookup { resolver, number, times: times.clone() })
            .connector_layer(measure)
            .build()?;
        Ok(Self { http, number, times })
    }

    /// Returns the end of the latest handshake, or `None` before it.
    pub(super) fn opened(&self) -> Option<Instant> {
        self.times.lock().finished
    }
}

/// First step of each handshake.
struct Lookup {
    resolver: Arc<dyn Resolve>,
    number: usize,
    times: Times,
}

impl Resolve for Lookup {
    fn resolve(&self, name: Name) -> Resolving {
        let (found, number, times) = (self.resolver.resolve(name), self.number, self.times.clone());
        times.lock().finished = None;
        Box::pin(async move {
            let mut found: Vec<_> = found.await?.collect();
            // The connection before this one may have hung on the first address.
            let first = number % found.len().max(1);
            found.rotate_left(first);
            times.lock().begun = Some(Instant::now());
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

/// Completes the reason for a failed connection with the proxy that was used, or that was not.
pub(crate) fn with_proxy_note(reason: &str) -> String {
    match (Proxy::current(), Proxy::ignored_variable()) {
        (Some(proxy), _) => format!("{reason} (through the proxy {proxy})"),
        (None, Some(name)) => {
            format!("{reason} ({name} is ignored: to use it, give --proxy \"${name}\")")
        }
        (None, None) => reason.to_owned(),
    }
}
