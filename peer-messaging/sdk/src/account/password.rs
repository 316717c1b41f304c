//! The user's password: read from the terminal or a file, never from an argument.
//!
//! Two keyboards may produce the same letter as one code point or as two, and may produce different
//! spaces. Secrets are therefore derived from the password as prepared by RFC 8265.

use std::fmt;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use raft_core_base::disk::text;
use zeroize::Zeroizing;

/// Minimum number of bytes in a new password.
pub const MIN_PASSWORD_BYTES: usize = 8;
/// Maximum number of bytes in a password: longer than any phrase, and shorter than a file given by
/// mistake.
pub const MAX_PASSWORD_BYTES: usize = 1024;

/// Password, wiped from memory when dropped and never printed.
///
/// - Two passwords are equal when they look the same to the user who types them.
#[derive(Clone)]
pub struct Password {
    typed: Zeroizing<String>,
    prepared: Zeroizing<String>,
}

/// Reason why there is no usable password.
#[derive(Debug, thiserror::Error)]
pub enum PasswordError {
    /// No password file was given, and there is no terminal for a prompt.
    #[error(
        "no terminal to ask for the password: use --password-file FILE or TELEGRAPH_PASSWORD_FILE"
    )]
    NoTerminal(#[source] std::io::Error),
    /// The file cannot be read.
    #[error(
        "the password file {} cannot be read (check its path and permissions)",
        path.display()
    )]
    File {
        /// The file.
        path: PathBuf,
        /// Error of the operating system.
        source: std::io::Error,
    },
    /// The password is empty, is too long, contains a NUL or is not text.
    #[error(
        "invalid password: it must be text of 1 to {MAX_PASSWORD_BYTES} bytes, without a NUL; a \
         file in UTF-16 needs a byte order mark"
    )]
    Invalid,
    /// The new password is too short, and could be guessed easily.
    #[error("the new password is too short: choose one of at least {MIN_PASSWORD_BYTES} bytes")]
    TooShort,
    /// The new password has a control character. Not every keyboard can type it, and it may come
    /// from a file with more content than intended.
    #[error("a new password must not contain control characters, such as tabs and line breaks")]
    ControlCharacter,
    /// The two entries of the new password differ.
    #[error("the two passwords differ: try again, and type the same one twice")]
    Mismatch,
}

impl Password {
    /// Creates a password. Fails with [`PasswordError::Invalid`] when it is empty, is longer than
    /// [`MAX_PASSWORD_BYTES`] or contains a NUL.
    pub fn new(text: &str) -> Result<Self, PasswordError> {
        let fits = (1..=MAX_PASSWORD_BYTES).contains(&bare(text).len()) && !text.contains('\0');
        if !fits {
            return Err(PasswordError::Invalid);
        }
        Ok(Self { typed: Zeroizing::new(text.to_owned()), prepared: prepare(bare(text)) })
    }

    /// Creates a password as in earlier versions, which derived secrets from the text as typed.
    #[cfg(test)]
    pub(crate) fn legacy(text: &str) -> Self {
        let typed = Zeroizing::new(text.to_owned());
        Self { prepared: typed.clone(), typed }
    }

    /// Reads a password from a file in UTF-8 or UTF-16. A byte order mark, and line breaks at the
    /// end, are not part of the password.
    pub fn from_file(path: &Path) -> Result<Self, PasswordError> {
        let unread = |source| PasswordError::File { path: path.to_owned(), source };
        let bytes = Zeroizing::new(text::read_bytes(path).map_err(|error| match error.kind() {
            ErrorKind::InvalidData => PasswordError::Invalid,
            _ => unread(error),
        })?);
        // UTF-8 is kept as it is, because earlier versions derived secrets from all of it.
        let text = str::from_utf8(&bytes).map(str::to_owned).or_else(|_| text::decode(&bytes));
        let text = Zeroizing::new(text.map_err(unread)?);
        let line = text.strip_suffix('\n').unwrap_or(&text);
        Self::new(line.strip_suffix('\r').unwrap_or(line))
    }

    /// Prompts on the terminal, without echo.
    pub fn prompt(label: &str) -> Result<Self, PasswordError> {
        let typed = rpassword::prompt_password(label).map_err(PasswordError::NoTerminal)?;
        Self::new(&Zeroizing::new(typed))
    }

    /// Asks twice for a new password, and fails when the entries differ. One that is too short is
    /// rejected before the second prompt.
    #[doc(hidden)]
    pub fn prompt_new_with(
        label: &str,
        second_label: &str,
        mut ask: impl FnMut(&str) -> Result<Self, PasswordError>,
    ) -> Result<Self, PasswordError> {
        let first = ask(label)?;
        first.check_new()?;
        let second = ask(second_label)?;
        if first == second { Ok(first) } else { Err(PasswordError::Mismatch) }
    }

    /// Rejects a new password that is too short or has control characters.
    pub fn check_new(&self) -> Result<(), PasswordError> {
        if self.prepared.len() < MIN_PASSWORD_BYTES {
            return Err(PasswordError::TooShort);
        }
        if self.prepared.chars().any(char::is_control) {
            return Err(PasswordError::ControlCharacter);
        }
        Ok(())
    }

