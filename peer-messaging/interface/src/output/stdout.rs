//! stdout, with a count of the bytes that its reader has consumed.
//!
//! A pipe holds written data until it is read. Data that is still in the pipe when its reader ends
//! was never seen, and must not count as shown.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::{FileType, fstat};
use rustix::io::ioctl_fionread;
use tokio::time::sleep;

/// Number of quick checks of a pipe, and the delay after each. They suffice for a reader that is
/// waiting for data.
const QUICK_CHECKS: u32 = 10;
const QUICK_CHECK_INTERVAL: Duration = Duration::from_micros(50);
/// Minimum and maximum delay between later checks.
const MIN_CHECK_INTERVAL: Duration = Duration::from_millis(1);
const MAX_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Number of bytes written by this process.
static WRITTEN: AtomicU64 = AtomicU64::new(0);
/// Whether texts go to a screen that does its own styling.
static IS_PLAIN: AtomicBool = AtomicBool::new(false);

/// Makes [`is_styled`] return `false` from now on.
pub fn disable_styles() {
    IS_PLAIN.store(true, Ordering::Relaxed);
}

/// Writes one line. Fails when stdout is closed or cannot be written.
pub fn write_line(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{text}").and_then(|()| out.flush())?;
    let bytes = u64::try_from(text.len()).unwrap_or(u64::MAX).saturating_add(1);
    WRITTEN.fetch_add(bytes, Ordering::AcqRel);
    Ok(())
}

/// Returns `true` if stdout is a terminal on which styles are wanted.
pub fn is_styled() -> bool {
    let is_plain = IS_PLAIN.load(Ordering::Relaxed)
        || std::env::var_os("TERM").is_some_and(|name| name == "dumb");
    io::stdout().is_terminal() && !is_plain && std::env::var_os("NO_COLOR").is_none() && !cfg!(test)
}

/// Returns the number of bytes written so far.
pub fn written() -> u64 {
    WRITTEN.load(Ordering::Acquire)
}

/// Returns the number of written bytes that were consumed: all except those still waiting in a
/// pipe. Also returns an error when they wait for a reader that is gone.
///
/// A reader takes all available data at once, and may process it later. The next line should
/// therefore be written only when the reader has processed this one and asks for more. This
/// function gives it a moment for that.
pub fn consumed() -> (u64, io::Result<()>) {
    let out = io::stdout();
    let is_pipe = fstat(&out).is_ok_and(|s| FileType::from_raw_mode(s.st_mode) == FileType::Fifo);
    if !is_pipe {
        return (written(), Ok(()));
    }
    for _ in 0..QUICK_CHECKS {
        if ioctl_fionread(&out).unwrap_or(0) == 0 {
            return (written(), Ok(()));
        }
        std::thread::sleep(QUICK_CHECK_INTERVAL);
    }
    // Checked before counting: a reader that is gone consumes nothing more.
    let is_gone = is_broken(&out);
    let waiting = ioctl_fionread(&out).unwrap_or(0);
    let outcome = if is_gone && waiting > 0 { Err(io::ErrorKind::BrokenPipe) } else { Ok(()) };
    (written().saturating_sub(waiting), outcome.map_err(Into::into))
}

/// Waits until everything written was consumed. Fails when the reader is gone before that.
pub async fn wait_until_consumed() -> io::Result<()> {
    let mut pause = MIN_CHECK_INTERVAL;
    loop {
        match consumed() {
            (_, Err(error)) => return Err(error),
            (count, Ok(())) if count >= written() => return Ok(()),
            (_, Ok(())) => sleep(pause).await,
        }
        pause = (pause * 2).min(MAX_CHECK_INTERVAL);
    }
}

fn is_broken(out: &io::Stdout) -> bool {
    let mut polled = [PollFd::new(out, PollFlags::empty())];
    let now = Timespec { tv_sec: 0, tv_nsec: 0 };
    poll(&mut polled, Some(&now)).is_ok_and(|_| polled[0].revents().contains(PollFlags::ERR))
}
