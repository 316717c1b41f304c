//! Management of a program as a process: start, wait, stop and kill.

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::time::{Instant, sleep};

/// Maximum time for a process to stop on request.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval between checks whether the process has ended.
const GLANCE: Duration = Duration::from_millis(10);

/// A program with its arguments, which may be running. Dropping it kills the process.
#[derive(Debug)]
pub struct Process {
    program: PathBuf,
    arguments: Vec<OsString>,
    log: PathBuf,
    child: Option<Child>,
}

impl Process {
    /// Creates a process without starting it. Its output is appended to the file `log`.
    #[must_use]
    pub fn new(program: PathBuf, arguments: Vec<OsString>, log: PathBuf) -> Process {
        Process { program, arguments, log, child: None }
    }

    /// Starts the process without a terminal and without settings from the environment.
    ///
    /// # Errors
    ///
    /// If the program does not exist, or the log file cannot be written.
    pub fn start(&mut self) -> anyhow::Result<()> {
        anyhow::ensure!(self.child.is_none(), "{} runs already", self.program.display());
        let log = File::options().create(true).append(true).open(&self.log)?;
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        // All programs read settings from the environment, which could differ between them.
        for (name, _) in std::env::vars_os() {
            let text = name.to_string_lossy();
            let is_setting = ["ETCD_", "TELEGRAPH_"].iter().any(|prefix| text.starts_with(prefix));
            if is_setting || text == "RUST_LOG" {
                command.env_remove(&name);
            }
        }
        self.child = Some(command.spawn().with_context(|| self.program.display().to_string())?);
        Ok(())
    }

    /// Returns the process id while the process is running.
    #[must_use]
    pub fn id(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Checks that the process is still running, if it was started.
    ///
    /// # Errors
    ///
    /// If it has ended by itself. The error contains the end of its output.
    pub fn check(&mut self) -> anyhow::Result<()> {
        let Some(child) = &mut self.child else { return Ok(()) };
        let Some(status) = child.try_wait()? else { return Ok(()) };
        let said = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = said.lines().rev().take(5).collect();
        let last: Vec<&str> = lines.into_iter().rev().collect();
        bail!("{} ended: {status}\n{}", self.program.display(), last.join("\n"))
    }

    /// Sends SIGKILL, which ends the process immediately.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // This fails if the process has already ended, which is the desired state.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// Waits without a timeout until the process ends by itself, and returns its exit status.
    ///
    /// # Errors
    ///
    /// If the process is not running.
    pub async fn ended(&mut self) -> anyhow::Result<ExitStatus> {
        loop {
            let child = self.child.as_mut().context("it does not run")?;
            if let Some(status) = child.try_wait()? {
                self.child = None;
                return Ok(status);
            }
            sleep(GLANCE).await;
        }
    }

    /// Sends SIGTERM, which asks the process to stop.
    ///
    /// # Errors
    ///
    /// If the process has already ended.
    pub fn ask_to_stop(&self) -> anyhow::Result<()> {
        let Some(id) = self.id() else { return Ok(()) };
        signal("TERM", id)
    }

    /// Waits until the process has stopped.
    ///
    /// # Errors
    ///
    /// If it has not stopped after a minute. It is then killed.
    pub async fn stopped(&mut self) -> anyhow::Result<()> {
        let deadline = Instant::now() + STOP_TIMEOUT;
        while let Some(child) = &mut self.child {
            if child.try_wait()?.is_some() {
                self.child = None;
            } else if Instant::now() > deadline {
                self.kill();
                bail!("{} did not stop in {STOP_TIMEOUT:?}", self.program.display());
            } else {
                sleep(GLANCE).await;
            }
        }
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Sends a signal, for example `TERM`, to a process that was started here.
///
/// # Errors
///
/// If the process does not exist any more.
pub fn signal(name: &str, process: u32) -> anyhow::Result<()> {
    // The shell's own `kill`: a small system has no program of that name.
    let kill = ["-c", r#"kill -s "$0" "$1""#, name, &process.to_string()];
    let status = Command::new("sh").args(kill).status();
    match status.context("kill")?.success() {
        true => Ok(()),
        false => bail!("no signal could be sent to process {process}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_process_ends_when_it_is_asked_to_and_when_it_is_forgotten() {
        let directory = tempfile::tempdir().unwrap();
        let sleeper = || {
            let log = directory.path().join("log");
            let mut process = Process::new("sleep".into(), vec!["600".into()], log);
            process.start().unwrap();
            process
        };
        let mut asked = sleeper();
        asked.check().unwrap();
        asked.ask_to_stop().unwrap();
        asked.stopped().await.unwrap();
        assert_eq!(asked.id(), None);
        let forgotten = sleeper();
        let id = forgotten.id().unwrap();
        drop(forgotten);
        assert!(!fs::exists(format!("/proc/{id}")).unwrap());
    }

    #[tokio::test]
    async fn a_process_that_ends_by_itself_is_waited_for() {
        let directory = tempfile::tempdir().unwrap();
        let arguments = vec!["-c".into(), "exit 3".into()];
        let mut process = Process::new("sh".into(), arguments, directory.path().join("log"));
        assert!(process.ended().await.is_err(), "it was not started");
        process.start().unwrap();
        assert_eq!(process.ended().await.unwrap().code(), Some(3));
    }

    #[tokio::test]
    async fn a_process_that_failed_is_quoted() {
        let directory = tempfile::tempdir().unwrap();
        let arguments = vec!["-c".into(), "echo no such thing; exit 3".into()];
        let mut process = Process::new("sh".into(), arguments, directory.path().join("log"));
        process.start().unwrap();
        let error = loop {
            match process.check() {
                Ok(()) => sleep(GLANCE).await,
                Err(error) => break error.to_string(),
            }
        };
        assert!(error.contains("no such thing") && error.contains('3'), "{error}");
    }
}
