//! Collects what an application adds to the host, and runs the program.

use std::ffi::OsString;
use std::fmt;
use std::marker::PhantomData;
use std::process::ExitCode;
use std::sync::Arc;

use axum::Router;
use clap::{ArgMatches, Args};
use raft_core::NodeBuilder;
use raft_core::query::Queries;
use schemars::JsonSchema;
use serde::Serialize;

use crate::cli;
use crate::gateway::body::UnknownFields;
use crate::gateway::openapi::Payloads;
use crate::gateway::openapi::operation::Operation;
use crate::parts::Parts;
use crate::sample::Samples;
use crate::service::{ChangeOf, CommandOf, InMemory, ReplyOf, Service};
use crate::tokens::Caller;

/// Chooses the state machine of a program.
///
/// Both functions take the name of the program: lower-case letters, digits and dashes. It prefixes
/// the environment variables and the backups, and the certificates contain it, so do not change it
/// in a later release.
#[derive(Debug)]
#[non_exhaustive]
pub struct Host;

impl Host {
    /// Hosts a state machine in memory.
    pub fn memory<M: Queries<Query: Serialize>>(name: &'static str) -> HostBuilder<InMemory<M>> {
        HostBuilder::new(name)
    }

    /// Hosts a state machine in tables on disk. It needs the cargo feature `tables`.
    #[cfg(feature = "tables")]
    pub fn tables<M: raft_core_redb::RedbQueries<Query: Serialize>>(
        name: &'static str,
    ) -> HostBuilder<crate::service::OnDisk<M>> {
        HostBuilder::new(name)
    }
}

/// The flags of an application that has none of its own.
#[derive(Debug, Args)]
#[non_exhaustive]
pub struct NoFlags {}

/// A program with the service `S` and the application's own flags `F`. End with
/// [`run`](HostBuilder::run).
#[must_use = "a host does nothing until it runs"]
pub struct HostBuilder<S: Service, F = NoFlags> {
    pub(crate) parts: Parts<S>,
    flags: PhantomData<fn() -> F>,
}

impl<S: Service> HostBuilder<S> {
    fn new(name: &'static str) -> HostBuilder<S> {
        HostBuilder { parts: Parts::new(name), flags: PhantomData }
    }

    /// Adds the application's own flags to `serve`. Like the host's, each can also come from an
    /// environment variable or the TOML file. The closures of later calls receive them.
    pub fn flags<F: Args>(self) -> HostBuilder<S, F> {
        HostBuilder {
            parts: Parts { add_flags: F::augment_args, ..self.parts },
            flags: PhantomData,
        }
    }
}

impl<S: Service, F: Args> HostBuilder<S, F> {
    /// Describes commands, replies, queries and answers in the OpenAPI document. Without this, the
    /// document allows any JSON for them.
    pub fn schemas(mut self) -> Self
    where
        CommandOf<S>: JsonSchema,
        ReplyOf<S>: JsonSchema,
        S::Query: JsonSchema,
        S::Found: JsonSchema,
    {
        self.parts.payloads = Payloads::of::<CommandOf<S>, ReplyOf<S>, S::Query, S::Found>();
        self
    }

    /// Refuses a request with a field that its type lacks, with status 400. This is the default.
    pub fn deny_unknown_fields(mut self) -> Self {
        self.parts.unknown_fields = UnknownFields::Denied;
        self
    }

    /// Drops the fields that a type lacks, in commands, queries and the requests to your routes.
    /// Use it for bodies from third parties. **A misspelt optional field then counts as absent.**
    pub fn ignore_unknown_fields(mut self) -> Self {
        self.parts.unknown_fields = UnknownFields::Ignored;
        self
    }

    /// Adds routes that need a valid token, other than one with only the scope `metrics`. Their
    /// handlers have the same limits as the host's. They can extract a [`Call`](crate::Call), which
    /// checks the caller's rights. One that uses the node itself must check `Extension<Caller>`.
    ///
    /// `routes` may also spawn tasks, which end with the node. It runs again if the node has to
    /// rejoin its cluster.
    pub fn routes(mut self, routes: impl Fn(S::Node, F) -> Router + Send + Sync + 'static) -> Self {
        self.parts.routes.push(Box::new(move |node, all| routes(node, parsed(all))));
        self
    }

