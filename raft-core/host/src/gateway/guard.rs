//! What happens around every handler: the token is checked, a slot is taken, the body is read, and
//! the outcome is recorded.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::{Body, HttpBody as _};
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, HOST, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use raft_core::error::ReadError;
use raft_core_net::Admission;
use raft_core_ops::internal::http::connection::{ActiveRequest, Connection, Purpose};
use raft_core_ops::internal::http::response_body::track_response;
use tokio::time::{Instant, sleep, timeout};

use crate::gateway::body;
use crate::gateway::events::EventReader;
use crate::gateway::exchange::{Exchange, handler_time, is_stopping, require_scope, too_many};
use crate::gateway::problem::{Kind, Problem};
use crate::gateway::quotas::Pool;
use crate::gateway::state::Gateway;
use crate::gateway::traffic::{Route, Visit};
use crate::tokens::Caller;

/// Shortest delay of status 429. A caller that ignores `Retry-After` would otherwise spend the
/// processor on refusals. It varies up to threefold, so that its requests do not return in bursts.
const REFUSAL_DELAY: Duration = Duration::from_millis(250);

/// Who may call a route.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    /// Anyone, also under overload. The response is small, and no body is read.
    Probe,
    /// The same for a token with the scope `metrics`.
    Metrics,
    Public,
    AnyToken,
    /// Any token but one that is only for `metrics`. A `Call` checks the further rights.
    Application,
    Scope(&'static str),
}

/// What the guard leaves in a request with a token.
#[derive(Clone)]
pub(super) struct Admitted {
    pub(super) exchange: Arc<Exchange>,
    /// A nested router shortens the one in the request.
    pub(super) uri: Uri,
    pub(super) body: Bytes,
}

/// A request on its way through the guard. It is recorded when this is dropped, so also if its
/// caller goes away.
struct Passage {
    gateway: Arc<Gateway>,
    connection: Arc<Connection>,
    exchange: Option<Arc<Exchange>>,
    /// The slot of a request without an exchange.
    slot: Option<Arc<ActiveRequest>>,
    visit: Visit,
}

/// Is the guard as a layer of the router.
pub(super) async fn guard(
    State((gateway, access)): State<(Arc<Gateway>, Access)>,
    Extension(connection): Extension<Arc<Connection>>,
    request: Request,
    next: Next,
) -> Response {
    let route = request.extensions().get().cloned().map_or(Route::Unknown, Route::Matched);
    let handler = |mut head: Parts, body: Bytes, exchange: Option<Arc<Exchange>>| {
        if let Some(exchange) = exchange {
            let uri = head.uri.clone();
            head.extensions.insert(exchange.caller.clone());
            head.extensions.insert(Admitted { exchange, uri, body: body.clone() });
        }
        next.run(Request::from_parts(head, body.into()))
    };
    around(gateway, connection, (route, access), request, handler).await
}

/// Lets a handler answer a request. It gets the body, and the exchange if there is a token.
pub(super) async fn around<F: Future<Output = Response>>(
    gateway: Arc<Gateway>,
    connection: Arc<Connection>,
    (route, access): (Route, Access),
    request: Request,
    handler: impl FnOnce(Parts, Bytes, Option<Arc<Exchange>>) -> F,
) -> Response {
    let (head, body) = request.into_parts();
    let visit = Visit {
        began: Instant::now(),
        from: connection.from.ip(),
        method: head.method.clone(),
        route,
        caller: None,
        status: None,
        position: None,
        has_waited: false,
    };
    let reader = EventReader::of(&head).filter(|_| access != Access::Probe);
    let mut passage = Passage { gateway, connection, exchange: None, slot: None, visit };
    let response = passage.respond(access, head, body, handler).await;
    let mut response = response.and_then(|it| passage.find_room(access, it)).into_response();
    let mut problem = response.extensions_mut().remove::<Problem>();
    let mut is_feed = false;
    if let Some(progress) = passage.exchange.as_deref().map(Exchange::progress) {
        is_feed = progress.pool == Pool::Feeds;
        if let Some(late) =
            problem.take_if(|_| progress.commands > progress.commands_without_effect)
        {
            response = late.after_a_command().into_response();
        }
    }
    passage.visit.status = Some(response.status());
    let is_limited = problem.iter().any(|it| it.status() == StatusCode::TOO_MANY_REQUESTS);
    if is_limited {
        // The delay must hold no slot that other requests need.
        passage.exchange = None;
        passage.slot = None;
    }
    let slot = passage.slot();
    // Strangers' connections must not evict a feed. One that is not read still ends.
    if !is_feed {
        slot.mark_waiting();
    }
    if is_limited {
        let chance = f64::from(getrandom::u32().unwrap_or(0)) / f64::from(u32::MAX);
        sleep(REFUSAL_DELAY.mul_f64(1.0 + 2.0 * chance)).await;
    }
    if let Some((problem, reader)) = problem.zip(reader)
        && reader.should_retry(problem.status())
    {
        response = reader.put_off(&problem);
    }
    track_response(response, slot)
}

