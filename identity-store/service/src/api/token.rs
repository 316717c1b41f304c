//! Session tokens, and their hashes. Managers store only the hashes.
//!
//! A token is 256 secret bits, the log time of its login, and a mark over both that only managers
//! can compute. A manager that does not know a token sees by these whether it may be newer than its
//! own state. They grant nothing. Tokens made while some managers were of an older version have
//! only the secret.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use telegraph_proto::rest::Secret;

/// Prefix of every token, so that scanners for leaked secrets recognise one.
const PREFIX: &str = "tg_";

/// SHA-256 of a token's 32 bytes. Tokens are looked up by this hash, so that the duration of a
/// comparison does not reveal how much of a guess is right.
pub(crate) type TokenHash = [u8; 32];

/// Error of the system's random number generator. No secret can be generated without it.
#[derive(Debug, thiserror::Error)]
#[error(
    "failed to generate a secret, because the system gave no random bytes: {0}; check that \
     getrandom is allowed"
)]
pub(crate) struct RandomnessError(#[from] getrandom::Error);

/// Token as a client presented it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PresentedToken {
    pub(crate) hash: TokenHash,
    /// Log time of the login in milliseconds since 1970, and the mark.
    marked: Option<(u64, [u8; 8])>,
}

impl PresentedToken {
    /// Parses a token; `None` if it is malformed.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text.strip_prefix(PREFIX)?).ok()?;
        let (secret, rest) = bytes.split_first_chunk()?;
        let marked = match rest.as_chunks() {
            ([], []) => None,
            ([time, mark], []) => Some((u64::from_be_bytes(*time), *mark)),
            _ => return None,
        };
        Some(Self { hash: hash(secret), marked })
    }

    /// Returns the log time of the login as the token states it, or 0 if it states none.
    pub(crate) fn login_unix_ms(&self) -> u64 {
        self.marked.map_or(0, |(time, _)| time)
    }

    /// Returns `true` if the token states a login, but was not marked with the managers' `key`.
    pub(crate) fn has_foreign_mark(&self, key: Option<[u8; 32]>) -> bool {
        self.login_unix_ms() > 0 && !key.is_some_and(|key| self.is_made_since(&key, 0))
    }

    /// Returns `true` if a manager with this key has made the token, not before that log time.
    pub(crate) fn is_made_since(&self, key: &[u8; 32], log_time_unix_ms: u64) -> bool {
        self.marked.is_some_and(|(time, presented)| {
            time >= log_time_unix_ms
                && u64::from_be_bytes(presented) == u64::from_be_bytes(mark(&self.hash, time, key))
        })
    }
}

/// Returns the token with these secret bits; with the time of its login, if there is a key.
pub(crate) fn encode(secret: &[u8; 32], created_unix_ms: u64, key: Option<[u8; 32]>) -> Secret {
    let mut bytes = secret.to_vec();
    if let Some(key) = key {
        bytes.extend(created_unix_ms.to_be_bytes());
        bytes.extend(mark(&hash(secret), created_unix_ms, &key));
    }
    Secret(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes)))
}

/// Returns the hash of a token's secret bits.
pub(crate) fn hash(secret: &[u8; 32]) -> TokenHash {
    Sha256::digest(secret).into()
}

fn mark(hash: &TokenHash, created_unix_ms: u64, key: &[u8; 32]) -> [u8; 8] {
    let bytes = derive("mark", &[hash, &created_unix_ms.to_be_bytes()], key);
    std::array::from_fn(|index| bytes[index])
}

/// Derives 256 secret bits for a purpose from a secret and what it is used for.
pub(crate) fn derive(purpose: &str, context: &[&[u8]], secret: &[u8]) -> [u8; 32] {
    let mut hash = Sha256::new_with_prefix(b"telegraph login\0");
    for part in [purpose.as_bytes()].iter().chain(context).chain([&secret]) {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    hash.finalize().into()
}

/// Returns random bytes, for secrets and for the ids of sessions and requests.
pub(crate) fn random<const N: usize>() -> Result<[u8; N], RandomnessError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: [u8; 32] = [1; 32];

    #[test]
    fn a_token_is_found_again_by_its_hash_with_or_without_a_mark() {
        let secret = random().unwrap();
        for (key, length) in [(None, 46), (Some(KEY), 67)] {
            let text = encode(&secret, 5, key).0;
            let token = PresentedToken::parse(&text).unwrap();
            assert_eq!((text.len(), token.hash), (length, hash(&secret)));
            assert_eq!(token.is_made_since(&KEY, 5), key.is_some());
            assert!(!token.is_made_since(&[2; 32], 5) && !token.is_made_since(&KEY, 6));
        }
        assert_ne!(mark(&[1; 32], 5, &KEY), mark(&[2; 32], 5, &KEY));
        assert_ne!(mark(&[1; 32], 5, &KEY), mark(&[1; 32], 6, &KEY));
    }

    #[test]
    fn what_cannot_be_a_token_has_no_hash() {
        let token = encode(&[7; 32], 5, Some(KEY));
        let longer = format!("{}AA", token.0);
        for bad in ["", "tg_", "tg_!", &token.0[3..], &token.0[..63], &longer, "Tg_AAAA"] {
            assert_eq!(PresentedToken::parse(bad), None, "{bad:?}");
        }
    }
}
