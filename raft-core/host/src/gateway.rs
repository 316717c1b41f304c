//! The HTTP API: its routes, and who may call each.

pub(crate) mod answered;
pub(crate) mod backend;
pub(crate) mod body;
pub(crate) mod call;
mod canonical;
mod changes;
mod commands;
mod events;
mod exchange;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod guard;
mod hidden_names;
pub(crate) mod openapi;
mod own_calls;
pub(crate) mod problem;
mod queries;
mod quotas;
pub(crate) mod state;
mod traffic;
mod unread;
mod watcher;

use std::sync::Arc;

use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get, post};
use axum::{Extension, Router};
use futures_util::future::BoxFuture;
use raft_core_ops::internal::admin::status::wait_after_start;
use raft_core_ops::internal::http::listener::Shortcut;

use crate::gateway::backend::Backend;
use crate::gateway::call::{COMMANDS_PATH, Call, QUERIES_PATH};
use crate::gateway::guard::{Access, guard};
use crate::gateway::own_calls::{COMMANDS, OwnCalls, QUERIES, command, query};
use crate::gateway::problem::{Kind, Problem};
use crate::gateway::state::Gateway;
use crate::sample::{self, Samples};
use crate::service::Service;

type Shared = State<Arc<Gateway>>;

/// What the application adds to the API.
pub(crate) struct Additions {
    pub(crate) private: Router,
    pub(crate) public: Router,
    pub(crate) metrics: Arc<dyn Fn() -> Vec<BoxFuture<'static, Samples>> + Send + Sync>,
}

#[derive(Clone)]
pub(crate) struct Routes {
    pub(crate) all: Router,
    /// Answers some of them faster.
    pub(crate) shortcut: Arc<dyn Shortcut>,
}

/// Puts the guard before the host's routes and the application's.
pub(crate) fn router<S: Service>(
    gateway: &Arc<Gateway>,
    backend: Backend<S>,
    Additions { private, public, metrics }: Additions,
) -> Routes {
    let metrics = move |State(gateway): Shared| async move {
        let page = gateway.metrics() + &sample::collect(metrics()).await;
        ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], page)
    };
    let guarded = |access| from_fn_with_state((Arc::clone(gateway), access), guard);
    let shared = |route: MethodRouter<Arc<Gateway>>| route.with_state(Arc::clone(gateway));
    let own = [
        (COMMANDS_PATH, COMMANDS, post(command::<S>)),
        (QUERIES_PATH, QUERIES, post(query::<S>)),
        ("/v1/changes", Access::Scope("changes"), get(changes::<S>)),
        ("/metrics", Access::Metrics, shared(get(metrics))),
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
    for (routes, access) in [(private, Access::Application), (public, Access::Public)] {
        // A fallback of the application would have no clear owner among the two.
        router = router.merge(routes.layer(guarded(access)).reset_fallback());
    }

    let backend = Arc::new(backend);
    Routes {
        all: router.layer(Extension(Arc::clone(&backend))),
        shortcut: Arc::new(OwnCalls { gateway: Arc::clone(gateway), backend }),
    }
}

async fn changes<S: Service>(call: Call<S>) -> Result<Response, Problem> {
    call.allow_parameters(changes::PARAMETERS)?;
    call.changes().await
}

async fn readyz(State(gateway): Shared) -> Result<&'static str, Problem> {
    let replica = &gateway.replica;
    replica.readiness().map_err(|why| Kind::Unavailable.because(why))?;
    match wait_after_start(&replica.node, replica.program) {
        Some(wait) => Err(Kind::Unavailable.because(wait.detail)),
        None => Ok("ready\n"),
    }
}

async fn document(State(gateway): Shared) -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], gateway.document.clone())
}
