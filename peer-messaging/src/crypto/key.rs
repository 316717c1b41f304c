//! Secret key of an account. It proves the account's identity to managers and to other users.

pub(crate) mod error;
pub(crate) mod recovery;

use std::fmt;

use ed25519_dalek::SigningKey;
use telegraph_proto::account::{AccountId, PublicKey};
use telegraph_proto::identity::{SignedStatement, StatementKind};
use telegraph_proto::{statement, verifier};
use zeroize::Zeroizing;

use crate::crypto::cipher::{self, Key};
use crate::crypto::key::error::KeyError;
use crate::crypto::key::recovery::RecoveryCode;

/// First byte of a sealed key: the version of its format.
const SEALED_VERSION: u8 = 1;
/// Length of the unencrypted header: version and account id.
const SEALED_HEAD: usize = 33;

/// Ed25519 key of an account. It signs the account's statements about itself, and its owner proves
/// it in TLS. A peer that has pinned the account therefore communicates only with its owner.
///
/// - Wiped from memory when dropped; never printed.
#[derive(Clone)]
pub struct AccountKey(SigningKey);

impl AccountKey {
    /// Generates a new key. Fails with [`KeyError::Random`].
    pub fn generate() -> Result<Self, KeyError> {
        let mut secret = Key::default();
        cipher::random(secret.as_mut_slice())?;
        Ok(Self(SigningKey::from_bytes(&secret)))
    }

    /// Returns the key with this secret, so that recorded inputs keep their meaning.
    #[cfg(feature = "fuzzing")]
    pub fn from_secret(secret: &[u8; 32]) -> Self {
        Self(SigningKey::from_bytes(secret))
    }

    /// Returns the public key.
    pub fn public_key(&self) -> PublicKey {
        PublicKey::from(self.0.verifying_key())
    }

    /// Returns the id of the account that this key belongs to.
    pub fn account_id(&self) -> AccountId {
        self.public_key().account_id()
    }

    /// Signs a statement about this account. `sequence` must be higher than all that the account
    /// has used.
    pub fn sign<B: prost::Message>(
        &self,
        cluster_id: [u8; 16],
        kind: StatementKind,
        sequence: u64,
        body: &B,
    ) -> SignedStatement {
        statement::sign(&self.0, cluster_id, kind, sequence, body)
    }

    /// Encrypts this key under [`crate::Derived::seal_key`], for storage by the managers. The
    /// result has 105 bytes. Fails with [`KeyError::Random`].
    pub fn seal_by_password(&self, seal_key: &[u8; 32]) -> Result<Vec<u8>, KeyError> {
        self.seal(seal_key, "password")
    }

    /// Decrypts a result of [`AccountKey::seal_by_password`]. Fails with [`KeyError::WrongKey`] if
    /// the password is wrong or the bytes were changed, and with [`KeyError::Malformed`] if the
    /// format is not supported.
    pub fn open_by_password(sealed: &[u8], seal_key: &[u8; 32]) -> Result<Self, KeyError> {
        Self::open(sealed, seal_key, "password")
    }

    /// Encrypts this key under a recovery code, together with the verifier of that code. Fails with
    /// [`KeyError::Random`].
    pub fn seal_by_recovery_code(&self, code: &RecoveryCode) -> Result<Vec<u8>, KeyError> {
        Ok(verifier::with_verifier(&code.proof(), &self.seal(&code.seal_key(), "recovery-code")?))
    }

    /// Decrypts a result of [`AccountKey::seal_by_recovery_code`]. Fails like
    /// [`AccountKey::open_by_password`].
    pub fn open_by_recovery_code(sealed: &[u8], code: &RecoveryCode) -> Result<Self, KeyError> {
        Self::open(verifier::sealed_key(sealed), &code.seal_key(), "recovery-code")
    }

    /// Encrypts the key that this one replaces. Fails with [`KeyError::Random`].
    pub fn seal_predecessor(&self, former: &Self) -> Result<Vec<u8>, KeyError> {
        former.seal(&self.predecessor_key(), "successor")
    }

