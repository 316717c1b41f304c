//! Secrets besides the profile's password: from the file that a flag names, or from the terminal.

use std::path::Path;

use peer_messaging::RecoveryCode;
use telegraph_interface::opening::password_file;
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::language::{phrase, t};
use telegraph_proto::rest::Secret;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file;
use telegraph_sdk::password::{MIN_PASSWORD_BYTES, Password, PasswordError};

use crate::cli::safekeeping::Archive;

fn existing(file: Option<&Path>, flag: &str, name: &str) -> Result<Password, CommandError> {
    read(file, flag, || Password::prompt(&format!("{name}: ")))
}

pub(super) fn new(file: Option<&Path>, flag: &str, name: &str) -> Result<Password, CommandError> {
    let label = format!("{name} ({}): ", t!("password-rule", count = MIN_PASSWORD_BYTES));
    let again = format!("{}: ", t!("password-again"));
    read(file, flag, || Password::prompt_new_with(&label, &again, Password::prompt))
}

pub(super) fn new_password(file: Option<&Path>) -> Result<Password, CommandError> {
    new(file, "--new-password-file", &t!("new-password"))
}

pub(super) fn recovery_code(file: Option<&Path>) -> Result<RecoveryCode, CommandError> {
    let typed = existing(file, "--code-file", &t!("recovery-code"))?;
    Ok(RecoveryCode::parse(typed.bare()).map_err(ClientError::from)?)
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

/// Returns a password as a request carries it.
pub(super) fn secret(password: &Password) -> Secret {
    Secret(password.expose().to_owned())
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
