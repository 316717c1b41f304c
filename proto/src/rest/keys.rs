//! The key log, changes of key, and final deletion.

use serde::{Deserialize, Serialize};

use crate::rest::encoding::{Base64, Secret};

/// Detail of the refusal of a new key under the old password.
pub const SAME_PASSWORD: &str = "the old password would open the new key: choose another";

/// Detail of the refusal of a new key for a name that has used up its changes.
pub const TOO_MANY_KEYS: &str = "the account has reached the limit of 16 key changes: keep this \
                                 key, or register a new username";

/// Reply to `GET /keys?from=N`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct KeyPage {
    /// Up to 4,096 entries of 32 bytes. Only a checkpoint vouches for them.
    pub entries: Base64,
    /// Number of entries in the whole log.
    pub size: u64,
}

/// Reply to `GET /keys/checkpoint`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct KeyCheckpoint {
    /// This manager's encoded `SignedCheckpoint`.
    pub checkpoint: Base64,
    /// Encoded `SignedRoster`; empty if there is none.
    pub roster: Base64,
    /// Recent checkpoints of other managers on the roster.
    pub others: Vec<Base64>,
}

/// End of the key log, in the reply to a heartbeat. It tells a client whether to read the log now.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct KeyNews {
    /// Number of entries in the whole log.
    pub size: u64,
    /// First two bytes of each of the last entries, oldest first.
    pub recent: Base64,
}

impl KeyNews {
    /// Returns the first two bytes of each entry from an index on, or `None` if some are missing.
    pub fn since(&self, index: u64) -> Option<&[[u8; 2]]> {
        let (recent, _) = self.recent.0.as_chunks();
        let count = usize::try_from(self.size.checked_sub(index)?).ok()?;
        recent.get(recent.len().checked_sub(count)?..)
    }
}

/// Reply to `GET /handovers/{account_id}`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct KeyHistory {
    /// Encoded `Handovers` that lead to the account; empty for a name's first key.
    pub handovers: Base64,
}

/// Body of `POST /recovery/new-key`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct NewKeyRequest {
    /// Secret that is derived from the old recovery code.
    pub proof: Secret,
    /// `KEY` statement by the old key.
    pub handover: Base64,
    /// Login secret, derived from the new password.
    pub new_password: Secret,
    /// The new secret key, sealed under the new password.
    pub sealed_by_password: Base64,
    /// The same key, sealed under the new recovery code.
    pub sealed_by_recovery_code: Base64,
    /// `REGISTER` statement by the new key.
    pub statement: Base64,
    /// Device id, 32 hexadecimal digits.
    pub device_id: String,
}

/// Body of `POST /account/erase`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
#[serde(deny_unknown_fields)]
pub struct EraseRequest {
    /// Login secret, derived from the password.
    pub password: Secret,
    /// Secret that is derived from the recovery code.
    pub proof: Secret,
    /// `DELETE` statement.
    pub statement: Base64,
}
