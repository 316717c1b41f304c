//! Plain values that the whole crate shares: members, status, levels, settings.
//!
//! They have no tasks, files or connections. Most of them are public. Those that remote clients
//! know as well are in the crate `raft-core-wire`.
//!
//! - `membership.rs`, `name.rs`: members, and changes to them.
//! - `entry_kind.rs`: the kinds of entries in the log, among them the engine's own.
//! - `level.rs`: which of them a build can apply.
//! - `waiting.rs`: why a node does not belong to a cluster yet.
//! - `rejection.rs`: why one node refuses another.
//! - `status.rs`, `readiness.rs`: a node as it sees itself.
//! - `applied_command.rs`, `read_level.rs`: what callers receive, and ask for.
//! - `assembly.rs`: settings of a node that finds its cluster by itself.
//! - `checked_types.rs`: the types of a typed service, here and on the other members.
//!
//! May use no other part of this crate.

pub(crate) mod applied_command;
pub(crate) mod assembly;
pub(crate) mod blocked_timers;
pub(crate) mod build_id;
pub(crate) mod changed_reply;
pub(crate) mod checked_types;
pub(crate) mod entry_kind;
pub(crate) mod formation_veto;
pub(crate) mod key_limits;
pub(crate) mod level;
pub(crate) mod log_time;
pub(crate) mod membership;
pub(crate) mod name;
pub(crate) mod obstacle;
pub(crate) mod query_error;
pub(crate) mod read_level;
pub(crate) mod readiness;
pub(crate) mod rejection;
pub(crate) mod release;
pub(crate) mod status;
pub(crate) mod store_disk;
pub(crate) mod store_link;
pub(crate) mod strict_mode;
pub(crate) mod timers;
pub(crate) mod typed_support;
pub(crate) mod waiting;
