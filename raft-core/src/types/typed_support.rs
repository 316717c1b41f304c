//! What the engine and the test kit know about a typed state machine, in memory or on redb.

use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use raft_core_types::answer::Answer;
use raft_core_types::codec::Variants;
use raft_core_types::schema::Checksum;

use crate::types::blocked_timers::Blockage;

/// Answers a query while commands are applied. Returns `None` once the machine has stopped.
pub type ConcurrentQueries =
    Box<dyn Fn(&[u8]) -> Option<Result<Answer<Bytes>, String>> + Send + Sync>;

/// Tells from the version and the payload of a command whether it frees space.
pub type FreesSpace = fn(u32, &[u8]) -> bool;

/// Description of a machine whose replies are `TypedReply`s. It is no part of the stable API.
#[non_exhaustive]
pub struct TypedSupport {
    pub(crate) version: u32,
    pub(crate) reads_command: fn(u32, &[u8]) -> bool,
    pub(crate) command_variants: Variants,
    pub(crate) reply_variants: Variants,
    pub(crate) reply_checksum: Checksum,
    /// The next wake-up, if it cannot be encoded.
    pub(crate) bad_wake_up: Blockage,
    /// Returns a checksum of the state in a snapshot, whatever the order of its maps.
    pub image_checksum: fn(&[u8]) -> Option<u64>,
    /// Whether the machine applies the entry that enables strict mode.
    pub has_strict_mode: bool,
    /// Whether it has applied that entry, or began in strict mode.
    pub is_strict: AtomicBool,
    /// Replaces `answer_query`.
    pub queries: Option<ConcurrentQueries>,
    /// The first flaw of a type that showed while commands were applied, for the test kit.
    pub flaw: OnceLock<String>,
}

impl TypedSupport {
    /// Returns a checksum of an encoded reply, whatever the order of its maps.
    pub(crate) fn checksum_of_reply(&self, reply: &[u8]) -> u64 {
        reply
            .split_first()
            .map_or(0, |(kind, body)| self.reply_checksum.of(body) ^ u64::from(*kind))
    }
}

impl fmt::Debug for TypedSupport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TypedSupport").field("version", &self.version).finish_non_exhaustive()
    }
}
