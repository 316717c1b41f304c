//! Files as users see them: their transfer, and their names.

use std::io;

use icu_properties::CodePointSetData;
use icu_properties::props::{DefaultIgnorableCodePoint, JoinControl, VariationSelector};
use telegraph_proto::text::defuse;

/// Maximum size of a file in bytes: 4 GiB.
pub const MAX_FILE_BYTES: u64 = 4 << 30;

/// Space that files leave free on the disk of the store, for messages, in bytes.
pub const RESERVE_BYTES: u64 = 32 << 20;

/// Maximum length of a safe name in bytes. It leaves room for a suffix on every file system.
const MAX_NAME_BYTES: usize = 200;

/// Transfer of the file that a message offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfer {
    /// State of the transfer.
    pub state: TransferState,
    /// Number of bytes that were sent or received, about a second ago at most.
    pub done_bytes: u64,
    /// Whether the whole file is on this device.
    pub is_stored: bool,
}

/// State of a transfer, on either side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TransferState {
    /// The recipient has not decided. No byte of the file is sent.
    Offered,
    /// Accepted. The transfer goes on as soon as the other side can.
    Waiting,
    /// Under way.
    Transferring,
    /// Stopped until the disk of this device has room for the rest.
    DiskFull,
    /// Stopped until the disk of this device can be written again.
    DiskError,
    /// Paused by our user.
    Paused,
    /// Paused by the other user.
    PausedByPeer,
    /// Stopped because the other user is blocked, or has another key.
    Held,
    /// Durable at the recipient, with the hash of the offer.
    Complete,
    /// Declined, withdrawn or deleted on this device.
    Removed,
    /// Declined by the recipient.
    Declined,
    /// No longer kept by the sender.
    Withdrawn,
    /// Different from what the offer describes. The recipient has kept nothing of it.
    Corrupt,
}

/// Decision of our user about a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileAction {
    /// Accepts an offer, or ends our pause. A file that was removed here is fetched again.
    Start,
    /// Pauses the transfer, also across restarts.
    Pause,
    /// Ends the transfer and deletes the file on this device. Its message stays.
    Remove,
}

/// Limits for the files that [`crate::Messenger::accept_file_within`] takes. Each file counts for
/// at least 256 KiB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileQuota {
    /// Number of days for which a file counts, including that of its acceptance. Default: 7.
    pub days: u64,
    /// Bytes from one contact. Default: 128 MiB.
    pub contact_bytes: u64,
    /// Bytes from all contacts. Default: 1 GiB.
    pub total_bytes: u64,
    /// Bytes that have to be free on the disk besides the file. Default: 1 GiB.
    pub free_bytes: u64,
}

impl Default for FileQuota {
    fn default() -> Self {
        Self { days: 7, contact_bytes: 128 << 20, total_bytes: 1 << 30, free_bytes: 1 << 30 }
    }
}

/// Reason why a request about a file has changed nothing.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The message offers no file.
    #[error("that message has no file: `telegraph files` lists the messages with files")]
    NotAFile,
    /// The file is not complete on this device.
    #[error("the file is not complete on this device: `telegraph files` shows its state")]
    NotStored,
    /// The transfer has not begun, or is over.
    #[error("that file is not being transferred: `telegraph files` shows its state")]
    NotActive,
    /// The sender is a stranger, is blocked, or has another key.
    #[error(
        "cannot download the file: you must first accept the sender as a contact, or accept their \
         new key"
    )]
    NotAContact,
    /// The file is larger than [`MAX_FILE_BYTES`].
    #[error("the file is too large to send: it must be at most 4 GiB, so split it")]
    TooLarge,
    /// The disk lacks this number of bytes.
    #[error("there is no room for the file: free {} MiB more", .0.div_ceil(1 << 20))]
    NoSpace(u64),
    /// The file has another length or hash than was stated.
    #[error("the file has changed while it was read: send it again when it is complete")]
    Changed,
    /// Reading or writing has failed.
    #[error(
        "the file, or its copy in your profile directory, cannot be read or written (check the \
         permissions and free space of both)"
    )]
    Io(#[from] io::Error),
}