    /// Returns the text as typed. It is for passing the password on, and for accounts that are
    /// older than [`Password::prepared`] and were created with it.
    pub fn expose(&self) -> &str {
        &self.typed
    }

    /// Returns the text from which secrets are derived.
    pub fn prepared(&self) -> &str {
        &self.prepared
    }

    /// Returns the text as typed, without what an editor has added. Archives are encrypted under
    /// it, because `age` prepares nothing.
    #[doc(hidden)]
    pub fn bare(&self) -> &str {
        bare(&self.typed)
    }

    /// Returns the other texts from which earlier versions derived secrets, the latest first.
    pub(crate) fn earlier_forms(&self) -> impl Iterator<Item = Zeroizing<String>> + use<> {
        let bare = Zeroizing::new(self.bare().to_owned());
        let whole = if bare == self.typed { self.prepared.clone() } else { prepare(&self.typed) };
        distinct([self.prepared.clone(), whole, self.typed.clone(), bare]).into_iter().skip(1)
    }

    /// Returns the texts under which an archive may be encrypted: by this version, by an earlier
    /// one, or with another keyboard.
    #[doc(hidden)]
    pub fn archive_forms(&self) -> Vec<Zeroizing<String>> {
        let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(&self.prepared);
        let [bare, decomposed] =
            [self.bare().to_owned(), decomposed.into_owned()].map(Zeroizing::new);
        distinct([bare, self.prepared.clone(), prepare(&self.typed), decomposed])
    }
}

fn bare(text: &str) -> &str {
    text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n'])
}

fn distinct(forms: [Zeroizing<String>; 4]) -> Vec<Zeroizing<String>> {
    let firsts = forms.iter().enumerate().filter(|(at, form)| !forms[..*at].contains(form));
    firsts.map(|(_, form)| form.clone()).collect()
}

impl PartialEq for Password {
    fn eq(&self, other: &Self) -> bool {
        self.prepared == other.prepared
    }
}

impl Eq for Password {}