    /// Adds routes that **anyone may call**; otherwise like [`routes`](HostBuilder::routes).
    pub fn public_routes(
        mut self,
        routes: impl Fn(S::Node, F) -> Router + Send + Sync + 'static,
    ) -> Self {
        self.parts.public_routes.push(Box::new(move |node, all| routes(node, parsed(all))));
        self
    }

    /// Changes the settings of the node before it starts. Do not set its gRPC services: the host
    /// needs them for itself.
    pub fn configure(
        mut self,
        configure: impl Fn(NodeBuilder, F) -> NodeBuilder + Send + Sync + 'static,
    ) -> Self {
        self.parts.configure.push(Box::new(move |builder, all| configure(builder, parsed(all))));
        self
    }

    /// Adds one of your routes to the OpenAPI document.
    pub fn operation(mut self, operation: Operation) -> Self {
        self.parts.operations.push(operation);
        self
    }

    /// Adds scopes that `token add --allow` can grant. Check them with [`Caller::has_scope`], or in
    /// a handler with [`Call::require_scope`](crate::Call::require_scope).
    ///
    /// # Panics
    /// Unless each has only lower-case letters, digits and the characters `-`, `_`, `.` and `:`.
    pub fn scopes(mut self, scopes: impl IntoIterator<Item = &'static str>) -> Self {
        for scope in scopes {
            let is_plain = |it| matches!(it, 'a'..='z' | '0'..='9' | '-' | '_' | '.' | ':');
            assert!(
                !scope.is_empty() && scope.chars().all(is_plain),
                "the scope `{scope}` must have only lower-case letters, digits and - _ . :"
            );
            self.parts.scopes.push(scope);
        }
        self
    }

    /// Adds your own metrics to `/metrics`. Read them with `read_local`, which needs no quorum. If
    /// `read` fails or takes five seconds, the page has only the host's metrics.
    pub fn metrics<R: Future<Output = Samples> + Send + 'static>(
        mut self,
        read: impl Fn(S::Node) -> R + Send + Sync + 'static,
    ) -> Self {
        self.parts.metrics.push(Arc::new(move |node| Box::pin(read(node))));
        self
    }

    /// Decides whether a caller may send a command to `/v1/commands` or through a
    /// [`Call`](crate::Call). Use it also to keep out internal commands, such as those of timers. A
    /// command must pass every function that was added.
    ///
    /// A `Call` then needs no scope `commands`, so check here what a caller must have.
    pub fn authorize(
        mut self,
        allows: impl Fn(&Caller, &CommandOf<S>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.parts.rights.commands.push(Arc::new(allows));
        self
    }

    /// Works like [`authorize`](HostBuilder::authorize), for queries. It closes the change feed,
    /// unless the service also has [`filter_changes`](HostBuilder::filter_changes).
    pub fn authorize_query(
        mut self,
        allows: impl Fn(&Caller, &S::Query) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.parts.rights.queries.push(Arc::new(allows));
        self
    }

    /// Decides whether a caller's feed has a change. `shows` may first remove from its `command`
    /// and `reply` what that caller must not see. A change must pass every function that was added.
    ///
    /// It closes the queries, unless the service also has
    /// [`authorize_query`](HostBuilder::authorize_query).
    pub fn filter_changes(
        mut self,
        shows: impl Fn(&Caller, &mut ChangeOf<S>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.parts.rights.changes.push(Arc::new(shows));
        self
    }

    /// Runs the command that the arguments of the process name, and returns its exit code. It
    /// starts a tokio runtime, so call it from a plain `main`.
    pub fn run(self) -> ExitCode {
        self.run_with(std::env::args_os().skip(1))
    }

    /// Works like [`run`](HostBuilder::run), with these arguments after the name of the program.
    pub fn run_with(self, arguments: impl IntoIterator<Item: Into<OsString>>) -> ExitCode {
        cli::run(&self.parts, &Vec::from_iter(arguments.into_iter().map(Into::into)))
    }
}

fn parsed<F: Args>(all: &ArgMatches) -> F {
    F::from_arg_matches(all).unwrap_or_else(|error| error.exit())
}

impl<S: Service, F> fmt::Debug for HostBuilder<S, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostBuilder").field("name", &self.parts.name).finish_non_exhaustive()
    }
}
