//! Raft consensus as a library: implement one trait, get a durable replicated service.
//!
//! Several processes, the *members*, each keep the same state. A change that one of them accepts is
//! applied by all, in the same order, once a majority has it on disk. A minority may be killed, cut
//! off or lost at any time without the loss of an acknowledged change.
//!
//! # From nothing to a replicated service
//!
//! **1. The state machine** consists of a state, commands that change it, and their replies. A
//! member is a node that runs it. One member is enough for development:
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
//! **2. A cluster** is the same program on three machines (or on five, of which two may fail), each
//! with its own id, the same list of members, and an empty directory at first: a longer list does
//! not turn a cluster of one into a cluster of three. Every member accepts commands and reads:
//!
//! ```no_run
//! use raft_core::membership::NodeId;
//! use raft_core::{Node, StateMachine, Tls, TypedNode};
//!
//! async fn start<Stock>(id: NodeId) -> Result<TypedNode<Stock>, Box<dyn std::error::Error>>
//! where
//!     Stock: StateMachine, // the one above
//! {
//!     let node = Node::builder(id)
//!         .data_dir("/var/lib/stock")
//!         .listen(([0, 0, 0, 0], 7000))
//!         .member(1, "stock-1.internal:7000")
//!         .member(2, "stock-2.internal:7000")
//!         .member(3, "stock-3.internal:7000")
//!         .tls(Tls::from_files("ca.pem", "cert.pem", "key.pem", "stock.internal")?)
//!         .start::<Stock>()
//!         .await?;
//!     // The first time, this waits until all three have met. Later it returns at once.
//!     node.bootstrap().await?;
//!     Ok(node)
//! }
//! ```
//!
//! Members trust every certificate that `ca.pem` has signed and that contains the common DNS name.
//! Use a private authority for this cluster alone (OpenSSL 3, in bash):
//!
//! ```text
//! ec="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
//! openssl req -x509 $ec -days 3650 -subj "/CN=stock" -keyout ca.key -out ca.pem
//! # once for each member; key.pem and cert.pem go to that member, ca.pem to all, ca.key to none
//! openssl req -x509 $ec -days 365 -subj "/CN=member" -CA ca.pem -CAkey ca.key \
//!     -addext "subjectAltName=DNS:stock.internal" -addext "basicConstraints=critical,CA:FALSE" \
//!     -keyout key.pem -out cert.pem
//! ```
//!
//! These certificates expire after a year: [the guide](guide::operations) describes their renewal.
//!
//! The list only names the first members. Start a later node with the cluster's id
//! ([`NodeBuilder::cluster_id`]) and a list of itself and some members. Then call
//! [`Node::add_learner`] **on the leader** ([`Status::leader`]), which adds the node without a
//! vote, and [`Node::promote`], which gives it one. [`Node::replace`] and [`Node::remove`] remove
//! members. These are methods of [`TypedNode::node`].
//!
//! **3. Without a list**, the nodes find each other. Give each of them its name and address, and
//! the same other fields of [`Assembly`]: the places to search, and the number of nodes that form
//! the cluster. They form it once, when all of them have met. Later nodes join it, and a node that
//! lost its disk returns to its former place:
//!
//! ```no_run
//! use raft_core::Node;
//! use raft_core::membership::Assembly;
//! use raft_core::membership::discovery::{Discovery, DnsAlias};
//! # use raft_core::{StateMachine, Tls};
//! # async fn start<Stock: StateMachine>(tls: Tls) -> Result<(), Box<dyn std::error::Error>> {
//!
//! let dns = Some(DnsAlias { name: "stock.internal".into(), port: 7000 });
//! let assembly = Assembly {
//!     name: "stock-1".into(),
//!     address: "stock-1.internal:7000".into(),
//!     discovery: Discovery { dns, ..Discovery::default() },
//!     bootstrap_expect: 3,
//!     ..Assembly::default()
//! };
//! let node = Node::assemble(assembly)
//!     .data_dir("/var/lib/stock")
//!     .listen(([0, 0, 0, 0], 7000))
//!     .tls(tls)
//!     .start::<Stock>()
//!     .await?;
//! // Waits until this node is a member. `node.node().events()` reports what is missing.
//! node.bootstrap().await?;
//! # Ok(())
//! # }
//! ```
//!
//! `examples/counter.rs` runs three members in one process. `examples/kv_service.rs` is a complete
//! service with an HTTP API and its state on disk. Run it as three processes, kill one, add a
//! fourth. Users reach a service through an API of its own, as in this example. Programs with a
//! certificate of the cluster can also propose through `raft-core-client`: its `TypedClient` uses
//! the service's types without linking this crate.
//!
//! # What to know before you rely on it
//!
//! - **An error does not mean "not applied".** The command may have been applied although the call
//!   failed, because its reply was lost or came too late. [`CommandError::may_have_happened`] and
//!   [`ProposeError::may_have_happened`] return false if it certainly was not. Only then is it safe
//!   to propose a command again that must not be applied twice. A [`TypedSession`]
//!   ([`TypedNode::open_session`]) and [`TypedNode::propose_once`] retry on their own: the
//!   command is applied once, and the caller receives its first reply.
//! - **A rejection is a reply.** If the state does not permit a command, `apply` returns that as
//!   the reply. Errors and panics of the state machine stop the node, and because all nodes apply
//!   the same commands, they stop every node.
//! - **Commands outlive builds.** They stay in the log, and members are updated one at a time. If
//!   you change the format or the effect of commands, raise [`StateMachine::VERSION`], and keep
//!   support for the older format.
//! - **Reads state how recent they are.** [`TypedNode::read`] includes every change acknowledged
//!   before the call, and needs a majority. [`TypedNode::read_at`] accepts less ([`ReadLevel`]),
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
//! | on disk, with the engine's records | [`OnDiskStateMachine`] | [`NodeBuilder::start_on_disk`] |
//!
//! [`TypedNode`] is the typed handle of the first tier, and [`TypedNode::node`] the [`Node`]
//! below it. The last tier has only the [`Node`]. A [`Config`] contains all settings of the
//! builder, with the reason for each default.
//!
//! # How it works inside
//!
//! The following sections are for readers of the source. Paths begin at `src/`; those that contain
//! `src/` begin at `raft-core/`. Guarantees and limits are at the end of this page.
//!
//! # The life of a command
//!
//! 1. [`TypedNode::propose`] encodes a typed command with its version (`typed/handle.rs`) and
//!    calls [`Node::propose`] (`node/proposals.rs`). Batches and streams are divided into groups
//!    (`rpc/src/propose.rs`). `proposals/forward.rs` finds the leader: this node, or another one,
//!    which it reaches over a persistent stream (`rpc/src/propose_stream.rs`) and connection
//!    (`transport/channels.rs`). A [`Session`] (`rpc/src/session.rs`) numbers its commands, and
//!    sends them again if a reply is lost.
//! 2. On the leader, `proposals/proposer.rs` checks the size of the command, whether all voters can
//!    read its version, and how many others are pending. `consensus/propose.rs` adds the time and
//!    passes it to openraft.
//! 3. openraft appends it to the log. `consensus/log.rs` encodes it once and submits it to the
//!    write-ahead log (`log/src/wal.rs`, behind the trait in `log/src/log_store.rs`), which makes
//!    it durable together with all commands that arrived in the meantime.
//! 4. At the same time, `consensus/replication/append_out.rs` streams the same bytes to the other
//!    members. There, `transport/listener.rs` and `rpc/src/tls.rs` have authenticated the
//!    connection, `server.rs` checks the caller (`membership/registry.rs`), and
//!    `consensus/replication/append_in.rs` the request. The member replies when its own log is
//!    durable.
//! 5. The command is committed when a majority has it. On each member, `consensus/apply.rs` waits
//!    until it is durable there too. Unless its session has already applied it
//!    (`consensus/apply/sessions.rs`), it is applied on the state machine's thread or inline
//!    (`consensus/apply/machine.rs`), in one transaction with the engine's own records
//!    (`consensus/apply/engine_records.rs`). A typed command is decoded there and changes the state
//!    in memory (`typed/adapter.rs`).
//! 6. The reply of the state machine returns on the same path, as [`Applied`] or [`Answer`].
//!
//! # The life of a read
//!
//! [`Node::wait_for_read`] (`reads.rs`) waits until this node's state is as recent as the
//! [`ReadLevel`] demands. For a linearizable read, it asks the leader for a read index, which a
//! majority confirms after the call (`reads/shared_round.rs`), and waits until this node has
//! applied the log up to there. Then the application reads its own state, on any member.
//! A remote client's [`query`] waits in the same way (`server/queries.rs`, `reads/queries.rs`).
//!
//! Subscribers follow the log: [`Node::subscribe`] (`reads/subscription.rs`) returns each command
//! after this node has applied it, and [`TypedNode::subscribe`] does so with types and replies.
//!
//! # The life of a leader
//!
//! A leader sends heartbeats (`consensus/timer.rs`). A follower that does not hear it for the
//! leader's lease and an election timeout (together 470 to 700 ms by default, see [`Config`]) asks
//! the others whether they would vote for it (pre-vote), and only then becomes a candidate in a new
//! term. If the leader's connections break and its port is closed, followers do not wait
//! (`consensus/failover.rs`). Votes are records of the log (`consensus/log.rs`). The election
//! itself is openraft's. Every node sees the result in `consensus/status.rs`, from where
//! `node/monitor/status.rs` reports it as events and metrics.
//!
//! When a leader is lost, `proposals/forward.rs` holds back commands until there is another one. It
//! sends those again that certainly were not proposed. The others fail with
//! [`error::ProposeError::Timeout`], because they
//! [may have happened](error::ProposeError::may_have_happened): when their stream to the leader
//! breaks (`rpc/src/propose_stream.rs`), when another leader replaces their entries
//! (`consensus/propose.rs`), or at their deadline. Reads wait in the same way (`reads.rs`). A
//! leader that no longer hears a majority refuses commands, and then no longer reports itself as
//! the leader.
//!
//! Leadership is transferred on request and at shutdown ([`Node::transfer_leadership`],
//! `consensus/transfer.rs`), before a leader is removed (`node/membership.rs`), when its disk hangs
//! (`node/monitor/stalled_disk.rs`), when other members cannot reach it
//! (`node/monitor/reachability.rs`), and to a preferred member (`node/monitor/preference.rs`).
//! While a node leads, it runs the application's [tasks and timers](leader) (`node/leading.rs`).
//!
//! # The life of a node
//!
//! [`Node::start`] (`node/start.rs`) locks the data directory and reads the node's identity
//! (`identity.rs`). It recovers the log, brings the state machine in line with it
//! (`consensus/apply/recovery.rs`), and starts to listen. A node without a list of members searches
//! for them (`formation.rs`; `formation/promise.rs` explains why a second cluster cannot form).
//!
//! From time to time, the node writes a snapshot (`consensus/apply/snapshot_build.rs`,
//! `storage/snapshot.rs`) while it continues to apply entries, and then purges the log before it
//! (`consensus/snapshot/compaction.rs`). A member that is too far behind receives a snapshot
//! (`consensus/replication/send_snapshot.rs`, `consensus/snapshot/receive.rs`). An interrupted
//! transfer continues where it ended, even if there is a newer snapshot meanwhile
//! (`storage/snapshot/offer.rs`).
//!
//! The node ends with [`Node::shutdown`] or [`Node::halt`], or on its own when its disk or state
//! machine fails (`node/shutdown.rs`). It never retries after such an error, because the other
//! members have everything that was acknowledged.
//!
//! # The life of a member
//!
//! [`Node::add_learner`] adds a node without a vote, and [`Node::promote`] gives it one when it has
//! caught up. [`Node::replace`] exchanges two nodes in one change, and [`Node::remove`]
//! removes a member permanently (`node/membership.rs`, `consensus/membership/change.rs`). Every
//! node follows the membership in its log (`node/monitor/membership.rs`). It determines which
//! callers are accepted (`membership/registry.rs`) and where the other members are reached
//! (`transport/channels.rs`).
//!
//! A node that returns with another address announces it (`node/monitor/address.rs`). The leader
//! records it, and completes interrupted changes (`node/monitor/reconcile.rs`). A node that was
//! wiped, copied or removed is refused with the reason, and so is one that answers in place of
//! another (`identity/known_incarnations.rs`).
//!
//! # Guarantees and operation
//!
//! The [`guide`] describes [the guarantees](guide::guarantees), [operation](guide::operations), and
//! [the test for each feature](guide::features). [`offline`] inspects, backs up and restores the
//! files of a stopped node, and so does the program `raft-core` (feature `tools`). [`Node::backup`]
//! backs up a running node.
//!
//! # Limits of this crate
//!
//! - The engine does not know the meaning of commands. It moves bytes.
//! - It cannot know whether a silent member will return. Therefore it never removes a member on its
//!   own. With an [`Assembly`], it adds nodes up to the expected number of voters, returns a wiped
//!   node to its former place, and lends the vote of a member that is silent for long to a standby.
//! - It does not restore a cluster that has lost its majority permanently. Use a backup.
//! - It deduplicates commands only within sessions, and only while it remembers the session: for
//!   one day of log time after the last command, or less if more than 131,072 sessions are open.
//! - It trusts the members. A program with a certificate of the cluster's authority can lie to it.
//!   Requests are checked so that they cannot crash a node, not so that they are true.
//! - Its API, its wire format and its files contain no type of openraft. That engine is pinned
//!   to an exact version.
//!
//! [`Assembly`]: membership::Assembly
//! [`CommandError::may_have_happened`]: error::CommandError::may_have_happened
//! [`OnDiskStateMachine`]: state_machine::OnDiskStateMachine
//! [`ProposeError::may_have_happened`]: error::ProposeError::may_have_happened
//! [`Session`]: command::Session
//! [`TypedSession`]: command::TypedSession

