//! Recovery code, which restores access to an account if the password is forgotten.

use std::fmt;
use std::str::FromStr;

use raft_core_base::input::pasted::Pasted;
use sha2::{Digest, Sha256};
use zeroize::{Zeroize, ZeroizeOnDrop, Zeroizing};

use crate::crypto::cipher::{self, Key};
use crate::crypto::key::error::KeyError;

/// Alphabet of Crockford's base 32: without letters that look like digits, and without U.
const ALPHABET: [char; 32] = [
    '0', '1', '2', '3', '4', '5', '6', '7', '8', '9', 'A', 'B', 'C', 'D', 'E', 'F', 'G', 'H', 'J',
    'K', 'M', 'N', 'P', 'Q', 'R', 'S', 'T', 'V', 'W', 'X', 'Y', 'Z',
];
/// Number of characters in a code: 128 bits of secret and 32 bits of checksum, five bits each.
const SYMBOLS: usize = 32;
/// Number of characters between two dashes.
const GROUP: usize = 4;

/// Secret of 128 random bits, to be kept on paper as eight groups of four characters. The printed
/// code also contains a checksum of 32 bits, which distinguishes a typing error from a wrong code.
///
/// - Wiped from memory when dropped; printed only by `Display`, never by `Debug`.
#[derive(Clone, Zeroize, ZeroizeOnDrop)]
pub struct RecoveryCode([u8; 16]);

impl RecoveryCode {
    /// Generates a new code. Fails with [`KeyError::Random`].
    pub fn generate() -> Result<Self, KeyError> {
        let mut secret = [0; 16];
        cipher::random(&mut secret)?;
        Ok(Self(secret))
    }

    /// Parses a code as users type it: in upper or lower case, with or without dashes and spaces,
    /// with O for 0 and I or L for 1. It may be pasted with other words. Fails with
    /// [`KeyError::RecoveryCode`].
    pub fn parse(text: &str) -> Result<Self, KeyError> {
        Pasted::new(text)
            .find(SYMBOLS, |it| Self::of_symbols(it).ok())
            .ok_or(KeyError::RecoveryCode)
    }

    fn of_symbols(text: &str) -> Result<Self, KeyError> {
        let mut bits: u128 = 0;
        let mut check: u32 = 0;
        for typed in text.chars() {
            let symbol = symbol(typed).ok_or(KeyError::RecoveryCode)?;
            let value = u128::from(symbol);
            // Bits shifted out at the top of the checksum enter the secret at the bottom.
            bits = (bits << 5) | u128::from(check >> 27);
            check = (check << 5) | u32::try_from(value).unwrap_or(0);
        }
        let code = Self(bits.to_be_bytes());
        if check == code.checksum() { Ok(code) } else { Err(KeyError::RecoveryCode) }
    }

    /// Returns the secret that shows the managers that a caller has this code. It opens nothing.
    pub fn proof(&self) -> Zeroizing<String> {
        Zeroizing::new(hex::encode(
            cipher::subkey(&self.0, "telegraph/recovery-code/v1 proof").as_slice(),
        ))
    }

    /// Returns the code that replaces this one, from 32 random bytes. As long as these are kept, an
    /// interrupted recovery can find it again.
    pub fn successor(&self, salt: &[u8; 32]) -> Self {
        let key = cipher::subkey(
            &Zeroizing::new([self.0.as_slice(), salt].concat()),
            "telegraph/recovery-code/v1 successor",
        );
        Self(std::array::from_fn(|at| key[at]))
    }

    /// Returns the key that encrypts the account key.
    pub(crate) fn seal_key(&self) -> Key {
        cipher::subkey(&self.0, "telegraph/recovery-code/v1 seal")
    }

    fn checksum(&self) -> u32 {
        let hash =
            Sha256::new().chain_update(b"telegraph/recovery-code/v1 check").chain_update(self.0);
        let hash: [u8; 32] = hash.finalize().into();
        u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]])
    }
}

fn symbol(typed: char) -> Option<u8> {
    let folded = match typed.to_ascii_uppercase() {
        'O' => '0',
        'I' | 'L' => '1',
        other => other,
    };
    let at = ALPHABET.iter().position(|letter| *letter == folded)?;
    u8::try_from(at).ok()
}

impl fmt::Display for RecoveryCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bits = u128::from_be_bytes(self.0);
        let mut check = self.checksum();
        for at in 0..SYMBOLS {
            if at > 0 && at % GROUP == 0 {
                f.write_str("-")?;
            }
            let symbol = usize::try_from(bits >> 123).unwrap_or(0) % ALPHABET.len();
            write!(f, "{}", ALPHABET[symbol])?;
            bits = (bits << 5) | u128::from(check >> 27);
            check <<= 5;
        }
        Ok(())
    }
}

impl fmt::Debug for RecoveryCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RecoveryCode(..)")
    }
}

impl FromStr for RecoveryCode {
    type Err = KeyError;
    fn from_str(text: &str) -> Result<Self, KeyError> {
        Self::parse(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_survives_paper() {
        for _ in 0..50 {
            let code = RecoveryCode::generate().unwrap();
            let text = code.to_string();
            assert_eq!(text.len(), 39, "{text}");
            assert_eq!(RecoveryCode::parse(&text).unwrap().0, code.0);
            let typed = text.to_lowercase().replace('-', " ").replace('0', "o").replace('1', "l");
            assert_eq!(RecoveryCode::parse(&typed).unwrap().0, code.0);
        }
    }

    #[test]
    fn the_printed_form_is_pinned() {
        // A change of this format locks users out.
        let code = RecoveryCode(*b"0123456789abcdef");
        assert_eq!(code.to_string(), "60RK-4CSM-6MV3-EE1S-C5H6-6S35-CRZY-NTZW");
    }

    #[test]
    fn a_typing_error_is_noticed() {
        let text = RecoveryCode::generate().unwrap().to_string();
        for (at, was) in text.char_indices().filter(|(_, c)| *c != '-') {
            let other = if was == 'Z' { "Y" } else { "Z" };
            let mut wrong = text.clone();
            wrong.replace_range(at..=at, other);
            assert_eq!(RecoveryCode::parse(&wrong).unwrap_err(), KeyError::RecoveryCode);
        }
        for bad in ["", "U", "ñ", "0000", &text[1..], &format!("{text}0"), &"0".repeat(9999)] {
            assert_eq!(RecoveryCode::parse(bad).unwrap_err(), KeyError::RecoveryCode, "{bad}");
        }
    }
}
