//! A program at a pseudo-terminal, whose output a terminal emulator interprets.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::process::Command;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};

use regex::Regex;
use rustix::fs::OFlags;
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize};

use crate::child::Child;
use crate::environment::wrapped;
use crate::waiting::comes_true;

/// The user's end of a terminal at which a program runs.
pub struct Terminal {
    pub child: Child,
    keys: File,
    /// The program's end, through which its modes are read.
    line: File,
    output: Arc<Mutex<Output>>,
    /// Position in the output at which [`Terminal::until`] continues.
    read: usize,
}

#[derive(Default)]
struct Output {
    emulator: vt100::Parser,
    bytes: Vec<u8>,
}

impl Terminal {
    /// Starts a program at a terminal of 80 columns and 24 rows.
    pub fn start(program: &Command) -> Self {
        Self::try_start(program).expect("the program starts at a terminal")
    }

    fn try_start(program: &Command) -> io::Result<Self> {
        let keys = File::from(openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?);
        fcntl_setfd(&keys, FdFlags::CLOEXEC)?;
        grantpt(&keys)?;
        unlockpt(&keys)?;
        set_size(&keys, 80, 24);
        let name = ptsname(&keys, Vec::new())?;
        let line = File::options()
            .read(true)
            .write(true)
            .custom_flags(OFlags::NOCTTY.bits().cast_signed())
            .open(&*name.to_string_lossy())?;
        // The program runs in a session of its own. This is its controlling terminal, which sends
        // signals.
        let mut command = wrapped(&["setsid", "--ctty"], program);
        if !program.get_envs().any(|(name, _)| name == "TERM") {
            command.env("TERM", "xterm");
        }
        command.stdin(line.try_clone()?).stdout(line.try_clone()?).stderr(line.try_clone()?);
        let child = Child(command.spawn()?);
        let output = Arc::new(Mutex::new(Output::default()));
        let mut from = keys.try_clone()?;
        let to = Arc::clone(&output);
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = from.read(&mut bytes) {
                let Ok(mut output) = to.lock() else { return };
                output.emulator.process(&bytes[..count]);
                output.bytes.extend(&bytes[..count]);
            }
        });
        Ok(Self { child, keys, line, output, read: 0 })
    }

    fn output(&self) -> MutexGuard<'_, Output> {
        self.output.lock().expect("the emulator has not panicked")
    }

    pub fn keys(&self, keys: impl AsRef<[u8]>) -> &Self {
        (&self.keys).write_all(keys.as_ref()).expect("the terminal takes input");
        self
    }

    pub fn resize(&self, columns: u16, rows: u16) -> &Self {
        let size = |count: u16| count.try_into().expect("a screen is not empty");
        self.output().emulator.screen_mut().set_size(size(rows), size(columns));
        set_size(&self.keys, columns, rows);
        self
    }

    pub fn screen(&self) -> vt100::Screen {
        self.output().emulator.screen().clone()
    }

    /// Returns the screen with the same date and time in every run.
    pub fn text(&self) -> String {
        static DATE: LazyLock<Regex> = LazyLock::new(|| pattern("[0-9]{4}-[0-9]{2}-[0-9]{2}"));
        static TIME: LazyLock<Regex> = LazyLock::new(|| pattern("[0-9]{2}:[0-9]{2}"));
        let text: String =
            self.screen().rows(0, 200).map(|it| it.trim_end().to_owned() + "\n").collect();
        TIME.replace_all(&DATE.replace_all(&text, "2026-01-01"), "12:00").into()
    }

    /// Waits until the screen shows `text`.
    #[track_caller]
    pub fn see(&self, text: &str) -> &Self {
        assert!(comes_true(|| self.text().contains(text)), "no {text:?} in\n{}", self.text());
        self
    }

    #[track_caller]
    pub fn see_no(&self, text: &str) -> &Self {
        assert!(comes_true(|| !self.text().contains(text)), "{text:?} in\n{}", self.text());
        self
    }

    /// Returns `true` if the program has written these bytes at any time.
    pub fn has_written(&self, sequence: &str) -> bool {
        self.find(0, sequence).is_some()
    }

    /// Waits until the program writes `sequence`, after that of the previous call.
    #[track_caller]
    pub fn until(&mut self, sequence: &str) {
        let mut found = None;
        let is_found = comes_true(|| {
            found = self.find(self.read, sequence);
            found.is_some()
        });
        let rest = || String::from_utf8_lossy(&self.output().bytes[self.read..]).into_owned();
        assert!(is_found, "no {sequence:?} in {}", rest());
        self.read += found.unwrap_or_default() + sequence.len();
    }

    /// Returns the distance from `start` to the next `sequence` in the output.
    fn find(&self, start: usize, sequence: &str) -> Option<usize> {
        let output = self.output();
        output.bytes[start..].windows(sequence.len()).position(|it| it == sequence.as_bytes())
    }

    /// Waits for the exit, and returns the exit code. The modes of the terminal must be restored.
    #[track_caller]
    pub fn ends(mut self) -> Option<i32> {
        let status = self.child.wait_for_exit();
        let modes = tcgetattr(&self.line).expect("it is a terminal").local_modes;
        assert!(modes.contains(LocalModes::ICANON | LocalModes::ECHO), "{modes:?}");
        status.code()
    }
}

impl fmt::Debug for Terminal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

fn set_size(terminal: &File, ws_col: u16, ws_row: u16) {
    let size = Winsize { ws_row, ws_col, ws_xpixel: 0, ws_ypixel: 0 };
    tcsetwinsize(terminal, size).expect("it is a terminal");
}
