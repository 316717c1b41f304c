//! Raft consensus as a library: keep your SQL or implement one trait, and get a durable replicated
//! service.
//!
//! Several processes, the *members*, each keep the same state. A change that one of them accepts is
//! applied by all, in the same order, once a quorum has it on disk. A minority may be killed, cut
//! off or lost at any time without the loss of an acknowledged change.
//!
//! Most services start with one of two further crates:
//!
//! - **`Database` of `raft-core-sqlite`** replicates a whole SQLite database. Any member runs your
//!   transactions, which are strictly serializable and are applied once. Migrations are rehearsed
//!   before they run, and the members compare their rows.
//! - **`Host` of `raft-core-host`** adds an HTTP API, TLS, metrics, backups and an operator's
//!   commands to a state machine of your own. A service that keeps its own `main`, store and data
//!   gets all but the HTTP API from that crate's module `embedded`.
//!
//! The rest of this page shows the engine beneath both.
//!
//! # A first node
//!
//! A state machine consists of a state, the commands that change it, and their replies. One member
//! is enough for development:
//!
//! ```
//! use std::collections::BTreeMap;
//! use std::time::Duration;
//! use raft_core::{Context, Node, StateMachine};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Clone, Default, Serialize, Deserialize)]
//! struct Stock {
//!     items: BTreeMap<String, u64>,
//! }
//!
//! #[derive(Serialize, Deserialize)]
//! enum Command {
//!     Add { item: String, count: u64 },
//!     Take { item: String, count: u64 },
//! }
//!
//! /// An enum, like the command, so that a later release can append variants.
//! #[derive(Debug, PartialEq, Serialize, Deserialize)]
//! enum Reply {
//!     Left(u64),
//!     OutOfRange,
//! }
//!
//! impl StateMachine for Stock {
//!     type Command = Command;
//!     type Reply = Reply;
//!
//!     fn apply(&mut self, command: Command, _: &Context) -> Reply {
//!         let stock = |item: &str| self.items.get(item).copied().unwrap_or(0);
//!         let (left, item) = match command {
//!             Command::Add { item, count } => (stock(&item).checked_add(count), item),
//!             Command::Take { item, count } => (stock(&item).checked_sub(count), item),
//!         };
//!         let Some(left) = left else { return Reply::OutOfRange };
//!         self.items.insert(item, left);
//!         Reply::Left(left)
//!     }
//! }
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! #   let directory = tempfile::tempdir()?;
//! #   std::env::set_current_dir(&directory)?;
//!     let node = Node::builder(1)
//!         .data_dir("data")
//!         .member(1, "127.0.0.1:7001") // required, but unused while there is only one member
//!         .allow_plaintext()
//!         .start::<Stock>()
//!         .await?;
//!     node.bootstrap().await?;
//!
//!     let timeout = Duration::from_secs(5);
//!     let add = Command::Add { item: "apples".into(), count: 3 };
//!     let answer = node.propose(&add, timeout).await?;
//!     assert_eq!(answer.value, Reply::Left(3));
//!
//!     let apples = node.read(timeout, |stock| stock.items["apples"]).await?;
//!     assert_eq!(apples.value, 3);
//!
//!     node.shutdown().await?;
//!     Ok(())
//! }
//! ```
//!
//! The state machine must be *deterministic*: the same commands lead to the same state on every
//! member. Decide everything that needs a clock, a random number or a file before you propose, and
//! put the result into the command.
//!
//! For fault tolerance, run the same program on three or five machines. Every member accepts
//! commands and reads. `Host` and `embedded::Operator` of `raft-core-host` form such a cluster for
//! you. [Forming a cluster](guide::cluster) shows how to do that with bare nodes.
//!
//! # One way for each need
//!
//! | to | use |
//! |---|---|
//! | replicate a service on SQLite | `Service` and `Database` of `raft-core-sqlite` |
//! | run a new service | `Host` of `raft-core-host` |
//! | run a node in a program of your own | `embedded::Operator` of `raft-core-host` |
//! | try a node, or run one outside Unix | [`Node::builder`], as above |
//! | bring existing data along | [`import`] |
//! | write, so that the caller can retry | [`propose_request`](command::Handle::propose_request) |
//! | write what does no harm twice | [`propose`](command::Handle::propose) |
//! | read a state in memory or on tables | [`read`](TypedNode::read) |
//! | read a store of your own | [`Node::wait_for_read`], and then the store |
//! | answer a readiness probe | [`Node::readiness`] |
//!
//! The other methods serve special needs, such as batches and reads without a quorum.
//!
//! # What to know before you rely on it
//!
//! - **An error does not mean "not applied".** The command may have been applied although the call
//!   failed, because its reply was lost or came too late. [`CommandError::may_have_happened`] and
//!   [`ProposeError::may_have_happened`] return false if it certainly was not. Only then is it safe
//!   to propose a command again that must not be applied twice.
//!   [`propose_request`](command::Handle::propose_request) takes a key and retries on its own: the
//!   command is applied once, a retry gets its first reply, and another request is refused.
//! - **A panic in `apply` stops every node**, because all nodes apply the same commands. So does an
//!   error from an on-disk state machine. Reject an invalid command in its reply instead. After a
//!   panic the data is intact: follow [the runbook](guide::operations#a-panic-in-apply).
//! - **Commands outlive builds.** They stay in the log, and members are updated one at a time. If
//!   you change the format or the effect of commands, raise [`StateMachine::VERSION`], and keep
//!   support for the older format. See [Changing your types](guide::evolution).
//! - **You choose how fresh a read is.** [`TypedNode::read`] includes every change acknowledged
//!   before the call, and needs a quorum. [`TypedNode::read_at`] accepts less ([`ReadLevel`]),
//!   and [`TypedNode::read_local`] needs no other member.
//! - **The data directory is the member.** A node that lost it is another member, and must not
//!   return under its old id. With an [`Assembly`], it returns under its old name with a new id.
//!
//! # State in memory or on disk
//!
//! | state | implement | start with |
//! |---|---|---|
//! | in memory, rebuilt at every start | [`StateMachine`] | [`NodeBuilder::start`] |
//! | on disk, in typed tables | `RedbMachine` of the crate `raft-core-redb` | its `Store::start` |
//! | in SQLite, changed by SQL | nothing | `Service::start` of the crate `raft-core-sqlite` |
//! | in SQLite, changed by typed commands | `SqliteMachine` of that crate | its `Store::start` |
//! | on disk, in a store of your own | [`OnDiskStateMachine`] | [`NodeBuilder::start_on_disk`] |
//!
//! A state in memory gives you a [`TypedNode`]. Its [`node`](command::Handle::node) is the
//! underlying [`Node`], which manages membership, leadership and snapshots. With an
//! [`OnDiskStateMachine`], you use the [`Node`] directly. [`Config`] has all settings.
//!
//! # Limits
//!
//! - If a quorum is lost permanently, the cluster does not recover by itself. [`offline::recover`]
//!   starts a new cluster from one surviving member, and needs no backup. Writes that this member
//!   lacks are lost.
//! - Retries are deduplicated only within a session or with an idempotency key, and only
//!   [until it expires](guide::guarantees#writes). By default, a cluster makes room for up to
//!   3,000 new keys a second. [`Node::set_key_limits`] fixes their number and lifetime.
//! - An unreachable member is never removed automatically, because it may return. With an
//!   [`Assembly`], the cluster does add voters up to the expected number, replace a wiped node, and
//!   promote a standby in place of a voter that has been down for long.
//! - Nodes trust whoever has a [member's certificate](guide::cluster#certificates), and cannot
//!   detect a member that lies.
//!
//! # Where to go next
//!
//! - The [`guide`] covers [guarantees](guide::guarantees), [operation](guide::operations),
//!   [recipes](guide::recipes) and [the source code](guide::tour).
//! - The crate `raft-core-client` sends commands and queries from programs outside the cluster.
//! - [`Node::begin_fresh_backup`] backs up a running node. [`offline`] and the program `raft-core`
//!   (feature `tools`) inspect, back up and restore the files of a stopped one.
//! - `examples/counter.rs` runs three members in one process. `examples/kv_service.rs` is a service
//!   with its own HTTP API and its state on disk.
//!
//! [`Assembly`]: membership::Assembly
//! [`CommandError::may_have_happened`]: error::CommandError::may_have_happened
//! [`OnDiskStateMachine`]: state_machine::OnDiskStateMachine
//! [`ProposeError::may_have_happened`]: error::ProposeError::may_have_happened

