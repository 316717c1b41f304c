//! Routes for monitoring and tools.

use axum::routing::get;

use crate::edge::operations;
use crate::edge::problem::ProblemKind::{NoLeader, NotFound};
use crate::edge::route::Access::Open;
use crate::edge::route::Route;
use crate::edge::schema::ValueFormat;

pub(super) const ROUTES: &[Route] = &[
    Route {
        method: "GET",
        path: "/livez",
        access: Open,
        summary: "The process answers.",
        request: None,
        query: &[],
        reply: "sentence",
        specific_problems: &[],
        handler: || get(operations::livez),
    },
    Route {
        method: "GET",
        path: "/readyz",
        access: Open,
        summary: "The leader answers this manager and its log is applied here; ?verbose tells each \
                  check, a line each, as text; ?sync waits for it up to five seconds.",
        request: None,
        query: &[("verbose", ValueFormat::Text), ("sync", ValueFormat::Text)],
        reply: "sentence",
        specific_problems: &[NoLeader],
        handler: || get(operations::readyz),
    },
    Route {
        method: "GET",
        path: "/metrics",
        access: Open,
        summary: "Counters and gauges for Prometheus. Only the operators' port serves them.",
        request: None,
        query: &[],
        reply: "text",
        specific_problems: &[NotFound],
        handler: || get(operations::metrics),
    },
    Route {
        method: "GET",
        path: "/openapi.json",
        access: Open,
        summary: "This interface, as an OpenAPI 3.1 document.",
        request: None,
        query: &[],
        reply: "document",
        specific_problems: &[],
        handler: || get(operations::openapi),
    },
];
