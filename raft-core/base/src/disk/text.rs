//! Files that people supply, read as editors save them. Pipes work too. All reads block.

use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

use encoding_rs::UTF_8;

use crate::disk::private;

/// Maximum size of a supplied file: more than a system's whole list of authorities, and little
/// enough that a file given by mistake is refused at once.
pub const MAX_BYTES: usize = 4 << 20;

/// Initial size of the buffer. A secret fits, so that no copy of it is left by a reallocation.
const FIRST_BYTES: usize = 8 << 10;

/// Reads a text. Fails like [`read_bytes`] and [`decode`].
pub fn read(path: &Path) -> io::Result<String> {
    decode(&read_bytes(path)?)
}

/// Reads certificates or a key. See [`pem`]. Fails like [`read_bytes`].
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    Ok(pem(&read_bytes(path)?))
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

/// Decodes UTF-8, or UTF-16 with a byte order mark. Drops leading marks, and ends lines with LF.
/// Fails with [`ErrorKind::InvalidData`] if the bytes are neither.
///
/// Stored secrets are derived from the result, so it must not change for bytes that it accepts.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    if is_malformed {
        return Err(invalid("it is not valid UTF-8 or UTF-16: save it as UTF-8"));
    }
    Ok(with_lf(text.trim_start_matches('\u{feff}')))
}

/// Returns PEM in the form that strict parsers take: ASCII, without indentation, and with a line
/// break between blocks. The parsers would skip any other block in silence.
pub fn pem(bytes: &[u8]) -> Vec<u8> {
    // Blocks are ASCII. Unlike `decode`, this also reads joined files that each have their own
    // mark or encoding.
    let ascii = bytes.iter().filter(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    let text = String::from_iter(ascii.map(|byte| char::from(*byte)));
    let text = with_lf(&text).replace("----------BEGIN ", "-----\n-----BEGIN ");

    // Profiles store the CA's file as it was given, and some have one that a mail has quoted.
    let lines = text.split('\n').map(|line| line.trim_start_matches(['>', ' ']).trim());
    Vec::from_iter(lines).join("\n").into_bytes()
}

fn with_lf(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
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
            assert_eq!(pem(&bytes.repeat(2)), BLOCK.repeat(2).trim().as_bytes());
        }
        let commented = format!("# {BLOCK}");
        assert_eq!(pem(commented.as_bytes()), commented.as_bytes());
    }

    #[test]
    fn no_block_is_lost_from_joined_files_of_several_encodings() {
        let files = [&b"a\xf1o\n"[..], &as_saved(BLOCK).concat()].concat();
        assert_eq!(pem(&files), format!("ao\n{}", BLOCK.repeat(5)).as_bytes());
    }

    #[test]
    fn a_quoted_block_that_a_profile_has_stored_is_read() {
        let quoted = String::from_iter(BLOCK.lines().map(|line| format!("> {line}\n")));
        assert_eq!(pem(quoted.as_bytes()), BLOCK.as_bytes());
    }

    #[test]
    fn a_file_that_cannot_be_read_is_refused_with_the_cause() {
        for (error, name) in [
            (decode(b"one\na\xf1o").unwrap_err(), "save it as UTF-8"),
            (decode(b"\xff\xfea\0\n").unwrap_err(), "save it as UTF-8"),
            #[cfg(unix)]
            (read(Path::new("/dev/zero")).unwrap_err(), "4 MiB"),
        ] {
            assert!(error.to_string().contains(name), "{error}");
        }
    }
}
