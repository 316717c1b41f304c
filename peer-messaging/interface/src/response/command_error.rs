//! Failure of a command or a request, as people and programs get it.

mod codes;

use std::{fmt, io};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::chain;
use telegraph_sdk::internal::exit_code::{ERROR, USAGE};

use crate::text::language::{Language, Phrase, phrase};

/// Failure of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[non_exhaustive]
pub struct CommandError {
    /// Exit code of `telegraph` for this failure.
    pub exit_code: u8,
    /// Description in English.
    pub message: String,
    #[serde(flatten)]
    pub phrase: Phrase,
}

impl CommandError {
    /// Returns the stable name of the failure, such as `error-unknown-message`.
    pub fn code(&self) -> &str {
        &self.phrase.code
    }
}

impl CommandError {
    pub fn new(exit_code: u8, phrase: Phrase) -> Self {
        Self { exit_code, message: phrase.english(), phrase }
    }

    pub fn usage(phrase: Phrase) -> Self {
        Self::new(USAGE, phrase)
    }

    /// Failure to print on stdout.
    pub fn output(error: &io::Error) -> Self {
        Self::new(ERROR, phrase!("error-stdout", error))
    }
}

/// Returns a mistake of usage that only commands know. [`ClientError`] is exhaustive, so it travels
/// as a source, and is unwrapped by the conversion into a [`CommandError`].
pub(crate) fn refusal(phrase: Phrase) -> ClientError {
    ClientError::Output(io::Error::other(CommandError::usage(phrase)))
}

/// Returns a failure that is no mistake of usage, in the same way as [`refusal`].
pub(crate) fn failure(phrase: Phrase) -> ClientError {
    ClientError::Output(io::Error::other(CommandError::new(ERROR, phrase)))
}

impl From<&ClientError> for CommandError {
    fn from(error: &ClientError) -> Self {
        if let ClientError::Output(source) = error
            && let Some(refusal) = source.get_ref().and_then(|it| it.downcast_ref::<Self>())
        {
            return refusal.clone();
        }
        Self { exit_code: error.exit_code(), message: chain(error), phrase: codes::client(error) }
    }
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        Self::from(&error)
    }
}

impl fmt::Display for CommandError {
    /// Describes the failure in the language of this process.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Language::current().text(&self.phrase).as_ref().unwrap_or(&self.message))
    }
}
