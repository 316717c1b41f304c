//! Derivation of secrets from a password. The password itself never leaves this machine.

use std::fmt;

use argon2::{Algorithm, Argon2, Params, Version};
use sha2::{Digest, Sha256, Sha512};
use telegraph_proto::account::Username;
use zeroize::Zeroizing;

use crate::crypto::cipher::{Key, subkey};

/// Memory for one derivation, in KiB: 19 MiB, OWASP's first choice for Argon2id.
const MEMORY_KIB: u32 = 19 * 1024;
/// Number of passes over that memory.
const PASSES: u32 = 2;
/// Number of lanes: one, so that the result does not depend on the machine.
const LANES: u32 = 1;

/// Three independent secrets derived from one password. None of them can be converted back into the
/// password or into another secret.
///
/// - Wiped from memory when dropped; never printed.
#[derive(Clone)]
pub struct Derived {
    /// Secret that managers receive instead of the password: 64 hexadecimal digits, which bcrypt
    /// processes without truncation.
    pub auth: Zeroizing<String>,
    /// Key that encrypts the account key, for storage by the managers.
    pub seal_key: Zeroizing<[u8; 32]>,
    /// Key that unlocks the data on this machine.
    pub store_key: Zeroizing<[u8; 32]>,
}

impl fmt::Debug for Derived {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Derived(..)")
    }
}

/// Derives the secrets for `username` and `password`. Uses Argon2id (RFC 9106) on the SHA-512 hash
/// of the password, with a salt from the username, then HKDF-SHA256 (RFC 5869) once for each
/// purpose.
///
/// `password` is used unchanged. The caller must first normalize characters that keyboards encode
/// differently. Takes about 20 ms of one core and 19 MiB, so it must not run on an async thread.
/// The same inputs give the same secrets on every machine.
pub fn derive(password: &str, username: &Username) -> Derived {
    let salt = Sha256::new()
        .chain_update(b"telegraph/password-salt/v1\0")
        .chain_update(username.as_str())
        .finalize();
    // Argon2 rejects inputs longer than 4 GiB. A hash of the password is always short enough.
    let hashed = Zeroizing::new(<[u8; 64]>::from(Sha512::digest(password.as_bytes())));
    let params = Params::new(MEMORY_KIB, PASSES, LANES, Some(32))
        .expect("19 MiB, two passes and one lane are within Argon2's bounds");
    let mut secret = Key::default();
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
        .hash_password_into(hashed.as_slice(), &salt, secret.as_mut_slice())
        .expect("input, salt and output have lengths Argon2 takes, and 19 MiB can be had");
    let auth = subkey(secret.as_slice(), "telegraph/password/v1 auth");
    Derived {
        auth: Zeroizing::new(hex::encode(auth.as_slice())),
        seal_key: subkey(secret.as_slice(), "telegraph/password/v1 seal"),
        store_key: subkey(secret.as_slice(), "telegraph/password/v1 store"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_and_password_both_count_and_nothing_else_does() {
        let alice = Username::parse("alice").unwrap();
        let first = derive("correct horse", &alice);
        let again = derive("correct horse", &Username::parse("ALICE").unwrap());
        assert_eq!(first.auth, again.auth);
        assert_eq!(first.store_key, again.store_key);
        let other = derive("correct horse", &Username::parse("alicia").unwrap());
        assert_ne!(first.auth, other.auth);
        assert_ne!(first.seal_key, derive("correct horsf", &alice).seal_key);
    }

    #[test]
    fn the_derivation_is_pinned() {
        // A change of this value locks all users out.
        let derived = derive("canary-password", &Username::parse("alice").unwrap());
        assert_eq!(derived.auth.len(), 64);
        assert_eq!(derived.auth.as_str(), PINNED_AUTH);
        assert_eq!(format!("{derived:?}"), "Derived(..)");
        assert_ne!(derived.seal_key, derived.store_key);
    }

    /// Computed once with this program, from the inputs in the test.
    const PINNED_AUTH: &str = "b5d0b80417da68c49f97c05d1ce5459240dbcf6d867b1578bfec5fa8d3ae76c3";
}
