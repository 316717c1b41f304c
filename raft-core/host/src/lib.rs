#![doc = include_str!("../README.md")]
//!
//! # The life of a request
//!
//! `gateway/guard.rs` checks the token (`tokens.rs`) and its limits (`gateway/quotas.rs`), gives
//! the request a slot and reads its body. Through `gateway/call.rs`, the handler decodes the JSON
//! into the application's type, and proposes or asks it through the node. A query that waits is
//! repeated by `gateway/watcher.rs`. A failure becomes a problem document (`gateway/problem.rs`).
//!
//! `host.rs` collects what the application adds, `cli.rs` parses the command line, and `server.rs`
//! puts the gateway before a node. The node's life and the operator's commands are those of
//! [`embedded`], which uses nothing else of this crate.

mod application;
mod cli;
mod dump;
pub mod embedded;
mod gateway;
mod host;
mod logging;
mod parts;
mod sample;
mod server;
mod service;
mod settings;
#[cfg(feature = "testing")]
pub mod testing;
mod tokens;

#[doc = include_str!("../BACKUPS.md")]
pub mod backups {}

#[doc = include_str!("../TENANTS.md")]
pub mod tenants {}

pub use gateway::answered::Answered;
pub use gateway::call::Call;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub use gateway::fuzzing;
pub use gateway::openapi::operation::Operation;
pub use gateway::problem::Problem;
pub use host::{Host, HostBuilder, NoFlags};
pub use sample::{Sample, Samples};
#[cfg(feature = "tables")]
pub use service::OnDisk;
pub use service::{InMemory, Service};
pub use tokens::Caller;
#[doc(no_inline)]
pub use {axum, clap, schemars};

/// The example of the repository's README, which is compiled here.
///
/// ```rust,no_run
/// use raft_core::{Context, StateMachine, query::Queries};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Clone, Default, Serialize, Deserialize)]
/// struct Counter { total: u64 }
///
/// #[derive(Serialize, Deserialize)]
/// enum Command { Add(u64) }
///
/// #[derive(Serialize, Deserialize)]
/// enum Reply { Total(u64) }
///
/// #[derive(Serialize, Deserialize)]
/// enum Query { Total }
///
/// impl StateMachine for Counter {
///     type Command = Command;
///     type Reply = Reply;
///
///     fn apply(&mut self, Command::Add(amount): Command, _: &Context) -> Reply {
///         self.total = self.total.saturating_add(amount);
///         Reply::Total(self.total)
///     }
/// }
///
/// impl Queries for Counter {
///     type Query = Query;
///     type Found = u64;
///
///     fn query(&self, Query::Total: Query) -> u64 { self.total }
/// }
///
/// fn main() -> std::process::ExitCode {
///     raft_core_host::Host::memory::<Counter>("counter").run()
/// }
/// ```
#[cfg(doctest)]
struct RepositoryReadme;
