//! Secrets of a profile on disk: the content of `vault.json`, and the keys that open it.

use chacha20poly1305::aead::{Aead, Payload};
use chacha20poly1305::{KeyInit, XChaCha20Poly1305, XNonce};
use serde::{Deserialize, Serialize};
use telegraph_proto::rest::{Base64, OwnAccount, Secret};
use zeroize::Zeroizing;

/// Version of `vault.json` this program writes and reads.
const VERSION: u32 = 1;
/// Number of bytes in an XChaCha20 nonce: long enough to be chosen at random.
const NONCE_BYTES: usize = 24;

/// Key of 32 bytes, wiped when dropped.
pub(crate) type Key = Zeroizing<[u8; 32]>;

/// Error of the vault.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VaultError {
    /// The data was sealed under another key, or was changed: the two cases cannot be
    /// distinguished.
    #[error(
        "cannot decrypt the vault: it was encrypted with another key, or is damaged; log in with \
         a new --profile"
    )]
    WrongKey,
    /// The vault was written by a newer program.
    #[error(
        "cannot open the vault: it is of version {0}, but this program reads {VERSION}; update \
         Telegraph"
    )]
    Version(u32),
    /// Every possible statement number was used.
    #[error(
        "the sequence numbers for signed statements are exhausted, so this device cannot sign any \
         more of them; normal use cannot cause this, so report it as a bug"
    )]
    SequenceExhausted,
    /// The system provides no random bytes, or the cipher failed.
    #[error("the system's random number generator failed: check that getrandom is allowed")]
    Random,
}

/// Content of `vault.json`.
///
/// - The *data key* is random and created once. It seals the message store and the session's token,
///   so that a new password changes one small file and not every message.
/// - The data key is sealed twice: under the store key derived from the password, for everyday use,
///   and under a key of the account. A password changed on another device therefore does not make
///   the history unreadable.
/// - The account's secret key is stored here as the managers have it, sealed under the password and
///   under the recovery code.
/// - No secret here is readable without the password or the recovery code.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Vault {
    version: u32,
    data_key_by_password: Base64,
    data_key_by_account: Base64,
    /// The account's key as registered, or as sealed again by the last password change.
    pub(crate) sealed_by_password: Base64,
    /// The account's key under the recovery code, as of the last login.
    pub(crate) sealed_by_recovery_code: Base64,
    /// Highest reserved statement number. Numbers are reserved here before they are used, so no
    /// statement of this profile has a higher one.
    pub(crate) sequence: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    token: Option<Base64>,
    /// Recovery code, kept until the managers have confirmed the registration. A registration whose
    /// answer was lost is repeated with the same keys and the same code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unconfirmed_code: Option<Base64>,
}

impl Vault {
    /// Creates a vault for an account, with a new data key. Fails when the system provides no
    /// random bytes.
    pub(crate) fn create(
        store_key: &[u8; 32],
        account_key: &[u8; 32],
        sealed_by_password: Base64,
        sealed_by_recovery_code: Base64,
    ) -> Result<(Self, Key), VaultError> {
        let mut data_key = Key::default();
        getrandom::fill(data_key.as_mut_slice()).map_err(|_| VaultError::Random)?;
        let vault = Self {
            version: VERSION,
            data_key_by_password: seal(store_key, "data-key/password", data_key.as_slice())?,
            data_key_by_account: seal(account_key, "data-key/account", data_key.as_slice())?,
            sealed_by_password,
            sealed_by_recovery_code,
            sequence: 0,
            token: None,
            unconfirmed_code: None,
        };
        Ok((vault, data_key))
    }

    /// Returns the data key, opened with the store key of the password. Fails with
    /// [`VaultError::WrongKey`].
    pub(crate) fn open_by_password(&self, store_key: &[u8; 32]) -> Result<Key, VaultError> {
        self.check_version()?;
        to_key(open(store_key, "data-key/password", &self.data_key_by_password)?)
    }

    /// Returns the data key, opened with the account's key. Fails with [`VaultError::WrongKey`].
    pub(crate) fn open_by_account(&self, account_key: &[u8; 32]) -> Result<Key, VaultError> {
        self.check_version()?;
        to_key(open(account_key, "data-key/account", &self.data_key_by_account)?)
    }

