//! Commands as delivered to subscribers.

use bytes::Bytes;
use raft_core_wire::id::SessionId;
use raft_core_wire::position::Position;

/// An applied command. A subscription without gaps delivers each applied command once, and no
/// others.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AppliedCommand {
    /// Position of the command in the log.
    pub position: Position,
    /// Log time that the leader gave the command, in milliseconds since 1970. The state machine
    /// received another time if this one is behind that of the entry before, or if a leader before
    /// 0.1.1 set it more than an hour ahead of that.
    pub time_unix_ms: u64,
    /// Version of the payload's format, as declared by the proposer.
    pub version: u32,
    /// Id of the client's session and sequence number of the command, if it was proposed in a
    /// session. Repeated and refused commands are in the log as well but are not delivered. A
    /// sequence number only recurs if its session was forgotten and opened again; it then belongs
    /// to another command, which was applied.
    pub session: Option<(SessionId, u64)>,
    /// Payload, as proposed. It shares its memory with other commands, so copy what is kept.
    pub payload: Bytes,
    /// Whether the leader could not decode the command, so that it changed nothing.
    pub(crate) is_void: bool,
}

impl AppliedCommand {
    /// Returns `true` if the leader could not decode the command, so that it changed nothing. Only
    /// an untyped subscription to a typed service delivers such commands.
    #[must_use]
    pub fn is_void(&self) -> bool {
        self.is_void
    }
}
