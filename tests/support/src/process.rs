//! A program as a real process that can be killed and restarted.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};

use crate::child::{Child, built};
use crate::environment::clean_command;
use crate::waiting::{PATIENCE, until};

/// A program with its arguments, which may be running. Dropping it kills the process.
#[derive(Debug)]
pub struct Process {
    command: Command,
    mode: Mode,
    /// File to which its standard error is appended. Without one, that is read like its output.
    log: Option<PathBuf>,
    /// File to which its standard output is appended, unless the test reads that.
    pub screen: PathBuf,
    pub child: Option<Child>,
    /// Lines that the test has not taken yet.
    unread: Option<Mutex<Receiver<String>>>,
    /// Lines that [`Process::said`] has taken.
    kept: Mutex<Vec<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mode {
    /// It has no input.
    Unattended,
    /// Its input stays open, and its screen marks each start.
    Attended,
    /// The test writes its input and reads its output.
    Piped,
}

impl Process {
    /// Prepares one of our programs. Its input is an open pipe, similar to a terminal, and its
    /// screen gets the line `"started"` at each start.
    pub fn new(binary: &str, arguments: Vec<String>, log: PathBuf) -> Self {
        let mut process = Self::unattended(built(binary), arguments, log);
        process.mode = Mode::Attended;
        process.screen = "/dev/null".into();
        process
    }

    /// Prepares any program, without input. All its output is appended to `log`.
    pub fn unattended(
        program: impl AsRef<OsStr>,
        arguments: impl IntoIterator<Item: AsRef<OsStr>>,
        log: PathBuf,
    ) -> Self {
        let mut command = clean_command(program);
        command.args(arguments);
        Self::of(command, log)
    }

    /// Works like [`Process::unattended`] for a command that is already prepared.
    pub fn of(command: Command, log: PathBuf) -> Self {
        Self::prepare(command, Mode::Unattended, Some(log))
    }

    /// Starts a program with which the test talks in lines.
    pub fn piped(command: Command, log: Option<PathBuf>) -> Self {
        let mut process = Self::prepare(command, Mode::Piped, log);
        process.start();
        process
    }

    fn prepare(command: Command, mode: Mode, log: Option<PathBuf>) -> Self {
        let screen = log.clone().unwrap_or_default();
        Self { command, mode, log, screen, child: None, unread: None, kept: Mutex::default() }
    }

    pub fn start(&mut self) {
        self.try_start().expect("the program starts");
    }

    pub fn try_start(&mut self) -> Result<()> {
        let program = self.command.get_program().display().to_string();
        ensure!(self.child.is_none(), "{program} is running already");
        let append = |path: &Path| File::options().create(true).append(true).open(path);
        match self.mode {
            Mode::Unattended => self.command.stdin(Stdio::null()).stdout(append(&self.screen)?),
            Mode::Attended => {
                let mut screen = append(&self.screen)?;
                writeln!(screen, "\n\"started\"")?;
                self.command.stdin(Stdio::piped()).stdout(screen)
            }
            Mode::Piped => self.command.stdin(Stdio::piped()).stdout(Stdio::piped()),
        };
        match &self.log {
            Some(log) => self.command.stderr(append(log)?),
            None => self.command.stderr(Stdio::piped()),
        };
        let mut child = Child(self.command.spawn().context(program)?);
        let (lines, unread) = channel();
        pass_lines(child.stdout.take(), lines.clone());
        pass_lines(child.stderr.take(), lines);
        self.unread = Some(Mutex::new(unread));
        self.child = Some(child);
        Ok(())
    }

    /// Writes a line to the program's input. Fails if the program has ended.
    pub fn send(&mut self, line: &str) -> Result<()> {
        let input = self.child.as_mut().and_then(|child| child.stdin.as_mut());
        Ok(writeln!(input.context("the input is closed")?, "{line}")?)
    }

    pub fn close_input(&mut self) {
        drop(self.running().stdin.take());
    }

    /// Waits for the next line of a piped program. Returns `None` once its output has ended.
    #[track_caller]
    pub fn next_line(&self) -> Option<String> {
        let unread = self.unread.as_ref().expect("the program was started");
        match unread.lock().expect("no reader has panicked").recv_timeout(PATIENCE) {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => panic!("no line within {PATIENCE:?}"),
        }
    }

    /// Returns the lines of a piped program up to the next one that contains `words`.
    #[track_caller]
    pub fn lines_until(&self, words: &str) -> Vec<String> {
        let mut lines = Vec::new();
        while !lines.last().is_some_and(|line: &String| line.contains(words)) {
            let Some(line) = self.next_line() else { panic!("no {words:?} after {lines:?}") };
            lines.push(line);
        }
        lines
    }

    /// Returns the rest of each line so far that begins with `prefix`. After the end of a piped
    /// program, these are all such lines.
    pub fn said(&self, prefix: &str) -> Vec<String> {
        let unread = self.unread.as_ref().expect("the program was started");
        let unread = unread.lock().expect("no reader has panicked");
        let mut kept = self.kept.lock().expect("no reader has panicked");
        match self.child {
            Some(_) => kept.extend(unread.try_iter()),
            None => kept.extend(unread.iter()),
        }
        kept.iter().filter_map(|line| line.strip_prefix(prefix)).map(str::to_owned).collect()
    }

