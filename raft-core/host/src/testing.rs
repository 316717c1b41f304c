//! Calls a hosted service as a given caller, within the process of a test. It needs the cargo
//! feature `testing`, and [Tenants and workers](crate::tenants) has an example.
//!
//! The service is one real node in a temporary directory. Requests pass the same tokens, limits and
//! routes as in production, without a socket. All functions panic if the kit itself fails.

use std::fmt;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream, to_bytes};
use axum::extract::ConnectInfo;
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE};
use axum::http::{HeaderMap, Method, Request, StatusCode, request};
use axum::response::Response;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use raft_core::{NodeBuilder, ReadLevel};
use raft_core_ops::internal::embedded::flags::ServeFlags as _;
use raft_core_ops::internal::embedded::launch::Started;
use raft_core_ops::internal::embedded::replica::Replica;
use raft_core_ops::internal::http::connection::{Connection, Purpose};
use raft_core_ops::internal::sources::beside;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tempfile::TempDir;
use tower::ServiceExt as _;

use crate::application::Application;
use crate::cli::definition;
use crate::gateway::Routes;
use crate::gateway::state::Gateway;
use crate::host::HostBuilder;
use crate::service::Service;
use crate::settings::Settings;
use crate::tokens::{self, Tokens};

/// Time for the start of the node, also on a busy machine.
const START_TIMEOUT: Duration = Duration::from_mins(5);

/// A running service.
pub struct TestHost {
    entrance: Entrance,
    replica: Arc<Replica>,
    tokens: Arc<Tokens>,
    token_file: PathBuf,
    _directory: TempDir,
}

/// The holder of a token.
#[derive(Clone, Debug)]
pub struct TestCaller {
    entrance: Entrance,
    token: String,
}

/// A request, which is sent when it is awaited.
#[derive(Debug)]
#[must_use = "a request does nothing until it is awaited"]
pub struct TestRequest {
    entrance: Entrance,
    head: request::Builder,
    body: Vec<u8>,
}

/// A whole response.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TestResponse {
    /// Its status.
    pub status: StatusCode,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its JSON. Any other body becomes a string.
    pub body: Value,
}

/// An open change feed.
#[derive(Debug)]
pub struct TestFeed {
    chunks: BodyDataStream,
    unread: Vec<u8>,
}

#[derive(Clone)]
struct Entrance {
    routes: Routes,
    connection: Arc<Connection>,
}

impl fmt::Debug for Entrance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entrance").finish_non_exhaustive()
    }
}

impl TestHost {
    /// Starts the service with these flags of `serve`. Environment variables are not read.
    pub async fn start<S: Service, F>(host: HostBuilder<S, F>, flags: &[&str]) -> TestHost {
        let started = Box::pin(TestHost::try_start(&host.parts, flags)).await;
        started.unwrap_or_else(|error| panic!("failed to start the service: {error:#}"))
    }

    async fn try_start(application: &dyn Application, flags: &[&str]) -> anyhow::Result<TestHost> {
        let program = application.program();
        let line = [&[program.name, "serve", "--dev"], flags].concat();
        let all = definition(application).try_get_matches_from(line)?;
        let flags = all.subcommand_matches("serve").unwrap_or(&all);
        let directory = tempfile::tempdir()?;
        let mut settings = beside::parse::<Settings>(flags)?;
        settings.cluster.node.data.data_dir.get_or_insert_with(|| directory.path().join("data"));
        let token_file = directory.path().join("tokens");
        std::fs::write(&token_file, "")?;
        let tokens = Arc::new(Tokens::open(Some(token_file.clone()), application.scopes())?);

        let config = settings.config(program)?;
        let builder =
            NodeBuilder::from(config.clone()).configure(|it| it.internal.is_temporary = true);
        let Started { node, own: make_router, .. } =
            application.start(builder, settings.tables, flags).await?;
        node.bootstrap().await?;
        node.wait_for_read(ReadLevel::Linearizable, START_TIMEOUT).await?;
        let keys = settings.cluster.key_flags();
        if let Some(keys) = keys {
            let life = Duration::from_secs(keys.ttl_seconds);
            Box::pin(node.set_key_limits(keys.keys, life, START_TIMEOUT)).await?;
        }
        let replica = Replica::new(node, program, &config, Default::default(), keys);
        while replica.readiness().is_err() {
            replica.node.wait_for_read(ReadLevel::Linearizable, START_TIMEOUT).await?;
            tokio::task::yield_now().await;
        }
        let gateway = Gateway::new(&replica, &tokens, &settings, application.document());
        let slot = gateway.slots.connections.admit(Ipv4Addr::LOCALHOST.into())?;
        let from = (Ipv4Addr::LOCALHOST, 0).into();
        let connection = Connection::new(from, slot.into(), Purpose::Clients);
        let entrance = Entrance { routes: make_router(&gateway), connection };
        Ok(TestHost { entrance, replica, tokens, token_file, _directory: directory })
    }

