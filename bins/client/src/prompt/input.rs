//! Input lines, typed or from a pipe.
//!
//! A separate thread reads them. The program does not wait for its end, as a blocked read cannot be
//! interrupted.

use std::io::{self, BufRead, BufReader, ErrorKind, IsTerminal, Read};
use std::time::Duration;

use peer_messaging::MAX_TEXT_BYTES;
use raft_core_base::disk::threads;
use telegraph_interface::text::language::t;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{self, Receiver, Sender};

use crate::prompt::editor::EditorEvent;
use crate::prompt::keys::{self, MAX_LINE_BYTES};
use crate::prompt::screen::Screen;

/// Maximum number of lines read ahead from a pipe. Further lines wait in the pipe.
const PIPE_QUEUE: usize = 16;
/// Maximum number of lines typed ahead. Lines from a terminal cannot wait anywhere else.
const TERMINAL_QUEUE: usize = 1000;
/// Maximum length of a line, in bytes, when the terminal itself reads lines. It silently drops the
/// rest.
const MAX_CANONICAL_LINE: usize = 4095;
/// Delay before the next read after one that should have waited for input but did not.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Starts the thread and returns the lines, until the input ends. Input that cannot be accepted is
/// reported on the screen.
pub(super) fn spawn_reader(screen: Screen) -> Receiver<String> {
    let capacity = if screen.is_raw() { TERMINAL_QUEUE } else { PIPE_QUEUE };
    let (sender, receiver) = mpsc::channel(capacity);
    let started = threads::spawn("input", move || {
        let input = BufReader::new(Retrying(io::stdin()));
        let ended = if screen.is_raw() {
            read_keys(input, screen, &sender)
        } else {
            let cut = io::stdin().is_terminal().then_some(MAX_CANONICAL_LINE);
            let take = |line| sender.blocking_send(line).is_ok();
            read_lines(input, cut, take, |text| screen.remark(text))
        };
        if let Err(error) = ended {
            screen.remark(&t!("input-failed", error));
        }
    });
    if let Err(error) = started {
        screen.remark(&t!("input-failed", error));
    }
    receiver
}

/// Reads keys until the input ends, or until the receiver of `lines` is gone.
fn read_keys(mut input: impl BufRead, screen: Screen, lines: &Sender<String>) -> io::Result<()> {
    while let Some(key) = keys::read(&mut input)? {
        match screen.press(key) {
            EditorEvent::None => {}
            EditorEvent::Rejected(why) => screen.remark(&why),
            EditorEvent::Suspend => screen.suspend(),
            EditorEvent::Eof => return Ok(()),
            EditorEvent::Line(line) => match lines.try_send(line) {
                Ok(()) => {}
                Err(TrySendError::Full(_)) => screen.remark(&t!("input-full")),
                Err(TrySendError::Closed(_)) => return Ok(()),
            },
        }
    }
    Ok(())
}

/// Reads lines until the input ends, or until `take` returns false. Lines that are too long or not
/// UTF-8 are skipped and reported to `tell`. So are lines of `cut` bytes or more, whose end is
/// lost.
fn read_lines(
    mut input: impl BufRead,
    cut: Option<usize>,
    mut take: impl FnMut(String) -> bool,
    mut tell: impl FnMut(&str),
) -> io::Result<()> {
    let mut number = 0_u64;
    loop {
        let (mut line, mut missing) = (Vec::new(), 0);
        input.by_ref().take(MAX_LINE_BYTES as u64).read_until(b'\n', &mut line)?;
        if line.is_empty() {
            return Ok(());
        }
        number += 1;
        if line.last() != Some(&b'\n') {
            missing = input.skip_until(b'\n')?;
        }
        let text = line.strip_suffix(b"\n").unwrap_or(&line);
        let text = text.strip_suffix(b"\r").unwrap_or(text);
        let refused = if missing > 0 {
            let bytes = line.len() + missing;
            t!("line-too-long", bytes, limit = MAX_TEXT_BYTES)
        } else if cut.is_some_and(|cut| text.len() >= cut) {
            t!("line-cut", bytes = text.len())
        } else {
            match str::from_utf8(text) {
                Ok(text) if take(text.to_owned()) => continue,
                Ok(_) => return Ok(()),
                Err(_) => t!("line-no-utf8"),
            }
        };
        tell(&t!("line-refused", number, refused));
    }
}

/// Reader that repeats a read after a temporary error.
struct Retrying<R>(R);

impl<R: Read> Read for Retrying<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.read(to) {
                Err(it) if it.kind() == ErrorKind::Interrupted => {}
                // Another process with the same terminal or pipe may have made it non-blocking.
                Err(it) if it.kind() == ErrorKind::WouldBlock => std::thread::sleep(RETRY_DELAY),
                outcome => return outcome,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the accepted lines of `input`, and the reports about the others.
    fn read(input: impl Read, cut: Option<usize>) -> (Vec<String>, Vec<String>) {
        let (mut lines, mut told) = (Vec::new(), Vec::new());
        let take = |line| {
            lines.push(line);
            true
        };
        let input = BufReader::with_capacity(7, Retrying(input));
        read_lines(input, cut, take, |text| told.push(text.into())).unwrap();
        (lines, told)
    }

    #[test]
    fn a_line_that_cannot_be_read_costs_itself_only_and_is_named() {
        let long = "x".repeat(70_000);
        let input = [b"one\r\ntw\xc3\n  three\n", long.as_bytes(), b"\n\nfive"].concat();
        let (lines, told) = read(&input[..], None);
        assert_eq!(lines, ["one", "  three", "", "five"]);
        assert_eq!(told.len(), 2, "{told:?}");
        assert!(told[0].contains("line 2") && told[0].contains("UTF-8"), "{told:?}");
        assert!(told[1].contains("line 4") && told[1].contains("70001 bytes"), "{told:?}");
    }

    #[test]
    fn a_line_that_the_terminal_has_cut_is_not_sent() {
        let input = [&[b'x'; 4095], &b"\nshort\n"[..]].concat();
        let (lines, told) = read(&input[..], Some(MAX_CANONICAL_LINE));
        assert_eq!((lines.as_slice(), told.len()), (&["short".to_owned()][..], 1));
        assert_eq!(read(&input[..], None).0.len(), 2);
    }

    #[test]
    fn a_passing_error_ends_nothing_and_another_one_is_told() {
        struct Broken(Vec<io::Result<&'static [u8]>>);
        impl Read for Broken {
            fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
                let bytes = self.0.pop().unwrap_or(Ok(b""))?;
                to[..bytes.len()].copy_from_slice(bytes);
                Ok(bytes.len())
            }
        }
        let error = |kind: ErrorKind| Err(kind.into());
        let passing = vec![
            Ok(&b"two\n"[..]),
            error(ErrorKind::Interrupted),
            error(ErrorKind::WouldBlock),
            Ok(b"one "),
        ];
        assert_eq!(read(Broken(passing), None).0, ["one two"]);
        let gone = Retrying(Broken(vec![error(ErrorKind::Other)]));
        assert!(read_lines(BufReader::new(gone), None, |_| true, |_| {}).is_err());
    }
}
