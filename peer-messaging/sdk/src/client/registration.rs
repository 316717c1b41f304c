//! The signed request of a registration.

use peer_messaging::Derived;
use telegraph_proto::account::PublicKey;
use telegraph_proto::identity::{RegisterBody, SealedKeys, StatementKind};
use telegraph_proto::rest::{Base64, RegisterRequest, Secret};
use telegraph_proto::statement::sealed_keys_hash;

use crate::account::{Account, SaveError, unix_ms};

/// Returns the request that registers an account.
pub(super) fn registration(
    account: &Account,
    derived: &Derived,
    invitation: Option<Secret>,
) -> Result<RegisterRequest, SaveError> {
    let public: PublicKey = account.key.public_key();
    // The signed statement is public. It only contains the hash of the sealed keys, which are sent
    // beside it.
    let sealed_keys = SealedKeys {
        by_password: account.sealed_by_password().0,
        by_recovery_code: account.sealed_by_recovery_code().0,
    };
    let body = RegisterBody {
        username: account.username.to_string(),
        public_key: public.as_bytes().to_vec(),
        sealed_keys_hash: sealed_keys_hash(&sealed_keys).into(),
        issued_unix_ms: unix_ms(),
    };
    Ok(RegisterRequest {
        invitation: invitation.map(bare_code),
        username: account.username.to_string(),
        password: Secret(derived.auth.to_string()),
        public_key: Base64(public.as_bytes().to_vec()),
        sealed_by_password: Base64(sealed_keys.by_password),
        sealed_by_recovery_code: Base64(sealed_keys.by_recovery_code),
        statement: Base64::statement(&account.sign(StatementKind::Register, &body)?),
        device_id: account.device_id.to_string(),
    })
}

/// Returns an operator's code without what mail or chat has added to it.
pub(super) fn bare_code(Secret(text): Secret) -> Secret {
    Secret(raft_core_base::input::hex_code(&text).unwrap_or_else(|| text.trim().into()))
}
