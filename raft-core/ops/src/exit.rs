//! Failures that end a program, and their exit codes.

use std::io::{Write as _, stderr};
use std::path::PathBuf;
use std::process::ExitCode;

use raft_core::error::{StartError, StopReason};
use telegraph_proto::diagnosis::with_causes;

use crate::admin::query::is_unreachable;
use crate::program::DAMAGED_DATA;

/// Exit code for wrong usage or settings.
pub const WRONG_SETTINGS: u8 = 2;

/// Exit code by which a supervisor knows that a restart cannot help.
pub const MUST_NOT_START: u8 = 4;

/// Exit code when a place can be read, and has no backup.
const NO_BACKUP: u8 = 66;

/// Exit code when no node answers.
pub const UNREACHABLE: u8 = 69;

/// Error of settings that cannot work, for which the program ends with code 2.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct WrongSettings(pub String);

impl WrongSettings {
    pub fn new(why: impl ToString) -> WrongSettings {
        WrongSettings(why.to_string())
    }
}

/// End of a node whose directory is ready for a new member.
#[derive(Debug, thiserror::Error)]
#[error("this {noun} was replaced; start it again, and it joins without its old data")]
pub(crate) struct Replaced {
    pub(crate) noun: &'static str,
}

#[derive(Debug, thiserror::Error)]
#[error("no backup was found: {} has no file named *.backup; check the path", .0.display())]
pub(crate) struct NoBackup(pub(crate) PathBuf);

pub fn require(holds: bool, otherwise: &str) -> Result<(), WrongSettings> {
    holds.ok_or_else(|| WrongSettings(otherwise.into()))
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

pub(crate) fn describe(error: &anyhow::Error) -> String {
    let text = with_causes(error.as_ref());
    match error.downcast_ref() {
        Some(StartError::Damaged(_)) => format!("{text}\n{DAMAGED_DATA}."),
        _ => text,
    }
}

/// Returns the exit code for an error.
pub fn exit_code(error: &anyhow::Error) -> u8 {
    let start = error.downcast_ref::<StartError>();
    if error.is::<WrongSettings>()
        || matches!(start, Some(StartError::Config(_) | StartError::ForeignStore(_)))
    {
        WRONG_SETTINGS
    } else if start.is_some_and(StartError::is_final)
        || error.downcast_ref().is_some_and(StopReason::is_final)
    {
        MUST_NOT_START
    } else if error.is::<NoBackup>() {
        NO_BACKUP
    } else if is_unreachable(error) {
        UNREACHABLE
    } else {
        1
    }
}
