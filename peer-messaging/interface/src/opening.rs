//! Takes a profile for this process, and reads its password.

pub mod executor;
pub mod recovery;

use std::path::Path;
use std::time::{Duration, Instant};

use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::profile::ProfileError;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::{Password, PasswordError};

use crate::output;
use crate::response::command_error::CommandError;
use crate::socket::control;
use crate::text::language::t;

/// Delay between two attempts to open a profile that another command holds.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Opens the profile. Waits while another command holds it, but not for `telegraph run`, which
/// stays.
pub async fn open_profile(options: Options) -> Result<Client, ClientError> {
    let deadline = Instant::now() + options.timeout;
    loop {
        match Client::open(options.clone()) {
            Err(ClientError::Profile(ProfileError::InUse(directory)))
                if Instant::now() < deadline && !control::is_listening(&directory).await =>
            {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            taken => return taken,
        }
    }
}

/// Reads a secret, and points out what the user may not have meant to be a part of it.
pub fn password_file(path: &Path) -> Result<Password, PasswordError> {
    let password = Password::from_file(path)?;
    let text = password.bare();
    if text.contains(['\r', '\n']) {
        output::note(&t!("password-lines", path = path.display()));
    } else if text.trim() != text {
        output::note(&t!("password-spaces", path = path.display()));
    }
    Ok(password)
}

pub fn password(file: Option<&Path>) -> Result<Password, CommandError> {
    match file {
        Some(path) => password_file(path),
        None => Password::prompt(&format!("{}: ", t!("password"))),
    }
    .map_err(|e| CommandError::from(&e.into()))
}
