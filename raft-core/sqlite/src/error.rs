//! Rejections, which are replicated, and errors, which are not.

use std::io;
use std::path::Path;

use raft_core::error::{CommandError, ProposeError, ReadError};
use rusqlite::ffi;
use serde::{Deserialize, Serialize};

use crate::bindings::extended_code;

/// Why a node refuses a database that it has not written.
pub(crate) const UNREPLICATED: &str = "it is a plain SQLite database. Import it with the \
    command `import` or with `Store::import`, restore that backup into an empty directory, and \
    give the node a new file";

/// Why a command has changed nothing. It is the same on every member, and so has no text of
/// SQLite, which varies between versions.
// Logs and backups contain the numbers of the variants, so only append to them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Rejected {
    /// `apply` has returned an error with this [extended code](https://sqlite.org/rescode.html),
    /// such as `ffi::SQLITE_CONSTRAINT_UNIQUE`. An error of rusqlite itself has the code 1.
    #[error("a statement failed with SQLite's code {0}")]
    Sqlite(i32),
    /// A constraint or trigger with the resolution `ROLLBACK` was violated.
    #[error("a constraint or trigger with ROLLBACK was violated")]
    RolledBack,
    /// It used a statement or function that is [not allowed](crate#what-a-write-may-do).
    #[error("it used a statement or function that could differ between nodes")]
    Forbidden,
    /// It called `random` or `randomblob`, but was not [seeded](crate::Input::seeded).
    #[error("it needs random values, so propose it with `Input::seeded`")]
    Unseeded,
    /// It used the modifier `localtime` or `utc`, in a service that does not run in UTC.
    #[error(
        "'localtime' and 'utc' work only in a service that runs in UTC; remove the modifier, or \
         set TZ=UTC, and for a typed service `RUNS_IN_UTC`"
    )]
    LocalTime,
    /// It passed "now" to a function that an index or a generated column also calls.
    #[error("'now' was passed to a function that an index or a generated column calls")]
    IndexedTime,
    /// It reached the rowid `i64::MAX`, after which SQLite fails or chooses rowids at random.
    #[error("it reached the highest rowid")]
    HighestRowId,
    /// The migration that it needs has not been applied yet.
    #[error("the migration that it needs has not been applied yet")]
    NotMigrated,
    /// A migration has led to a schema that cannot be replicated.
    #[error("the schema cannot be replicated")]
    Unsupported,
    /// The entry was no command, but a migration, which has been applied. Only subscriptions and
    /// the operator's `log` show this reply.
    #[error("the entry was a migration, and has been applied")]
    Migrated,
}

/// A migration that has changed nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("migration {number} has failed: {why}")]
pub(crate) struct Failure {
    pub(crate) number: u32,
    pub(crate) why: String,
}

/// Error of a call of this crate.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The command was rejected, in the log or in its trial, and has changed nothing.
    #[error("the command was rejected: {}", text.clone().unwrap_or_else(|| reason.to_string()))]
    #[non_exhaustive]
    Rejected {
        /// The cause, which is the same on every member.
        reason: Rejected,
        /// The error's text, if this member still knows it. A later retry gets none.
        text: Option<String>,
    },
    /// A statement of a [`Database`](crate::Database) has not had the number of rows that it
    /// [expects](crate::Statement::expect_rows), or has returned no row for a later one. The whole
    /// transaction has changed nothing.
    #[error("nothing was changed, because statement {statement} has found {rows} rows")]
    #[non_exhaustive]
    UnexpectedRows {
        /// Index of the statement in its transaction, from 0.
        statement: usize,
        /// Number of the rows that it has changed, or has returned if it is a query.
        rows: u64,
    },
    /// A write of a [`Database`](crate::Database) **has been applied**, but has not returned the
    /// row that was asked for, or that row does not fit its type. The same holds for the value of a
    /// repeated closure.
    #[error("the write was applied, but its row cannot be read: {0}")]
    UnreadableRow(rusqlite::Error),
    /// The call would take too long, or would not fit into the memory or the disks of a member. It
    /// has had no effect. The text names the limit, and what to do instead.
    #[error("{0}")]
    Limit(String),
    /// A [comparison](crate::SqliteNode::compare) has found rows that differ, or has not ended.
    #[error("{0}")]
    Comparison(String),
    /// A migration that the call needs was not applied in time, or a member that still runs 0.2.0
    /// could not apply it. The call had no effect.
    #[error("{0}")]
    NotMigrated(String),
    /// The proposal failed, and [may have been applied](CommandError::may_have_happened).
    #[error(transparent)]
    Command(#[from] CommandError),
    /// The read has run out of time or asks for a lost position, or the node has stopped.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// SQLite or the closure of a read has failed.
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
    /// The file has data that was neither imported nor applied by a node.
    #[error("the file was left as it is, because {UNREPLICATED}")]
    Unreplicated,
    /// A database, image or backup cannot be used. The text names the cause.
    #[error("{0}")]
    File(String),
}

