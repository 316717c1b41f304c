//! Verifier of a recovery code. It is part of `SealedKeys.by_recovery_code`, which the account
//! signs: `2 | SHA-256(proof) | sealed key`.
//!
//! A signature alone must not reset a password, because every former password has opened the key.

use sha2::{Digest as _, Sha256};

/// First byte of a sealed key without a verifier, from older clients, and of one with it.
const BARE: u8 = 1;
const WITH_VERIFIER: u8 = 2;
const HEAD_BYTES: usize = 33;

/// Puts the verifier of `proof` before a sealed key.
pub fn with_verifier(proof: &str, sealed_key: &[u8]) -> Vec<u8> {
    [&[WITH_VERIFIER], Sha256::digest(proof).as_slice(), sealed_key].concat()
}

/// Returns the sealed key without its verifier.
pub fn sealed_key(stored: &[u8]) -> &[u8] {
    stored.get(HEAD_BYTES..).filter(|_| stored[0] == WITH_VERIFIER).unwrap_or(stored)
}

/// Returns `true` unless an older client has left the sealed key without a verifier.
pub fn has_verifier(stored: &[u8]) -> bool {
    stored.first() == Some(&WITH_VERIFIER)
}

/// Returns `true` if `proof` is that of the code, or if an older client has left no verifier and
/// there is no former password. The comparison is of hashes of 128 random bits, so its duration
/// reveals nothing of use.
pub fn admits(stored: &[u8], credential_version: u64, proof: &str) -> bool {
    stored.starts_with(&with_verifier(proof, &[]))
        || (stored.first() == Some(&BARE) && credential_version == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_proof_is_admitted_unless_there_is_no_verifier() {
        let (bare, stored) = ([BARE; 105], with_verifier("right", &[BARE; 105]));
        assert!(admits(&stored, 1, "right") && !admits(&stored, 1, "wrong") && !admits(&[], 1, ""));
        assert!(admits(&bare, 1, "any") && !admits(&bare, 2, "any"));
        assert_eq!(
            [sealed_key(&stored), sealed_key(&bare), sealed_key(&[])],
            [&bare[..], &bare, &[]]
        );
    }
}