/// Turns the name in an offer into one for a file: without a directory, not hidden, no option for a
/// command, without deceptive characters, substitutions of a shell or what Windows forbids, and of
/// 1 to 200 bytes. Like any name, it needs quotes in a shell.
pub fn safe_name(name: &str) -> String {
    let last = name.rsplit(['/', '\\']).next().unwrap_or_default();
    let mut all: Vec<char> = defuse(last, |_| "_".into()).chars().collect();
    // Many spaces would push the extension out of sight. The end is kept, for the same reason.
    all.dedup_by(|a, b| a.is_whitespace() && b.is_whitespace());
    let joined: String =
        (0..all.len()).map(|at| if is_safe(&all, at) { all[at] } else { '_' }).collect();
    let end = &joined[joined.ceil_char_boundary(joined.len().saturating_sub(MAX_NAME_BYTES - 1))..];
    let name = end
        .trim_start_matches(|it: char| ".-+@~".contains(it) || is_blank(it))
        .trim_end_matches(|it: char| it == '.' || it.is_whitespace());
    let stem = name.split('.').next().unwrap_or_default().trim_end().to_ascii_lowercase();
    let port = stem.strip_suffix(|it| "0123456789¹²³".contains(it));
    match (stem.as_str(), port) {
        _ if name.is_empty() => "file".to_owned(),
        ("con" | "prn" | "aux" | "nul", _) | (_, Some("com" | "lpt")) => format!("_{name}"),
        _ => name.to_owned(),
    }
}

/// Judges a character of a defused name, with its neighbours.
fn is_safe(name: &[char], at: usize) -> bool {
    let next = name.get(at + 1);
    match name[at] {
        '$' => next.is_some_and(|it| it.is_ascii_digit() || *it == ' '),
        it if it.is_ascii() => !"\"*:<>?|`".contains(it),
        // Only the tags of a flag are left.
        '\u{e0020}'..='\u{e007f}' => true,
        it if CodePointSetData::new::<JoinControl>().contains(it)
            || CodePointSetData::new::<VariationSelector>().contains(it) =>
        {
            // These shape a letter or an emoji. After ASCII they only hide, except in a keycap.
            let base = name[..at].iter().rev().take(2).find(|it| !is_invisible(**it));
            base.is_some_and(|it| {
                !it.is_whitespace() && (!it.is_ascii() || next == Some(&'\u{20e3}'))
            })
        }
        it => !is_invisible(it),
    }
}

fn is_invisible(character: char) -> bool {
    CodePointSetData::new::<DefaultIgnorableCodePoint>().contains(character)
}

fn is_blank(character: char) -> bool {
    character.is_whitespace() || is_invisible(character)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_becomes_one_visible_file_of_the_chosen_folder() {
        for (name, safe) in [
            ("año 2026, 写真.tar.gz", "año 2026, 写真.tar.gz"),
            ("../up/.hidden", "hidden"),
            ("C:\\folder\\a.txt", "a.txt"),
            ("..", "file"),
            ("folder/", "file"),
            ("--help", "help"),
            ("a\n$b\u{202e}c\0", "a__b_c_"),
            ("a.txt        .md. ", "a.txt .md"),
            ("COM1.txt", "_COM1.txt"),
            ("nul .txt", "_nul .txt"),
            ("lpt²", "_lpt²"),
            ("~$(a)`b`", "_(a)_b_"),
            ("\u{200f}.a\u{200d}b\u{e0061}", "a_b_"),
        ] {
            assert_eq!(safe_name(name), safe);
        }
        for name in [
            "Report (final) [2].pdf",
            "Mum's 60th & more, 100% #1 $20!.txt",
            "نامه\u{200c}ها.txt",
            "❤\u{fe0f}\u{200d}🔥 1\u{fe0f}\u{20e3}.txt",
            "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}.png",
            "9.41\u{202f}AM.png",
            "con2026.pdf",
            "com.example.txt",
        ] {
            assert_eq!(safe_name(name), name);
        }
        let long = safe_name(&format!("{}.pdf", "ñ".repeat(125)));
        assert!(long.len() <= MAX_NAME_BYTES && long.ends_with("ñ.pdf"));
    }
}
