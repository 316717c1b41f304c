//! Output of `run`: messages on stdout, notes to the user on stderr. At a terminal, the line being
//! typed stays below all of it.

use std::io::{self, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use telegraph_interface::output;
use telegraph_interface::output::stdout;
use telegraph_interface::text::language::t;
use telegraph_proto::account::Username;
use telegraph_sdk::error::ClientError;
use unicode_width::UnicodeWidthStr;

use crate::prompt::editor::{Editor, EditorEvent};
use crate::prompt::keys::Key;
use crate::prompt::terminal;

/// Minimum number of columns for typed text. In a narrower window, the prompt is left out.
const MIN_INPUT_COLUMNS: usize = 20;
/// Returns to the first column and erases everything after it. In a window that became smaller, the
/// line may continue on further rows.
const ERASE: &str = "\r\x1b[J";

/// Line being typed. There is only one, as a process has one terminal. Other output locks it.
static INPUT_LINE: Mutex<Option<InputLine>> = Mutex::new(None);

/// Handle through which `run` writes all of its output.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Screen;

/// Line being typed at a terminal in raw mode.
#[derive(Debug)]
struct InputLine {
    prompt: String,
    editor: Editor,
}

/// Guard that restores the terminal when it is dropped.
#[derive(Debug)]
pub(super) struct RawMode;

impl Screen {
    /// Writes a line to stdout, for the user or a program, and flushes it. Fails if the reader is
    /// gone.
    pub(crate) fn line(&self, text: impl ToString) -> Result<(), ClientError> {
        let text = text.to_string();
        write_above(&self.input_line(), || stdout::write_line(&text)).map_err(ClientError::Output)
    }

    /// Writes a line to stderr, for the user alone. Errors are ignored.
    pub(crate) fn note(&self, text: &str) {
        write_above(&self.input_line(), || output::note(text));
    }

    /// Writes a note that is indented, so that it does not look like a message.
    pub(super) fn remark(&self, text: &str) {
        self.note(&format!("  {}", text.replace('\n', "\n  ")));
    }

    /// Puts the terminal into raw mode. Returns `None` if there is no suitable terminal.
    pub(super) fn enter_raw_mode(&self) -> Option<RawMode> {
        if !terminal::enter_raw_mode() {
            return None;
        }
        let input_line = InputLine { prompt: String::new(), editor: Editor::default() };
        *self.input_line() = Some(input_line);
        self.show_recipient(None);
        Some(RawMode)
    }

    /// Returns `true` if the terminal is in raw mode.
    pub(super) fn is_raw(&self) -> bool {
        self.input_line().is_some()
    }

    /// Shows the recipient of typed lines in the prompt.
    pub(super) fn show_recipient(&self, who: Option<&Username>) {
        self.set_prompt(&who.map_or(t!("prompt-none"), |who| t!("prompt", who)));
    }

    /// Sets the prompt, which is shown before the typed text.
    pub(super) fn set_prompt(&self, prompt: &str) {
        self.update(|line| line.prompt = format!("{prompt}> "));
    }

    /// Handles a key.
    pub(super) fn press(&self, key: Key) -> EditorEvent {
        self.update(|line| line.editor.press(key)).unwrap_or(EditorEvent::Eof)
    }

    /// Returns the unfinished line, and clears it.
    pub(super) fn take_draft(&self) -> String {
        self.update(|line| line.editor.take()).unwrap_or_default()
    }

    /// Draws the line being typed again.
    pub(super) fn redraw(&self) {
        self.update(|_| ());
    }

    /// Restores raw mode and the line being typed, after another process may have used the
    /// terminal.
    pub(super) fn resume(&self) {
        self.update(|_| terminal::set_raw_mode());
    }

    /// Suspends the process, as Ctrl-Z does. Returns when it continues.
    pub(super) fn suspend(&self) {
        write_above(&self.input_line(), terminal::suspend);
    }

    /// Changes the line being typed and draws it, if there is one.
    fn update<T>(&self, change: impl FnOnce(&mut InputLine) -> T) -> Option<T> {
        let mut input_line = self.input_line();
        let outcome = change(input_line.as_mut()?);
        input_line.as_ref()?.draw();
        Some(outcome)
    }

    fn input_line(&self) -> MutexGuard<'static, Option<InputLine>> {
        INPUT_LINE.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Log output: whole lines, on stderr.
impl Write for Screen {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let write = || io::stderr().write(lines);
        // The holder of the lock may be blocked itself. Log output does not wait for it.
        INPUT_LINE.try_lock().map_or_else(|_| write(), |input_line| write_above(&input_line, write))
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        if Screen.input_line().take().is_some() {
            write_terminal(ERASE);
            terminal::restore();
        }
    }
}

/// Writes in place of the line being typed, and draws that line again below.
fn write_above<T>(input_line: &Option<InputLine>, write: impl FnOnce() -> T) -> T {
    if input_line.is_some() {
        write_terminal(ERASE);
    }
    let written = write();
    if let Some(input_line) = input_line {
        input_line.draw();
    }
    written
}

impl InputLine {
    fn draw(&self) {
        // Some terminals begin a new line when the last column is used.
        let columns = terminal::columns().saturating_sub(1);
        let prompt = self.prompt.width();
        let (prompt, start) = if prompt + MIN_INPUT_COLUMNS <= columns {
            (self.prompt.as_str(), prompt)
        } else {
            ("", 0)
        };
        let (line, cursor) = self.editor.visible(columns - start);
        let column = start + cursor;
        let forward = if column > 0 { format!("\x1b[{column}C") } else { String::new() };
        write_terminal(&format!("{ERASE}{prompt}{line}\r{forward}"));
    }
}

/// Writes to the terminal. Errors are ignored: a signal reports that the terminal is gone.
fn write_terminal(text: &str) {
    let _ = io::stderr().write_all(text.as_bytes());
}
