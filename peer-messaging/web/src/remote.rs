//! Server for a page that other machines reach through an HTTPS proxy.
//!
//! Each request has to name the public address as its host, and no other as its origin. Forwarded
//! headers are ignored. Below `/api`, a request also needs a [`Grant`] from the caller.
//!
//! A connection carries only one request. A proxy would otherwise reuse it for different people,
//! and it could be neither protected nor closed on behalf of one of them.

mod url;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use axum::body::{Body, HttpBody};
use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Request, StatusCode};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Json, Router};
use futures_util::future::BoxFuture;
use http_body_util::Limited;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use raft_core_net::{Admission, Limits, Slot, accept_with};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tower::ServiceExt;

use crate::access::{HEADERS, REMOTE_POLICY, check_origin, explain};
pub use crate::remote::url::{InvalidUrl, RemoteUrl};
use crate::site::{self, Site};

/// Maximum number of connections. Those that are not protected make room for new ones.
const MAX_CONNECTIONS: usize = 128;
/// Maximum time and size for the head of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_HEAD_BYTES: usize = 64 << 10;
/// Time for which the rest of a refused body is read, so that no reset overtakes the refusal.
const LINGER: Duration = Duration::from_secs(1);

const HOST_ADVICE: &str = "If you did, the proxy has changed the header Host, which it must pass \
    on with its port. To serve another address, change --remote-url.";

/// These replace the common headers of the same names.
const REMOTE_HEADERS: [(&str, &str); 5] = [
    ("content-security-policy", REMOTE_POLICY),
    ("strict-transport-security", "max-age=31536000"),
    // Otherwise nginx holds events back, and writes downloads to its disk.
    ("x-accel-buffering", "no"),
    ("x-robots-tag", "noindex"),
    // TLS proves who the server is. This only distinguishes its answers from the proxy's errors.
    ("telegraph-proof", "remote"),
];

const ICONS: [(u32, &[u8]); 2] = [
    (192, include_bytes!("../assets/icon-192.png")),
    (512, include_bytes!("../assets/icon-512.png")),
];

/// Permission for one request.
#[non_exhaustive]
pub struct Grant {
    /// Maximum size of the request's body; 4 KiB by default.
    pub max_body_bytes: usize,
    /// Whether the connection stays when the listener is full; by default it does not.
    pub is_protected: bool,
    until: BoxFuture<'static, ()>,
}

impl Grant {
    /// Permits a request. When `end` completes, its connection is closed, even within a body.
    pub fn until(end: impl Future<Output = ()> + Send + 'static) -> Self {
        Self { max_body_bytes: 4 << 10, is_protected: false, until: Box::pin(end) }
    }
}

impl fmt::Debug for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Grant").finish_non_exhaustive()
    }
}

/// Listener for the plain HTTP of a proxy.
#[derive(Debug)]
pub struct RemoteServer {
    listener: TcpListener,
    url: RemoteUrl,
}

type Guard = dyn Fn(&mut Parts) -> Result<Grant, StatusCode> + Send + Sync;

struct Service {
    url: RemoteUrl,
    router: Router,
    guard: Box<Guard>,
}

impl RemoteServer {
    /// Listens at an address for the proxy that serves `url`. Fails if the address cannot be used.
    pub async fn bind(address: SocketAddr, url: RemoteUrl) -> io::Result<Self> {
        Ok(Self { listener: TcpListener::bind(address).await?, url })
    }

    /// Returns the address at which it listens. Fails if the system does not report it.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Serves for ever. `guard` decides on each request below `/api` before its body is read, and
    /// may add extensions to it. Anybody can call the routes of `public`.
    pub async fn serve(
        self,
        site: Site,
        public: Router,
        guard: impl Fn(&mut Parts) -> Result<Grant, StatusCode> + Send + Sync + 'static,
    ) {
        let (Self { listener, url }, all) = (self, MAX_CONNECTIONS);
        let router =
            manifest((site.document)().title).merge(site::router(site, true)).merge(public);
        let service = Arc::new(Service { url, router, guard: Box::new(guard) });
        let admission =
            Admission::new(Limits { per_network: all, per_address: all, ..Limits::of(all) });
        let mut connections = tokio::task::JoinSet::new();
        loop {
            tokio::select! {
                Some(_) = connections.join_next() => {}
                (stream, from) = accept_with(|| listener.accept()) => {
                    if let Ok(slot) = admission.admit(from.ip()) {
                        connections.spawn(service.clone().converse(stream, slot));
                    }
                }
            }
        }
    }
}

impl Service {
    async fn converse(self: Arc<Self>, mut stream: TcpStream, slot: Slot) {
        let _ = stream.set_nodelay(true);
        let (grants, mut granted) = mpsc::channel(1);
        let service = hyper::service::service_fn(|request| {
            let task = self.admit(request).map(|(request, grant)| {
                let _ = grants.try_send((grant.is_protected.then(|| slot.busy()), grant.until));
                tokio::spawn(self.router.clone().oneshot(request))
            });
            let explained = |status| explain(status, &self.url.to_string(), HOST_ADVICE);
            async move {
                let response = async { task?.await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR) };
                let mut response = response.await.map_err(explained).into_response();
                for (name, value) in HEADERS.iter().chain(&REMOTE_HEADERS) {
                    response.headers_mut().insert(*name, HeaderValue::from_static(value));
                }
                Ok::<_, Infallible>(response)
            }
        });
        let mut http = http1::Builder::new();
        http.keep_alive(false).max_buf_size(MAX_HEAD_BYTES);
        http.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
        let withdrawal = async {
            if let Some((_protection, end)) = granted.recv().await {
                end.await;
            }
        };
        tokio::select! {
            _ = http.serve_connection(TokioIo::new(&mut stream), service) => {}
            () = slot.displaced().cancelled() => return,
            () = withdrawal => return,
        }
        drop(granted);
        let mut nowhere = tokio::io::sink();
        let rest = tokio::time::timeout(LINGER, tokio::io::copy(&mut stream, &mut nowhere));
        slot.displaced().run_until_cancelled(rest).await;
    }

    fn admit(&self, request: Request<Incoming>) -> Result<(Request<Body>, Grant), StatusCode> {
        check_origin(&request, "https", &self.url.host)?;
        let (mut head, body) = request.into_parts();
        let grant = match head.uri.path().starts_with("/api") {
            true => (self.guard)(&mut head)?,
            false => Grant::until(std::future::pending()),
        };
        if body.size_hint().lower() > grant.max_body_bytes as u64 {
            return Err(StatusCode::PAYLOAD_TOO_LARGE);
        }
        Ok((Request::from_parts(head, Body::new(Limited::new(body, grant.max_body_bytes))), grant))
    }
}

/// Returns the routes that let a browser install the page (W3C, Web Application Manifest).
fn manifest(name: &str) -> Router {
    let (mut router, mut icons) = (Router::new(), Vec::new());
    for (size, bytes) in ICONS {
        let (path, sizes) = (format!("/icon-{size}.png"), format!("{size}x{size}"));
        router = router.route(&path, get(([(CONTENT_TYPE, "image/png")], bytes)));
        icons.push(json!({ "src": path, "sizes": sizes, "purpose": "any maskable" }));
    }
    let manifest = json!({
        "name": name,
        "start_url": "/",
        "display": "standalone",
        "theme_color": "#1d5bb8",
        "icons": icons,
    });
    router.route("/manifest.json", get(Json(manifest)))
}
