//! Violations that the check of a history can find.

use std::fmt;

use bytes::Bytes;
use raft_core_wire::position::Position;
use thiserror::Error;

/// A guarantee that is violated, or could not be confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Anomaly {
    /// An acknowledged write is not in the log.
    #[error("lost: {write} was acknowledged and is not in the log")]
    Lost {
        /// The write.
        write: Shown,
    },
    /// A write was applied more than once.
    #[error("doubled: {write} was applied at {first} and again at {second}")]
    Doubled {
        /// The write.
        write: Shown,
        /// Position of the first occurrence.
        first: Position,
        /// Position of the second occurrence.
        second: Position,
    },
    /// A write was acknowledged at another position than it has in the log.
    #[error("misplaced: {write} was acknowledged at {said} and stands at {found}")]
    Misplaced {
        /// The write.
        write: Shown,
        /// Position in the reply.
        said: Position,
        /// Position in the log.
        found: Position,
    },
    /// A rejected write was applied.
    #[error("refused and yet applied: {write}, at {found}")]
    RefusedAndApplied {
        /// The write.
        write: Shown,
        /// Position in the log.
        found: Position,
    },
    /// The log contains a command that was never proposed.
    #[error("never proposed: {write} is in the log at {found}")]
    OutOfNowhere {
        /// The command.
        write: Shown,
        /// Position in the log.
        found: Position,
    },
    /// The given log is not in order.
    #[error("log positions must increase, but go from {before} to {after}")]
    Disorder {
        /// Position of an entry.
        before: Position,
        /// Position of the next entry.
        after: Position,
    },
    /// A read does not contain an operation that had ended before the read began.
    #[error("stale: {read} was answered at {at}, after an operation at {floor} had ended")]
    StaleRead {
        /// The query.
        read: Shown,
        /// Position in the reply.
        at: Position,
        /// Minimum position that the read should have seen.
        floor: Position,
    },
    /// A write precedes an operation in the log that had ended before the write began.
    #[error(
        "out of order: {write} stands at {at}, and began after an operation at {floor} had ended"
    )]
    WriteBeforeItsTime {
        /// The write.
        write: Shown,
        /// Position in the log.
        at: Position,
        /// Position that the write should follow.
        floor: Position,
    },
    /// A reply differs from the one that the log implies.
    #[error(
        "wrong: {operation} at {at} was answered with {found}, but replaying the log gives \
         {expected}"
    )]
    WrongReply {
        /// The command or query.
        operation: Shown,
        /// Position in the reply.
        at: Position,
        /// Reply of the model.
        expected: Shown,
        /// Reply that the caller got.
        found: Shown,
    },
    /// No order of the operations explains all replies.
    #[error("not linearizable: no order of the operations explains the reply to {operation}")]
    Unexplained {
        /// An operation that does not fit the longest order found.
        operation: Shown,
    },
    /// A search was given up. The history may or may not be linearizable.
    #[error("undecided: the search for an order of the operations takes too long")]
    Undecided,
}

/// Bytes formatted for people: as text if they are valid UTF-8, else in hexadecimal.
#[derive(Clone, PartialEq, Eq)]
pub struct Shown(pub Bytes);

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match std::str::from_utf8(&self.0) {
            Ok(text) => write!(f, "{text:?}"),
            Err(_) => write!(f, "0x{}", hex::encode(&self.0)),
        }
    }
}

impl fmt::Debug for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