    /// Waits until a piped program has [said](Process::said) that many such lines.
    pub async fn says(&mut self, prefix: &str, times: usize) {
        until(prefix, async || {
            assert_eq!(self.ended(), None, "{:?}", self.said(""));
            self.said(prefix).len() >= times
        })
        .await;
    }

    fn running(&mut self) -> &mut Child {
        self.child.as_mut().expect("the program is running")
    }

    pub fn signal(&self, name: &str) {
        self.child.as_ref().expect("the program is running").signal(name);
    }

    pub fn id(&self) -> Option<u32> {
        self.child.as_ref().map(|child| child.id())
    }

    /// Sends SIGKILL: no handler runs, and nothing is flushed.
    pub fn kill(&mut self) {
        let mut child = self.child.take().expect("the program is running");
        child.kill().and_then(|()| child.wait()).expect("the process can be killed");
    }

    /// Sends SIGTERM and returns the exit status.
    pub fn terminate(&mut self) -> ExitStatus {
        self.signal("TERM");
        self.wait_for_exit()
    }

    /// Waits until the program ends by itself. Its input stays open.
    #[track_caller]
    pub fn wait_for_exit(&mut self) -> ExitStatus {
        self.child.take().expect("the program is running").wait_for_exit()
    }

    /// Returns the exit status if the program has ended by itself.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.as_mut()?.try_wait().expect("the process can be waited for")
    }

    /// Waits without a timeout until the program ends by itself. It can then be started again.
    pub async fn exited(&mut self) -> Result<ExitStatus> {
        while self.child.is_some() && self.ended().is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(self.child.take().context("the program was not started")?.wait()?)
    }

    /// Fails with the end of the log if the program has ended by itself.
    pub fn check(&mut self) -> Result<()> {
        let Some(status) = self.ended() else { return Ok(()) };
        bail!("{} ended by itself: {status}\n{}", self.command.get_program().display(), self.tail())
    }

    pub fn assert_running(&mut self) {
        self.check().expect("the program is running");
    }

    /// Returns what the program has written to its log.
    pub fn log(&self) -> String {
        self.log.as_ref().and_then(|log| fs::read_to_string(log).ok()).unwrap_or_default()
    }

    fn tail(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }
}

impl Drop for Process {
    #[allow(clippy::print_stderr, reason = "the test runner shows it when the test fails")]
    fn drop(&mut self) {
        if let Some(log) = self.log.as_ref().filter(|_| std::thread::panicking()) {
            eprintln!("{} ends with:\n{}", log.display(), self.tail());
        }
    }
}

/// Passes on each whole line of a pipe. A line that a kill has cut short is dropped.
fn pass_lines(pipe: Option<impl Read + Send + 'static>, to: Sender<String>) {
    let Some(pipe) = pipe else { return };
    std::thread::spawn(move || {
        let mut reader = BufReader::new(pipe);
        let mut line = Vec::new();
        while reader.read_until(b'\n', &mut line).is_ok() && line.pop() == Some(b'\n') {
            if to.send(String::from_utf8_lossy(&line).into_owned()).is_err() {
                return;
            }
            line.clear();
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::waiting::eventually;

    #[test]
    fn a_process_ends_when_it_is_asked_to_and_when_it_is_forgotten() {
        let directory = tempfile::tempdir().unwrap();
        let sleeper = || {
            let log = directory.path().join("log");
            let mut process = Process::unattended("sleep", ["600"], log);
            process.start();
            process
        };
        let mut asked = sleeper();
        asked.check().unwrap();
        asked.terminate();
        assert_eq!(asked.id(), None);
        let forgotten = sleeper();
        let id = forgotten.id().unwrap();
        drop(forgotten);
        assert!(!fs::exists(format!("/proc/{id}")).unwrap());
    }

    #[tokio::test]
    async fn a_process_that_ends_by_itself_is_waited_for() {
        let directory = tempfile::tempdir().unwrap();
        let arguments = ["-c", "exit 3"];
        let mut process = Process::unattended("sh", arguments, directory.path().join("log"));
        assert!(process.exited().await.is_err(), "it was not started");
        process.start();
        assert_eq!(process.exited().await.unwrap().code(), Some(3));
    }

    #[test]
    fn a_process_that_failed_is_quoted() {
        let directory = tempfile::tempdir().unwrap();
        let arguments = ["-c", "echo no such thing; exit 3"];
        let mut process = Process::unattended("sh", arguments, directory.path().join("log"));
        process.start();
        let error = eventually("its end", || process.check().err()).to_string();
        assert!(error.contains("no such thing") && error.contains('3'), "{error}");
    }

    #[test]
    fn a_piped_process_answers_in_whole_lines_until_its_input_ends() {
        let mut command = clean_command("sh");
        command.args(["-c", "while read -r it; do echo got $it; done; echo bye >&2; printf cut"]);
        let mut process = Process::piped(command, None);
        process.send("one").unwrap();
        assert_eq!(process.lines_until("got"), ["got one"]);
        process.close_input();
        assert!(process.wait_for_exit().success());
        assert_eq!(process.said(""), ["bye"]);
    }
}
