//! The reader for all that people pass to each other: links, codes, fingerprints and numbers.
//!
//! Mail and chat wrap and quote lines, escape characters, add invisible ones, and put words around
//! the value. [`Pasted`] undoes that, and the parser of each value only checks what is left.

use std::fmt;

use percent_encoding::percent_decode_str;
use zeroize::Zeroizing;

/// Number of bytes of a text that are read. This is enough for a long mail.
const MAX_BYTES: usize = 64 * 1024;

/// HTML entities, with the characters that stand in for them.
const ENTITIES: [(&str, &str); 7] = [
    ("&amp;", "&"),
    ("&#38;", "&"),
    ("&lt;", "<"),
    ("&gt;", ">"),
    ("&quot;", "\""),
    ("&nbsp;", " "),
    ("&shy;", ""),
];

/// Text in lower case, without escapes and invisible characters. It may hold a secret, so it is
/// wiped when dropped and never printed.
pub struct Pasted(Zeroizing<String>);

impl Pasted {
    /// Reads the first 64 KiB of a text.
    pub fn new(text: &str) -> Self {
        let text = percent_decode_str(&text[..text.floor_char_boundary(MAX_BYTES)]);
        let mut text = Zeroizing::new(text.decode_utf8_lossy().to_ascii_lowercase());
        text.retain(|it| !is_invisible(it));
        for (entity, plain) in ENTITIES {
            if text.contains(entity) {
                text = Zeroizing::new(text.replace(entity, plain));
            }
        }
        Self(text)
    }

    /// Returns the runs of ASCII letters and digits.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.0.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty())
    }

    /// Returns only the ASCII letters and digits.
    pub fn symbols(&self) -> String {
        self.words().collect()
    }

    /// Returns the text without white space, and without the marks that quote or escape it.
    pub fn joined(&self) -> String {
        self.0.replace(|it: char| it.is_whitespace() || ">|│\\".contains(it), "")
    }

    /// Finds the value that `parse` accepts among the runs of whole words with `length` characters
    /// in all. Returns `None` if there are two different ones, because a guess could be wrong.
    pub fn find<T>(&self, length: usize, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let mut found = self.runs(length).filter_map(|run| Some((parse(&run)?, run)));
        let (value, first) = found.next()?;
        found.all(|(_, run)| run == first).then_some(value)
    }

    /// Returns each run of whole words that has `length` characters in all. Runs may overlap.
    pub fn runs(&self, length: usize) -> impl Iterator<Item = Zeroizing<String>> {
        let words = Vec::from_iter(self.words());
        (0..words.len()).filter_map(move |first| {
            let mut run = Zeroizing::new(String::with_capacity(length));
            for word in &words[first..] {
                if run.len() + word.len() > length {
                    break;
                }
                run.push_str(word);
            }
            (run.len() == length).then_some(run)
        })
    }
}

impl fmt::Debug for Pasted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pasted(..)")
    }
}

/// Removes white space and invisible characters from both ends of a text.
pub fn trim(text: &str) -> &str {
    text.trim_matches(|it: char| it.is_whitespace() || is_invisible(it))
}

/// Returns a line without the marks by which a mail quotes it.
pub fn unquote(line: &str) -> &str {
    trim(trim(line).trim_start_matches(['>', ' ']))
}

/// Returns `true` for the hints about line breaks, direction and the style of emoji.
fn is_invisible(character: char) -> bool {
    matches!(character, '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{2069}' | '\u{fe0e}' | '\u{fe0f}' | '\u{feff}')
}
