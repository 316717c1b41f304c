//! A run in a process of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Seek as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use clap::ValueEnum as _;
use serde::{Deserialize, Serialize};

use crate::bugs::Bug;

/// Variable that passes [`scratch_directory`] on to the process of a run.
const SCRATCH: &str = "SIM_SCRATCH";

/// Real time after which a run counts as hanging. Most take less than a second.
const LONGEST: Duration = Duration::from_secs(180);

/// Command that runs this program, without its arguments.
pub(crate) const COMMAND: &str = "cargo run --profile simulation -p raft-core-sim --";

/// A run: its seed determines everything else.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) seed: u64,
    /// Numbers of the faults that are left out, to find out which of them matter.
    pub(crate) without: BTreeSet<u64>,
    /// Bug to plant.
    pub(crate) bug: Option<Bug>,
}

/// Result of a run without a violation.
#[derive(Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Report {
    /// Seed of the run.
    pub(crate) seed: u64,
    /// Checksum of all faults and events, of the nodes' progress, and of the log.
    pub(crate) trace: String,
    /// Virtual duration in milliseconds.
    pub(crate) virtual_ms: u64,
    /// Virtual time from the end of the faults until all members agreed, in milliseconds.
    pub(crate) recovery_ms: u64,
    /// Number of acknowledged writes.
    pub(crate) acknowledged: u64,
    /// Number of faults and events of each kind.
    pub(crate) happened: BTreeMap<String, u64>,
}

/// Result of a run: its report, or what the process said before it failed.
pub(crate) type Outcome = Result<Report, String>;

/// Returns the first words of the violation in the output of a failed run; `None` if the run was
/// not started or took too long.
pub(crate) fn violation(said: &str) -> Option<String> {
    let line = said.lines().skip_while(|line| !line.contains("panicked at")).nth(1)?;
    Some(line.chars().take(120).collect())
}

impl Run {
    /// Arguments of this program that repeat the run.
    pub(crate) fn arguments(&self) -> Vec<String> {
        let mut arguments = vec!["--replay".to_owned(), self.seed.to_string()];
        if !self.without.is_empty() {
            let numbers: Vec<String> = self.without.iter().map(u64::to_string).collect();
            arguments.extend(["--without".to_owned(), numbers.join(",")]);
        }
        if let Some(name) = self.bug.and_then(|bug| bug.to_possible_value()) {
            arguments.extend(["--bug".to_owned(), name.get_name().to_owned()]);
        }
        arguments
    }

    /// Simulates the run in a process of its own.
    pub(crate) fn apart(&self) -> Outcome {
        let failed = |error: io::Error| format!("the process was not run: {error}");
        // A pipe would hold up a process that explains a violation at length.
        let mut words = tempfile::tempfile().map_err(failed)?;
        let mut process = Command::new(env::current_exe().map_err(failed)?)
            .args(self.arguments())
            // A run that uses the machine's disk is not simulated, and fails.
            .env("TMPDIR", "/nonexistent")
            .env(SCRATCH, scratch_directory())
            .env("RUST_BACKTRACE", "0")
            .stdout(Stdio::piped())
            .stderr(words.try_clone().map_err(failed)?)
            .spawn()
            .map_err(failed)?;
        let began = Instant::now();
        let mut why = String::new();
        while process.try_wait().map_err(failed)?.is_none() {
            if began.elapsed() > LONGEST {
                process.kill().map_err(failed)?;
                why = format!("it did not end within {LONGEST:?}\n");
            }
            thread::sleep(Duration::from_millis(5));
        }
        let output = process.wait_with_output().map_err(failed)?;
        serde_json::from_slice(&output.stdout).map_err(|_| {
            let read = words.rewind().and_then(|()| words.read_to_string(&mut why));
            read.map_or_else(failed, |_| why)
        })
    }
}

/// Returns the place for the real files of the backup tools, which nodes must not use.
pub(crate) fn scratch_directory() -> PathBuf {
    env::var_os(SCRATCH).map_or_else(env::temp_dir, PathBuf::from)
}