mod builder;
pub mod command;
mod config;
mod consensus;
mod deprecated;
pub mod error;
mod formation;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
pub mod guide;
mod identity;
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
#[doc(hidden)]
pub use deprecated::*;
pub use node::Node;
pub use raft_core_types::answer::Answer;
pub use raft_core_types::applied::Applied;
pub use raft_core_types::command::Command;
pub use raft_core_types::position::Position;
pub use raft_core_types::tls::Tls;
pub use storage::offline;
pub use telemetry::event::Event;
pub use typed::TypedNode;
pub use typed::state_machine::{Context, StateMachine};
pub use types::read_level::ReadLevel;
pub use types::status::Status;

/// Tasks on the leader ([`Node::while_leading`]), and timers ([`StateMachine::next_wake_up`]).
pub mod leader {
    pub use crate::node::leading::lead::Lead;
    pub use crate::node::leading::task::LeaderTask;
    pub use crate::typed::lead::TypedLead;
    pub use crate::typed::lead_handle::LeadHandle;
    pub use crate::types::log_time::LogTime;
    pub use crate::types::timers::{Timers, WakeUp};
}

/// Metrics as values, as [`Node::metric_families`] and [`Node::storage_health`] return them.
pub mod metric {
    pub use raft_core_metrics::{Family, Kind, Series};

    pub use crate::node::health::StorageHealth;
    pub use crate::telemetry::metrics::build::{build, set_build};
}

/// Reads by remote clients; see the [guide](guide::queries).
pub mod query {
    pub use raft_core_types::schema::QueryTypes;

    pub use crate::typed::queries::Queries;
    pub use crate::types::query_error::QueryError;
}

/// The gRPC library of [`NodeBuilder::services`] and [`Node::channel`], in the version they take.
#[doc(no_inline)]
pub use tonic;
