//! Sessions, which apply each command once; packs; and subscriptions to applied commands.

pub use raft_core_rpc::packer::Packer;
pub use raft_core_types::id::{InvalidId, SessionId};
pub use raft_core_types::key::IdempotencyKey;
pub use raft_core_types::{codec, schema};

pub use crate::node::session::Session;
pub use crate::reads::subscription::Subscription;
pub use crate::typed::proposals::TypedSession;
pub use crate::typed::subscription::{TypedAppliedCommand, TypedSubscription};
pub use crate::types::applied_command::AppliedCommand;
