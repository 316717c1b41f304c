//! Outcome of an applied command.

use bytes::Bytes;

use crate::position::Position;

/// Outcome of an applied command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Applied {
    /// Log position at which the command was applied, even if that was before this call.
    pub position: Position,
    /// Reply of the state machine, as bytes. **The bytes of a typed service (`StateMachine`) are
    /// not an encoded reply**: they start with a [`TypedReply`](crate::typed_reply::TypedReply),
    /// and decoding them as the reply may succeed and return a wrong value. Decode them with
    /// [`Applied::answer`]; a typed node or client does so automatically.
    pub reply: Bytes,
    /// True if the command's session had already applied it, at `position`. `reply` is then the
    /// original reply.
    pub replayed: bool,
    /// Whether a replayed command or [`KeyedRequest`](crate::request::KeyedRequest) has the hash of
    /// the first one. It is `None` if the cluster has kept no hash that it can compare.
    pub is_same_request: Option<bool>,
}

impl Applied {
    /// Creates an outcome.
    #[must_use]
    pub fn new(position: Position, reply: Bytes, replayed: bool) -> Applied {
        Applied { position, reply, replayed, is_same_request: None }
    }
}
