//! A program as a real process that can be killed and restarted.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};

use crate::testing::child::{Child, built, clean_command};

/// A program with its arguments, which may be running. Dropping it kills the process.
#[derive(Debug)]
pub struct Process {
    command: Command,
    log: PathBuf,
    is_attended: bool,
    /// File to which its standard output is appended.
    pub screen: PathBuf,
    pub child: Option<Child>,
}

impl Process {
    /// Prepares one of our programs. Its input is an open pipe, similar to a terminal, and its
    /// screen gets the line `"started"` at each start.
    pub fn new(binary: &str, arguments: Vec<String>, log: PathBuf) -> Self {
        let mut process = Self::unattended(built(binary), arguments, log);
        (process.is_attended, process.screen) = (true, "/dev/null".into());
        process
    }

    /// Prepares any program, without input. All its output is appended to `log`.
    pub fn unattended(
        program: impl AsRef<OsStr>,
        arguments: impl IntoIterator<Item: AsRef<OsStr>>,
        log: PathBuf,
    ) -> Self {
        let mut command = clean_command(program);
        command.args(arguments).stdin(Stdio::null());
        Self { command, screen: log.clone(), log, is_attended: false, child: None }
    }

    pub fn start(&mut self) {
        self.try_start().expect("the program starts");
    }

    pub fn try_start(&mut self) -> Result<()> {
        let program = self.command.get_program().display().to_string();
        ensure!(self.child.is_none(), "{program} is running already");
        let append = |path: &Path| File::options().create(true).append(true).open(path);
        let mut screen = append(&self.screen)?;
        if self.is_attended {
            writeln!(screen, "\n\"started\"")?;
            self.command.stdin(Stdio::piped());
        }
        let child = self.command.stdout(screen).stderr(append(&self.log)?).spawn();
        self.child = Some(Child(child.context(program)?));
        Ok(())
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
        let mut child = self.child.take().expect("the program is running");
        child.signal("TERM");
        child.wait_for_exit()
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

    fn tail(&self) -> String {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }
}

impl Drop for Process {
    #[allow(clippy::print_stderr, reason = "the test runner shows it when the test fails")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{} ends with:\n{}", self.log.display(), self.tail());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::waiting::eventually;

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
}
