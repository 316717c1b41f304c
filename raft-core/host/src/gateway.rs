//! The HTTP API: its routes, and who may call each.

pub(crate) mod calls;
mod canonical;
mod changes;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod guard;
pub(crate) mod openapi;
mod problem;
pub(crate) mod state;

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::from_fn_with_state;
use axum::response::IntoResponse;
use axum::routing::{MethodRouter, get};

use crate::gateway::guard::{Access, guard};
use crate::gateway::problem::{Kind, Problem};
use crate::gateway::state::Gateway;

type Shared = State<Arc<Gateway>>;

/// Puts the guard before the host's routes and the application's.
pub(crate) fn router(
    gateway: &Arc<Gateway>,
    [commands, queries, changes]: [MethodRouter; 3],
    private: Router,
    public: Router,
) -> Router {
    let guarded = |access| from_fn_with_state((Arc::clone(gateway), access), guard);
    let shared = |route: MethodRouter<Arc<Gateway>>| route.with_state(Arc::clone(gateway));
    let own = [
        ("/v1/commands", Access::Scope("commands"), commands),
        ("/v1/queries", Access::Scope("queries"), queries),
        ("/v1/changes", Access::Scope("changes"), changes),
        ("/metrics", Access::Scope("metrics"), shared(get(metrics))),
        ("/openapi.json", Access::AnyToken, shared(get(document))),
        ("/livez", Access::Probe, get("alive\n")),
        ("/readyz", Access::Probe, shared(get(readyz))),
    ];
    let missing = async || Kind::NotFound.because("there is no such route; see /openapi.json");
    let mut router = Router::new().fallback(missing).layer(guarded(Access::Probe));
    for (path, access, route) in own {
        let other = async || {
            Kind::MethodNotAllowed
                .because("this route does not allow this HTTP method; see /openapi.json")
        };
        router = router.route(path, route.fallback(other).layer(guarded(access)));
    }
    for (routes, access) in [(private, Access::AnyToken), (public, Access::Public)] {
        // A fallback of the application would have no clear owner among the two.
        router = router.merge(routes.layer(guarded(access)).reset_fallback());
    }
    router
}

async fn readyz(State(gateway): Shared) -> Result<&'static str, Problem> {
    let ready = gateway.replica.readiness().and_then(|()| gateway.replica.takes_writes());
    ready.map(|()| "ready\n").map_err(|why| Kind::Unavailable.because(why))
}

async fn metrics(State(gateway): Shared) -> impl IntoResponse {
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], gateway.metrics())
}

async fn document(State(gateway): Shared) -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], gateway.document.clone())
}