    /// Returns the vault for a restored profile: without the session, and past the numbers that the
    /// old device may have announced to contacts alone.
    pub fn for_new_device(self) -> Self {
        Self { token: None, sequence: self.sequence.saturating_add(1 << 20), ..self }
    }

    /// Returns `true` if the managers have the same password and recovery code.
    pub(crate) fn agrees_with(&self, own: &OwnAccount) -> bool {
        own.sealed_by_password == self.sealed_by_password
            && own.sealed_by_recovery_code == self.sealed_by_recovery_code
    }

    /// Returns `true` unless the password or the key was changed between the two.
    pub fn has_password_of(&self, other: &Self) -> bool {
        self.sealed_by_password == other.sealed_by_password
    }

    /// Replaces the old password with a new one.
    pub(crate) fn reseal(
        &mut self,
        store_key: &[u8; 32],
        data_key: &Key,
        sealed_by_password: Base64,
    ) -> Result<(), VaultError> {
        self.data_key_by_password = seal(store_key, "data-key/password", data_key.as_slice())?;
        self.sealed_by_password = sealed_by_password;
        Ok(())
    }

    /// Returns this vault under the password of `other`, which must have the same data key.
    pub(crate) fn with_password_of(&self, other: &Self) -> Self {
        Self {
            data_key_by_password: other.data_key_by_password.clone(),
            sealed_by_password: other.sealed_by_password.clone(),
            ..self.clone()
        }
    }

    /// Lets another key of the account open the vault, in place of the one before.
    pub(crate) fn rekey(
        &mut self,
        account_key: &[u8; 32],
        data_key: &Key,
    ) -> Result<(), VaultError> {
        self.data_key_by_account = seal(account_key, "data-key/account", data_key.as_slice())?;
        Ok(())
    }

    /// Returns the session's token, if there is a session.
    pub(crate) fn token(&self, data_key: &Key) -> Result<Option<Secret>, VaultError> {
        let Some(sealed) = &self.token else { return Ok(None) };
        let text = open(data_key, "token", sealed)?;
        let text = std::str::from_utf8(&text).map_err(|_| VaultError::WrongKey)?;
        Ok(Some(Secret(text.to_owned())))
    }

    /// Returns `true` if there is a session. The token itself is not opened, so no key is needed.
    pub(crate) fn has_token(&self) -> bool {
        self.token.is_some()
    }

    /// Stores the session's token, or removes it.
    pub(crate) fn set_token(
        &mut self,
        data_key: &Key,
        token: Option<&Secret>,
    ) -> Result<(), VaultError> {
        self.token = match token {
            Some(Secret(text)) => Some(seal(data_key, "token", text.as_bytes())?),
            None => None,
        };
        Ok(())
    }

    /// Stores the recovery code until [`Vault::confirm`].
    pub(crate) fn set_unconfirmed(&mut self, data_key: &Key, code: &str) -> Result<(), VaultError> {
        self.unconfirmed_code = Some(seal(data_key, "recovery-code", code.as_bytes())?);
        Ok(())
    }

    /// Returns `true` if the registration is still unconfirmed by the managers.
    pub fn is_unconfirmed(&self) -> bool {
        self.unconfirmed_code.is_some()
    }

    /// Returns the recovery code of a registration that is not confirmed yet.
    pub(crate) fn unconfirmed_code(
        &self,
        data_key: &Key,
    ) -> Result<Option<Zeroizing<String>>, VaultError> {
        let Some(sealed) = &self.unconfirmed_code else { return Ok(None) };
        let text = open(data_key, "recovery-code", sealed)?;
        let text = std::str::from_utf8(&text).map_err(|_| VaultError::WrongKey)?;
        Ok(Some(Zeroizing::new(text.to_owned())))
    }

    /// Removes the recovery code, because the registration is confirmed.
    pub(crate) fn confirm(&mut self) {
        self.unconfirmed_code = None;
    }

    fn check_version(&self) -> Result<(), VaultError> {
        if self.version == VERSION { Ok(()) } else { Err(VaultError::Version(self.version)) }
    }
}

