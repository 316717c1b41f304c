//! Errors of proposed commands, the same for members and remote clients.

use thiserror::Error;

use crate::answer::ReplyError;
use crate::codec::Unencodable;
use crate::member::{Member, NodeId};
use crate::position::Position;
use crate::schema::SchemaChange;
use crate::stop_reason::StopReason;

/// Error of proposing a command.
///
/// Use [`may_have_happened`](ProposeError::may_have_happened) to find out whether it is safe to
/// propose the command again.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum ProposeError {
    /// This node is not the leader, or not the leader of the requested term. Nothing was proposed.
    /// Only returned by calls that are never forwarded.
    #[error("this node is not the leader; the leader is {}. Retry at the leader", known(.leader))]
    NotLeader {
        /// Current leader, if known.
        leader: Option<Member>,
    },
    /// The command exceeds the maximum entry size. Nothing was proposed.
    #[error("the command is too large: {bytes} bytes; at most {limit} are accepted. Split it")]
    TooLarge {
        /// Size of the command, in bytes.
        bytes: usize,
        /// Maximum size, in bytes.
        limit: usize,
    },
    /// Too many commands, or too many bytes of them, are in flight, in the cluster or in the
    /// session; or those in flight would take too long for the timeout; or there is no room for
    /// another session or idempotency key. This call has not applied the command and will not; try
    /// again later.
    #[error("overloaded: too many commands under way; retry later")]
    Overloaded,
    /// Some voters cannot read this version of the command yet. Nothing was proposed. The command
    /// is accepted once all voters run a build that can read it.
    #[error("the members {by:?} cannot read commands of version {version} yet; upgrade them first")]
    VersionNotReadable {
        /// Version of the command.
        version: u32,
        /// Voters that cannot read it, as far as known.
        by: Vec<NodeId>,
    },
    /// The session is not open: it was never opened, has expired, or was closed to make room for
    /// others.
    #[error("{}", match proposed {
        true => unknown_outcome("the session has expired"),
        false => "the session has expired or was never opened; open a new one".into(),
    })]
    SessionExpired {
        /// Whether this attempt or an earlier one had proposed the command, which may then have
        /// been applied before the session ended.
        proposed: bool,
    },
    /// The session has already processed the command but no longer has its reply. Either the client
    /// has moved on to later commands, or the reply was longer than 2,048 bytes and the leader does
    /// not keep it for subscribers, or cannot send it.
    #[error(
        "the command was already processed, but the session no longer stores its reply; read the \
         state to learn the result"
    )]
    ReplyForgotten,
    /// Free disk space is below the threshold (`Config::low_disk_bytes`) on the leader or on too
    /// many voters. Nothing was proposed. Commands are accepted again automatically once there is
    /// enough space.
    #[error("command refused: low disk space on the leader or on too many voters; free some space")]
    LowDisk,
    /// No leader was found or could be reached before the deadline. Nothing was proposed.
    #[error("no leader was found in time: {detail}. Check that a quorum is running, and retry")]
    NoLeader {
        /// Result of the last attempt, for a human.
        detail: String,
    },
    /// The deadline passed, or the leader was lost, while the command was in flight. The command
    /// may still be applied.
    #[error("{}", unknown_outcome(detail))]
    Timeout {
        /// Reason why there is no reply, for a human.
        detail: String,
    },
    /// The node has stopped.
    #[error("{}", if *proposed { unknown_outcome(&reason.cause()) } else { reason.to_string() })]
    Stopped {
        /// Reason why it stopped.
        reason: StopReason,
        /// Whether the command was already in flight, so that it may still be applied.
        proposed: bool,
    },
    /// Decoding the command would endanger the members: it is nested too deeply, or it claims more
    /// than a million elements that take no bytes. Nothing was proposed.
    #[error(
        "the command is nested beyond {limit} levels, or has too many empty elements; flatten or \
         split it, or raise the members' `max_nesting`"
    )]
    TooDeep {
        /// Maximum number of levels. Types with very large stack frames reach fewer.
        limit: u32,
    },
    /// The idempotency key was used for another command, or for another
    /// [`KeyedRequest`](crate::request::KeyedRequest). This one was not applied.
    #[error(
        "the key was used for a different request, which was applied at {position}. If this is a \
         retry, send it exactly as before; a new request needs a new key"
    )]
    KeyReused {
        /// Position of the first command.
        position: Position,
    },
    /// The command was applied, but its reply is not available. Either the leader could not send
    /// it, because it has more than 9 MiB or too many large replies were unread. Or a
    /// [`KeyedRequest`](crate::request::KeyedRequest) was applied before, with a reply of more than
    /// 2,048 bytes that the leader does not keep for subscribers.
    #[error(
        "the request was applied at {position}, but its reply was too large to keep or send; read \
         the state to learn the result"
    )]
    ReplyNotKept {
        /// Position of the command.
        position: Position,
    },
}

