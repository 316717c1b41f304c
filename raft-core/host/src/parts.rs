//! What an application has added to the host, and how that becomes a running service.

use std::sync::Arc;

use axum::Router;
use clap::ArgMatches;
use futures_util::future::BoxFuture;
use raft_core::error::StartError;
use raft_core::internal::contents::BackupContents;
use raft_core::{Node, NodeBuilder, Position};
use raft_core_ops::internal::backup::restore::contents::ReadContent;
use raft_core_ops::internal::embedded::inspection::{Inspector, Lines, proposals};
use raft_core_ops::internal::embedded::launch::Started;
use raft_core_ops::internal::program::Program;

use crate::application::{Application, MakeRouter};
use crate::gateway::backend::{Backend, Rights};
use crate::gateway::body::UnknownFields;
use crate::gateway::openapi::operation::Operation;
use crate::gateway::openapi::{self, Payloads};
use crate::gateway::state::Gateway;
use crate::gateway::{self, Additions};
use crate::sample::Samples;
use crate::service::{Service, backup_content, inspector};
use crate::settings::TableMemory;
use crate::tokens::SCOPES;

type Routes<S> = Box<dyn Fn(<S as Service>::Node, &ArgMatches) -> Router + Send + Sync>;
type Configure = Box<dyn Fn(NodeBuilder, &ArgMatches) -> NodeBuilder + Send + Sync>;
type Metrics<S> = Arc<dyn Fn(<S as Service>::Node) -> BoxFuture<'static, Samples> + Send + Sync>;

pub(crate) struct Parts<S: Service> {
    pub(crate) name: &'static str,
    pub(crate) add_flags: fn(clap::Command) -> clap::Command,
    pub(crate) payloads: Payloads,
    pub(crate) operations: Vec<Operation>,
    pub(crate) unknown_fields: UnknownFields,
    pub(crate) routes: Vec<Routes<S>>,
    pub(crate) public_routes: Vec<Routes<S>>,
    pub(crate) configure: Vec<Configure>,
    pub(crate) rights: Rights<S>,
    pub(crate) scopes: Vec<&'static str>,
    pub(crate) metrics: Vec<Metrics<S>>,
}

impl<S: Service> Parts<S> {
    pub(crate) fn new(name: &'static str) -> Parts<S> {
        Parts {
            name,
            add_flags: |serve| serve,
            payloads: Payloads::untyped(),
            operations: Vec::new(),
            unknown_fields: UnknownFields::Denied,
            routes: Vec::new(),
            public_routes: Vec::new(),
            configure: Vec::new(),
            rights: Rights { commands: Vec::new(), queries: Vec::new(), changes: Vec::new() },
            scopes: SCOPES.into(),
            metrics: Vec::new(),
        }
    }

    fn router(&self, node: S::Node, flags: &ArgMatches, gateway: &Arc<Gateway>) -> gateway::Routes {
        let [private, public] = [&self.routes, &self.public_routes].map(|all| {
            all.iter().map(|make| make(node.clone(), flags)).fold(Router::new(), Router::merge)
        });
        let backend = Backend::new(node.clone(), &self.rights, self.unknown_fields);
        let sources = self.metrics.clone();
        let metrics = Arc::new(move || sources.iter().map(|read| read(node.clone())).collect());
        gateway::router(gateway, backend, Additions { private, public, metrics })
    }
}

impl<S: Service> Application for Parts<S> {
    fn backup_content(&self) -> ReadContent {
        backup_content::<S>
    }

    fn program(&self) -> Program {
        Program::service(self.name)
    }

    fn add_flags(&self, serve: clap::Command) -> clap::Command {
        (self.add_flags)(serve)
    }

    fn scopes(&self) -> &[&'static str] {
        &self.scopes
    }

    fn document(&self) -> String {
        openapi::document(self.name, &self.payloads, self.unknown_fields, &self.operations)
            .to_string()
    }

    fn start<'a>(
        &'a self,
        builder: NodeBuilder,
        tables: TableMemory,
        flags: &'a ArgMatches,
    ) -> BoxFuture<'a, Result<Started<MakeRouter<'a>>, StartError>> {
        // A remote client would bypass the tokens and all rights.
        let builder = builder.members_only(true);
        let builder = self.configure.iter().fold(builder, |builder, edit| edit(builder, flags));
        let size = |bytes: Option<u64>| bytes.map(|it| it.try_into().unwrap_or(usize::MAX));
        let cache_bytes = size(tables.table_cache_bytes);
        let starting = S::start_with_memory(builder, cache_bytes, size(tables.table_buffer_bytes));
        Box::pin(async move {
            let typed = starting.await?;
            Ok(Started::<MakeRouter<'a>> {
                node: typed.node().clone(),
                inspector: inspector::<S>(typed.clone()),
                run_sql: None,
                own: Box::new(move |gateway| self.router(typed, flags, gateway)),
            })
        })
    }

    fn start_copy(
        &self,
        builder: NodeBuilder,
    ) -> BoxFuture<'_, Result<(Node, Inspector), StartError>> {
        Box::pin(async {
            let typed = S::start(builder).await?;
            Ok((typed.node().clone(), inspector::<S>(typed)))
        })
    }

    fn proposals(&self, backup: BackupContents, after: Option<Position>) -> Lines {
        proposals::<S::Protocol>(backup, after)
    }
}
