//! One of our programs as a real process that can be killed and restarted.

use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// Maximum time for a program to stop on request, even on a busy machine.
const STOPPING: Duration = Duration::from_secs(300);

/// A long-running program with its arguments. Its output goes to its own log file.
pub(crate) struct Process {
    binary: PathBuf,
    arguments: Vec<String>,
    log: PathBuf,
    /// File to which its standard output is appended, after the line `"started"` at each start.
    pub(crate) screen: PathBuf,
    pub(crate) child: Option<Child>,
}

impl Process {
    pub(crate) fn new(binary: &str, arguments: Vec<String>, log: PathBuf) -> Self {
        Self { binary: built(binary), arguments, log, screen: "/dev/null".into(), child: None }
    }

    pub(crate) fn start(&mut self) {
        assert!(self.child.is_none(), "{} is running already", self.binary.display());
        let log = append(&self.log).expect("the log file opens");
        let mut screen = append(&self.screen).expect("the file for its output opens");
        writeln!(screen, "\n\"started\"").expect("it can be written");
        let child = Command::new(&self.binary)
            .args(&self.arguments)
            // Standard input is an open pipe, similar to a terminal.
            .stdin(Stdio::piped())
            .stdout(screen)
            .stderr(log)
            .spawn()
            .expect("the program starts");
        self.child = Some(child);
    }

    /// Sends SIGKILL: no handler runs, and nothing is flushed.
    pub(crate) fn kill(&mut self) {
        let mut child = self.child.take().expect("the program is running");
        child.kill().expect("the process can be killed");
        child.wait().expect("the process is gone");
    }

    /// Sends SIGTERM and returns the exit status.
    pub(crate) fn terminate(&mut self) -> ExitStatus {
        let mut child = self.child.take().expect("the program is running");
        let killed = Command::new("sh").args(["-c", &format!("kill {}", child.id())]).status();
        assert!(killed.is_ok_and(|status| status.success()), "SIGTERM was sent");
        let deadline = Instant::now() + STOPPING;
        loop {
            if let Some(status) = child.try_wait().expect("the process can be waited for") {
                return status;
            }
            if Instant::now() > deadline {
                let _ = child.kill();
                panic!(
                    "{} did not stop in {STOPPING:?}: see {}",
                    self.binary.display(),
                    self.log.display()
                );
            }
            std::thread::yield_now();
            std::thread::park_timeout(Duration::from_millis(20));
        }
    }

    /// Returns the exit status if the program has ended by itself.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.child.as_mut()?.try_wait().expect("the process can be waited for")
    }

    /// Fails the test if the program has ended by itself.
    pub(crate) fn assert_running(&mut self) {
        if let Some(status) = self.ended() {
            let log = std::fs::read_to_string(&self.log).unwrap_or_default();
            let tail: Vec<&str> = log.lines().rev().take(15).collect();
            panic!("{} ended by itself with {status}: {tail:#?}", self.binary.display());
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Runs a program until it ends.
pub(crate) fn run(binary: &str, arguments: &[&str]) -> Output {
    Command::new(built(binary))
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .expect("the program runs")
}

/// Repeats `condition` until it holds. After `timeout`, the test fails with `what`.
pub(crate) fn wait_until(what: &str, timeout: Duration, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + timeout;
    while !condition() {
        assert!(Instant::now() < deadline, "not within {timeout:?}: {what}");
        std::thread::park_timeout(Duration::from_millis(50));
    }
}

fn append(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Returns the directory of our programs, and builds them if only this package was built.
pub(crate) fn built(binary: &str) -> PathBuf {
    static BUILT: OnceLock<()> = OnceLock::new();
    let test = std::env::current_exe().expect("this test has a path");
    let directory = test.parent().and_then(Path::parent).expect("target/PROFILE/deps/TEST");
    BUILT.get_or_init(|| {
        let missing = |name: &str| !directory.join(name).exists();
        if missing("telegraph-manager") || missing("telegraph") {
            let status = Command::new(env!("CARGO"))
                .args(["build", "-p", "telegraph-manager", "-p", "telegraph-client"])
                .status();
            assert!(status.is_ok_and(|status| status.success()), "the programs build");
        }
    });
    directory.join(binary)
}