/// Applies the OpaqueString profile (RFC 8265, section 4.2): every space becomes U+0020, and the
/// text is converted to normalization form C. Nothing is rejected here, because an existing account
/// may have a password that the profile forbids.
fn prepare(text: &str) -> Zeroizing<String> {
    let is_space = |c: char| {
        // All white space, except control characters and the separators of lines and paragraphs.
        c.is_whitespace() && !c.is_control() && !matches!(c, '\u{2028}' | '\u{2029}')
    };
    let spaced = text.chars().map(|c| if is_space(c) { ' ' } else { c });
    // Form C needs at most three times the bytes (Unicode annex 15). The string is therefore never
    // reallocated, which would leave a copy in memory.
    let mut prepared = Zeroizing::new(String::with_capacity(3 * text.len()));
    prepared.extend(ComposingNormalizerBorrowed::new_nfc().normalize_iter(spaced));
    prepared
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Password(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(bytes: &[u8]) -> Result<Password, PasswordError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("password");
        std::fs::write(&path, bytes).unwrap();
        Password::from_file(&path)
    }

    #[test]
    fn a_short_new_password_is_refused_before_the_second_question() {
        let mut asked = Vec::new();
        let short = Password::prompt_new_with("Password", "Again", |label| {
            asked.push(label.to_owned());
            Password::new("short")
        });
        assert!(matches!(short, Err(PasswordError::TooShort)));
        assert_eq!(asked, ["Password"]);
        let mut answers = ["correct horse", "correct house"].into_iter();
        let other = Password::prompt_new_with("Password", "Again", |_| {
            Password::new(answers.next().unwrap())
        });
        assert!(matches!(other, Err(PasswordError::Mismatch)));
        assert!(
            Password::prompt_new_with("Password", "Again", |_| Password::new("correct horse"))
                .is_ok()
        );
    }

    #[test]
    fn one_line_break_at_the_end_of_a_file_is_not_part_of_the_password() {
        assert_eq!(from(b"correct horse\n").unwrap().expose(), "correct horse");
        assert_eq!(from(b"correct horse\r\n").unwrap().expose(), "correct horse");
        assert_eq!(from(b"correct horse\n\n").unwrap().expose(), "correct horse\n");
        assert_eq!(from(b" spaces ").unwrap().expose(), " spaces ");
    }

    #[test]
    fn what_cannot_be_a_password_is_refused() {
        assert!(matches!(from(b""), Err(PasswordError::Invalid)));
        assert!(matches!(from(b"\n"), Err(PasswordError::Invalid)));
        assert!(matches!(from(b"a\0b"), Err(PasswordError::Invalid)));
        assert!(matches!(from(b"a\xf1o"), Err(PasswordError::File { .. })));
        assert!(matches!(from(&[b'a'; MAX_PASSWORD_BYTES + 1]), Err(PasswordError::Invalid)));
        assert!(from(&[b'a'; MAX_PASSWORD_BYTES]).is_ok());
        assert!(Password::new("short").unwrap().check_new().is_err());
    }

    #[test]
    fn one_password_typed_on_two_keyboards_is_the_same() {
        let same = |a: &str, b: &str| Password::new(a).unwrap() == Password::new(b).unwrap();
        assert!(same("contrase\u{f1}a", "contrasen\u{303}a"));
        assert!(same("\u{1e69}", "s\u{307}\u{323}"), "marks in any order");
        assert!(same("correct horse", "correct\u{a0}horse"));
        assert!(same("a\u{2003}\u{3000}b", "a  b"));
        assert!(!same("correct horse", "Correct horse"));
        assert!(!same("\u{ff41}", "a"), "width counts");
        assert!(!same("a\tb", "a b"), "only spaces are spaces");
        assert_eq!(Password::new("contrasen\u{303}a").unwrap().expose(), "contrasen\u{303}a");
    }

    #[test]
    fn what_not_every_keyboard_can_type_is_no_new_password_and_opens_an_old_account() {
        let old = Password::new("correct\nhorse").unwrap();
        assert!(matches!(old.check_new(), Err(PasswordError::ControlCharacter)));
        assert_eq!(old.prepared(), "correct\nhorse");
    }

    #[test]
    fn a_password_is_not_printed() {
        assert!(!format!("{:?}", Password::new("correct horse").unwrap()).contains("horse"));
    }

    #[test]
    fn a_file_has_the_same_password_from_every_editor() {
        let saved = "\u{feff}correct horse\r\n\r\n";
        let utf16: Vec<u8> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [saved.as_bytes(), &utf16] {
            assert_eq!(from(bytes).unwrap().prepared(), "correct horse");
        }
        assert_eq!(from(b"correct horse\n").unwrap().earlier_forms().count(), 0);
    }

    fn utf16(text: &str) -> [Vec<u8>; 2] {
        [u16::to_le_bytes, u16::to_be_bytes].map(|it| text.encode_utf16().flat_map(it).collect())
    }

    /// Stored vaults and archives were made from these texts, so a change locks people out.
    #[test]
    fn a_file_gives_the_text_that_it_has_always_given() {
        // What was saved, and the password from a file in UTF-8 and from one in UTF-16.
        for (saved, from_utf8, from_utf16) in [
            ("\u{feff}año 🐴", "\u{feff}año 🐴", "año 🐴"),
            ("\u{feff}\u{feff}\u{feff}ab", "\u{feff}\u{feff}\u{feff}ab", "ab"),
            ("\u{feff}a\u{feff}b\u{feff}", "\u{feff}a\u{feff}b\u{feff}", "a\u{feff}b\u{feff}"),
            ("\u{feff}\u{fffe}a\u{fffd}", "\u{feff}\u{fffe}a\u{fffd}", "\u{fffe}a\u{fffd}"),
            ("\u{feff} a\tb \n", "\u{feff} a\tb ", " a\tb "),
            ("\u{feff}ab\r\n", "\u{feff}ab", "ab"),
            ("\u{feff}ab\r", "\u{feff}ab", "ab"),
            ("\u{feff}ab\n\n", "\u{feff}ab\n", "ab\n"),
            ("\u{feff}ab\r\n\r\n", "\u{feff}ab\r\n", "ab\n"),
            ("\u{feff}ab\r\r\n", "\u{feff}ab\r", "ab\n"),
            ("\u{feff}ab\n\r", "\u{feff}ab\n", "ab\n"),
            ("\u{feff}a\r\nb\r\n", "\u{feff}a\r\nb", "a\nb"),
            ("\u{feff}a\rb\r", "\u{feff}a\rb", "a\nb"),
            ("\u{feff}\r\nab", "\u{feff}\r\nab", "\nab"),
            ("\u{feff}a\u{85}b\u{2028}", "\u{feff}a\u{85}b\u{2028}", "a\u{85}b\u{2028}"),
        ] {
            assert_eq!(from(saved.as_bytes()).unwrap().expose(), from_utf8);

            let unmarked = saved.trim_start_matches('\u{feff}');
            let expected = from_utf8.trim_start_matches('\u{feff}');
            assert_eq!(from(unmarked.as_bytes()).unwrap().expose(), expected);

            for bytes in utf16(saved) {
                assert_eq!(from(&bytes).unwrap().expose(), from_utf16, "{saved:?}");
            }
        }
    }

    #[test]
    fn a_file_whose_text_could_only_be_guessed_gives_no_password() {
        for bytes in [
            &b"a\0b\0"[..],
            b"\0a\0b",
            b"\xf1\0b\0",
            b"\xef\xbb\xbfa\xf1o",
            b"\xff\xfe",
            b"\xff\xfea\0\n",
            b"\xff\xfea\0\0\0",
            b"\xff\xfea\0\0\xd8",
            b"\xff\xfe\0\0a\0\0\0",
            b"\0\0\xfe\xff\0\0\0a",
        ] {
            assert!(from(bytes).is_err(), "{bytes:?}");
        }
    }
}
