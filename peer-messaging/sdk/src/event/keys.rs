//! Findings of a client about the managers' key log (`docs/messenger/keys.md`).

use telegraph_proto::account::Username;

/// Reason of a `DirectoryUnavailable` after [`KeyWarning::Split`].
pub const REFUSED_SPLIT: &str = "the server has signed different directories; tell its operator";
/// Reason of a `DirectoryUnavailable` for a key that the log does not give that name.
pub const REFUSED_FORGED: &str =
    "a server names a key that the signed directory does not support; tell its operator";
/// Reason of a `DirectoryUnavailable` under a strict roster.
pub const REFUSED_STRICT: &str =
    "too few servers confirm the key, and the roster is strict; try again later";

/// State of the confirmation of keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyStatus {
    /// Version of the roster. Without one, managers are compared by the ids that they claim.
    pub roster_version: Option<u64>,
    /// Whether an unconfirmed first contact is refused.
    pub is_strict: bool,
    /// Number of entries of the key log that a majority of the roster has signed.
    pub confirmed: u64,
    /// Findings for the user, the gravest first.
    pub warnings: Vec<KeyWarning>,
}

/// Finding that the user should act on.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum KeyWarning {
    /// Managers have signed logs that contradict each other; with the contact who was shown the
    /// other one, if any. First contacts are refused until there is a new roster.
    Split(Option<Username>),
    /// The log gives our user's name to another key.
    OwnName,
    /// The log has another key for this contact, and no manager accounts for it.
    Unexplained(Username),
    /// No majority has signed for two days, so changes of key may go unnoticed.
    Stale,
    /// The log is too large to read, so new keys are not confirmed.
    TooLarge,
    /// The authority has begun a new log, as after a restore. Pinned keys stay.
    Restarted,
    /// The account is so old that its password can stand in for its code. A recovery mends that.
    WeakRecoveryCode,
}
