//! Comparison of several managers' answers about one user.

use telegraph_proto::account::Username;

use crate::directory::error::LookupError;
use crate::directory::person::{Person, VerificationError};

#[derive(Debug)]
pub(super) enum ComparisonError {
    /// Some managers know the user, others do not yet.
    Lagging,
    /// No manager knows the user.
    Unknown,
    /// An answer failed verification or could not be obtained, or the answers differ.
    Failed(LookupError),
}

/// Returns the answer that all managers give, with the newest address among them.
pub(super) fn agreement(
    username: &Username,
    answers: impl Iterator<Item = Result<Person, LookupError>>,
) -> Result<Person, ComparisonError> {
    let mut agreed: Option<Person> = None;
    let mut unknown = false;
    for answer in answers {
        match (answer, agreed.take()) {
            (Err(LookupError::Unknown(_)), before) => {
                unknown = true;
                agreed = before;
            }
            (Err(error), _) => return Err(ComparisonError::Failed(error)),
            (Ok(person), None) => agreed = Some(person),
            (Ok(person), Some(before)) if before.register == person.register => {
                let newer = person.address_sequence > before.address_sequence;
                agreed = Some(if newer { person } else { before });
            }
            (Ok(_), Some(_)) => {
                let conflict = VerificationError::ConflictingKeys(username.to_string());
                return Err(ComparisonError::Failed(conflict.into()));
            }
        }
    }
    match agreed {
        Some(person) if !unknown => Ok(person),
        Some(_) => Err(ComparisonError::Lagging),
        None => Err(ComparisonError::Unknown),
    }
}
