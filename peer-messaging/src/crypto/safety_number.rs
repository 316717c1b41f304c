//! Safety numbers, with which two people make sure that each has the key of the other.

use raft_core_base::input::pasted::Pasted;
use sha2::{Digest, Sha512};
use telegraph_proto::account::AccountId;

/// Number of rounds of the hash. They add 12 bits to the cost of finding a key with given digits.
const ROUNDS: usize = 4096;

/// Pictures for six bits each. Each is one code point, and has a common name. The order is fixed.
const EMOJI: &str = "🐘🐍🐙🐝🐌🐬🐫🐸🦀🦉🦋🦒🐞🐳🦇🦓🍇🍉🍋🍍🍒🥕🥑🧀🍞🥚🍩🍦🌵🌴🌻🍁\
                     🌈🌋🌊🌙🚀🚜🚁🚌🛶🏰🎪🏠🎻🥁🎲🎯🏀🎈🎨👑👟🧦💎🔦🔭🧲🚪📷🔋📦👂💀";

/// Number of these pictures that a text may have as decoration, without being a safety number.
const MAX_STRAY_EMOJI: usize = 3;

/// Safety number of two accounts, the same for both.
///
/// Each half depends on one key alone, and has about 100 bits. An attacker between the two has to
/// match a given half, and gains nothing from choosing two keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SafetyNumber([[u8; 64]; 2]);

impl SafetyNumber {
    /// Computes the number of two accounts, in either order.
    pub fn new(accounts: [AccountId; 2]) -> Self {
        let mut halves = accounts.map(|account| {
            let round = |hash: [u8; 64], _| {
                Sha512::new_with_prefix(b"telegraph/sn/v1")
                    .chain_update(hash)
                    .chain_update(account.as_bytes())
                    .finalize()
                    .into()
            };
            (0..ROUNDS).fold([0; 64], round)
        });
        halves.sort_unstable();
        Self(halves)
    }

    /// Returns twelve groups of five digits, separated by spaces.
    pub fn digits(&self) -> String {
        let groups = self.0.iter().flat_map(|half| &half.as_chunks::<8>().0[..6]);
        groups
            .map(|it| format!("{:05}", u64::from_be_bytes(*it) % 100_000))
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Returns 32 emoji. Comparing all of them is as good as comparing the digits.
    pub fn emoji(&self) -> String {
        self.0
            .iter()
            .flat_map(|half| &half[48..])
            .filter_map(|it| EMOJI.chars().nth(usize::from(it % 64)))
            .collect()
    }

    /// Returns `true` if a pasted text has all digits or all emoji of this number, and no other.
    pub fn matches(&self, text: &str) -> bool {
        let (text, own) = (Pasted::new(text), self.digits().replace(' ', ""));
        let numbers = text.runs(own.len()).filter(|it| it.bytes().all(|it| it.is_ascii_digit()));
        let mut verdicts = Vec::from_iter(numbers.map(|it| *it == own));
        let emoji = text.joined().replace(|it| !EMOJI.contains(it), "");
        if emoji.chars().count() > MAX_STRAY_EMOJI {
            verdicts.push(emoji.replace(&self.emoji(), "").is_empty());
        }
        // A reply may quote our own number beside a different one.
        !verdicts.is_empty() && !verdicts.contains(&false)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_number_of_two_accounts_never_changes() {
        assert_eq!((EMOJI.chars().count(), BTreeSet::from_iter(EMOJI.chars()).len()), (64, 64));
        let number = SafetyNumber::new([1, 2].map(|it| AccountId::from_slice(&[it; 32]).unwrap()));
        // Computed with another implementation of SHA-512.
        assert_eq!(
            number.digits(),
            "14905 16414 11010 60879 62638 52956 82234 36711 47570 87454 41821 18324"
        );
        assert_eq!(
            number.emoji(),
            "🎻🚜🥕🦓🍉👂🍒🐌🌊🐙🌻🦓🌵🐍🍉🧦🍞🔦🥁🥚🏀🍍🚪🎯🍩🥁🦇🍞🍉🎨🧀📦"
        );
        assert!(number.matches(&number.emoji()) && !number.matches(&number.digits()[..65]));
    }
}
