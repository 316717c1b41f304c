//! The extractor through which routes reach the service. The host's own routes use it too.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{FromRequestParts, Query};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::Response;
use bytes::Bytes;
use raft_core::ReadLevel;
use raft_core::command::KeyedRequest;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::gateway::answered::Answered;
use crate::gateway::backend::Backend;
use crate::gateway::body::{UnknownFields, parse, unknown_field};
use crate::gateway::canonical::canonical;
use crate::gateway::changes::{self, changes};
use crate::gateway::commands::idempotency_key;
use crate::gateway::exchange::{Exchange, require_scope};
use crate::gateway::guard::Admitted;
use crate::gateway::hidden_names::unknown_name;
use crate::gateway::problem::Problem;
use crate::gateway::queries::{self, Level, Question};
use crate::service::{CommandOf, ReplyOf, Service};
use crate::tokens::Caller;

pub(super) const COMMANDS_PATH: &str = "/v1/commands";
pub(super) const QUERIES_PATH: &str = "/v1/queries";

/// A request to one of your [`routes`](crate::HostBuilder::routes), as an argument of its handler.
/// `S` is `InMemory<YourMachine>` or `OnDisk<YourMachine>`.
/// See [Tenants and workers](crate::tenants).
///
/// Its methods work like the host's routes. They need the scope `commands`, `queries` or `changes`,
/// unless the handler has passed [`require_scope`](Call::require_scope). In either case, they obey
/// `authorize`, `authorize_query` and `filter_changes`.
pub struct Call<S: Service> {
    backend: Arc<Backend<S>>,
    exchange: Arc<Exchange>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
}

impl<S: Service> Call<S> {
    /// Returns who has sent the request.
    #[must_use]
    pub fn caller(&self) -> &Caller {
        &self.exchange.caller
    }

    /// Fails with status 403 unless the token has a scope. Once this has passed, the request needs
    /// none of the host's scopes, so a token can be confined to your routes.
    pub fn require_scope(&self, scope: &str) -> Result<(), Problem> {
        require_scope(self.caller(), scope)?;
        self.exchange.progress().has_passed_scope = true;
        Ok(())
    }

