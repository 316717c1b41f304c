//! Members that this node knows, and the check of every caller.
//!
//! - `registry.rs`: what is known of each member, and whether a caller is one. Every call between
//!   members is checked here first; `registry/access.rs` has the table of who may make which call.
//! - `client.rs`: calls to other members; `refusals.rs`: members that refuse this node.
//!
//! Membership changes go through consensus: see `consensus/membership.rs`.
//!
//! May use `error`, `identity`, `runtime`, `telemetry`, `transport`, `types`.

pub(crate) mod client;
pub(crate) mod refusals;
pub(crate) mod registry;

/// Search for the nodes of a cluster: part of [`Assembly`].
pub use raft_core_net::discovery;
pub use raft_core_wire::member::{ClusterId, Member, NodeId, cluster_id};

pub use crate::types::assembly::Assembly;
pub use crate::types::formation_veto::FormationVeto;
pub use crate::types::membership::{MemberRecord, Members, QuorumHealth, UniqueField};
pub use crate::types::readiness::Readiness;
pub use crate::types::status::Role;
pub use crate::types::waiting::{BlockReason, JoinRejection, WaitReason};