    /// Decrypts a result of [`AccountKey::seal_predecessor`]. Fails like
    /// [`AccountKey::open_by_password`].
    pub fn open_predecessor(&self, sealed: &[u8]) -> Result<Self, KeyError> {
        Self::open(sealed, &self.predecessor_key(), "successor")
    }

    fn predecessor_key(&self) -> Key {
        cipher::subkey(self.0.as_bytes(), "telegraph/account/v1 predecessor")
    }

    /// Derives a key for encrypting data on this machine that only the owner may read. The result
    /// is always the same for this account key, and reveals nothing about it.
    pub fn local_key(&self) -> Zeroizing<[u8; 32]> {
        cipher::subkey(self.0.as_bytes(), "telegraph/account/v1 local")
    }

    /// Encodes the key in PKCS#8, as the TLS library requires.
    pub(crate) fn to_pkcs8(&self) -> Zeroizing<Vec<u8>> {
        telegraph_circuit::tls::to_pkcs8(self.0.as_bytes())
    }

    fn seal(&self, key: &[u8; 32], purpose: &str) -> Result<Vec<u8>, KeyError> {
        let mut sealed = vec![SEALED_VERSION];
        sealed.extend_from_slice(self.account_id().as_bytes());
        let associated_data = associated_data(&sealed, purpose);
        sealed.extend(cipher::seal(key, &associated_data, self.0.as_bytes())?);
        Ok(sealed)
    }

    fn open(sealed: &[u8], key: &[u8; 32], purpose: &str) -> Result<Self, KeyError> {
        let (head, body) = sealed.split_first_chunk::<SEALED_HEAD>().ok_or(KeyError::Malformed)?;
        if head[0] != SEALED_VERSION {
            return Err(KeyError::Malformed);
        }
        let secret = cipher::open(key, &associated_data(head, purpose), body)?;
        let secret: &[u8; 32] = secret.as_slice().try_into().map_err(|_| KeyError::Malformed)?;
        let opened = Self(SigningKey::from_bytes(secret));
        if opened.account_id().as_bytes().as_slice() != &head[1..] {
            return Err(KeyError::Malformed);
        }
        Ok(opened)
    }
}

impl fmt::Debug for AccountKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AccountKey({})", self.account_id().short())
    }
}

fn associated_data(head: &[u8], purpose: &str) -> Vec<u8> {
    [b"telegraph/sealed-key/v1 ".as_slice(), purpose.as_bytes(), b"\0", head].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_opens_by_password_and_by_code_and_by_nothing_else() {
        let key = AccountKey::generate().unwrap();
        let code = RecoveryCode::generate().unwrap();
        let by_password = key.seal_by_password(&[7; 32]).unwrap();
        let by_code = key.seal_by_recovery_code(&code).unwrap();
        assert_eq!(by_password.len(), 105);
        let opened = AccountKey::open_by_password(&by_password, &[7; 32]).unwrap();
        assert_eq!(opened.account_id(), key.account_id());
        let opened = AccountKey::open_by_recovery_code(&by_code, &code).unwrap();
        assert_eq!(opened.account_id(), key.account_id());
        let wrong = AccountKey::open_by_password(&by_password, &[8; 32]);
        assert_eq!(wrong.unwrap_err(), KeyError::WrongKey);
        // A key that was sealed for one purpose does not open for the other.
        let crossed =
            AccountKey::open_by_password(verifier::sealed_key(&by_code), &code.seal_key());
        assert_eq!(crossed.unwrap_err(), KeyError::WrongKey);
    }

    #[test]
    fn every_changed_or_missing_byte_of_a_sealed_key_is_refused() {
        let sealed = AccountKey::generate().unwrap().seal_by_password(&[7; 32]).unwrap();
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert!(AccountKey::open_by_password(&changed, &[7; 32]).is_err(), "{at}");
            assert!(AccountKey::open_by_password(&sealed[..at], &[7; 32]).is_err(), "{at}");
        }
    }

    #[test]
    fn neither_key_nor_password_is_printed() {
        let key = AccountKey::generate().unwrap();
        let printed = format!("{key:?}");
        assert_eq!(printed, format!("AccountKey({})", key.account_id().short()));
    }
}