fn to_key(bytes: Zeroizing<Vec<u8>>) -> Result<Key, VaultError> {
    let mut key = Key::default();
    if bytes.len() != key.len() {
        return Err(VaultError::WrongKey);
    }
    key.copy_from_slice(&bytes);
    Ok(key)
}

/// Returns `nonce | XChaCha20-Poly1305(key, nonce, purpose, plain)`.
pub(crate) fn seal(key: &[u8; 32], purpose: &str, plain: &[u8]) -> Result<Base64, VaultError> {
    let mut nonce = [0; NONCE_BYTES];
    getrandom::fill(&mut nonce).map_err(|_| VaultError::Random)?;
    let payload = Payload { msg: plain, aad: purpose.as_bytes() };
    let sealed = XChaCha20Poly1305::new(key.into())
        .encrypt(&XNonce::from(nonce), payload)
        .map_err(|_| VaultError::Random)?;
    Ok(Base64([nonce.as_slice(), &sealed].concat()))
}

pub(crate) fn open(
    key: &[u8; 32],
    purpose: &str,
    sealed: &Base64,
) -> Result<Zeroizing<Vec<u8>>, VaultError> {
    let (nonce, sealed) =
        sealed.0.split_first_chunk::<NONCE_BYTES>().ok_or(VaultError::WrongKey)?;
    let payload = Payload { msg: sealed, aad: purpose.as_bytes() };
    XChaCha20Poly1305::new(key.into())
        .decrypt(&XNonce::from(*nonce), payload)
        .map(Zeroizing::new)
        .map_err(|_| VaultError::WrongKey)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSWORD: [u8; 32] = [1; 32];
    const ACCOUNT: [u8; 32] = [2; 32];

    fn vault() -> (Vault, Key) {
        Vault::create(&PASSWORD, &ACCOUNT, Base64(vec![3]), Base64(vec![4])).unwrap()
    }

    #[test]
    fn either_key_opens_the_vault_and_no_other_does() {
        let (vault, key) = vault();
        assert_eq!(vault.open_by_password(&PASSWORD).unwrap(), key);
        assert_eq!(vault.open_by_account(&ACCOUNT).unwrap(), key);
        assert_eq!(vault.open_by_password(&ACCOUNT), Err(VaultError::WrongKey));
        assert_eq!(vault.open_by_account(&PASSWORD), Err(VaultError::WrongKey));
    }

    #[test]
    fn a_new_password_opens_the_same_data_and_the_old_one_nothing() {
        let (mut vault, key) = vault();
        vault.reseal(&[9; 32], &key, Base64(vec![5])).unwrap();
        assert_eq!(vault.open_by_password(&[9; 32]).unwrap(), key);
        assert_eq!(vault.open_by_password(&PASSWORD), Err(VaultError::WrongKey));
    }

    #[test]
    fn the_token_is_not_readable_in_the_file() {
        let (mut vault, key) = vault();
        let token = Secret("tg_canary".into());
        vault.set_token(&key, Some(&token)).unwrap();
        let json = serde_json::to_string(&vault).unwrap();
        assert!(!json.contains("canary"), "{json}");
        let back: Vault = serde_json::from_str(&json).unwrap();
        assert_eq!(back.token(&key).unwrap(), Some(token));
        assert_eq!(back.token(&[8; 32].into()), Err(VaultError::WrongKey));
    }

    #[test]
    fn every_changed_or_missing_byte_is_refused() {
        let (vault, _) = vault();
        let good = vault.data_key_by_password.0.clone();
        for at in 0..good.len() {
            let mut changed = vault.clone();
            changed.data_key_by_password.0[at] ^= 1;
            assert_eq!(changed.open_by_password(&PASSWORD), Err(VaultError::WrongKey), "{at}");
            changed.data_key_by_password.0.truncate(at);
            assert_eq!(changed.open_by_password(&PASSWORD), Err(VaultError::WrongKey), "{at}");
        }
    }

    #[test]
    fn a_part_cannot_stand_in_for_another() {
        let (mut vault, key) = vault();
        vault.token = Some(seal(&key, "data-key/password", b"tg_").unwrap());
        assert_eq!(vault.token(&key), Err(VaultError::WrongKey));
    }
}