    /// Decodes the body.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        parse(&self.headers, &self.body, self.backend.unknown_fields)
    }

    /// Decodes the parameters of the URL. `T` must have a field for each of them, except for the
    /// host's own: `at_least`, `max_age`, `wait`, `hash` and `after`.
    ///
    /// Call this first. Until then, commands, queries and the feed refuse every other parameter.
    pub fn parameters<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        let value = self.some_parameters()?;
        if self.backend.unknown_fields == UnknownFields::Denied {
            let given = Value::Object(self.some_parameters()?);
            let bytes = self.uri.query().map_or(0, str::len);
            let own = [queries::PARAMETERS, changes::PARAMETERS].concat();
            if let Some(name) = unknown_name::<T>(&given, bytes, &own) {
                return Err(unknown_field(&name, " in the URL"));
            }
        }

        self.exchange.progress().has_read_parameters = true;
        Ok(value)
    }

    /// Applies a command. If the request has an `Idempotency-Key`, a retry with the same method,
    /// URL and body gets the first reply, even if your handler gives the command a fresh id.
    ///
    /// Each further command of a request has a key of its own, by its number. A retry must
    /// therefore send the same commands in the same order. They are not atomic together. Once one
    /// has failed, all later ones fail alike, because only the caller can retry safely.
    pub async fn command(&self, command: &CommandOf<S>) -> Result<Answered<ReplyOf<S>>, Problem> {
        let nth = {
            let mut progress = self.exchange.progress();
            progress.failure.clone().map_or(Ok(()), Err)?;
            progress.commands += 1;
            progress.commands
        };
        let attempt = async {
            self.exchange.check_token()?;
            self.check_parameters()?;
            let key = idempotency_key(self.caller(), &self.headers, nth)?;
            let request = key.map(|key| KeyedRequest::new(key, self.canonical_form()));
            let is_whole_request = self.uri.path() == COMMANDS_PATH;
            self.backend.propose(&self.exchange, command, request, is_whole_request).await
        };
        attempt.await.inspect_err(|problem| {
            let mut progress = self.exchange.progress();
            if self.headers.contains_key("idempotency-key") {
                progress.failure = Some(problem.clone());
            }
            progress.commands_without_effect += u32::from(!problem.may_have_happened());
        })
    }

    /// Answers a query, as the URL's `at_least`, `max_age`, `wait` and `hash` demand.
    pub fn query<'a>(
        &'a self,
        query: &S::Query,
    ) -> impl Future<Output = Result<Answered<S::Found>, Problem>> + Send + use<'a, S> {
        let query = self.backend.encode_query(&self.exchange, query);
        async { self.question(query?).await?.answer(self.some_parameters()?).await }
    }

    /// Repeats a query until its answer `is_awaited`, and returns that answer. After `limit`, which
    /// is at most ten minutes, it returns the present one.
    ///
    /// The request then counts as a waiting query. It fails at a stop or a revocation, and if the
    /// node loses its cluster. Send a keyed command also if the wait was in vain, so that a retry
    /// gets the first reply.
    pub fn wait_until<'a, F: FnMut(&S::Found) -> bool + Send>(
        &'a self,
        query: &S::Query,
        limit: Duration,
        is_awaited: F,
    ) -> impl Future<Output = Result<Answered<S::Found>, Problem>> + Send + use<'a, S, F> {
        let query = self.backend.encode_query(&self.exchange, query);
        async move { Box::pin(self.question(query?).await?.wait_until(limit, is_awaited)).await }
    }

    /// Responds with the change feed, from the URL's `after` or the header `Last-Event-ID`.
    pub async fn changes(self) -> Result<Response, Problem> {
        self.check_parameters()?;
        let start = self.some_parameters()?;
        Box::pin(changes(self.backend, self.exchange, start, &self.headers)).await
    }

    /// Returns the read level that the URL asks for, if you read the state without a query.
    ///
    /// It needs the scope `queries`, or [`require_scope`](Call::require_scope). In a service with
    /// `authorize_query` or `filter_changes`, only the latter will do.
    pub async fn read_level(&self) -> Result<ReadLevel, Problem> {
        self.backend.admit_direct_read(&self.exchange)?;
        self.level().await
    }

    /// Returns the value of `--request-timeout`.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        self.exchange.gateway.timeout
    }

    /// Completes with the reason when the node stops or the token is revoked. End a stream of your
    /// own with it.
    pub fn ended(&self) -> impl Future<Output = Problem> + Send + use<S> {
        let exchange = Arc::clone(&self.exchange);
        async move { exchange.ended().await }
    }

    pub(super) fn new(
        backend: Arc<Backend<S>>,
        exchange: Arc<Exchange>,
        Parts { method, uri, headers, .. }: Parts,
        body: Bytes,
    ) -> Call<S> {
        Call { backend, exchange, method, uri, headers, body }
    }

    pub(super) fn allow_parameters(&self, known: &[&str]) -> Result<(), Problem> {
        let given: BTreeMap<String, String> = self.some_parameters()?;
        match given.keys().find(|name| !known.contains(&name.as_str())) {
            None => Ok(()),
            Some(_) if known.is_empty() => {
                Err(Problem::bad_request("the URL of a command must have no parameters"))
            }
            Some(name) => Err(Problem::bad_request(format!(
                "unknown field `{name:.200}` in the URL, expected `{}`",
                known.join("` or `")
            ))),
        }
    }

    /// Refuses the parameters of a handler that has asked for none.
    fn check_parameters(&self) -> Result<(), Problem> {
        #[derive(Deserialize)]
        struct NoParameters {}

        if self.uri.query().is_none() || self.exchange.progress().has_read_parameters {
            return Ok(());
        }
        self.parameters::<NoParameters>().map(drop)
    }

    /// Decodes the parameters that `T` has, and passes over the others.
    fn some_parameters<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        let parameters = Query::try_from_uri(&self.uri);
        parameters.map(|it| it.0).map_err(|error| Problem::bad_request(error.body_text()))
    }

    async fn level(&self) -> Result<ReadLevel, Problem> {
        self.check_parameters()?;
        self.some_parameters::<Level>()?.resolve(&self.exchange.gateway).await
    }

    async fn question(&self, query: Vec<u8>) -> Result<Question<'_>, Problem> {
        let level = self.level().await?;
        Ok(Question {
            exchange: &self.exchange,
            query: query.into(),
            level,
            body_bytes: self.body.len(),
        })
    }

    /// Stored hashes depend on this, so it must never change. [`mod@crate::reference`]
    /// specifies it.
    fn canonical_form(&self) -> Vec<u8> {
        let body = canonical(self.body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&self.body));
        match self.uri.path_and_query().filter(|it| it.path() != COMMANDS_PATH) {
            Some(target) => [format!("{} {target}\n", self.method).into_bytes(), body].concat(),
            None => body,
        }
    }
}

impl<S: Service, T: Sync> FromRequestParts<T> for Call<S> {
    type Rejection = Problem;

    async fn from_request_parts(head: &mut Parts, _: &T) -> Result<Call<S>, Problem> {
        let admitted = head.extensions.get::<Admitted>().cloned();
        let both = admitted.zip(head.extensions.get::<Arc<Backend<S>>>().cloned());
        let (Admitted { exchange, uri, body }, backend) = both.ok_or_else(|| {
            let detail = "this is a bug in the service: `Call` needs a route from `routes`, and \
                          the type of the hosted service";
            Problem::new(StatusCode::INTERNAL_SERVER_ERROR, "wrong_route", detail)
        })?;
        let method = head.method.clone();
        Ok(Call { backend, exchange, method, uri, headers: head.headers.clone(), body })
    }
}

impl<S: Service> fmt::Debug for Call<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Call").field("caller", &self.caller().name()).finish_non_exhaustive()
    }
}
