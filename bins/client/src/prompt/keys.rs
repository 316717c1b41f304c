//! Parser for the input of a terminal in raw mode: keys and pasted text.

/// Maximum number of bytes of pasted text that are kept: several times the limit for a message.
pub(crate) const MAX_PASTE_BYTES: usize = 65_536;

const ESCAPE: u8 = 0x1b;
/// End of pasted text (bracketed paste).
const PASTE_END: &[u8] = b"\x1b[201~";
/// Maximum length of the parameters of a control sequence, in bytes.
const MAX_PARAMETER_BYTES: usize = 32;

/// Key, or other input from the terminal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Key {
    Text(String),
    /// Bytes that are not UTF-8.
    InvalidUtf8,
    /// Pasted text. Control characters and sequences in it are not keys.
    Paste(Vec<u8>),
    /// Pasted text of this many bytes. It exceeds [`MAX_PASTE_BYTES`] and was not kept.
    PasteTooLong(usize),
    Enter,
    Left,
    Right,
    WordLeft,
    WordRight,
    Home,
    End,
    Up,
    Down,
    Backspace,
    Delete,
    EraseWord,
    EraseBefore,
    EraseAfter,
    /// Ctrl-D.
    Eof,
    /// Ctrl-Z.
    Suspend,
    /// Ctrl-L.
    Redraw,
}

/// Parser that accepts bytes in pieces of any size.
///
/// - `rest` is the beginning of an incomplete character or control sequence.
#[derive(Debug, Default)]
pub(crate) struct KeyParser {
    rest: Vec<u8>,
    paste: Option<Paste>,
}

#[derive(Debug, Default)]
struct Paste {
    text: Vec<u8>,
    /// Number of bytes before `text` that were not kept.
    dropped: usize,
}

impl KeyParser {
    /// Returns the keys that these bytes complete.
    pub(crate) fn read(&mut self, bytes: &[u8]) -> Vec<Key> {
        let mut all = std::mem::take(&mut self.rest);
        all.extend_from_slice(bytes);
        let (mut left, mut keys) = (all.as_slice(), Vec::new());
        while !left.is_empty() {
            if let Some(paste) = &mut self.paste {
                let (key, after) = paste.read(left);
                left = after;
                if let Some(key) = key {
                    self.paste = None;
                    keys.push(key);
                }
                continue;
            }
            match next_token(left) {
                Token::Key(key, after) => {
                    keys.push(key);
                    left = after;
                }
                Token::Ignored(after) => left = after,
                Token::Paste(after) => {
                    self.paste = Some(Paste::default());
                    left = after;
                }
                Token::Incomplete => break,
            }
        }
        // A single escape byte at the end is the key Escape, which has no function here. Terminals
        // send a control sequence, which begins with the same byte, in one piece.
        if left != [ESCAPE] {
            self.rest = left.to_vec();
        }
        keys
    }
}

impl Paste {
    /// Reads the bytes that belong to the pasted text. Returns it as a key when it is complete.
    fn read<'a>(&mut self, bytes: &'a [u8]) -> (Option<Key>, &'a [u8]) {
        let mut left = bytes;
        while let [byte, after @ ..] = left {
            left = after;
            self.text.push(*byte);
            if self.text.ends_with(PASTE_END) {
                self.text.truncate(self.text.len() - PASTE_END.len());
                let text = std::mem::take(&mut self.text);
                let bytes = self.dropped + text.len();
                let fits = bytes <= MAX_PASTE_BYTES;
                return (
                    Some(if fits { Key::Paste(text) } else { Key::PasteTooLong(bytes) }),
                    left,
                );
            }
            if self.text.len() > 2 * MAX_PASTE_BYTES {
                let end = self.text.split_off(self.text.len() - PASTE_END.len());
                self.dropped += self.text.len();
                self.text = end;
            }
        }
        (None, left)
    }
}

enum Token<'a> {
    Key(Key, &'a [u8]),
    /// Input without a function here.
    Ignored(&'a [u8]),
    Paste(&'a [u8]),
    Incomplete,
}

fn next_token(bytes: &[u8]) -> Token<'_> {
    match bytes {
        [ESCAPE] => Token::Incomplete,
        [ESCAPE, b'[', after @ ..] => escape_sequence(after),
        [ESCAPE, b'O'] => Token::Incomplete,
        [ESCAPE, b'O', code, after @ ..] => token_of(sequence_key(*code, b""), after),
        // A key pressed with Alt, or after the key Escape, is handled like the key alone.
        [ESCAPE, after @ ..] => Token::Ignored(after),
        [byte, after @ ..] if byte.is_ascii_control() && *byte != b'\t' => {
            token_of(control_key(*byte), after)
        }
        _ => text_token(bytes),
    }
}

fn token_of(key: Option<Key>, after: &[u8]) -> Token<'_> {
    match key {
        Some(key) => Token::Key(key, after),
        None => Token::Ignored(after),
    }
}

fn control_key(byte: u8) -> Option<Key> {
    Some(match byte {
        b'\r' | b'\n' => Key::Enter,
        0x7f | 0x08 => Key::Backspace,
        0x01 => Key::Home,
        0x02 => Key::Left,
        0x04 => Key::Eof,
        0x05 => Key::End,
        0x06 => Key::Right,
        0x0b => Key::EraseAfter,
        0x0c => Key::Redraw,
        0x0e => Key::Down,
        0x10 => Key::Up,
        0x15 => Key::EraseBefore,
        0x17 => Key::EraseWord,
        0x1a => Key::Suspend,
        _ => return None,
    })
}

