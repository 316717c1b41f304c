//! Server for a page on a loopback port that only its own user can reach.
//!
//! # The life of a request
//!
//! 1. [`Server::serve`] announces a link with a token in its fragment, which a browser sends to no
//!    server.
//! 2. The page (`assets/session.js`) exchanges the token, once, for a credential. It keeps that in
//!    the storage of its origin, which unlike a cookie includes the port (RFC 6265, section 8.5).
//! 3. Each request has to name this server as its host, and no other as its origin. Below `/api/`
//!    it also needs the credential, in a header (`access.rs`).
//! 4. Each answer to such a request carries a second secret. By it, an open page distinguishes this
//!    process from another that has taken over the port. Both secrets end with the process.
//!
//! [`remote`] serves a page to other machines, behind an HTTPS proxy.
//!
//! # What this crate does not do
//!
//! It has no TLS of its own, and is no defence against programs of the same user or
//! extensions of the browser. Routes for `GET` must change nothing: that is up to the caller.

mod access;
pub mod browser;
pub mod remote;
mod site;

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::http::{Request, StatusCode};
use axum::response::sse::{Event, KeepAlive};
use axum::response::{IntoResponse, Response, Sse};
use axum::routing::post;
use futures_util::{Stream, StreamExt};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use raft_core_net::{Admission, Limits, Slot, accept_with};
use tokio::net::{TcpListener, TcpStream};
use tower::ServiceExt;

use crate::access::Access;
pub use crate::site::{Document, Site};

/// Maximum number of connections. Those that have shown no credential make room for new ones.
const MAX_CONNECTIONS: usize = 64;
/// Longest silence of a stream of events. The page gives up after four times as long.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// Listener on 127.0.0.1, with its secrets.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    access: Arc<Access>,
}

impl Server {
    /// Listens on a port; 0 for a free one. Fails if it is taken, or without random bytes.
    pub async fn bind(port: u16) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
        Ok(Self { access: Arc::new(Access::new(listener.local_addr()?)?), listener })
    }

    /// Returns the address at which it listens.
    pub fn address(&self) -> SocketAddr {
        self.access.address
    }

    /// Serves for ever. `announce` gets the link that opens the page, and the next whenever one is
    /// used up. With `opens_browser`, the first also goes to the user's browser, if there is one.
    pub async fn serve(self, site: Site, opens_browser: bool, announce: impl Fn(&str)) {
        self.serve_with(site, Router::new(), opens_browser, announce).await;
    }

    /// Serves further routes outside `/api`, too. They need no credential, so every user of this
    /// machine can call them.
    pub async fn serve_with(
        self,
        site: Site,
        public: Router,
        opens_browser: bool,
        announce: impl Fn(&str),
    ) {
        let Self { listener, access } = self;
        let secrets = access.clone();
        let exchange = move |headers| std::future::ready(secrets.exchange(&headers));
        let router = site::router(site, false).route("/credential", post(exchange)).merge(public);
        let (all, mut token) = (MAX_CONNECTIONS, access.token.subscribe());
        let admission =
            Admission::new(Limits { per_network: all, per_address: all, ..Limits::of(all) });
        announce(&access.link());
        let mut redirection = opens_browser.then(|| browser::open(&access.link()));
        // Connections end with this future, also in a process that goes on.
        let mut connections = tokio::task::JoinSet::new();
        loop {
            tokio::select! {
                Some(_) = connections.join_next() => {}
                Ok(()) = token.changed() => {
                    redirection.take();
                    announce(&access.link());
                }
                (stream, from) = accept_with(|| listener.accept()) => {
                    if let Ok(slot) = admission.admit(from.ip()) {
                        connections.spawn(converse(stream, slot, router.clone(), access.clone()));
                    }
                }
            }
        }
    }
}

/// Returns a response of server-sent events, each a JSON value. The page waits for the first.
pub fn events(values: impl Stream<Item = serde_json::Value> + Send + 'static) -> Response {
    let events = values.map(|it| Ok::<_, Infallible>(Event::default().data(it.to_string())));
    Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE)).into_response()
}

async fn converse(stream: TcpStream, slot: Slot, router: Router, access: Arc<Access>) {
    let _ = stream.set_nodelay(true);
    let protection = OnceLock::new();
    let service = hyper::service::service_fn(|request: Request<Incoming>| {
        let admitted = access.admit(&request);
        let is_owner = admitted == Ok(true);
        if is_owner {
            protection.get_or_init(|| slot.busy());
        }
        let task = admitted.map(|_| tokio::spawn(router.clone().oneshot(request)));
        let access = access.clone();
        async move {
            let response = async { task?.await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR) };
            let response = response.await.map_err(|status| access.explain(status));
            Ok::<_, Infallible>(access.protect(response.into_response(), is_owner))
        }
    });
    let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
    slot.displaced().run_until_cancelled(connection).await;
}
