//! Administration by the owner of a manager's files: state of all managers, their members,
//! leadership, snapshots and accounts.
//!
//! The module `life` of `raft-core-ops` answers the commands that every node has.
//!
//! - `socket.rs`: the client that commands use.
//! - `observations.rs`: its status.
//! - `accounts.rs`: accounts of users.
//! - `trust.rs`: the key log and the roster.
//! - `audit_log.rs`: the record of every act.

pub(crate) mod accounts;
pub(crate) mod audit_log;
pub(crate) mod observations;
mod socket;
pub(crate) mod trust;

pub(crate) use audit_log::Act;
pub use raft_core_ops::internal::admin::membership::name;
pub use socket::connect;
