//! What happens before every handler: the token is checked, a slot is taken, and the body is read.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::{Body, HttpBody as _};
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, HOST, ORIGIN};
use axum::http::{HeaderMap, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use futures_util::StreamExt as _;
use raft_core::error::ReadError;
use raft_core_ops::http::connection::{ActiveRequest, Connection, Purpose};
use raft_core_ops::http::response_body::track_response;
use tokio::time::timeout;

use crate::gateway::problem::{Kind, Problem};
use crate::gateway::state::{CLASSES, Gateway};
use crate::tokens::Caller;

/// Maximum size of a body, in bytes: that of a log entry.
const BODY_BYTES: usize = 1 << 20;

/// Time beyond two timeouts of the node after which a handler is given up.
const HANDLER_MARGIN: Duration = Duration::from_secs(1);

/// Who may call a route.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// Anyone, also under overload. The response is small, and no body is read.
    Probe,
    Public,
    AnyToken,
    Scope(&'static str),
}

pub(super) async fn guard(
    State((gateway, access)): State<(Arc<Gateway>, Access)>,
    Extension(connection): Extension<Arc<Connection>>,
    mut request: Request,
    next: Next,
) -> Response {
    let (response, slot) = match admit(&gateway, access, &connection, &mut request) {
        Ok(slot) if access == Access::Probe => (next.run(request).await, slot),
        Ok(slot) => (handle(&gateway, &slot, request, next).await.into_response(), slot),
        Err(problem) => (problem.into_response(), ActiveRequest::unlimited(&connection)),
    };
    // Strangers' connections must not evict a feed. One that is not read still ends.
    if access != Access::Scope("changes") {
        slot.mark_waiting();
    }
    let class = usize::from(response.status().as_u16() / 100).clamp(1, CLASSES.len());
    gateway.responses.one(CLASSES[class - 1]);
    track_response(response, Arc::new(slot))
}

fn admit(
    gateway: &Gateway,
    access: Access,
    connection: &Arc<Connection>,
    request: &mut Request,
) -> Result<ActiveRequest, Problem> {
    if gateway.is_dev && !is_from_this_machine(request.headers()) {
        return Err(Kind::Forbidden.because("with --dev, Host and Origin must name localhost"));
    }
    let (slots, what) = match access {
        Access::Probe => return Ok(ActiveRequest::unlimited(connection)),
        Access::Public => (&gateway.public_requests, "requests"),
        Access::Scope("changes") => (&gateway.feeds, "feeds"),
        Access::AnyToken | Access::Scope(_) => (&gateway.slots.requests, "requests"),
    };
    if access != Access::Public {
        let caller = authenticate(gateway, access, request.headers())?;
        request.extensions_mut().insert(caller);
    }
    let too_many = |what| {
        Kind::Unavailable.because(format!("this node has too many open {what}; retry later"))
    };
    if gateway.replica.stopping.is_cancelled() {
        return Err(Kind::Unavailable.because("this node is stopping; retry at another node"));
    }
    if access != Access::Scope("metrics") && gateway.replica.node.is_fenced() {
        return Err(Kind::Unavailable.because(ReadError::Fenced));
    }
    if connection.purpose == Purpose::HealthChecks {
        return Err(too_many("connections"));
    }
    ActiveRequest::admit(slots, connection).map_err(|_| too_many(what))
}

fn authenticate(gateway: &Gateway, access: Access, headers: &HeaderMap) -> Result<Caller, Problem> {
    let given = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    let token = given.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|it| it.1);
    let caller = gateway.tokens.find(token.unwrap_or_default().trim()).ok_or_else(|| {
        Kind::Unauthorized.because(match token {
            Some(_) => "this node does not know the token; check it, or ask the operator for one",
            None => "send a token in the header `Authorization: Bearer TOKEN`",
        })
    })?;
    match access {
        Access::Scope(scope) if !caller.has_scope(scope) => Err(Kind::Forbidden.because(format!(
            "the token lacks the scope `{scope}`; ask the operator for a token with that scope"
        ))),
        _ => Ok(caller),
    }
}

/// Returns `false` for a request that a web page of another site has made the browser send.
fn is_from_this_machine(headers: &HeaderMap) -> bool {
    [HOST, ORIGIN].iter().flat_map(|name| headers.get_all(name)).all(|value| {
        let uri = Uri::try_from(value.as_bytes()).unwrap_or_default();
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        host.eq_ignore_ascii_case("localhost")
            || host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
    })
}

async fn handle(
    gateway: &Gateway,
    slot: &ActiveRequest,
    request: Request,
    next: Next,
) -> Result<Response, Problem> {
    let (head, body) = request.into_parts();
    let body = timeout(gateway.timeout, read(body)).await;
    let body = body.map_err(|_| {
        Kind::SlowBody.because("the request body did not arrive in time; send it again")
    })??;
    slot.mark_processing();
    let handling = next.run(Request::from_parts(head, body.into()));
    let response = timeout(2 * gateway.timeout + HANDLER_MARGIN, handling).await;
    response.map_err(|_| {
        Kind::OutcomeUnknown.because(
            "the request has timed out, but may still take effect; check before repeating it",
        )
    })
}

async fn read(body: Body) -> Result<Vec<u8>, Problem> {
    let too_large = || Kind::TooLarge.because("the request body must be at most 1 MiB");
    if body.size_hint().lower() > BODY_BYTES as u64 {
        return Err(too_large());
    }
    let (mut chunks, mut bytes) = (body.into_data_stream(), Vec::new());
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|error| Kind::BadRequest.because(error))?;
        if bytes.len() + chunk.len() > BODY_BYTES {
            return Err(too_large());
        }
        bytes.extend_from_slice(&chunk);
    }
    Ok(bytes)
}