impl Error {
    /// Returns SQLite's [extended code](https://sqlite.org/rescode.html), such as
    /// `ffi::SQLITE_CONSTRAINT_UNIQUE`, if a statement has failed.
    #[must_use]
    pub fn sqlite_code(&self) -> Option<i32> {
        match self {
            Error::Rejected { reason: Rejected::Sqlite(code), .. } => Some(*code),
            Error::Rejected { reason: Rejected::RolledBack, .. } => Some(ffi::SQLITE_CONSTRAINT),
            Error::Rejected { reason: Rejected::Forbidden, .. } => Some(ffi::SQLITE_AUTH),
            Error::Rejected { reason: Rejected::HighestRowId, .. } => Some(ffi::SQLITE_FULL),
            Error::Rejected { reason: Rejected::LocalTime | Rejected::IndexedTime, .. } => {
                Some(ffi::SQLITE_ERROR)
            }
            Error::Limit(_) => Some(ffi::SQLITE_TOOBIG),
            Error::Sqlite(error) => extended_code(error),
            _ => None,
        }
    }

    /// Returns `true` if a write was applied or may still be, although its call has failed. To
    /// repeat such a write safely, give it a key. Over HTTP, that is the status 504.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        match self {
            Error::Command(error) => error.may_have_happened(),
            Error::UnreadableRow(_) => true,
            _ => false,
        }
    }

    /// Returns `true` if the cluster or this member could not serve the call for now, as without a
    /// leader. The call has had no effect, and may be repeated. Over HTTP, that is the status 503.
    #[must_use]
    pub fn is_unavailable(&self) -> bool {
        match self {
            _ if self.may_have_happened() => false,
            Error::NotMigrated(_) | Error::Command(CommandError::NotMigrated { .. }) => true,
            Error::Read(error) => !matches!(error, ReadError::LostPosition(_)),
            Error::Command(CommandError::Propose(error)) => !matches!(
                error,
                ProposeError::TooLarge { .. }
                    | ProposeError::TooDeep { .. }
                    | ProposeError::KeyReused { .. }
            ),
            _ => false,
        }
    }

    /// Returns `true` if a write was refused because its key had been used for another one.
    #[must_use]
    pub fn is_key_reused(&self) -> bool {
        matches!(self, Error::Command(CommandError::Propose(ProposeError::KeyReused { .. })))
    }

    /// Adds the name of the file.
    pub(crate) fn at(self, path: &Path) -> Error {
        match self {
            Error::Unreplicated => self,
            other => Error::File(format!("{}: {other}", path.display())),
        }
    }

    pub(crate) fn io(error: io::Error) -> Error {
        Error::File(error.to_string())
    }
}

/// Returns the code of an error that follows from the statements and the data, and so occurs on
/// every member. Returns `None` for a fault of this machine, and for a code that is not known here.
///
/// This holds within a write transaction, in which no other program can lock or protect the file.
pub(crate) fn deterministic_code(error: &rusqlite::Error) -> Option<i32> {
    let code = extended_code(error).unwrap_or(ffi::SQLITE_ERROR);
    let is_deterministic = match code & 0xff {
        ffi::SQLITE_ERROR
        | ffi::SQLITE_CONSTRAINT
        | ffi::SQLITE_MISMATCH
        | ffi::SQLITE_TOOBIG
        | ffi::SQLITE_RANGE
        | ffi::SQLITE_AUTH
        | ffi::SQLITE_MISUSE => true,
        // An open statement or blob has lost its row. A change of the schema in the same batch
        // would abort more of them, which is why `Guards::study` makes SQLite forget it.
        ffi::SQLITE_ABORT => true,
        // The command's own open statements are in the way, or it writes to a blob that it has
        // opened for reading. The other extended codes of these are about files and processes.
        ffi::SQLITE_BUSY | ffi::SQLITE_READONLY => code <= 0xff,
        ffi::SQLITE_LOCKED => code != ffi::SQLITE_LOCKED_SHAREDCACHE,
        // FTS5 says so when it is told to delete what it never had.
        ffi::SQLITE_CORRUPT => code == ffi::SQLITE_CORRUPT_VTAB,
        // No statement fails with these, so the service's own code has chosen them.
        ffi::SQLITE_OK
        | ffi::SQLITE_NOTFOUND
        | ffi::SQLITE_EMPTY
        | ffi::SQLITE_FORMAT
        | ffi::SQLITE_NOTICE
        | ffi::SQLITE_WARNING
        | ffi::SQLITE_ROW
        | ffi::SQLITE_DONE => true,
        _ => false,
    };
    is_deterministic.then_some(code)
}

/// Creates an error as SQLite would.
pub(crate) fn failure(code: i32, text: impl ToString) -> rusqlite::Error {
    rusqlite::Error::SqliteFailure(ffi::Error::new(code), Some(text.to_string()))
}

#[cfg(test)]
mod tests {
    use raft_core::error::StopReason;

    use super::*;

    #[test]
    fn only_a_write_without_effect_counts_as_unavailable() {
        let stopped = |proposed| ProposeError::Stopped { reason: StopReason::Halted, proposed };
        for (failure, may_have_happened) in [
            (ProposeError::Timeout { detail: "the leader was lost".into() }, true),
            (ProposeError::SessionExpired { proposed: true }, true),
            (ProposeError::ReplyForgotten, true),
            (stopped(true), true),
            (stopped(false), false),
            (ProposeError::NoLeader { detail: "nobody answers".into() }, false),
            (ProposeError::Overloaded, false),
        ] {
            let error = Error::Command(failure.into());
            assert_eq!(error.may_have_happened(), may_have_happened, "{error}");
            assert_eq!(error.is_unavailable(), !may_have_happened, "{error}");
        }
    }
}
