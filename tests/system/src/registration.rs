//! Accounts that cost no key derivation.

use ed25519_dalek::SigningKey;
use telegraph_sdk::proto::identity::{RegisterBody, SealedKeys, StatementKind};
use telegraph_sdk::proto::rest::{Base64, RegisterRequest, Secret};
use telegraph_sdk::proto::statement::{sealed_keys_hash, sign};

pub fn key_of(name: &str) -> SigningKey {
    SigningKey::try_from(format!("{name:32}").as_bytes()).unwrap()
}

pub fn registration(name: &str, cluster: [u8; 16]) -> RegisterRequest {
    let key = key_of(name);
    let sealed = SealedKeys { by_password: vec![1; 105], by_recovery_code: vec![2; 105] };
    let body = RegisterBody {
        username: name.into(),
        public_key: key.verifying_key().as_bytes().into(),
        sealed_keys_hash: sealed_keys_hash(&sealed).into(),
        issued_unix_ms: 1,
    };
    RegisterRequest {
        invitation: None,
        statement: Base64::statement(&sign(&key, cluster, StatementKind::Register, 1, &body)),
        username: body.username,
        public_key: Base64(body.public_key),
        password: Secret("a derived password".into()),
        sealed_by_password: Base64(sealed.by_password),
        sealed_by_recovery_code: Base64(sealed.by_recovery_code),
        device_id: "1".repeat(32),
    }
}
