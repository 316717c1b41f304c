//! The change feed, as server-sent events whose ids are log positions.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::response::{IntoResponse as _, Response};
use futures_util::stream;
use raft_core::command::{Handle, Protocol, TypedAppliedCommand, TypedSubscription};
use raft_core::error::SubscriptionError;
use raft_core::{Node, Position, ReadLevel};
use serde::{Deserialize, Serialize};
use tokio::time::{Interval, MissedTickBehavior, interval, timeout};

use crate::gateway::problem::{Kind, Problem};
use crate::gateway::state::Gateway;
use crate::tokens::Caller;

/// Time between two checks of the token and of the node's readiness.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Time for which a response waits for the first read of the log.
const FIRST_READ: Duration = Duration::from_millis(100);

/// Number of checks for each message that keeps the connection open.
const CHECKS_PER_HEARTBEAT: u64 = 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Start {
    after: Option<String>,
}

#[derive(Serialize)]
struct Change<C, R> {
    position: String,
    time_unix_ms: u64,
    command: C,
    #[serde(skip_serializing_if = "Option::is_none")]
    reply: Option<R>,
}

struct Feed<P> {
    subscription: TypedSubscription<P>,
    gateway: Arc<Gateway>,
    caller: Caller,
    checks: Interval,
    checked: u64,
}

pub(super) async fn changes<P: Protocol>(
    State((handle, gateway)): State<(Handle<P>, Arc<Gateway>)>,
    Extension(caller): Extension<Caller>,
    start: Result<Query<Start>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let Query(start) = start.map_err(|error| Kind::BadRequest.because(error.body_text()))?;
    // A client that reconnects repeats its first URL, so the header counts more.
    let resumed = headers.get("last-event-id").map(|it| String::from_utf8_lossy(it.as_bytes()));
    let after = match (resumed.filter(|id| !id.is_empty()), start.after) {
        (Some(id), _) => gateway.reach("Last-Event-ID", &id).await?,
        (None, Some(after)) => gateway.reach("after", &after).await?,
        (None, None) => {
            let now = handle.node().wait_for_read(ReadLevel::Linearizable, gateway.timeout).await;
            now.map_err(|error| Kind::Unavailable.because(error))?
        }
    };
    gateway.replica.readiness().map_err(|why| Kind::Unavailable.because(why))?;
    check_start(handle.node(), after).await.map_err(|error| gap(&error))?;
    let (subscription, mut checks) = (handle.subscribe(Some(after)), interval(CHECK_INTERVAL));
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let feed = Feed { subscription, gateway, caller, checks, checked: 0 };
    let events = stream::unfold(Some(feed), |feed| async {
        let mut feed = feed?;
        let (event, rest) = match feed.next().await {
            Ok(event) => (event, Some(feed)),
            Err(problem) => (format!("event: end\ndata: {}\n\n", problem.to_json()), None),
        };
        Some((Ok::<_, Infallible>(event), rest))
    });
    // The last header keeps nginx from holding events back.
    let headers = [
        ("content-type", "text/event-stream"),
        ("cache-control", "no-store"),
        ("x-accel-buffering", "no"),
    ];
    Ok((headers, Body::from_stream(events)).into_response())
}

/// Finds a gap before the response begins, because only an error status keeps an `EventSource` from
/// reconnecting for ever. If the log is slow to read, the feed itself reports the gap.
async fn check_start(node: &Node, after: Position) -> Result<(), SubscriptionError> {
    match node.applied() {
        applied if applied == after => Ok(()),
        // After a restore, terms are higher and indexes can be lower.
        applied if applied.index < after.index => {
            Err(SubscriptionError::OtherLog { position: after })
        }
        _ => timeout(FIRST_READ, node.subscribe(Some(after)).next())
            .await
            .unwrap_or(Ok(None))
            .map(drop),
    }
}

impl<P: Protocol> Feed<P> {
    /// Returns the next message, or the reason why the feed ends.
    async fn next(&mut self) -> Result<String, Problem> {
        let stopping =
            || Kind::Unavailable.because("this node is stopping; resume at another node");
        let Gateway { replica, tokens, .. } = &*self.gateway;
        loop {
            tokio::select! {
                biased;
                () = replica.stopping.cancelled() => return Err(stopping()),
                _ = self.checks.tick() => self.checked += 1,
                change = self.subscription.next() => {
                    return event(change.map_err(|error| gap(&error))?.ok_or_else(stopping)?);
                }
            }
            if !tokens.still_allow(&self.caller, "changes") {
                return Err(Kind::Unauthorized
                    .because("the token was revoked; ask the operator for a new one"));
            }
            replica.readiness().map_err(|why| Kind::Unavailable.because(why))?;
            if self.checked % CHECKS_PER_HEARTBEAT == 1 {
                // Without data it is no event, but it tells the client where to resume.
                return Ok(format!("id: {}\n\n", self.subscription.position()));
            }
        }
    }
}

fn event(applied: TypedAppliedCommand<impl Serialize, impl Serialize>) -> Result<String, Problem> {
    let TypedAppliedCommand { position, time_unix_ms, command, reply, .. } = applied;
    let change = Change { position: position.to_string(), time_unix_ms, command, reply };
    // A reply that JSON cannot express must not end all feeds.
    let data = serde_json::to_string(&change)
        .or_else(|_| serde_json::to_string(&Change { reply: None, ..change }));
    let data = data.map_err(|error| {
        Kind::Gap.because(format!("failed to write a change as JSON: {error}")).at(position)
    })?;
    // Raw JSON from a caller can have line breaks, but only between its tokens.
    Ok(format!("id: {position}\ndata: {}\n\n", data.replace(['\n', '\r'], " ")))
}

fn gap(error: &SubscriptionError) -> Problem {
    let advice = "Query the state, and resume after the position of that answer";
    match error {
        SubscriptionError::Purged { .. } => {
            Kind::Gap.because(format!("the log no longer has the next changes. {advice}"))
        }
        SubscriptionError::OtherLog { .. } => {
            Kind::Gap.because(format!("the log lacks this position, as after a restore. {advice}"))
        }
        _ => Kind::Unavailable.because(error),
    }
}
