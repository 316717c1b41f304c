//! Middleware that all requests pass: request id, limits, tracing span, metrics, and the final form
//! of failures.

use std::sync::Arc;
use std::time::Instant;

use axum::Extension;
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use raft_core_net::Full;
use raft_core_ops::internal::http::connection::{ActiveRequest, Connection, Purpose};
use raft_core_ops::internal::http::response_body::track_response;
use tracing::Instrument;
use tracing::field::Empty;

use crate::edge::language::Language;
use crate::edge::problem::{Failure, ProblemKind};
use crate::edge::state::Edge;
use crate::edge::{routes, shortage};
use crate::log_target::LOG;

/// Header with the request id, in requests and responses.
const REQUEST_ID: &str = "x-request-id";

/// Maximum size of path and query, in bytes. The longest valid ones take a quarter of it.
const MAX_URI_BYTES: usize = 1024;

/// Processes a request within its limits.
pub(super) async fn process_request(
    State(edge): State<Edge>,
    Extension(connection): Extension<Arc<Connection>>,
    request: Request,
    next: Next,
) -> Response {
    // Held until the response is ready, because a shutdown waits for it.
    let _in_progress = edge.tracker.token();
    let (id, language) = (request_id(&request), Language::of(request.headers()));
    let (method, route) = route_labels(&request);
    let span = tracing::info_span!(
        target: LOG, "request", request_id = %id, method, route, status = Empty
    );
    let started = Instant::now();
    let (mut response, active_request) = match admit_request(&edge, &connection, &request) {
        Ok(active_request) => {
            let active_request = Arc::new(active_request);
            (
                run_handler(&edge, &active_request, request, next).instrument(span.clone()).await,
                active_request,
            )
        }
        Err(failure) => (failure.into_response(), Arc::new(ActiveRequest::unlimited(&connection))),
    };
    if let Some(failure) = response.extensions_mut().get_mut() {
        shortage::explain(&edge, failure);
    }
    let mut response = describe_failure(response, &id, language);
    let (status, elapsed) = (response.status(), started.elapsed());
    edge.metrics.request(method, route, status.as_u16(), elapsed);
    span.record("status", status.as_u16());
    let ms = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
    tracing::debug!(target: LOG, parent: &span, ms, "answered");
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("accept-language"));
    if let Ok(mut id) = HeaderValue::from_str(&id) {
        // Keeps it out of HPACK's table, where it would only displace the headers that repeat.
        id.set_sensitive(true);
        response.headers_mut().insert(REQUEST_ID, id);
    }
    track_response(response, active_request)
}

/// Assigns a slot to a request, if it needs one. Fails if the URI is too long, no slot is free or
/// the manager stops.
fn admit_request(
    edge: &Edge,
    connection: &Arc<Connection>,
    request: &Request,
) -> Result<ActiveRequest, Failure> {
    let uri = request.uri();
    let length = uri.path().len() + uri.query().map_or(0, str::len);
    if length > MAX_URI_BYTES {
        let detail = format!("path and query together must have at most {MAX_URI_BYTES} bytes");
        return Err(Failure::new(ProblemKind::TooLarge, detail));
    }
    let is_for_operators = routes::is_operational(uri.path()) || uri.path() == "/cluster";
    match connection.purpose {
        Purpose::Operations if is_for_operators => return Ok(ActiveRequest::unlimited(connection)),
        Purpose::Operations => {
            return Err(Failure::new(
                ProblemKind::NotFound,
                "this port is for operators; send API requests to the --rest-listen address",
            ));
        }
        _ if uri.path() == "/metrics" => {
            return Err(Failure::new(
                ProblemKind::NotFound,
                "metrics are served only at the --operations-listen address",
            ));
        }
        _ => {}
    }
    // Health checks and metrics are answered even under overload. Their responses are small, or
    // share the same bytes.
    if routes::is_operational(uri.path()) {
        return Ok(ActiveRequest::unlimited(connection));
    }
    if edge.is_stopping() {
        let detail = "this manager is about to stop: ask another one";
        return Err(Failure::new(ProblemKind::NoLeader, detail));
    }
    // Lookups read the state without asking the node.
    if edge.api.node.internal().is_fenced() && !is_for_operators {
        let detail = "this manager is fenced, because its data differs: ask another one";
        return Err(Failure::new(ProblemKind::NoLeader, detail));
    }
    if connection.purpose == Purpose::HealthChecks {
        let detail = "too many connections: only health checks are served on this one; retry later";
        return Err(Failure::new(ProblemKind::Overloaded, detail));
    }
    ActiveRequest::admit(&edge.limits.requests, connection).map_err(|Full| {
        Failure::new(
            ProblemKind::Overloaded,
            "too many requests are under way; nothing was done, try again",
        )
    })
}

/// Processes a request within the time limit.
async fn run_handler(
    edge: &Edge,
    active_request: &Arc<ActiveRequest>,
    mut request: Request,
    next: Next,
) -> Response {
    // The extractor of the body marks the time during which we wait for the caller.
    request.extensions_mut().insert(Arc::clone(active_request));
    active_request.mark_processing();
    let response = tokio::time::timeout(edge.request_timeout, next.run(request)).await;
    active_request.mark_waiting();
    response.unwrap_or_else(|_| {
        let detail = "no answer in time: the request timed out, but may still take effect";
        Failure::new(ProblemKind::OutcomeUnknown, detail).into_response()
    })
}

/// Converts a failure to its final form. Returns any other response unchanged.
fn describe_failure(mut response: Response, id: &str, language: Language) -> Response {
    let Some(failure) = response.extensions_mut().remove::<Failure>() else { return response };
    tracing::debug!(target: LOG, kind = failure.kind.slug(), request_id = id, "refused");
    let mut described = failure.describe(id, language);
    // Keeps the router's list of allowed methods.
    for (name, value) in response.headers() {
        if !described.headers().contains_key(name) && name.as_str() == "allow" {
            described.headers_mut().insert(name.clone(), value.clone());
        }
    }
    described
}

/// Returns the request id chosen by the caller if it is valid, or else a new one.
fn request_id(request: &Request) -> String {
    let given = request.headers().get(REQUEST_ID).and_then(|value| value.to_str().ok());
    let is_valid = |id: &&str| {
        (1..=64).contains(&id.len())
            && id.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b))
    };
    match given.filter(is_valid) {
        Some(id) => id.to_owned(),
        // The id only distinguishes requests in a log, so a constant is enough without randomness.
        None => crate::api::token::random::<16>().map_or_else(|_| "unnamed".into(), hex::encode),
    }
}

/// Returns method and route as in the table of routes. Unknown ones share one label each, so that
/// clients cannot fill the metrics with invented names.
fn route_labels(request: &Request) -> (&'static str, &'static str) {
    let path = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let route = routes::routes().iter().find(|route| Some(route.path) == path);
    let method = match *request.method() {
        Method::GET => "GET",
        Method::POST => "POST",
        Method::PUT => "PUT",
        Method::DELETE => "DELETE",
        Method::HEAD => "HEAD",
        _ => "other",
    };
    (method, route.map_or("unmatched", |route| route.path))
}
