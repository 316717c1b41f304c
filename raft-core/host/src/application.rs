//! The application without its types, so that the rest of the host is compiled only once.

use std::sync::Arc;

use clap::ArgMatches;
use futures_util::future::BoxFuture;
use raft_core::error::StartError;
use raft_core::internal::contents::BackupContents;
use raft_core::{Node, NodeBuilder, Position};
use raft_core_ops::internal::backup::restore::contents::ReadContent;
use raft_core_ops::internal::embedded::inspection::{Inspector, Lines};
use raft_core_ops::internal::embedded::launch::Started;
use raft_core_ops::internal::program::Program;

use crate::gateway::Routes;
use crate::gateway::state::Gateway;
use crate::settings::TableMemory;

/// Creates all routes of a started node. It runs on the threads that serve HTTP.
pub(crate) type MakeRouter<'a> = Box<dyn FnOnce(&Arc<Gateway>) -> Routes + Send + 'a>;

pub(crate) trait Application: Sync {
    fn program(&self) -> Program;

    fn backup_content(&self) -> ReadContent;

    /// Adds the application's own flags to `serve`.
    fn add_flags(&self, serve: clap::Command) -> clap::Command;

    /// Returns the host's scopes and the application's.
    fn scopes(&self) -> &[&'static str];

    /// Returns the OpenAPI document.
    fn document(&self) -> String;

    fn start<'a>(
        &'a self,
        builder: NodeBuilder,
        tables: TableMemory,
        flags: &'a ArgMatches,
    ) -> BoxFuture<'a, Result<Started<MakeRouter<'a>>, StartError>>;

    /// Starts a node without the application's settings, routes and tasks.
    fn start_copy(
        &self,
        builder: NodeBuilder,
    ) -> BoxFuture<'_, Result<(Node, Inspector), StartError>>;

    /// Returns the commands of a backup as they were proposed.
    fn proposals(&self, backup: BackupContents, after: Option<Position>) -> Lines;
}
