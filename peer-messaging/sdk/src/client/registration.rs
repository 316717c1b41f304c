//! The signed request of a registration.

use peer_messaging::{AccountKey, Derived, KeyError};
use telegraph_proto::identity::{RegisterBody, SealedKeys, SignedStatement, StatementKind};
use telegraph_proto::rest::{Base64, RegisterRequest, Secret};
use telegraph_proto::statement::sealed_keys_hash;

use crate::account::{Account, SaveError, unix_ms};

/// Returns the request that registers an account.
pub(super) fn registration(
    account: &Account,
    derived: &Derived,
    invitation: Option<Secret>,
) -> Result<RegisterRequest, SaveError> {
    let sealed_keys = SealedKeys {
        by_password: account.sealed_by_password().0,
        by_recovery_code: account.sealed_by_recovery_code().0,
    };
    let signed =
        account.sign(StatementKind::Register, &body(account, &account.key, &sealed_keys))?;
    Ok(RegisterRequest {
        invitation: invitation.map(bare_code),
        password: Secret(derived.auth.to_string()),
        ..request(account, &account.key, sealed_keys, &signed)
    })
}

/// Returns a request for the name of an existing account, with a key that nobody keeps. Managers
/// refuse it for its invitation if that is not open, and otherwise for its name.
pub(super) fn trial(account: &Account, invitation: Secret) -> Result<RegisterRequest, KeyError> {
    let key = AccountKey::generate()?;
    let body = body(account, &key, &SealedKeys::default());
    let signed = key.sign(account.cluster_id, StatementKind::Register, 1, &body);
    Ok(RegisterRequest {
        invitation: Some(invitation),
        password: Secret(hex::encode(key.local_key().as_slice())),
        ..request(account, &key, SealedKeys::default(), &signed)
    })
}

/// The signed statement is public. It only contains the hash of the sealed keys, which are sent
/// beside it.
fn body(account: &Account, key: &AccountKey, sealed_keys: &SealedKeys) -> RegisterBody {
    RegisterBody {
        username: account.username.to_string(),
        public_key: key.public_key().as_bytes().to_vec(),
        sealed_keys_hash: sealed_keys_hash(sealed_keys).into(),
        issued_unix_ms: unix_ms(),
    }
}

/// Returns a request without its two secrets.
fn request(
    account: &Account,
    key: &AccountKey,
    sealed_keys: SealedKeys,
    signed: &SignedStatement,
) -> RegisterRequest {
    RegisterRequest {
        invitation: None,
        username: account.username.to_string(),
        password: Secret(String::new()),
        public_key: Base64(key.public_key().as_bytes().to_vec()),
        sealed_by_password: Base64(sealed_keys.by_password),
        sealed_by_recovery_code: Base64(sealed_keys.by_recovery_code),
        statement: Base64::statement(signed),
        device_id: account.device_id.to_string(),
    }
}

/// Returns an operator's code without what mail or chat has added to it.
pub(super) fn bare_code(Secret(text): Secret) -> Secret {
    Secret(raft_core_base::input::hex_code(&text).unwrap_or_else(|| text.trim().into()))
}
