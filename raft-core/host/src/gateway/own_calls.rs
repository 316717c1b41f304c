//! The host's own routes for commands and queries.
//!
//! Nearly all requests go to them, so they also answer without the router. Both ways pass the same
//! guard.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::Method;
use axum::response::{IntoResponse as _, Response};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use raft_core_ops::internal::http::connection::Connection;
use raft_core_ops::internal::http::listener::Shortcut;

use crate::gateway::backend::Backend;
use crate::gateway::call::{COMMANDS_PATH, Call, QUERIES_PATH};
use crate::gateway::exchange::Exchange;
use crate::gateway::guard::{Access, around};
use crate::gateway::problem::Problem;
use crate::gateway::queries;
use crate::gateway::state::Gateway;
use crate::gateway::traffic::Route;
use crate::service::Service;

pub(super) const COMMANDS: Access = Access::Scope("commands");
pub(super) const QUERIES: Access = Access::Scope("queries");

pub(super) struct OwnCalls<S: Service> {
    pub(super) gateway: Arc<Gateway>,
    pub(super) backend: Arc<Backend<S>>,
}

impl<S: Service> Shortcut for OwnCalls<S> {
    fn takes(&self, request: &Request) -> bool {
        request.method() == Method::POST
            && matches!(request.uri().path(), COMMANDS_PATH | QUERIES_PATH)
    }

    fn answer(&self, request: Request, from: Arc<Connection>) -> BoxFuture<'static, Response> {
        match request.uri().path() {
            COMMANDS_PATH => self.guarded((COMMANDS_PATH, COMMANDS), request, from, command),
            _ => self.guarded((QUERIES_PATH, QUERIES), request, from, query),
        }
    }
}

impl<S: Service> OwnCalls<S> {
    fn guarded<F: Future<Output = Result<Response, Problem>> + Send + 'static>(
        &self,
        (path, access): (&'static str, Access),
        request: Request,
        from: Arc<Connection>,
        route: fn(Call<S>) -> F,
    ) -> BoxFuture<'static, Response> {
        let backend = Arc::clone(&self.backend);
        let handler = move |head, body, exchange: Option<Arc<Exchange>>| {
            let exchange = exchange.expect("a route with a scope admits only tokens");
            route(Call::new(backend, exchange, head, body)).map(|answer| answer.into_response())
        };
        let gateway = Arc::clone(&self.gateway);
        Box::pin(around(gateway, from, (Route::Fixed(path), access), request, handler))
    }
}

pub(super) async fn command<S: Service>(call: Call<S>) -> Result<Response, Problem> {
    call.allow_parameters(&[])?;
    Ok(call.command(&call.json()?).await?.into_response())
}

pub(super) async fn query<S: Service>(call: Call<S>) -> Result<Response, Problem> {
    call.allow_parameters(queries::PARAMETERS)?;
    let asking = call.query(&call.json()?);
    Ok(asking.await?.into_response())
}
