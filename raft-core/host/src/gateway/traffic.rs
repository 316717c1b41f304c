//! Records each request in the metrics and the access log.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

use axum::extract::MatchedPath;
use axum::http::{Method, StatusCode};
use raft_core::Position;
use raft_core_base::metrics::histogram::STEP;
use raft_core_base::metrics::{CounterFamily, Histogram, Page};
use tokio::time::Instant;
use tracing::Level;

use crate::logging::ACCESS_TARGET;
use crate::sample::label;
use crate::tokens::Caller;

/// Labels of the responses, by the first digit of their status.
const CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

/// Logged for a caller who went away before the response, as nginx does.
const CALLER_LEFT: u16 = 499;

pub(super) struct Traffic {
    has_access_log: bool,
    responses: CounterFamily,
    /// By the pattern of the route, so callers cannot grow this.
    latencies: Mutex<BTreeMap<String, Histogram>>,
}

/// What is recorded of a request. It has no text that the caller is free to choose, apart from the
/// method.
pub(super) struct Visit {
    pub(super) began: Instant,
    pub(super) from: IpAddr,
    pub(super) method: Method,
    pub(super) route: Route,
    pub(super) caller: Option<Caller>,
    pub(super) status: Option<StatusCode>,
    pub(super) position: Option<Position>,
    pub(super) has_waited: bool,
}

/// The pattern by which a request has found its handler.
pub(super) enum Route {
    Matched(MatchedPath),
    Fixed(&'static str),
    Unknown,
}

impl Traffic {
    pub(super) fn new(has_access_log: bool) -> Traffic {
        let responses = CounterFamily::new("status", &CLASSES);
        Traffic { has_access_log, responses, latencies: Mutex::default() }
    }

    pub(super) fn record(&self, visit: &Visit) {
        let route = match &visit.route {
            Route::Matched(path) => path.as_str(),
            Route::Fixed(path) => path,
            Route::Unknown => "unknown",
        };
        let took = visit.began.elapsed();
        if let Some(status) = visit.status {
            let class = usize::from(status.as_u16() / 100).clamp(1, CLASSES.len());
            self.responses.one(CLASSES[class - 1]);
        }
        // Such requests are slow on purpose.
        if !visit.has_waited && visit.status != Some(StatusCode::TOO_MANY_REQUESTS) {
            let mut latencies = self.latencies.lock().unwrap_or_else(PoisonError::into_inner);
            match latencies.get(route) {
                Some(times) => times.time(took),
                None => latencies.entry(route.into()).or_insert(Histogram::new(&STEP)).time(took),
            }
        }
        // The level of an event must be a constant.
        macro_rules! log {
            ($level:expr) => {
                tracing::event!(
                    target: ACCESS_TARGET,
                    $level,
                    caller = visit.caller.as_ref().map(Caller::name),
                    from = %visit.from,
                    method = %format_args!("{:.16}", visit.method.as_str()),
                    route,
                    status = visit.status.map_or(CALLER_LEFT, u16::from),
                    position = visit.position.map(tracing::field::display),
                    duration_ms = took.as_micros() as f64 / 1000.0,
                    "request"
                )
            };
        }
        if self.has_access_log { log!(Level::INFO) } else { log!(Level::DEBUG) }
    }

    pub(super) fn write(&self, page: &mut Page) {
        page.metric("http_responses_total", "", "HTTP responses.", &self.responses);
        let help = "Time until a response begins, without waiting queries and status 429.";
        for (route, times) in &*self.latencies.lock().unwrap_or_else(PoisonError::into_inner) {
            page.metric("http_request_seconds", &label("route", route), help, times);
        }
    }
}