mod builder;
pub mod command;
mod config;
mod consensus;
pub mod error;
mod formation;
#[cfg(feature = "fuzzing")]
mod fuzzing;
pub mod guide;
mod identity;
#[doc(hidden)]
pub mod internal;
pub mod membership;
mod node;
mod proposals;
mod reads;
mod runtime;
mod server;
pub mod state_machine;
mod storage;
mod telemetry;
#[cfg(feature = "testing")]
pub mod testing;
mod transport;
mod typed;
mod types;

pub use builder::NodeBuilder;
pub use config::Config;
pub use node::Node;
pub use raft_core_wire::answer::Answer;
pub use raft_core_wire::applied::Applied;
pub use raft_core_wire::command::Command;
pub use raft_core_wire::position::Position;
pub use raft_core_wire::tls::Tls;
pub use storage::{live_backup, offline};
pub use telemetry::event::Event;
pub use typed::TypedNode;
pub use typed::state_machine::{Context, StateMachine};
pub use types::read_level::ReadLevel;
pub use types::status::Status;

/// Brings existing data into a new cluster, as a backup for the ordinary
/// [restore](offline::restore). For tables, use `Store::import` of `raft-core-redb`.
///
/// The restored node may start on the store that was imported, and refuses if that has changed
/// since. All other nodes start with empty stores.
pub mod import {
    pub use crate::typed::import::{state, store};
}

/// Tasks on the leader ([`Node::while_leading`]), and timers ([`StateMachine::next_wake_up`]).
pub mod leader {
    pub use crate::node::leading::lead::Lead;
    pub use crate::node::leading::task::LeaderTask;
    pub use crate::typed::lead::TypedLead;
    pub use crate::typed::lead_handle::LeadHandle;
    pub use crate::types::blocked_timers::BlockedTimers;
    pub use crate::types::log_time::LogTime;
    pub use crate::types::timers::{Timers, WakeUp};
}

/// Metrics as values, as [`Node::metric_families`] and [`Node::storage_health`] return them.
pub mod metric {
    pub use raft_core_base::metrics::{Family, Kind, Series};

    pub use crate::node::health::{StorageHealth, StoredVersions};
    pub use crate::runtime::task_errors::TaskErrors;
    pub use crate::telemetry::metrics::build::{build, set_build};
    pub use crate::types::build_id::BuildId;
}

/// Reads by remote clients; see the [guide](guide::queries).
pub mod query {
    pub use raft_core_wire::schema::QueryTypes;

    pub use crate::typed::queries::Queries;
    pub use crate::types::query_error::QueryError;
}

/// The gRPC library of [`NodeBuilder::services`] and [`Node::channel`], in the version they take.
#[doc(no_inline)]
pub use tonic;
