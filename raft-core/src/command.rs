//! Sessions, which apply each command once; packs; and subscriptions to applied commands.

pub use raft_core_wire::id::{InvalidId, SessionId};
pub use raft_core_wire::key::IdempotencyKey;
pub use raft_core_wire::request::{KeyedAnswer, KeyedRequest};
pub use raft_core_wire::rpc::packer::Packer;
pub use raft_core_wire::typed_reply::TypedReply;
pub use raft_core_wire::{codec, schema};

pub use crate::node::key_limits::KeyLimits;
pub use crate::node::session::Session;
pub use crate::reads::subscription::Subscription;
pub use crate::typed::handle::Handle;
pub use crate::typed::protocol::Protocol;
pub use crate::typed::session::TypedSession;
pub use crate::typed::subscription::{TypedAppliedCommand, TypedSubscription};
pub use crate::types::applied_command::AppliedCommand;

/// What the stores on redb and SQLite need of the engine. It is no part of the stable API.
#[doc(hidden)]
pub mod support {
    pub use crate::consensus::apply::recovery::{applied_in, version_in};
    pub use crate::node::program::checksum as program_checksum;
    pub use crate::runtime::applying::outside_apply;
    pub use crate::typed::protocol::types_of;
    pub use crate::typed::queries::answer_with;
    pub use crate::types::obstacle::{MIGRATION_TASK, Obstacle};
    pub use crate::types::typed_support::{ConcurrentQueries, TypedSupport};
}
