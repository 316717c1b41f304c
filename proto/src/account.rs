//! Validated account names, ids and keys.

use std::fmt;
use std::str::FromStr;

use ed25519_dalek::VerifyingKey;
use sha2::{Digest, Sha256};

/// Error of bytes or text that do not name an account.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccountError {
    /// The username violates the allowed characters or length.
    #[error(
        "invalid username: it must have {MIN_USERNAME} to {MAX_USERNAME} characters from a-z, 0-9, \
         '.', '_' and '-', and must start and end with a letter or a digit"
    )]
    Username,
    /// The account id is not 32 bytes (64 hexadecimal digits).
    #[error("invalid account id: it must have 32 bytes (64 hexadecimal digits)")]
    AccountId,
    /// The device id is not 16 bytes (32 hexadecimal digits).
    #[error("invalid device id: it must have 16 bytes (32 hexadecimal digits)")]
    DeviceId,
    /// The public key is not a point of order larger than 8.
    #[error("the key is not an Ed25519 public key; check that it was copied correctly")]
    PublicKey,
}

/// Minimum length of a username, in characters.
pub const MIN_USERNAME: usize = 2;
/// Maximum length of a username, in characters: short enough for a URL path and a terminal column.
pub const MAX_USERNAME: usize = 32;

/// Name of an account. Always lower case.
///
/// - 2 to 32 characters of `a-z 0-9 . _ -`, the first and the last a letter or a digit. Names
///   therefore cannot imitate each other, and need no escaping in a URL, a log or a terminal.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Username(String);

impl Username {
    /// Parses a username, and converts ASCII upper case to lower case. Fails with
    /// [`AccountError::Username`].
    pub fn parse(text: &str) -> Result<Self, AccountError> {
        let folded = text.to_ascii_lowercase();
        let edge = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
        let bytes = folded.as_bytes();
        let fits = (MIN_USERNAME..=MAX_USERNAME).contains(&bytes.len())
            && bytes.iter().all(|b| b.is_ascii_alphanumeric() || b"._-".contains(b))
            && edge(bytes.first())
            && edge(bytes.last());
        if fits { Ok(Self(folded)) } else { Err(AccountError::Username) }
    }

    /// Returns the name, in lower case.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Username {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Username {
    type Err = AccountError;
    fn from_str(text: &str) -> Result<Self, AccountError> {
        Self::parse(text)
    }
}

/// Id of an account: the SHA-256 of its Ed25519 public key. A name may get another owner, a key may
/// not.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AccountId([u8; 32]);

impl AccountId {
    /// Returns the id of the account that owns a key.
    pub fn of(key: &PublicKey) -> Self {
        Self(Sha256::digest(key.as_bytes()).into())
    }

    /// Creates an id from 32 bytes. Fails with [`AccountError::AccountId`].
    pub fn from_slice(bytes: &[u8]) -> Result<Self, AccountError> {
        bytes.try_into().map(Self).map_err(|_| AccountError::AccountId)
    }

    /// Returns the 32 bytes.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// Returns the first eight hexadecimal digits, for logs and users.
    pub fn short(&self) -> String {
        hex::encode(&self.0[..4])
    }
}

impl fmt::Display for AccountId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl fmt::Debug for AccountId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "AccountId({})", self.short())
    }
}

impl FromStr for AccountId {
    type Err = AccountError;
    fn from_str(text: &str) -> Result<Self, AccountError> {
        let bytes = hex::decode(text).map_err(|_| AccountError::AccountId)?;
        Self::from_slice(&bytes)
    }
}

/// Id of a device of an account: 16 random bytes, created with its profile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DeviceId([u8; 16]);

impl DeviceId {
    /// Creates an id from 16 bytes.
    pub fn new(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// Creates an id from 16 bytes. Fails with [`AccountError::DeviceId`].
    pub fn from_slice(bytes: &[u8]) -> Result<Self, AccountError> {
        bytes.try_into().map(Self).map_err(|_| AccountError::DeviceId)
    }

    /// Returns the 16 bytes.
    pub fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

impl fmt::Display for DeviceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl FromStr for DeviceId {
    type Err = AccountError;
    fn from_str(text: &str) -> Result<Self, AccountError> {
        let bytes = hex::decode(text).map_err(|_| AccountError::DeviceId)?;
        Self::from_slice(&bytes)
    }
}

/// Ed25519 public key of an account.
///
/// - A canonical encoding of a point that is not of small order, so that no two accounts share a
///   signature. [`PublicKey::from_stored`] relies on an earlier check of that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublicKey([u8; 32]);

impl PublicKey {
    /// Creates a key from 32 bytes. Fails with [`AccountError::PublicKey`] on a small-order or
    /// invalid point.
    pub fn from_slice(bytes: &[u8]) -> Result<Self, AccountError> {
        let bytes: &[u8; 32] = bytes.try_into().map_err(|_| AccountError::PublicKey)?;
        let key = VerifyingKey::from_bytes(bytes).map_err(|_| AccountError::PublicKey)?;
        // With a non-canonical encoding, one point would have two account ids.
        let canonical = key.to_edwards().compress().to_bytes() == *bytes;
        if key.is_weak() || !canonical {
            return Err(AccountError::PublicKey);
        }
        Ok(Self(*bytes))
    }

    /// Creates a key from bytes that [`PublicKey::from_slice`] has accepted before, without its
    /// arithmetic on the curve. No statement verifies with an invalid or small-order point. Fails
    /// unless there are 32 bytes.
    pub fn from_stored(bytes: &[u8]) -> Result<Self, AccountError> {
        bytes.try_into().map(Self).map_err(|_| AccountError::PublicKey)
    }

    /// Returns the 32 bytes.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// Returns the id of the account that owns this key.
    pub fn account_id(&self) -> AccountId {
        AccountId::of(self)
    }
}

impl From<VerifyingKey> for PublicKey {
    fn from(key: VerifyingKey) -> Self {
        Self(key.to_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usernames_are_folded_and_bounded() {
        assert_eq!(Username::parse("Alice").unwrap().as_str(), "alice");
        assert!(Username::parse("a1").is_ok());
        let long = "a".repeat(33);
        for bad in ["", "a", ".ab", "ab-", "a b", "a/b", "ñandu", "a\0b", "a\u{202e}b", &long] {
            assert_eq!(Username::parse(bad), Err(AccountError::Username), "{bad:?}");
        }
    }

    #[test]
    fn small_order_and_non_canonical_keys_are_refused() {
        let mut identity = [0u8; 32];
        identity[0] = 1;
        assert_eq!(PublicKey::from_slice(&identity), Err(AccountError::PublicKey));
        assert_eq!(PublicKey::from_slice(&[0; 32]), Err(AccountError::PublicKey));
        // p + 1, a second encoding of the point y = 1.
        let mut second = [0xff; 32];
        second[0] = 0xee;
        second[31] = 0x7f;
        assert_eq!(PublicKey::from_slice(&second), Err(AccountError::PublicKey));
        assert_eq!(PublicKey::from_slice(&[7; 31]), Err(AccountError::PublicKey));
    }

    #[test]
    fn ids_survive_their_text() {
        let id = AccountId::from_slice(&[9; 32]).unwrap();
        assert_eq!(id.to_string().parse::<AccountId>().unwrap(), id);
        assert!("09".parse::<AccountId>().is_err());
        assert!("zz".repeat(32).parse::<AccountId>().is_err());
    }
}