impl Passage {
    async fn respond<F: Future<Output = Response>>(
        &mut self,
        access: Access,
        head: Parts,
        body: Body,
        handler: impl FnOnce(Parts, Bytes, Option<Arc<Exchange>>) -> F,
    ) -> Result<Response, Problem> {
        let mut body = body.into_data_stream();
        let read = match self.admit(access, &head) {
            Ok(()) if matches!(access, Access::Probe | Access::Metrics) => {
                body::discard(body, self.slot());
                return Ok(handler(head, Bytes::new(), None).await);
            }
            Ok(()) => timeout(self.gateway.timeout, body::read(&mut body)).await.map_err(|_| {
                Kind::SlowBody.because("the request body did not arrive in time; send it again")
            })?,
            Err(problem) => Err(problem),
        };
        let body = read.inspect_err(|_| body::discard(body, self.slot()))?;
        self.slot().mark_processing();
        let overdue = async {
            sleep(handler_time(&self.gateway)).await;
            if let Some(exchange) = &self.exchange {
                exchange.outwait().await;
            }
        };
        tokio::select! {
            biased;
            response = handler(head, body, self.exchange.clone()) => Ok(response),
            () = overdue => Err(Kind::OutcomeUnknown.because(
                "the request has timed out, but may still take effect; check before repeating it",
            )),
        }
    }

    /// Takes room for a response until it is read. Without room, it says what has happened.
    fn find_room(&mut self, access: Access, response: Response) -> Result<Response, Problem> {
        if matches!(access, Access::Probe | Access::Metrics) {
            return Ok(response);
        }
        let slot = self.slot();
        let Err(full) = self.gateway.unread.hold(&slot, response.body().size_hint().lower()) else {
            return Ok(response);
        };

        let position = self.exchange.as_ref().and_then(|exchange| exchange.progress().position);
        Err(match (access, position) {
            (Access::Scope("commands"), Some(position)) => Kind::ReplyForgotten
                .because(
                    "the command was applied, but too many large answers are waiting to be read; \
                     query the state to learn the result",
                )
                .at(position),
            // The application's handler may have changed something without a `Call`.
            (Access::Application | Access::Public, _) if !self.visit.method.is_safe() => {
                full.after_a_command()
            }
            _ => full,
        })
    }

    fn admit(&mut self, access: Access, head: &Parts) -> Result<(), Problem> {
        let gateway = &self.gateway;
        let connection = &self.connection;
        if gateway.is_dev && !is_from_this_machine(&head.headers) {
            return Err(Kind::Forbidden.because("with --dev, Host and Origin must name localhost"));
        }
        let slot_among = |all: &Admission| {
            ActiveRequest::admit(all, connection).map(Arc::new).map_err(|_| too_many("requests"))
        };
        let scope = match access {
            Access::Probe => return Ok(()),
            Access::Public => {
                self.check_node()?;
                self.slot = Some(slot_among(&gateway.public_requests)?);
                return Ok(());
            }
            Access::Metrics => Some("metrics"),
            Access::AnyToken | Access::Application => None,
            Access::Scope(scope) => Some(scope),
        };
        let caller = authenticate(gateway, &head.headers)?;
        self.visit.caller = Some(caller.clone());
        scope.map_or(Ok(()), |scope| require_scope(&caller, scope))?;
        if access == Access::Application && caller.is_only_for_metrics() {
            return Err(Kind::Forbidden.because(
                "the token has only the scope `metrics`; ask the operator for another token",
            ));
        }
        let mut parameters = head.uri.query().unwrap_or_default().split('&');
        let pool = match access {
            Access::Metrics => {
                self.slot = Some(slot_among(&gateway.scrapes)?);
                return Ok(());
            }
            Access::Scope("changes") => Pool::Feeds,
            Access::Scope("queries") if parameters.any(|it| it.starts_with("wait=")) => Pool::Waits,
            _ => Pool::Requests,
        };
        self.check_node()?;
        self.exchange = Some(Exchange::admit(gateway, connection, caller, scope, pool)?);
        Ok(())
    }

    fn check_node(&self) -> Result<(), Problem> {
        if self.gateway.replica.stopping.is_cancelled() {
            Err(is_stopping())
        } else if self.gateway.replica.node.internal().is_fenced() {
            Err(ReadError::Fenced.into())
        } else if self.connection.purpose == Purpose::HealthChecks {
            Err(too_many("connections"))
        } else {
            Ok(())
        }
    }

    /// Returns the present slot. A refusal or a probe gets one here.
    fn slot(&mut self) -> Arc<ActiveRequest> {
        if let Some(exchange) = &self.exchange {
            return Arc::clone(&exchange.progress().slot);
        }
        Arc::clone(self.slot.get_or_insert_with(|| {
            let slot = ActiveRequest::admit(&self.gateway.small_responses, &self.connection);
            slot.unwrap_or_else(|_| ActiveRequest::unlimited(&self.connection)).into()
        }))
    }
}

impl Drop for Passage {
    fn drop(&mut self) {
        if let Some(progress) = self.exchange.as_deref().map(Exchange::progress) {
            self.visit.position = progress.position;
            self.visit.has_waited = progress.pool == Pool::Waits;
        }
        self.gateway.traffic.record(&self.visit);
    }
}

fn authenticate(gateway: &Gateway, headers: &HeaderMap) -> Result<Caller, Problem> {
    let given = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    let token = given.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|it| it.1);
    gateway.tokens.find(token.unwrap_or_default().trim()).ok_or_else(|| {
        Kind::Unauthorized.because(match token {
            Some(token) if gateway.tokens.lists_as_hash(token) => {
                "this node does not know the token, but has it as a hash; the caller needs what \
                 `token add` prints, and the token file what it writes"
            }
            Some(_) => "this node does not know the token; check it, or ask the operator for one",
            None => "send a token in the header `Authorization: Bearer TOKEN`",
        })
    })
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
