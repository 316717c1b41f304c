//! Statements that users sign about their own accounts, and the only code that verifies them.

use ed25519_dalek::{Signature, Signer, SigningKey, VerifyingKey};
use prost::Message;
use sha2::{Digest as _, Sha256};

use crate::account::{AccountId, PublicKey};
use crate::identity::{SealedKeys, SignedStatement, StatementKind};

/// Prefix of all signed bytes. It makes a signature invalid in any other context.
const DOMAIN: &[u8] = b"telegraph/statement/v1\0";

/// Prefix of the hashed bytes of sealed keys. It makes the hash useless in any other context.
const SEALED_KEYS_DOMAIN: &[u8] = b"telegraph/sealed-keys/v1\0";

/// Maximum size of a statement's body, in bytes: nine times the longest one, which has eight
/// addresses.
pub const MAX_BODY: usize = 4096;

/// Length of a cluster id, in bytes.
pub const CLUSTER_ID_BYTES: usize = 16;

/// Reason why a statement was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StatementError {
    /// A part is missing or has the wrong size.
    #[error(
        "the signed account data (statement) is malformed: {0}; report this as a bug in the \
         program that sent it"
    )]
    Malformed(&'static str),
    /// The statement was signed for another cluster.
    #[error(
        "the account data (statement) was signed for another cluster; the sender must check the \
         server's address, or use a profile registered at this server"
    )]
    WrongCluster,
    /// The statement was signed as another kind.
    #[error(
        "the account data (statement) was signed for another operation (kind {found}, expected \
         {expected}); report this as a bug in the program that sent it"
    )]
    WrongKind {
        /// Kind that the recipient requires.
        expected: i32,
        /// Kind of the statement.
        found: i32,
    },
    /// The statement names an account that does not belong to the key.
    #[error(
        "the signed account data (statement) names an account that does not match the key; the \
         sender must use the id and key of the same account"
    )]
    WrongAccount,
    /// The signature is invalid under strict verification (RFC 8032 with the small-order checks).
    #[error(
        "the signature of the account data (statement) does not verify, so the data is refused; \
         the sender must sign it again with the account's key"
    )]
    BadSignature,
}

impl StatementError {
    /// Returns the cause without advice. Replicated replies contain this text, so it must be the
    /// same in every release.
    pub fn stable_text(&self) -> String {
        match self {
            Self::Malformed(what) => format!("statement is malformed: {what}"),
            Self::WrongCluster => "statement was signed for another cluster".into(),
            Self::WrongKind { expected, found } => {
                format!("statement is of kind {found}, expected {expected}")
            }
            Self::WrongAccount => "statement names an account that is not the key's".into(),
            Self::BadSignature => "signature does not verify".into(),
        }
    }
}

/// Signs `body` for `cluster_id` as the owner of `key`.
///
/// `sequence` must be higher than every number that this account has used.
pub fn sign<B: Message>(
    key: &SigningKey,
    cluster_id: [u8; CLUSTER_ID_BYTES],
    kind: StatementKind,
    sequence: u64,
    body: &B,
) -> SignedStatement {
    let account_id = PublicKey::from(key.verifying_key()).account_id();
    let mut statement = SignedStatement {
        cluster_id: cluster_id.to_vec(),
        kind: kind.into(),
        account_id: account_id.as_bytes().to_vec(),
        sequence,
        body: body.encode_to_vec(),
        signature: Vec::new(),
    };
    statement.signature = key.sign(&signed_bytes(&statement)).to_bytes().to_vec();
    statement
}

