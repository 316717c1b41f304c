//! Secrets besides the profile's password: from the file that a flag names, or from the terminal.

use std::path::Path;

use crate::cli::safekeeping::Archive;
use crate::command_error::CommandError;
use crate::error::ClientError;
use crate::executor::password_file;
use crate::language::{phrase, t};
use crate::local_file;
use crate::password::{Password, PasswordError};

pub(super) fn existing(
    file: Option<&Path>,
    flag: &str,
    name: &str,
) -> Result<Password, CommandError> {
    read(file, flag, || Password::prompt(&format!("{name}: ")))
}

pub(super) fn new(file: Option<&Path>, flag: &str, name: &str) -> Result<Password, CommandError> {
    read(file, flag, || Password::prompt_new(name))
}

pub(super) fn new_password(file: Option<&Path>) -> Result<Password, CommandError> {
    new(file, "--new-password-file", &t!("new-password"))
}

/// Returns the passphrase of a file. Like [`new_passphrase`], reports a wrong path before it asks.
pub(super) fn passphrase(archive: &Archive) -> Result<Password, CommandError> {
    local_file::open(&archive.file)?;
    existing(archive.passphrase_file.as_deref(), "--passphrase-file", &t!("passphrase"))
}

pub(super) fn new_passphrase(archive: &Archive) -> Result<Password, CommandError> {
    local_file::check_new(&archive.file)?;
    new(archive.passphrase_file.as_deref(), "--passphrase-file", &t!("new-passphrase"))
}

fn read(
    file: Option<&Path>,
    flag: &str,
    prompt: impl FnOnce() -> Result<Password, PasswordError>,
) -> Result<Password, CommandError> {
    file.map_or_else(prompt, password_file).map_err(|error| match error {
        PasswordError::NoTerminal(_) => CommandError::usage(phrase!("error-no-prompt", flag)),
        error => ClientError::from(error).into(),
    })
}
