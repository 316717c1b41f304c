//! Errors of account keys and recovery codes.

use crate::crypto::cipher::CipherError;

/// Error of an account key or a recovery code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The password or recovery code is wrong, or the sealed key was changed. The two cases cannot
    /// be distinguished.
    #[error(
        "cannot decrypt the account's key: the password or recovery code is wrong, or the key is \
         damaged; check what you typed"
    )]
    WrongKey,
    /// The input is not a sealed key of a supported version.
    #[error(
        "the key data is not a sealed account key that this program can read: it is damaged, or \
         needs a newer Telegraph, so update and try again. If that does not help, tell the \
         server's operator"
    )]
    Malformed,
    /// The text is not a recovery code. Typing errors are detected.
    #[error(
        "the recovery code is invalid: check it for typing errors; it must have eight groups of \
         four letters and digits"
    )]
    RecoveryCode,
    /// The system provided no randomness.
    #[error("the system's random number generator failed: check that getrandom is allowed")]
    Random,
}

impl From<CipherError> for KeyError {
    fn from(error: CipherError) -> Self {
        match error {
            CipherError::Unopenable => Self::WrongKey,
            CipherError::Random => Self::Random,
        }
    }
}