impl ProposeError {
    /// Returns `true` if the command may have been applied or may still be applied. If `false`, it
    /// was not and will not be, so it is safe to propose it again.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        match self {
            ProposeError::Timeout { .. }
            | ProposeError::ReplyForgotten
            | ProposeError::ReplyNotKept { .. } => true,
            ProposeError::Stopped { proposed, .. } | ProposeError::SessionExpired { proposed } => {
                *proposed
            }
            ProposeError::NotLeader { .. }
            | ProposeError::TooLarge { .. }
            | ProposeError::TooDeep { .. }
            | ProposeError::KeyReused { .. }
            | ProposeError::Overloaded
            | ProposeError::LowDisk
            | ProposeError::VersionNotReadable { .. }
            | ProposeError::NoLeader { .. } => false,
        }
    }
}

/// Error of a typed command.
///
/// Use [`may_have_happened`](CommandError::may_have_happened) to find out whether it is safe to
/// propose the command again.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum CommandError {
    /// The command could not be encoded. Nothing was proposed.
    #[error("failed to propose the command, so correct its type or value before retrying: {0}")]
    Unencodable(#[from] Unencodable),
    /// The command is in the log but its reply is not available: the command could not be decoded
    /// there, or the reply could not be decoded here.
    #[error(transparent)]
    Reply(#[from] ReplyError),
    /// The command was not proposed, or its outcome is unknown.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// The command or its reply would be read wrong. Nothing was proposed.
    #[error("the command was not proposed, because the types differ from the members': {0}")]
    Schema(#[from] Box<SchemaChange>),
    /// This member's SQLite has not had a migration that the command needs. Nothing was proposed.
    #[error(
        "the command needs migration {migration}, which has not been applied yet; that takes a \
         leader, and a build that has it on every voter"
    )]
    NotMigrated {
        /// Number of the migration.
        migration: u32,
    },
}

impl CommandError {
    /// Returns `true` if the command was applied, may have been applied or may still be applied. If
    /// `false`, it was not and will not be, so it is safe to propose it again.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        match self {
            CommandError::Unencodable(_)
            | CommandError::Schema(_)
            | CommandError::NotMigrated { .. } => false,
            CommandError::Reply(error) => error.may_have_happened(),
            CommandError::Propose(error) => error.may_have_happened(),
        }
    }
}

/// Words every failure of a command that may still be applied. It must never advise a retry.
fn unknown_outcome(cause: &str) -> String {
    format!(
        "the outcome is unknown: {cause}. The command may still be applied, so check before \
         proposing it again"
    )
}

fn known(leader: &Option<Member>) -> String {
    leader.as_ref().map_or("unknown".into(), |member| format!("node {}", member.id))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_command_that_may_have_been_applied_gets_no_advice_to_repeat_it() {
        let full_disk = Arc::new(std::io::Error::other("the disk is full"));
        let reasons = [
            StopReason::Shutdown,
            StopReason::Halted,
            StopReason::Removed,
            StopReason::Retired("it is a copy".into()),
            StopReason::Failed(full_disk),
        ];
        let stopped = reasons.map(|reason| ProposeError::Stopped { reason, proposed: true });
        let others = [
            ProposeError::SessionExpired { proposed: true },
            ProposeError::Timeout { detail: "the leader was lost".into() },
        ];

        for error in stopped.into_iter().chain(others) {
            let text = error.to_string();
            assert!(error.may_have_happened() && text.starts_with("the outcome is unknown: "));
            for advice in ["retry", "try again", "another member", "a new one"] {
                assert!(!text.contains(advice), "{text}");
            }
        }
    }
}
