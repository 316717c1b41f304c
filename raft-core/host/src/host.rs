//! Collects what an application adds to the host, and runs the program.

use std::ffi::OsString;
use std::fmt;
use std::marker::PhantomData;
use std::process::ExitCode;
use std::sync::Arc;

use axum::Router;
use clap::{ArgMatches, Args};
use futures_util::future::BoxFuture;
use raft_core::error::StartError;
use raft_core::query::Queries;
use raft_core::{Node, NodeBuilder};
use raft_core_ops::backup::catalogue::ReadContent;
use raft_core_ops::program::Program;
use schemars::JsonSchema;
use serde::Serialize;

use crate::application::{Application, MakeRouter};
use crate::gateway::calls::{Authorize, Calls, UnknownFields};
use crate::gateway::openapi::{self, Payloads};
use crate::gateway::state::Gateway;
use crate::service::{CommandOf, InMemory, ReplyOf, Service, backup_content};
use crate::tokens::Caller;
use crate::{cli, gateway};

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

type Routes<S> = Box<dyn Fn(<S as Service>::Node, &ArgMatches) -> Router + Send + Sync>;
type Configure = Box<dyn Fn(NodeBuilder, &ArgMatches) -> NodeBuilder + Send + Sync>;

/// A program with the service `S` and the application's own flags `F`. End with
/// [`run`](HostBuilder::run).
#[must_use = "a host does nothing until it runs"]
pub struct HostBuilder<S: Service, F = NoFlags> {
    parts: Parts<S>,
    flags: PhantomData<fn() -> F>,
}

struct Parts<S: Service> {
    name: &'static str,
    add_flags: fn(clap::Command) -> clap::Command,
    payloads: fn(UnknownFields) -> Payloads,
    unknown_fields: UnknownFields,
    routes: Vec<Routes<S>>,
    public_routes: Vec<Routes<S>>,
    configure: Vec<Configure>,
    authorize: Authorize<S>,
}

impl<S: Service> HostBuilder<S> {
    fn new(name: &'static str) -> HostBuilder<S> {
        let parts = Parts {
            name,
            add_flags: |serve| serve,
            payloads: |_| Payloads::untyped(),
            unknown_fields: UnknownFields::Ignored,
            routes: Vec::new(),
            public_routes: Vec::new(),
            configure: Vec::new(),
            authorize: Arc::new(|_, _| true),
        };
        HostBuilder { parts, flags: PhantomData }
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
        self.parts.payloads = Payloads::of::<CommandOf<S>, ReplyOf<S>, S::Query, S::Found>;
        self
    }

    /// Refuses a command or query with a field that its type lacks, with status 400. Otherwise such
    /// a field is dropped, whether it is misspelt or belongs to a later release.
    ///
    /// Serde hides the fields of a type with `flatten`, `tag` or `untagged` from this check.
    pub fn deny_unknown_fields(mut self) -> Self {
        self.parts.unknown_fields = UnknownFields::Denied;
        self
    }

    /// Adds routes that need a valid token, of any scope. Their handlers can extract
    /// `Extension<Caller>`, and have the same limits as the host's.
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

    /// Decides whether a caller may send a command to `/v1/commands`, which otherwise accepts all.
    /// Use it to keep out internal commands, such as those of timers. A command must pass every
    /// function that was added.
    pub fn authorize(
        mut self,
        allows: impl Fn(&Caller, &CommandOf<S>) -> bool + Send + Sync + 'static,
    ) -> Self {
        let earlier = self.parts.authorize;
        self.parts.authorize = Arc::new(move |who, what| earlier(who, what) && allows(who, what));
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

impl<S: Service> Application for Parts<S> {
    fn backup_content(&self) -> ReadContent {
        backup_content::<S>
    }

    fn program(&self) -> Program {
        Program {
            name: self.name,
            noun: "node",
            authority: "raft-core cluster authority",
            on_failed_rollback: |path, error| {
                tracing::warn!(
                    path = %path.display(),
                    %error,
                    "failed to roll a file back after a failed certificate update; check that the \
                     certificate and key files still match"
                );
            },
        }
    }

    fn add_flags(&self, serve: clap::Command) -> clap::Command {
        (self.add_flags)(serve)
    }

    fn document(&self) -> String {
        openapi::document(self.name, (self.payloads)(self.unknown_fields)).to_string()
    }

    fn start<'a>(
        &'a self,
        builder: NodeBuilder,
        flags: &'a ArgMatches,
    ) -> BoxFuture<'a, Result<(Node, MakeRouter<'a>), StartError>> {
        let builder = self.configure.iter().fold(builder, |builder, edit| edit(builder, flags));
        Box::pin(async move {
            let typed = S::start(builder).await?;
            let node = typed.node().clone();
            let make_router = move |gateway: &Arc<Gateway>| {
                let [private, public] = [&self.routes, &self.public_routes].map(|all| {
                    all.iter()
                        .map(|make| make(typed.clone(), flags))
                        .fold(Router::new(), Router::merge)
                });
                let calls = Calls::<S>::new(
                    &typed,
                    gateway,
                    Arc::clone(&self.authorize),
                    self.unknown_fields,
                );
                gateway::router(gateway, calls.routes(), private, public)
            };
            Ok((node, Box::new(make_router) as MakeRouter<'a>))
        })
    }
}

impl<S: Service, F> fmt::Debug for HostBuilder<S, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostBuilder").field("name", &self.parts.name).finish_non_exhaustive()
    }
}