    /// Issues a token with a name and scopes.
    #[must_use]
    pub fn caller(&self, name: &str, scopes: &[&str]) -> TestCaller {
        let token = tokens::add(&self.token_file, name, &[scopes.join(",")], true);
        let token = token.expect("the name must be valid").token;
        assert_eq!(self.tokens.reload(), None, "the scopes must be known");
        TestCaller { entrance: self.entrance.clone(), token }
    }

    /// Revokes all tokens of a name.
    pub fn revoke(&self, name: &str) {
        tokens::revoke(&self.token_file, name, false).expect("the name must have a token");
        self.tokens.reload();
    }

    /// Ends the feeds and the waiting queries, as SIGTERM does, and stops the node.
    pub async fn stop(self) {
        self.replica.stopping.cancel();
        self.replica.node.shutdown().await.expect("the node must not have failed");
    }
}

impl TestCaller {
    /// Sends a command to `/v1/commands`.
    pub fn command(&self, command: &impl Serialize) -> TestRequest {
        self.post("/v1/commands", command)
    }

    /// Sends a query to `/v1/queries`.
    pub fn query(&self, query: &impl Serialize) -> TestRequest {
        self.post("/v1/queries", query)
    }

    /// Sends GET.
    pub fn get(&self, path: &str) -> TestRequest {
        self.request(Method::GET, path)
    }

    /// Sends POST with JSON.
    pub fn post(&self, path: &str, body: &impl Serialize) -> TestRequest {
        self.request(Method::POST, path).json(body)
    }

    /// Sends any request. The path can have parameters.
    pub fn request(&self, method: Method, path: &str) -> TestRequest {
        let head = Request::builder().method(method).uri(path);
        let head = head.header(AUTHORIZATION, format!("Bearer {}", self.token));
        TestRequest { entrance: self.entrance.clone(), head, body: Vec::new() }
    }
}

impl TestRequest {
    /// Adds a header.
    pub fn header(self, name: &str, value: &str) -> TestRequest {
        TestRequest { head: self.head.header(name, value), ..self }
    }

    /// Adds an `Idempotency-Key`.
    pub fn key(self, key: &str) -> TestRequest {
        self.header("idempotency-key", key)
    }

    /// Sets the body.
    pub fn json(self, body: &impl Serialize) -> TestRequest {
        let body = serde_json::to_vec(body).expect("JSON must be able to express the body");
        TestRequest { body, ..self.header(CONTENT_TYPE.as_str(), "application/json") }
    }

    /// Sends the request, and follows its events. Panics unless the status is 200.
    pub async fn feed(self) -> TestFeed {
        let response = self.send().await;
        if response.status() != StatusCode::OK {
            panic!("the feed was refused: {}", TestResponse::read(response).await.body);
        }
        TestFeed { chunks: response.into_body().into_data_stream(), unread: Vec::new() }
    }

    async fn send(self) -> Response {
        let Entrance { routes, connection } = self.entrance;
        let request = self.head.body(Body::from(self.body));
        let mut request = request.expect("path and headers must be valid");
        if routes.shortcut.takes(&request) {
            return routes.shortcut.answer(request, connection).await;
        }

        request.extensions_mut().insert(ConnectInfo(connection.from));
        request.extensions_mut().insert(connection);
        let Ok(response) = routes.all.oneshot(request).await;
        response
    }
}

impl IntoFuture for TestRequest {
    type Output = TestResponse;
    type IntoFuture = BoxFuture<'static, TestResponse>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async { TestResponse::read(self.send().await).await })
    }
}

impl TestResponse {
    async fn read(response: Response) -> TestResponse {
        let (head, body) = response.into_parts();
        let body = to_bytes(body, usize::MAX).await.expect("the response must be complete");
        TestResponse { status: head.status, headers: head.headers, body: json_or_text(&body) }
    }

    /// Returns the reply or the answer. Panics with the problem document if there is none.
    #[track_caller]
    pub fn value<T: DeserializeOwned>(&self) -> T {
        assert!(self.status.is_success(), "the request has failed: {}", self.body);
        T::deserialize(&self.body["value"]).expect("the value must have this type")
    }
}

impl TestFeed {
    /// Returns the data of the next event: a change, or at the end a problem document. After that,
    /// it returns `None`.
    pub async fn next(&mut self) -> Option<Value> {
        loop {
            while let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                let line = Vec::from_iter(self.unread.drain(..=end));
                if let Some(data) = line.strip_prefix(b"data:") {
                    return Some(json_or_text(data.trim_ascii()));
                }
            }
            self.unread.extend(self.chunks.next().await?.ok()?);
        }
    }
}

fn json_or_text(bytes: &[u8]) -> Value {
    serde_json::from_slice(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into())
}

impl fmt::Debug for TestHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestHost").finish_non_exhaustive()
    }
}
