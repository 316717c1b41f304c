//! Names of sessions and of single commands.

use std::fmt;
use std::str::FromStr;

use sha2::{Digest as _, Sha256};

use crate::id::{InvalidId, SessionId};

/// Length of a key, in bytes.
const BYTES: usize = 16;

/// A name used by only one client, or for only one piece of work: an idempotency key.
///
/// Text and byte slices of any length are hashed: the key is the first 16 bytes of their SHA-256.
/// Programs in any language that derive the key from the same name get the same key. A `[u8; 16]`
/// is used as is; it should be random or already a hash.
///
/// The text form of a key itself is 32 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdempotencyKey([u8; BYTES]);

impl IdempotencyKey {
    /// Returns the id of the session that the key names.
    #[must_use]
    pub fn session_id(&self) -> SessionId {
        SessionId::new(self.0)
    }
}

impl fmt::Display for IdempotencyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.session_id().fmt(f)
    }
}

impl FromStr for IdempotencyKey {
    type Err = InvalidId;

    /// Reads the text form of a key. To derive a key from a name, use `From`.
    fn from_str(text: &str) -> Result<IdempotencyKey, InvalidId> {
        Ok(IdempotencyKey(*text.parse::<SessionId>()?.as_bytes()))
    }
}

impl From<[u8; BYTES]> for IdempotencyKey {
    fn from(key: [u8; BYTES]) -> IdempotencyKey {
        IdempotencyKey(key)
    }
}

impl From<&[u8]> for IdempotencyKey {
    fn from(name: &[u8]) -> IdempotencyKey {
        let mut key = [0; BYTES];
        key.iter_mut().zip(Sha256::digest(name)).for_each(|(byte, hashed)| *byte = hashed);
        IdempotencyKey(key)
    }
}

impl From<&str> for IdempotencyKey {
    fn from(name: &str) -> IdempotencyKey {
        IdempotencyKey::from(name.as_bytes())
    }
}

impl From<&String> for IdempotencyKey {
    fn from(name: &String) -> IdempotencyKey {
        IdempotencyKey::from(name.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_pinned_and_text_has_that_of_its_bytes() {
        let key = IdempotencyKey::from("order 17");
        assert_eq!(key.to_string(), "0bcc920e3938c1b86e3483fc9888c6d6");
        assert_eq!(key.to_string().parse(), Ok(key));
        assert_eq!(IdempotencyKey::from(&b"order 17"[..]), key);
        assert_eq!(IdempotencyKey::from(key.0), key);
    }
}
