//! Health and metrics, in plain HTTP.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use raft_core_net::Admitted;
use tokio::net::TcpStream;

use crate::state::State;

/// Maximum number of connections: a few scrapers and health checks.
pub(crate) const CONNECTIONS: usize = 32;
/// Time for a request and its answer: as long as Prometheus waits.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Answers one request.
pub(crate) async fn serve(state: Arc<State>, stream: Admitted<TcpStream>) {
    let service = service_fn(move |request: Request<Incoming>| {
        std::future::ready(Ok::<_, Infallible>(respond(&state, request.uri().path())))
    });
    let serving =
        http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service);
    // A failure concerns only this caller.
    let _ = tokio::time::timeout(TIMEOUT, serving).await;
}

fn respond(state: &State, path: &str) -> Response<String> {
    let (status, text) = match path {
        "/livez" | "/readyz" => (StatusCode::OK, "relay ok\n".into()),
        "/metrics" => (StatusCode::OK, state.render()),
        _ => (StatusCode::NOT_FOUND, "not found: use /livez, /readyz or /metrics\n".into()),
    };
    let mut response = Response::new(text);
    *response.status_mut() = status;
    let text = HeaderValue::from_static("text/plain; version=0.0.4");
    response.headers_mut().insert(CONTENT_TYPE, text);
    response
}
