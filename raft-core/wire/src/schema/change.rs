//! The error of types that do not match.

use std::fmt;

/// One of the three types of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Subject {
    /// The commands.
    Command,
    /// The replies.
    Reply,
    /// The state.
    State,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Subject::Command => "Command",
            Subject::Reply => "Reply",
            Subject::State => "State",
        })
    }
}

/// Difference between the type that writes data and the one that reads it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} (version {version}). {remedy}")]
#[non_exhaustive]
pub struct SchemaChange {
    /// Type that differs.
    pub subject: Subject,
    /// Version of the data.
    pub version: u32,
    /// Path and difference, such as `Command::Add.amount: u64 became i64`.
    pub what: String,
    /// Way out, for a human.
    pub remedy: String,
    /// Entry for `StateMachine::ACCEPTED_CHANGES` that overrides this refusal, if one can.
    pub digest: Option<String>,
}

impl SchemaChange {
    /// Creates the error for stored data that this build cannot read.
    #[must_use]
    pub fn new(subject: Subject, version: u32, what: String) -> SchemaChange {
        let convert = |decoder| {
            format!(
                "Undo the edit, or keep the old type, raise VERSION to more than {version}, and \
                 convert version {version} in {decoder}"
            )
        };
        let remedy = match subject {
            Subject::Command => convert("decode_command"),
            Subject::State => convert("decode_state"),
            Subject::Reply => "Sessions store replies, which have no VERSION: undo the edit, and \
                               append a variant instead"
                .to_owned(),
        };
        SchemaChange { subject, version, what, remedy, digest: None }
    }
}
