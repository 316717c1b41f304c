//! Failures of a node or a command, and their exit codes.

use std::fmt;
use std::io::{Write as _, stderr};
use std::process::ExitCode;

use raft_core::error::{StartError, StopReason};
use telegraph_proto::diagnosis::with_causes;

use crate::admin::query::is_unreachable;
use crate::program::DAMAGED_DATA;

/// The reason why a node did not start, or has ended. Its text includes all causes.
pub struct Error(pub(super) anyhow::Error);

/// Error of settings that cannot work, for which the program ends with code 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct WrongSettings(pub String);

/// End of a node whose directory is ready for a new member.
#[derive(Debug, thiserror::Error)]
#[error("this node was replaced; start it again, and it joins without its old data")]
pub struct Replaced;

impl Error {
    /// Returns the code with which a hosted service would end: 2 for wrong settings or a store that
    /// does not belong to the directory, 4 if the node must not be started again, as after its
    /// removal, and otherwise 1.
    #[must_use]
    pub fn exit_code(&self) -> ExitCode {
        exit_code(&self.0).into()
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&describe(&self.0))
    }
}

/// Shows the text, because a `main` that returns an error prints it this way.
impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Error {}

pub fn require(holds: bool, otherwise: &str) -> Result<(), WrongSettings> {
    holds.then_some(()).ok_or_else(|| WrongSettings(otherwise.into()))
}

/// Prints the failure of the program `name`, and returns its exit code.
pub fn report(name: &str, error: &anyhow::Error) -> ExitCode {
    if let Some(usage) = error.downcast_ref::<clap::Error>() {
        let _ = usage.print();
        return ExitCode::from(if usage.use_stderr() { 2 } else { 0 });
    }
    let _ = writeln!(stderr(), "{name}: {}", describe(error));
    exit_code(error).into()
}

fn describe(error: &anyhow::Error) -> String {
    let text = with_causes(error.as_ref());
    match error.downcast_ref() {
        Some(StartError::Damaged(_)) => format!("{text}\n{DAMAGED_DATA}."),
        _ => text,
    }
}

fn exit_code(error: &anyhow::Error) -> u8 {
    let start = error.downcast_ref::<StartError>();
    if error.is::<WrongSettings>()
        || matches!(start, Some(StartError::Config(_) | StartError::ForeignStore(_)))
    {
        2
    } else if start.is_some_and(StartError::is_final)
        || error.downcast_ref().is_some_and(StopReason::is_final)
    {
        4
    } else if is_unreachable(error) {
        69
    } else {
        1
    }
}
