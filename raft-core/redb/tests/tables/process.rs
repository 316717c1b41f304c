//! Child processes. A test runs itself again, and takes a role there if it finds arguments.

use std::io::{self, BufRead as _, BufReader};
use std::process::{self, Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::{env, thread};

use super::member::until;

const ARGUMENTS: &str = "TABLES_TEST_CHILD";

pub(super) struct Process {
    child: Child,
    lines: Arc<Mutex<Vec<String>>>,
    listener: Option<thread::JoinHandle<()>>,
}

/// Returns the arguments if this is a child, which then ends with its parent.
pub(super) fn child_arguments() -> Option<Vec<String>> {
    let arguments = env::var(ARGUMENTS).ok()?;
    thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        process::exit(1);
    });
    // Ends the line that the test harness has begun.
    println!();
    Some(arguments.lines().map(str::to_owned).collect())
}

impl Process {
    /// Runs the test whose name contains `test`.
    pub(super) fn start(test: &str, arguments: &[&str]) -> Process {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args([test, "--nocapture"]).env(ARGUMENTS, arguments.join("\n"));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = Arc::new(Mutex::new(Vec::new()));
        let (output, seen) = (BufReader::new(child.stdout.take().unwrap()), Arc::clone(&lines));
        let keep = move |line| seen.lock().unwrap().push(line);
        let listener = Some(thread::spawn(|| output.lines().map_while(Result::ok).for_each(keep)));
        Process { child, lines, listener }
    }

    /// Returns the rest of each line that begins with `prefix`.
    pub(super) fn said(&self, prefix: &str) -> Vec<String> {
        let lines = self.lines.lock().unwrap();
        lines.iter().filter_map(|line| line.strip_prefix(prefix)).map(str::to_owned).collect()
    }

    pub(super) async fn says(&mut self, prefix: &str, times: usize) {
        until(prefix, async || {
            assert_eq!(self.child.try_wait().unwrap(), None, "{:?}", self.said(""));
            self.said(prefix).len() >= times
        })
        .await;
    }

    /// Kills the process, and collects the rest of its output.
    pub(super) fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = self.listener.take().map(thread::JoinHandle::join);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}
