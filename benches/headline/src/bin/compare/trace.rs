//! Check that the members sync their disks, based on a sample of system calls.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde::Serialize;
use telegraph_test_support::{Child, signal};
use tokio::time::{Instant, sleep};

/// Maximum time for strace to print its counts.
const END_TIMEOUT: Duration = Duration::from_secs(5);
const GLANCE: Duration = Duration::from_millis(10);

/// Observed syncs of the members under a load of writes.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Trace {
    pub(crate) system: &'static str,
    /// Number of fsync and fdatasync calls; `None` if they could not be observed.
    pub(crate) syncs: Option<u64>,
    /// Number of writes acknowledged in the same time.
    pub(crate) writes: u64,
    /// Reason why there is no observation.
    pub(crate) why: Option<String>,
}

/// A running strace. Dropping it ends strace and does not affect the members.
#[derive(Debug)]
pub(crate) struct Tracer {
    child: Child,
    directory: tempfile::TempDir,
}

const COUNTS: &str = "counts";
const MESSAGES: &str = "messages";

impl Tracer {
    /// Attaches to processes.
    ///
    /// # Errors
    ///
    /// A description of the reason, for a human.
    pub(crate) fn attach(processes: &[u32], parent: &Path) -> Result<Tracer, String> {
        let directory = tempfile::tempdir_in(parent).map_err(|error| error.to_string())?;
        let messages = fs::File::create(directory.path().join(MESSAGES));
        let mut command = Command::new("strace");
        command.args(["-f", "-c", "-e", "trace=fsync,fdatasync", "-o"]);
        command.arg(directory.path().join(COUNTS));
        for process in processes {
            command.arg("-p").arg(process.to_string());
        }
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command.stderr(messages.map_err(|error| error.to_string())?);
        match command.spawn().map(Child) {
            Ok(child) => Ok(Tracer { child, directory }),
            Err(error) => Err(format!("strace does not run ({error}): apt-get install strace")),
        }
    }

    /// Detaches from the processes and returns the number of their syncs.
    ///
    /// # Errors
    ///
    /// A description of the reason, for a human.
    pub(crate) async fn count(mut self) -> Result<u64, String> {
        let _ = signal("INT", self.child.id());
        let deadline = Instant::now() + END_TIMEOUT;
        while matches!(self.child.try_wait(), Ok(None)) && Instant::now() < deadline {
            sleep(GLANCE).await;
        }
        let read = |name| fs::read_to_string(self.directory.path().join(name)).unwrap_or_default();
        let said = read(MESSAGES);
        if let Some(refusal) = said.lines().find(|line| line.contains("not permitted")) {
            return Err(format!("strace may not look: {refusal}"));
        }
        match syncs(&read(COUNTS)) {
            0 => Err(format!("strace saw none, and said: {}", said.trim())),
            syncs => Ok(syncs),
        }
    }
}

/// Returns the sum of the calls in strace's table; 0 for a table without rows.
fn syncs(table: &str) -> u64 {
    let rows = table.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let named = matches!(fields.last(), Some(&("fsync" | "fdatasync")));
        named.then(|| fields.get(3)?.parse::<u64>().ok()).flatten()
    });
    rows.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_added_up_whether_some_failed_or_not() {
        let table = "\
% time     seconds  usecs/call     calls    errors syscall
------ ----------- ----------- --------- --------- ----------------
 98.76    0.050000         100       500           fdatasync
  1.24    0.000100          10        10         1 fsync
------ ----------- ----------- --------- --------- ----------------
100.00    0.050100          98       510         1 total
";
        assert_eq!(syncs(table), 510);
        assert_eq!(syncs(""), 0);
    }
}
