//! The terminal: its modes, its width, and its restoration.
//!
//! Keys are read one by one and not echoed. Output modes stay unchanged, so that the output of
//! other processes is readable. The previous modes are kept for the whole process, because a panic
//! restores them, too.

use std::io::{IsTerminal, Write, stderr, stdin};
use std::sync::OnceLock;
use std::time::Duration;

use rustix::process::{Signal, getpgrp, kill_current_process_group};
use rustix::termios::{
    LocalModes, OptionalActions, QueueSelector, SpecialCodeIndex, Termios, tcflush, tcgetattr,
    tcgetpgrp, tcgetwinsize, tcsetattr,
};

/// Width of a terminal that does not report one.
const DEFAULT_COLUMNS: usize = 80;
/// Wait after a stop signal. It may reach other threads first, while the calling thread continues.
const STOP_DELAY: Duration = Duration::from_millis(100);
/// Replacement for a character that would cause a signal.
const DISABLED: u8 = 0;
/// Sequences that make the terminal mark pasted text, and that end this.
const BRACKETED_PASTE_ON: &[u8] = b"\x1b[?2004h";
const BRACKETED_PASTE_OFF: &[u8] = b"\x1b[?2004l";

static ORIGINAL_MODES: OnceLock<Termios> = OnceLock::new();

/// Puts the terminal into raw mode. Returns false if stdin or stderr is not a terminal, or if the
/// terminal cannot move its cursor.
pub(super) fn enter_raw_mode() -> bool {
    let is_plain = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
    if is_plain || !stdin().is_terminal() || !stderr().is_terminal() {
        return false;
    }
    let Ok(before) = tcgetattr(stdin()) else { return false };
    if ORIGINAL_MODES.set(before).is_ok() {
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            restore();
            report(panic);
        }));
    }
    set_raw_mode();
    true
}

/// Sets raw mode, also after another process has used the terminal. Does nothing while another
/// process is using it.
pub(super) fn set_raw_mode() {
    let Some(before) = ORIGINAL_MODES.get().filter(|_| is_foreground()) else { return };
    let mut modes = before.clone();
    modes.local_modes -=
        LocalModes::ICANON | LocalModes::ECHO | LocalModes::ECHONL | LocalModes::IEXTEN;
    // Ctrl-C stays a signal, which no task under way can delay. These two are read as keys.
    modes.special_codes[SpecialCodeIndex::VSUSP] = DISABLED;
    modes.special_codes[SpecialCodeIndex::VQUIT] = DISABLED;
    modes.special_codes[SpecialCodeIndex::VMIN] = 1;
    modes.special_codes[SpecialCodeIndex::VTIME] = 0;
    // The terminal remains usable for typing if this fails.
    let _ = tcsetattr(stdin(), OptionalActions::Now, &modes);
    let _ = stderr().write_all(BRACKETED_PASTE_ON);
}

/// Restores the previous modes. Discards text typed ahead, which was not meant for the shell.
pub(super) fn restore() {
    let Some(before) = ORIGINAL_MODES.get().filter(|_| is_foreground()) else { return };
    let _ = stderr().write_all(BRACKETED_PASTE_OFF);
    let _ = tcflush(stdin(), QueueSelector::IFlush);
    let _ = tcsetattr(stdin(), OptionalActions::Now, before);
}

/// Stops this process and its process group, as Ctrl-Z does. Returns when it continues. Does
/// nothing if the group is not in the foreground, as it might never be continued.
pub(super) fn suspend() {
    if tcgetpgrp(stdin()).is_ok_and(|owner| owner == getpgrp()) {
        restore();
        let _ = kill_current_process_group(Signal::TSTP);
        std::thread::sleep(STOP_DELAY);
        set_raw_mode();
    }
}

/// Returns the width of the window in columns.
pub(super) fn columns() -> usize {
    let size = tcgetwinsize(stderr()).map_or(0, |size| usize::from(size.ws_col));
    if size == 0 { DEFAULT_COLUMNS } else { size }
}

/// Returns false while a shell keeps this process in the background. The system stops a background
/// process that changes the modes of the terminal.
fn is_foreground() -> bool {
    tcgetpgrp(stdin()).map_or(true, |owner| owner == getpgrp())
}
