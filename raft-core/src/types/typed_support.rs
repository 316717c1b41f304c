//! What the engine and the test kit know about a typed state machine: one in memory, on redb, or a
//! store of the application's own that has declared its protocol.

use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use raft_core_wire::answer::Answer;
use raft_core_wire::codec::Variants;
use raft_core_wire::schema::{Checksum, StoredForm};
use raft_core_wire::typed_reply::{TypedReply, is_void};

use crate::types::blocked_timers::Blockage;

/// Number of characters of a reply that an error message shows.
const SHOWN_CHARACTERS: usize = 300;

/// Answers a query while commands are applied. Returns `None` once the machine has stopped.
pub type ConcurrentQueries =
    Box<dyn Fn(&[u8]) -> Option<Result<Answer<Bytes>, String>> + Send + Sync>;

/// Tells from the version and the payload of a command whether it frees space.
pub type FreesSpace = fn(u32, &[u8]) -> bool;

/// Description of a machine whose replies are `TypedReply`s. It is no part of the stable API.
#[non_exhaustive]
pub struct TypedSupport {
    /// Name of the machine's type. One program can contain several.
    pub(crate) name: &'static str,
    pub(crate) version: u32,
    pub(crate) reads_command: fn(u32, &[u8]) -> bool,
    /// Tells from its payload whether only a member may propose a command.
    pub(crate) is_for_members: fn(&[u8]) -> bool,
    pub(crate) command_variants: Variants,
    pub(crate) reply_variants: Variants,
    pub(crate) reply_checksum: Checksum,
    /// Sums replies for a comparison with other builds; `None` if their type is not wholly known.
    pub(crate) portable_checksum: Option<Checksum>,
    /// Whether the application wrote the store. It may then read it unseen, and the store can
    /// neither undo a trial nor be filled from the source of an import.
    pub(crate) is_own_store: bool,
    /// Decodes a reply and encodes it again, which gives it the form that this build writes.
    pub(crate) recode_reply: fn(&[u8]) -> Option<Bytes>,
    /// Traces the type of the replies, if that is allowed.
    pub(crate) reply_form: Option<fn() -> StoredForm>,
    /// The next wake-up, if it cannot be encoded.
    pub(crate) bad_wake_up: Blockage,
    /// Returns a checksum of the state in a snapshot, whatever the order of its maps.
    pub image_checksum: fn(&[u8]) -> Option<u64>,
    /// Whether the machine applies the entry that enables strict mode.
    pub has_strict_mode: bool,
    /// Whether it has applied that entry, or began in strict mode.
    pub is_strict: AtomicBool,
    /// Tells whether that many bytes would stay free after the switch to strict mode. Blocks.
    pub has_room_to_sort: Option<Box<dyn Fn(u64) -> bool + Send + Sync>>,
    /// Whether a node that is not temporary runs the machine. It is set before the first call that
    /// needs the state.
    pub is_in_service: AtomicBool,
    /// Replaces `answer_query`.
    pub queries: Option<ConcurrentQueries>,
    /// The first flaw of a type that showed while commands were applied, for the test kit.
    pub flaw: OnceLock<String>,
}

impl TypedSupport {
    /// Returns a checksum of an encoded reply, whatever the order of its maps.
    pub(crate) fn checksum_of_reply(&self, reply: &[u8]) -> u64 {
        checksum_of_reply(&self.reply_checksum, reply)
    }

    /// Returns whether this build's reply means the same as the one that another build has stored.
    pub(crate) fn is_same_reply(&self, stored: &[u8], replayed: &[u8]) -> bool {
        if stored == replayed {
            return true;
        }
        // The caller has only learnt that the command was applied.
        if is_unencodable(stored) {
            return !is_void(replayed);
        }

        // JSON text has another form once its type has gained an optional field.
        let checksum = |reply: &[u8]| match (self.recode_reply)(reply) {
            Some(recoded) => self.checksum_of_reply(&recoded),
            None => self.checksum_of_reply(reply),
        };
        checksum(stored) == checksum(replayed)
    }

    /// Describes an encoded reply in an error message.
    pub(crate) fn show_reply(&self, reply: &[u8]) -> String {
        if is_void(reply) {
            return "a refusal, because the command cannot be decoded or stored".into();
        }
        if is_unencodable(reply) {
            return "a reply that cannot be encoded".into();
        }

        let body = reply.get(1..).unwrap_or_default();
        let text = self.reply_form.and_then(|form| form().show(body));
        let text = text.unwrap_or_else(|| format!("the bytes {}", hex::encode(body)));
        match text.char_indices().nth(SHOWN_CHARACTERS) {
            Some((end, _)) => format!("{}...", &text[..end]),
            None => text,
        }
    }
}

/// Returns the checksum of an encoded `TypedReply`, given that of the type within it.
pub(crate) fn checksum_of_reply(checksum: &Checksum, reply: &[u8]) -> u64 {
    reply.split_first().map_or(0, |(kind, body)| checksum.of(body) ^ u64::from(*kind))
}

fn is_unencodable(reply: &[u8]) -> bool {
    TypedReply::<()>::Unencodable.encode() == reply
}

impl fmt::Debug for TypedSupport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TypedSupport").field("version", &self.version).finish_non_exhaustive()
    }
}
