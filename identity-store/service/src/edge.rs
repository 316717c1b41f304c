//! The edge: converts HTTP requests to calls of the `Api`, and their results to JSON.

pub(crate) mod convert;
pub(crate) mod extract;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub(crate) mod grpc;
mod keys;
pub(crate) mod language;
pub(crate) mod middleware;
pub(crate) mod openapi;
pub(crate) mod operations;
pub mod probe;
pub(crate) mod problem;
pub(crate) mod rest;
pub(crate) mod route;
pub(crate) mod routes;
pub(crate) mod schema;
mod shortage;
pub(crate) mod state;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware::{from_fn_with_state, map_request};
use raft_core_ops::internal::http::refused_body::drained_if_unread;

use crate::edge::problem::{Failure, ProblemKind};
use crate::edge::state::Edge;

/// Creates the router, with the limits that apply to all routes.
pub(crate) fn router(edge: Edge) -> Router {
    let mut router = Router::new();
    for route in routes::routes() {
        router = router.route(route.path, (route.handler)());
    }
    router
        .fallback(async || {
            Failure::new(
                ProblemKind::NotFound,
                "there is no such route: check the path against /openapi.json",
            )
        })
        .method_not_allowed_fallback(async || {
            Failure::new(ProblemKind::MethodNotAllowed, "the route does not take this method")
        })
        .layer(DefaultBodyLimit::max(extract::MAX_BODY_BYTES))
        .layer(from_fn_with_state(edge.clone(), middleware::process_request))
        .layer(map_request(async |request| drained_if_unread(request)))
        .with_state(edge)
}