/// Parses a control sequence without its first two bytes: parameters, then the byte that names it.
fn escape_sequence(bytes: &[u8]) -> Token<'_> {
    let Some(end) = bytes.iter().position(|byte| !(0x20..=0x3f).contains(byte)) else {
        // This may not be a control sequence: the user may have typed Escape and a bracket.
        return if bytes.len() < MAX_PARAMETER_BYTES {
            Token::Incomplete
        } else {
            Token::Ignored(bytes)
        };
    };
    let (parameters, rest) = bytes.split_at(end);
    match (rest, parameters) {
        ([b'~', after @ ..], b"200") => Token::Paste(after),
        ([b'~', after @ ..], b"1" | b"7") => Token::Key(Key::Home, after),
        ([b'~', after @ ..], b"4" | b"8") => Token::Key(Key::End, after),
        ([b'~', after @ ..], b"3") => Token::Key(Key::Delete, after),
        ([name @ 0x40..=0x7e, after @ ..], _) => token_of(sequence_key(*name, parameters), after),
        _ => Token::Ignored(rest),
    }
}

fn sequence_key(code: u8, parameters: &[u8]) -> Option<Key> {
    let is_plain = parameters.is_empty();
    Some(match code {
        b'A' => Key::Up,
        b'B' => Key::Down,
        b'C' if is_plain => Key::Right,
        b'D' if is_plain => Key::Left,
        b'C' => Key::WordRight,
        b'D' => Key::WordLeft,
        b'H' => Key::Home,
        b'F' => Key::End,
        _ => return None,
    })
}

/// Parses text up to the next control character.
fn text_token(bytes: &[u8]) -> Token<'_> {
    let ends = |byte: &u8| byte.is_ascii_control() && *byte != b'\t';
    let end = bytes.iter().position(ends).unwrap_or(bytes.len());
    let (run, after) = bytes.split_at(end);
    let error = match std::str::from_utf8(run) {
        Ok(text) => return Token::Key(Key::Text(text.to_owned()), after),
        Err(error) => error,
    };
    let (valid, _) = run.split_at(error.valid_up_to());
    if let Ok(text) = std::str::from_utf8(valid)
        && !text.is_empty()
    {
        return Token::Key(Key::Text(text.to_owned()), bytes.split_at(valid.len()).1);
    }
    match error.error_len() {
        Some(wrong) => Token::Key(Key::InvalidUtf8, bytes.split_at(wrong).1),
        // The rest of the character may be on its way.
        None if after.is_empty() => Token::Incomplete,
        None => Token::Key(Key::InvalidUtf8, after),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> Key {
        Key::Text(text.into())
    }

    #[test]
    fn keys_are_read_from_whatever_pieces_they_come_in() {
        let typed = "ñu\x1b[D\x1b[1;5C\x1bOH\t👍🏽\r".as_bytes();
        let whole = KeyParser::default().read(typed);
        let between = [Key::Left, Key::WordRight, Key::Home];
        let expected = [&[text("ñu")], &between[..], &[text("\t👍🏽"), Key::Enter]].concat();
        assert_eq!(whole, expected);
        for size in 2..typed.len() {
            let mut keys = KeyParser::default();
            let pieces = typed.chunks(size).flat_map(|piece| keys.read(piece));
            let typed =
                pieces.filter_map(|key| if let Key::Text(t) = key { Some(t) } else { None });
            assert!(typed.collect::<String>().starts_with("ñu"), "in pieces of {size}");
        }
    }

    #[test]
    fn a_paste_is_text_whatever_is_in_it_and_however_it_is_cut() {
        let pasted = b"a\r/quit\r\x03\x1b[A";
        let typed = [b"x\x1b[200~", &pasted[..], b"\x1b[201~\r"].concat();
        for size in [6, 7, 11, 100] {
            let mut keys = KeyParser::default();
            let read: Vec<Key> = typed.chunks(size).flat_map(|piece| keys.read(piece)).collect();
            // A sequence is not cut between its first two bytes: terminals send it whole.
            let expected = [text("x"), Key::Paste(pasted.to_vec()), Key::Enter];
            assert_eq!(read, expected, "in pieces of {size}");
        }
    }

    #[test]
    fn a_paste_without_end_takes_no_memory_without_end() {
        let mut keys = KeyParser::default();
        assert_eq!(keys.read(b"\x1b[200~"), []);
        for _ in 0..100 {
            assert_eq!(keys.read(&[b'x'; 10_000]), []);
        }
        assert!(keys.paste.as_ref().unwrap().text.len() <= 2 * MAX_PASTE_BYTES + 1);
        assert_eq!(keys.read(PASTE_END), [Key::PasteTooLong(1_000_000)]);
        assert_eq!(keys.read(b"y"), [text("y")]);
    }

    #[test]
    fn a_byte_of_another_encoding_is_noticed_and_costs_nothing_beside_it() {
        let mut keys = KeyParser::default();
        assert_eq!(keys.read(b"caf\xe9 au"), [text("caf"), Key::InvalidUtf8, text(" au")]);
        assert_eq!(keys.read(b"\xc3"), []);
        assert_eq!(keys.read(b"\r"), [Key::InvalidUtf8, Key::Enter]);
        assert_eq!(keys.read(b"\xc3"), []);
        assert_eq!(keys.read(b"\xb1"), [text("ñ")]);
    }

    #[test]
    fn the_key_escape_takes_nothing_with_it() {
        let mut keys = KeyParser::default();
        assert_eq!(keys.read(b"\x1b"), []);
        assert_eq!(keys.read(b"a\x1bb"), [text("a"), text("b")]);
    }
}
