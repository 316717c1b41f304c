//! Sessions, which apply each command once; packs; and subscriptions to applied commands.

pub use raft_core_wire::id::{InvalidId, SessionId};
pub use raft_core_wire::key::IdempotencyKey;
pub use raft_core_wire::public::{codec, schema};
pub use raft_core_wire::request::{KeyedAnswer, KeyedRequest};
pub use raft_core_wire::rpc::packer::Packer;
pub use raft_core_wire::typed_reply::TypedReply;

pub use crate::node::key_limits::KeyLimits;
pub use crate::node::session::Session;
pub use crate::reads::subscription::Subscription;
pub use crate::typed::handle::Handle;
pub use crate::typed::protocol::Protocol;
pub use crate::typed::session::TypedSession;
pub use crate::typed::subscription::{TypedAppliedCommand, TypedSubscription};
pub use crate::types::applied_command::AppliedCommand;
