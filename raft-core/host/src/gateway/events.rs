//! The form of server-sent events.

use axum::body::Body;
use axum::http::header::ACCEPT;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse as _, Response};
use raft_core::Position;
use raft_core_ops::internal::embedded::json_line::within_one_line;

use crate::gateway::problem::Problem;

/// A client that accepts only events, as a standard `EventSource` does.
pub(super) struct EventReader {
    last_id: Option<Position>,
}

impl EventReader {
    pub(super) fn of(head: &Parts) -> Option<EventReader> {
        let text = |name| head.headers.get(name)?.to_str().ok();
        let is_one = head.method == Method::GET && text(ACCEPT.as_str())? == "text/event-stream";
        is_one
            .then(|| EventReader { last_id: text("last-event-id").and_then(|it| it.parse().ok()) })
    }

    /// Returns whether it should come back after a status. A new reader learns of its limit.
    pub(super) fn should_retry(&self, status: StatusCode) -> bool {
        status == StatusCode::SERVICE_UNAVAILABLE
            || (status == StatusCode::TOO_MANY_REQUESTS && self.last_id.is_some())
    }

    /// Answers with a passing failure. Such a client gives up for good at any status but 200.
    pub(super) fn put_off(self, problem: &Problem) -> Response {
        // Some clients forget their id at an event of a connection that has named none.
        let id = self.last_id.map(|id| format!("id: {id}\n")).unwrap_or_default();
        response(format!("retry: 1000\n{id}{}", end(problem)).into())
    }
}

pub(super) fn response(events: Body) -> Response {
    // The last header keeps nginx from holding events back.
    let headers = [
        ("content-type", "text/event-stream"),
        ("cache-control", "no-store"),
        ("x-accel-buffering", "no"),
    ];
    (headers, events).into_response()
}

/// Returns the last event of a feed.
pub(super) fn end(problem: &Problem) -> String {
    format!("event: end\ndata: {}\n\n", within_one_line(problem.to_json().to_string()))
}
