//! Reader for the input of a terminal in raw mode: keys and pasted text.
//!
//! crossterm's reader would alter messages: it silently drops a typed byte that is not UTF-8, often
//! with the key after it. It also keeps pasted text of any length.

use std::io::{self, BufRead};
use std::ops::RangeInclusive;

/// Maximum number of bytes of a line or of pasted text: several times the limit for a message.
pub(super) const MAX_LINE_BYTES: usize = 65_536;
/// Maximum length of the parameters of a control sequence, in bytes.
const MAX_PARAMETER_BYTES: usize = 32;
const ESCAPE: u8 = 0x1b;
const PASTE_END: &[u8] = b"\x1b[201~";

/// Key, or other input from the terminal.
pub(super) enum Key {
    Text(Vec<u8>),
    /// Pasted text and its length. Beyond [`MAX_LINE_BYTES`], the text may be incomplete.
    Paste(Vec<u8>, usize),
    Move(Place),
    Erase(Place),
    Enter,
    Up,
    Down,
    Eof,
    Suspend,
    /// Any other key, such as Ctrl-L. Like every key, it has the line drawn again.
    Other,
}

/// Place in the line, seen from the cursor.
pub(super) enum Place {
    Start,
    WordLeft,
    Left,
    Right,
    WordRight,
    End,
}

/// Waits for the next key. Returns `None` at the end of the input.
pub(super) fn read(input: &mut impl BufRead) -> io::Result<Option<Key>> {
    let is_text = |byte: &u8| !byte.is_ascii_control() || *byte == b'\t';
    let mut bytes = Vec::new();
    Ok(Some(match input.fill_buf()? {
        [] => return Ok(None),
        // Terminals send these two bytes in one piece. Otherwise it is Escape or Alt.
        [ESCAPE, b'[' | b'O', ..] => {
            input.consume(2);
            while bytes.len() < MAX_PARAMETER_BYTES && take(input, b' '..=b'?', &mut bytes)? {}
            take(input, b'@'..=b'~', &mut bytes)?;
            if bytes == b"200~" { read_paste(input)? } else { sequence_key(&bytes) }
        }
        &[control, ..] if !is_text(&control) => {
            input.consume(1);
            control_key(control)
        }
        arrived => {
            bytes.extend(arrived.iter().copied().take_while(is_text));
            input.consume(bytes.len());
            while ends_within_character(&bytes) && take(input, 0x80..=0xbf, &mut bytes)? {}
            Key::Text(bytes)
        }
    }))
}

/// Returns the key for a control character, by the letter that is pressed with Ctrl.
fn control_key(byte: u8) -> Key {
    match byte ^ 0x40 {
        b'M' | b'J' => Key::Enter,
        b'D' => Key::Eof,
        b'Z' => Key::Suspend,
        b'P' => Key::Up,
        b'N' => Key::Down,
        b'A' => Key::Move(Place::Start),
        b'B' => Key::Move(Place::Left),
        b'F' => Key::Move(Place::Right),
        b'E' => Key::Move(Place::End),
        b'U' => Key::Erase(Place::Start),
        b'W' => Key::Erase(Place::WordLeft),
        b'H' | b'?' => Key::Erase(Place::Left),
        b'K' => Key::Erase(Place::End),
        _ => Key::Other,
    }
}

/// Returns the key for a control sequence without its first two bytes.
fn sequence_key(sequence: &[u8]) -> Key {
    match sequence {
        [.., b'A'] => Key::Up,
        [.., b'B'] => Key::Down,
        b"C" => Key::Move(Place::Right),
        b"D" => Key::Move(Place::Left),
        [.., b'C'] => Key::Move(Place::WordRight),
        [.., b'D'] => Key::Move(Place::WordLeft),
        [.., b'H'] | b"1~" | b"7~" => Key::Move(Place::Start),
        [.., b'F'] | b"4~" | b"8~" => Key::Move(Place::End),
        b"3~" => Key::Erase(Place::Right),
        _ => Key::Other,
    }
}

/// Reads pasted text up to its end. Control characters and sequences in it are not keys.
fn read_paste(input: &mut impl BufRead) -> io::Result<Key> {
    let (mut text, mut dropped) = (Vec::new(), 0);
    while take(input, 0..=u8::MAX, &mut text)? {
        if let Some(kept) = text.strip_suffix(PASTE_END) {
            return Ok(Key::Paste(kept.to_vec(), dropped + kept.len()));
        } else if text.len() > 2 * MAX_LINE_BYTES {
            dropped += text.drain(..MAX_LINE_BYTES).len();
        }
    }
    Ok(Key::Other)
}

/// Waits for the next byte. If it is in `range`, moves it into `to` and returns `true`.
fn take(input: &mut impl BufRead, range: RangeInclusive<u8>, to: &mut Vec<u8>) -> io::Result<bool> {
    let byte = input.fill_buf()?.first().copied().filter(|byte| range.contains(byte));
    to.extend(byte);
    input.consume(byte.is_some().into());
    Ok(byte.is_some())
}

fn ends_within_character(bytes: &[u8]) -> bool {
    let end = bytes.utf8_chunks().last().map(|chunk| chunk.invalid()).unwrap_or_default();
    str::from_utf8(end).is_err_and(|error| error.error_len().is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_paste_without_end_takes_no_memory_without_end() {
        let input = &mut io::Cursor::new(format!("\x1b[200~{}\x1b[201~y", "x".repeat(1_000_000)));
        let Ok(Some(Key::Paste(kept, 1_000_000))) = read(input) else { panic!("no paste") };
        assert!(kept.len() <= 2 * MAX_LINE_BYTES);
        assert!(matches!(read(input), Ok(Some(Key::Text(text))) if text == b"y"));
    }
}
