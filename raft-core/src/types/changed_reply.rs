//! The refusal of a build that would rewrite what was acknowledged.

use raft_core_types::position::Position;
use thiserror::Error;

/// The environment variable that overrides the refusal up to a position.
pub(crate) const ACCEPT_VARIABLE: &str = "RAFT_ACCEPT_CHANGED_REPLIES";

/// The first command of a replay to which this build
/// [replies differently](crate::guide::evolution#fixing-a-bug-in-apply) than the one that applied
/// it.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "the command at {position} was answered with {stored}, but this build answers {replayed}. The \
     data is unchanged, so start the previous build again. Then raise VERSION, and let `apply` \
     keep its old effect where `context.version` is older (see \"If a build is refused\" in \
     raft-core's guide). To change acknowledged results instead, set {ACCEPT_VARIABLE}={last}"
)]
#[non_exhaustive]
pub struct ChangedReply {
    /// Position of the command.
    pub position: Position,
    /// The reply that it got, as text for people.
    pub stored: String,
    /// The reply of this build.
    pub replayed: String,
    /// Position of the last stored reply. Accepting the changes up to it lets the node start.
    pub last: Position,
}
