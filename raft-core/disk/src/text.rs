//! Files that people supply, read as editors save them. Pipes work too. All reads block.

use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

use crate::private;

/// Maximum size of a supplied file: more than a system's whole list of authorities, and little
/// enough that a file given by mistake is refused at once.
pub const MAX_BYTES: usize = 4 << 20;

/// Initial size of the buffer. A secret fits, so that no copy of it is left by a reallocation.
const FIRST_BYTES: usize = 8 << 10;

/// Reads a text. Fails like [`read_bytes`] and [`decode`].
pub fn read(path: &Path) -> io::Result<String> {
    decode(&read_bytes(path)?)
}

/// Reads certificates or a key. Fails like [`read_bytes`] and [`pem`].
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    pem(&read_bytes(path)?)
}

/// Reads a file as it is. Fails with [`ErrorKind::InvalidData`] beyond [`MAX_BYTES`].
pub fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(FIRST_BYTES);
    private::open(path)?.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > MAX_BYTES {
        return Err(invalid(&format!("it is larger than the limit of {} MiB", MAX_BYTES >> 20)));
    }
    Ok(bytes)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. Drops the mark, and ends lines with LF. Other
/// encodings could only be guessed: they fail with [`ErrorKind::InvalidData`], and are named.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, odd) = rest.as_chunks();
        let characters = char::decode_utf16(pairs.iter().copied().map(unit));
        if !odd.is_empty() || characters.clone().any(|it| it.is_err()) {
            return Err(invalid("it begins as UTF-16, but is not valid UTF-16: save it as UTF-8"));
        }
        Ok(plain(characters.flatten(), 3 * pairs.len()))
    };
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            Err(invalid("its encoding is UTF-32: save it as UTF-8"))
        }
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ if bytes.contains(&0) => {
            Err(invalid("it is binary, or UTF-16 without a byte order mark: save it as UTF-8"))
        }
        _ => str::from_utf8(bytes).map(|text| plain(text.chars(), text.len())).map_err(|error| {
            let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
            let why = "has another encoding, such as Windows-1252: save the file as UTF-8";
            invalid(&format!("line {line} {why}"))
        }),
    }
}

/// Returns PEM in the form that strict parsers take: ASCII, without indentation, and with a line
/// break between blocks. Fails with [`ErrorKind::InvalidData`] for DER and for an encrypted key.
pub fn pem(bytes: &[u8]) -> io::Result<Vec<u8>> {
    // Blocks are ASCII, so this reads every encoding, also files of several that were joined.
    let ascii = bytes.iter().filter(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    let text = plain(ascii.map(|byte| char::from(*byte)), bytes.len());
    if matches!(bytes, [0x30, 0x81..=0x83, ..]) && !text.contains("-----BEGIN") {
        return Err(invalid("it is binary (DER or PKCS#12): convert it to PEM"));
    }
    let is_encrypted = text.contains("BEGIN ENCRYPTED") || text.contains("Proc-Type: 4,ENCRYPTED");
    if is_encrypted && !text.contains("BEGIN CERTIFICATE") && !text.contains("BEGIN PRIVATE") {
        return Err(invalid("the key is encrypted: remove its passphrase with `openssl pkey`"));
    }
    let text = text.replace("----------BEGIN ", "-----\n-----BEGIN ");
    // A mail may have quoted the lines.
    let lines = text.split('\n').map(|line| line.trim_start_matches(['>', ' ']).trim());
    Ok(lines.collect::<Vec<_>>().join("\n").into_bytes())
}

/// Collects characters without leading byte order marks, and with LF for CR LF and for CR.
fn plain(characters: impl Iterator<Item = char>, capacity: usize) -> String {
    let (mut text, mut last) = (String::with_capacity(capacity), '\0');
    for character in characters.skip_while(|it| *it == '\u{feff}') {
        match (std::mem::replace(&mut last, character), character) {
            ('\r', '\n') => {}
            (_, '\r') => text.push('\n'),
            _ => text.push(character),
        }
    }
    text
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: &str = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

    fn as_saved(text: &str) -> [Vec<u8>; 5] {
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let utf16 = |unit: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(unit).collect();
        let (little, big) = (utf16(u16::to_le_bytes), utf16(u16::to_be_bytes));
        [text.into(), text.replace('\n', "\r").into(), windows.into(), little, big]
    }

    #[test]
    fn a_text_is_the_same_from_every_editor() {
        let text = "año 🐴\n\n b \n";
        as_saved(text).iter().for_each(|bytes| assert_eq!(decode(bytes).unwrap(), text));
    }

    #[test]
    fn blocks_may_be_indented_or_joined_and_stay_commented_out() {
        for bytes in as_saved(BLOCK.replace('\n', " \n\t").trim()) {
            assert_eq!(pem(&bytes.repeat(2)).unwrap(), BLOCK.repeat(2).trim().as_bytes());
        }
        let commented = format!("# {BLOCK}");
        assert_eq!(pem(commented.as_bytes()).unwrap(), commented.as_bytes());
    }

    #[test]
    fn a_form_that_cannot_be_read_is_named() {
        for (error, name) in [
            (decode(b"one\na\xf1o").unwrap_err(), "line 2 has another encoding"),
            (decode(b"a\0b\0").unwrap_err(), "UTF-16 without"),
            (decode(b"\xff\xfea\0\n").unwrap_err(), "begins as UTF-16"),
            (decode(b"\xff\xfe\0\0a\0\0\0").unwrap_err(), "UTF-32"),
            (pem(b"\x30\x82\x01\x02").unwrap_err(), "DER"),
            (pem(b"-----BEGIN ENCRYPTED PRIVATE KEY-----").unwrap_err(), "passphrase"),
            #[cfg(unix)]
            (read(Path::new("/dev/zero")).unwrap_err(), "4 MiB"),
        ] {
            assert!(error.to_string().contains(name), "{error}");
        }
    }
}
