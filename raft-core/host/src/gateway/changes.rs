//! The change feed, as server-sent events whose ids are log positions.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::stream;
use raft_core::command::TypedSubscription;
use raft_core::error::SubscriptionError;
use raft_core::{Node, Position, ReadLevel};
use raft_core_ops::internal::embedded::json_line;
use serde::Deserialize;
use tokio::task::coop::consume_budget;
use tokio::time::{Interval, MissedTickBehavior, interval, timeout};

use crate::gateway::backend::Backend;
use crate::gateway::events;
use crate::gateway::exchange::{CHECK_INTERVAL, Exchange};
use crate::gateway::problem::{Kind, Problem};
use crate::gateway::quotas::Pool;
use crate::service::{ChangeOf, Service};

/// Time for which a response waits for the first read of the log.
const FIRST_READ: Duration = Duration::from_millis(100);

/// Number of checks for each message that keeps the connection open.
const CHECKS_PER_HEARTBEAT: u64 = 10;

pub(super) const PARAMETERS: &[&str] = &["after"];

#[derive(Deserialize)]
pub(super) struct Start {
    after: Option<String>,
}

struct Feed<S: Service> {
    subscription: TypedSubscription<S::Protocol>,
    backend: Arc<Backend<S>>,
    exchange: Arc<Exchange>,
    checks: Interval,
    checked: u64,
}

pub(super) async fn changes<S: Service>(
    backend: Arc<Backend<S>>,
    exchange: Arc<Exchange>,
    start: Start,
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    backend.admit_feed(&exchange)?;
    exchange.move_to(Pool::Feeds)?;
    let gateway = &exchange.gateway;
    let node = &gateway.replica.node;
    // A client that reconnects repeats its first URL, so the header counts more.
    let resumed = headers.get("last-event-id").map(|it| String::from_utf8_lossy(it.as_bytes()));
    let after = match (resumed.filter(|id| !id.is_empty()), start.after) {
        (Some(id), _) => gateway.reach("Last-Event-ID", &id).await?,
        (None, Some(after)) => gateway.reach("after", &after).await?,
        (None, None) => node.wait_for_read(ReadLevel::Linearizable, gateway.timeout).await?,
    };
    gateway.replica.readiness().map_err(|why| Kind::Unavailable.because(why))?;
    check_start(node, after).await.map_err(|error| gap(&error))?;
    exchange.note_answer(after);
    let subscription = backend.node.subscribe(Some(after));
    let mut checks = interval(CHECK_INTERVAL);
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let feed = Feed { subscription, backend, exchange, checks, checked: 0 };
    let events = stream::unfold(Some(feed), |feed| async {
        let mut feed = feed?;
        let (event, rest) = match feed.next().await {
            Ok(event) => (event, Some(feed)),
            Err(problem) => (events::end(&problem), None),
        };
        Some((Ok::<_, Infallible>(event), rest))
    });
    Ok(events::response(Body::from_stream(events)))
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

impl<S: Service> Feed<S> {
    /// Returns the next message, or the reason why the feed ends.
    async fn next(&mut self) -> Result<String, Problem> {
        let stopping =
            || Kind::Unavailable.because("this node is stopping; resume at another node");
        let replica = &self.exchange.gateway.replica;
        // The connection has taken the last event.
        self.hold("")?;
        loop {
            let change = tokio::select! {
                biased;
                () = replica.stopping.cancelled() => return Err(stopping()),
                _ = self.checks.tick() => None,
                change = self.subscription.next() => {
                    Some(change.map_err(|error| gap(&error))?.ok_or_else(stopping)?)
                }
            };
            self.exchange.check_token()?;
            if let Some(mut change) = change {
                if self.backend.shows(&self.exchange.caller, &mut change) {
                    let event = event::<S>(&change)?;
                    return self.hold(&event).map(|()| event);
                }
                // A long run of hidden changes must not hold the thread.
                consume_budget().await;
                continue;
            }
            self.checked += 1;
            replica.readiness().map_err(|why| Kind::Unavailable.because(why))?;
            if self.checked % CHECKS_PER_HEARTBEAT == 1 {
                // Without data it is no event, but it tells the client where to resume.
                return Ok(format!("id: {}\n\n", self.subscription.position()));
            }
        }
    }

    /// Takes room for an event until it is read.
    fn hold(&self, event: &str) -> Result<(), Problem> {
        self.exchange.gateway.unread.hold(&self.exchange.progress().slot, event.len() as u64)
    }
}

fn event<S: Service>(change: &ChangeOf<S>) -> Result<String, Problem> {
    let position = change.position;
    let data = json_line::of_change(change).map_err(|error| {
        Kind::Gap.because(format!("failed to write a change as JSON: {error}")).at(position)
    })?;
    Ok(format!("id: {position}\ndata: {data}\n\n"))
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
