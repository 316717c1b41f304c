//! Output of commands: plain text for people, JSON for programs, and nothing else on stdout.

pub(crate) mod conversation;
pub mod file;
pub mod message;
pub mod stdout;

use std::io::{self, Write};

use qrcode::render::unicode::Dense1x2;
use qrcode::{EcLevel, QrCode};

/// Prints a text on stdout. A closed pipe is not an error.
pub fn print_text(text: &str) -> io::Result<()> {
    match stdout::write_line(text) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        outcome => outcome,
    }
}

/// Prints one line for the user on stderr.
pub fn note(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{text}");
}

pub(crate) fn list<T>(rows: &[T], line: fn(&T) -> String, none: String) -> String {
    if rows.is_empty() { none } else { rows.iter().map(line).collect::<Vec<_>>().join("\n") }
}

/// Returns a QR code of block characters. On a terminal it is black on white in every theme.
pub fn qr_code(text: &str) -> String {
    let Ok(code) = QrCode::with_error_correction_level(text, EcLevel::L) else {
        return String::new();
    };
    let (on, off) = if stdout::is_styled() { ("\x1b[30;107m", "\x1b[0m") } else { ("", "") };
    code.render::<Dense1x2>().build().lines().map(|line| format!("{on}{line}{off}\n")).collect()
}
