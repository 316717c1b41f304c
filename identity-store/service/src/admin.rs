//! Administration by the owner of a manager's files: state of all managers, their members,
//! leadership, snapshots and accounts.
//!
//! - `socket.rs`: the socket in the data directory, and the client that commands use.
//! - `service.rs`: the gRPC service. The socket has one, and the port between managers another, to
//!   which managers pass on changes that only the leader can make.
//! - `cluster_status.rs`: state of this manager, and of all others that answer it.
//! - `observations.rs`: its disk and its network, as it has measured them.
//! - `accounts.rs`: accounts of users.
//! - `audit_log.rs`: the record of every act.

mod accounts;
mod audit_log;
pub(crate) mod cluster_status;
pub(crate) mod observations;
pub(crate) mod service;
pub(crate) mod socket;

pub use audit_log::Act;
pub use raft_core_ops::admin::membership::name;
pub use raft_core_ops::admin::socket::AdminError;
pub use socket::{connect, connect_clock, connect_trust};