/// Verifies a statement of `kind` by the owner of `key` for `cluster_id`, and returns its body.
///
/// The caller must check whether the sequence number is new. On failure, returns the error of the
/// first failed check and nothing of the body.
pub fn verify<B: Message + Default>(
    statement: &SignedStatement,
    cluster_id: &[u8],
    kind: StatementKind,
    key: &PublicKey,
) -> Result<B, StatementError> {
    let malformed = StatementError::Malformed;
    if statement.kind != i32::from(kind) {
        let (expected, found) = (kind.into(), statement.kind);
        return Err(StatementError::WrongKind { expected, found });
    }
    if cluster_id.len() != CLUSTER_ID_BYTES || statement.cluster_id.len() != CLUSTER_ID_BYTES {
        return Err(malformed("a cluster id has 16 bytes"));
    }
    if statement.cluster_id != cluster_id {
        return Err(StatementError::WrongCluster);
    }
    if statement.body.len() > MAX_BODY {
        return Err(malformed("the body is larger than 4,096 bytes"));
    }
    let account = AccountId::from_slice(&statement.account_id)
        .map_err(|_| malformed("an account id has 32 bytes"))?;
    if account != key.account_id() {
        return Err(StatementError::WrongAccount);
    }
    let signature = Signature::from_slice(&statement.signature)
        .map_err(|_| malformed("a signature has 64 bytes"))?;
    VerifyingKey::from_bytes(key.as_bytes())
        .and_then(|key| key.verify_strict(&signed_bytes(statement), &signature))
        .map_err(|_| StatementError::BadSignature)?;
    B::decode(statement.body.as_slice()).map_err(|_| malformed("the body does not decode"))
}

/// Hash of sealed keys for a statement. It reveals a replacement of the keys, but does not help an
/// attacker to guess the password. The layout is part of the format (`identity.proto`,
/// `SealedKeys`).
///
/// Each sealed key contains a random nonce of 24 bytes, so the hash alone cannot confirm a guess.
pub fn sealed_keys_hash(keys: &SealedKeys) -> [u8; 32] {
    let mut hash = Sha256::new_with_prefix(SEALED_KEYS_DOMAIN);
    for sealed in [&keys.by_password, &keys.by_recovery_code] {
        let length = u32::try_from(sealed.len()).unwrap_or(u32::MAX);
        hash.update(length.to_be_bytes());
        hash.update(sealed);
    }
    hash.finalize().into()
}

