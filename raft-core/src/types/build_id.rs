//! The id of a build.

use std::fmt;

/// Identifies an executable and the state machine within it, by a checksum of both.
///
/// It is shown as eight hexadecimal digits: in the log at each start, and in the messages about a
/// [changed `apply`](crate::guide::evolution#if-a-build-is-refused). Each compilation that gives
/// another file is another build.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BuildId(pub(crate) u32);

impl BuildId {
    /// Reads a list that commas or spaces separate. Returns `None` if it has anything but builds.
    pub(crate) fn parse_list(text: &str) -> Option<Vec<BuildId>> {
        let is_separator = |letter: char| letter.is_whitespace() || ",;\"'".contains(letter);
        let parse = |word: &str| {
            let is_build = word.len() == 8 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
            u32::from_str_radix(word, 16).ok().filter(|_| is_build).map(BuildId)
        };
        text.split(is_separator).filter(|word| !word.is_empty()).map(parse).collect()
    }
}

impl fmt::Display for BuildId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_read_as_people_paste_it_and_takes_nothing_else() {
        let both = Some(vec![BuildId(0xab), BuildId(0x1234_abcd)]);
        for text in ["000000ab,1234abcd", " \"000000AB, 1234ABCD\"\r\n", "'000000ab' '1234abcd',"] {
            assert_eq!(BuildId::parse_list(text), both, "{text}");
        }
        assert_eq!(BuildId::parse_list(" "), Some(Vec::new()));
        for text in ["T1-I112", "ab", "+00000ab", "000000ab,all", "1234abcd0"] {
            assert_eq!(BuildId::parse_list(text), None, "{text}");
        }
    }
}
