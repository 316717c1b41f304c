//! Result of applying an entry, as reported to the proposer.

use std::fmt;

use bytes::Bytes;
use raft_core_wire::position::Position;

/// Result of applying an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ProposalOutcome {
    /// The entry was applied, with this reply. The reply is empty if the entry has no command.
    Applied(Bytes),
    /// The command was already applied in its session, at this position and with this reply.
    Replayed(Position, Bytes),
    /// The session rejected the command. The entry changed nothing.
    Refused(SessionRejection),
    /// The key was already used, for this or another request, and had this reply.
    Compared(ComparedRequest, Bytes),
    /// The command, or the same request under its key, was applied there, and its reply is gone.
    ReplyNotKept(Position),
}

/// How a request under a used key relates to the first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ComparedRequest {
    pub(crate) first: Position,
    pub(crate) is_same: bool,
}

impl ProposalOutcome {
    /// Adds the comparison to the outcome of a repeated key.
    pub(crate) fn of_request(self, request: ComparedRequest) -> ProposalOutcome {
        match self {
            ProposalOutcome::Replayed(_, reply) => ProposalOutcome::Compared(request, reply),
            // "Its reply is forgotten" would tell another request that it was applied.
            _ if !request.is_same => ProposalOutcome::Compared(request, Bytes::new()),
            _ => ProposalOutcome::ReplyNotKept(request.first),
        }
    }
}

/// Reason why a command of a session is not applied at its position in the log. An earlier entry
/// may already have applied the same command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionRejection {
    /// The session is not open.
    Expired,
    /// The client has acknowledged the reply, or the reply was too long to store.
    Forgotten,
    /// The session table or the window of the session is full.
    Crowded,
}

impl Default for ProposalOutcome {
    fn default() -> ProposalOutcome {
        ProposalOutcome::Applied(Bytes::new())
    }
}

impl fmt::Display for ProposalOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProposalOutcome::Applied(reply) => write!(f, "applied, reply of {} bytes", reply.len()),
            ProposalOutcome::Replayed(position, _) | ProposalOutcome::ReplyNotKept(position) => {
                write!(f, "applied before, at {position}")
            }
            ProposalOutcome::Compared(request, _) => write!(f, "key used at {}", request.first),
            ProposalOutcome::Refused(rejection) => write!(f, "refused: {rejection:?}"),
        }
    }
}