/// Returns the signed bytes. The layout is part of the format (`identity.proto`).
fn signed_bytes(statement: &SignedStatement) -> Vec<u8> {
    let kind = u8::try_from(statement.kind).unwrap_or(0);
    let length = u32::try_from(statement.body.len()).unwrap_or(u32::MAX);
    let mut bytes = Vec::with_capacity(DOMAIN.len() + 61 + statement.body.len());
    bytes.extend_from_slice(DOMAIN);
    bytes.extend_from_slice(&statement.cluster_id);
    bytes.push(kind);
    bytes.extend_from_slice(&statement.account_id);
    bytes.extend_from_slice(&statement.sequence.to_be_bytes());
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend_from_slice(&statement.body);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::handover::Handover;
    use crate::identity::{AddressBody, DeleteBody};

    const CLUSTER: [u8; 16] = [3; 16];

    fn key(seed: u8) -> SigningKey {
        SigningKey::from_bytes(&[seed; 32])
    }

    fn public(seed: u8) -> PublicKey {
        PublicKey::from(key(seed).verifying_key())
    }

    fn address() -> SignedStatement {
        let body = AddressBody {
            addresses: vec!["127.0.0.1:9000".into()],
            device_id: vec![5; 16],
            issued_unix_ms: 7,
        };
        sign(&key(1), CLUSTER, StatementKind::Address, 42, &body)
    }

    fn check(statement: &SignedStatement) -> Result<AddressBody, StatementError> {
        verify(statement, &CLUSTER, StatementKind::Address, &public(1))
    }

    #[test]
    fn a_signed_statement_is_believed_with_its_body() {
        assert_eq!(check(&address()).unwrap().addresses, ["127.0.0.1:9000"]);
    }

    #[test]
    fn every_changed_byte_is_refused() {
        let good = address().encode_to_vec();
        for at in 0..good.len() {
            let mut bytes = good.clone();
            bytes[at] ^= 1;
            if let Ok(changed) = SignedStatement::decode(bytes.as_slice()) {
                assert!(check(&changed).is_err(), "byte {at}");
            }
        }
    }

    #[test]
    fn another_kind_cluster_or_key_is_refused() {
        let good = address();
        let deleted: Result<DeleteBody, _> =
            verify(&good, &CLUSTER, StatementKind::Delete, &public(1));
        assert!(matches!(deleted, Err(StatementError::WrongKind { .. })));
        let foreign: Result<AddressBody, _> =
            verify(&good, &[4; 16], StatementKind::Address, &public(1));
        assert_eq!(foreign, Err(StatementError::WrongCluster));
        let other: Result<AddressBody, _> =
            verify(&good, &CLUSTER, StatementKind::Address, &public(2));
        assert_eq!(other, Err(StatementError::WrongAccount));
    }

    #[test]
    fn the_texts_in_replicated_replies_stay_as_released() {
        let no_handover = Handover::verify(&SignedStatement::default(), &CLUSTER).err();
        let wrong_kind = StatementError::WrongKind { expected: 2, found: 4 };
        for (error, text) in [
            (no_handover.unwrap(), "statement is malformed: it is no handover"),
            (StatementError::WrongCluster, "statement was signed for another cluster"),
            (wrong_kind, "statement is of kind 4, expected 2"),
            (StatementError::WrongAccount, "statement names an account that is not the key's"),
            (StatementError::BadSignature, "signature does not verify"),
        ] {
            assert_eq!(error.stable_text(), text);
        }
    }

    fn sealed(by_password: &[u8], by_recovery_code: &[u8]) -> SealedKeys {
        let (by_password, by_recovery_code) = (by_password.to_vec(), by_recovery_code.to_vec());
        SealedKeys { by_password, by_recovery_code }
    }

    #[test]
    fn the_hash_of_sealed_keys_is_pinned() {
        // A change of these values invalidates every registration and password change ever signed.
        for (keys, expected) in [
            (
                sealed(&[1, 2, 3], &[4, 5]),
                "028346d21cdb2e0c97eb0c75681d9c7fa3b549f0b66925311c1d17a2f74103ca",
            ),
            (
                sealed(&[1; 60], &[2; 60]),
                "fbb400c868305b6f40f18fd97fff29acbbc5efa6680cd62c269f8ea65c22c0ae",
            ),
            (
                SealedKeys::default(),
                "7acc4cecb8147d83fd8b49d04834d9692b036fa4946244156aa9e61f98674cb7",
            ),
        ] {
            assert_eq!(hex::encode(sealed_keys_hash(&keys)), expected);
        }
    }

    #[test]
    fn sealed_keys_that_differ_anywhere_have_other_hashes() {
        let hash = sealed_keys_hash(&sealed(&[1, 2, 3], &[4, 5]));
        for other in [
            sealed(&[1, 2], &[3, 4, 5]),
            sealed(&[4, 5], &[1, 2, 3]),
            sealed(&[1, 2, 3, 4, 5], &[]),
            sealed(&[1, 2, 3, 0], &[4, 5]),
            sealed(&[1, 2, 2], &[4, 5]),
            sealed(&[1, 2, 3], &[4, 4]),
        ] {
            assert_ne!(sealed_keys_hash(&other), hash, "{other:?}");
        }
    }

    #[test]
    fn the_signed_layout_is_pinned() {
        // A change of these values invalidates every signature ever made.
        let bytes = signed_bytes(&address());
        assert_eq!(&bytes[..23], b"telegraph/statement/v1\0");
        assert_eq!(bytes[23..39], CLUSTER);
        assert_eq!(bytes[39], 2);
        assert_eq!(bytes[40..72], *public(1).account_id().as_bytes());
        assert_eq!(bytes[72..80], 42u64.to_be_bytes());
        assert_eq!(bytes[80..84], (address().body.len() as u32).to_be_bytes());
        assert_eq!(bytes[84..], address().body);
    }
}
