//! Remote client of any raft-core service. It does not link the consensus engine.
//!
//! Use it in programs that are not members: tools, gateways, and services whose state lives
//! elsewhere. The client sends commands to the leader and reports their outcome exactly, including
//! when the outcome is unknown.
//!
//! Give it a certificate of the cluster's CA without the members' DNS name, such as one from
//! `certs client NAME`. Bare and embedded nodes accept that, except those of a `Database`. Call a
//! hosted service by HTTP instead.
//!
//! # A client
//!
//! The service and its clients share the command and reply types, ideally in a crate of their own
//! that depends on serde alone. The members' `StateMachine` uses them as `Command` and `Reply`; a
//! remote program builds a [`TypedClient`] from them:
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use raft_core_client::discovery::Discovery;
//! use raft_core_client::{Client, ClientConfig, Tls, TypedClient};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize)]
//! enum Command {
//!     Add { item: String, count: u64 },
//! }
//!
//! #[derive(Debug, Deserialize)]
//! enum Reply {
//!     Left(u64),
//! }
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let config = ClientConfig {
//!     discovery: Discovery::fixed(["stock-1.internal:7000", "stock-2.internal:7000"]),
//!     tls: Some(Tls::from_files("ca.pem", "client.pem", "client.key", "stock.internal")?),
//!     ..ClientConfig::default()
//! };
//! let timeout = Duration::from_secs(5);
//! let client = Client::connect(config, timeout).await?;
//! // The service's `StateMachine::version_of`: the command format has not changed so far.
//! let stock = TypedClient::<Command, Reply>::new(client, |_| 1);
//!
//! let add = Command::Add { item: "apples".into(), count: 3 };
//! match stock.propose(&add, timeout).await {
//!     Ok(answer) => println!("{:?} at {}", answer.value, answer.position),
//!     Err(error) if error.may_have_happened() => println!("perhaps: {error}"),
//!     Err(error) => println!("certainly not: {error}"),
//! }
//!
//! // Sent again under the same key, it is applied once and returns its first reply.
//! stock.propose_once("order 17", &add, timeout).await?;
//! # Ok(())
//! # }
//! ```
//!
//! `examples/stock.rs` runs the same against three members, with certificates.
//!
//! A [`QueryClient`](query::QueryClient) reads the state, at any level of consistency.
//!
//! A plain [`Client`] sends and receives bytes, for services whose state machine does the same
//! (`OnDiskStateMachine`). The bytes that a typed service returns to it **are not an encoded
//! reply**: [`Applied::answer`] decodes them, and [`typed_reply`] describes the format for programs
//! in other languages.
//!
//! # The life of a command
//!
//! 1. [`Client::propose`] (`client.rs`) starts a call (`caller.rs`) to the last known leader, or
//!    else to the first address of the route (`route.rs`), which [`discovery`] filled. A
//!    [`TypedClient`] (`typed.rs`) encodes the command first.
//! 2. If there is no connection, one is made: TCP, mutual TLS 1.3 (`tls.rs`), and a `Hello` that
//!    returns the cluster and node id of the member (`connection.rs`). One connection is one TCP
//!    connection. It never reconnects, so a call on a dead connection is known not to have been
//!    sent.
//! 3. The command is sent once (`call.rs`), on the one long-lived stream of its connection, batched
//!    with other commands proposed at the same time. A member that is not the leader returns a
//!    hint, which the client follows (`search.rs`). A member that cannot have proposed the command
//!    is skipped for the next one. Both go on until shortly before the deadline. Members get a
//!    shorter timeout than the caller, so that their reply arrives in time.
//! 4. Any other failure after the command was sent ends in [`ProposeError::Timeout`], and the
//!    caller decides. A command with a key or of a [`Session`] is sent again instead, and applied
//!    once.
//!
//! The stream, sessions and the check of certificates are those that members use, too: they are in
//! the module `rpc` of `raft-core-wire`.
//!
//! # What this crate does not do
//!
//! Without a key or a session, it never resends a command that may have been applied. It trusts
//! exactly the members that the cluster's certificate authority vouches for.

mod call;
mod caller;
mod client;
mod config;
mod connection;
mod error;
mod form;
pub mod query;
mod query_stream;
mod route;
mod search;
mod tls;
mod typed;

pub use client::{Client, Session};
pub use config::ClientConfig;
pub use error::ConnectError;
pub use raft_core_wire::answer::{Answer, ReplyError};
pub use raft_core_wire::applied::Applied;
pub use raft_core_wire::command::Command;
pub use raft_core_wire::error::{CommandError, ProposeError};
pub use raft_core_wire::id::{ClusterId, InvalidId, SessionId};
pub use raft_core_wire::key::IdempotencyKey;
pub use raft_core_wire::member::{Member, NodeId};
pub use raft_core_wire::position::Position;
pub use raft_core_wire::public::{codec, request, typed_reply};
pub use raft_core_wire::rpc::packer::Packer;
pub use raft_core_wire::rpc::tls::TlsError;
pub use raft_core_wire::schema::SchemaChange;
pub use raft_core_wire::stop_reason::StopReason;
pub use raft_core_wire::tls::Tls;
pub use typed::{TypedClient, TypedSession};

/// Discovery of the cluster's members, a part of [`ClientConfig`].
pub use raft_core_net::discovery;
