//! The error of a lookup.

use crate::directory::managers::error::ManagerError;
use crate::directory::person::VerificationError;

/// Reason why a user was not found.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum LookupError {
    /// No account has that name.
    #[error("nobody here is called {0}: check the spelling of the username")]
    Unknown(String),
    /// No manager answers, and no earlier answer is cached.
    #[error(transparent)]
    Managers(ManagerError),
    /// The answer failed verification.
    #[error(transparent)]
    Verification(#[from] VerificationError),
    /// The key log does not bear the answer out.
    #[error("{0}")]
    Refused(&'static str),
}
