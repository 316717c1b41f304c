//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Parser, ValueEnum as _, value_parser};

use crate::load::Load;
use crate::system::System;

/// Duration of the load before a measurement: enough to open connections and fill queues.
const WARM_UP: Duration = Duration::from_secs(1);
const QUICK_WARM_UP: Duration = Duration::from_millis(300);
const QUICK_WINDOW: Duration = Duration::from_millis(500);

/// Compares the writes of raft-core, hiqlite and d-engine, each with three members in one process.
#[derive(Debug, Parser)]
pub(crate) struct Options {
    /// Number of rounds. In each, every system has one turn for each number of writes under way.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    rounds: u32,
    /// Duration of one measurement, without the warm-up; from 0.1 to 60.
    #[arg(long, default_value = "1.5", value_parser = parse_seconds)]
    seconds: Duration,
    /// Size of a value.
    #[arg(long, default_value_t = 256, value_parser = value_parser!(u16).range(8..))]
    value_bytes: u16,
    /// Runs one round of half a second, to check that the program works.
    #[arg(long, conflicts_with_all = ["rounds", "seconds"])]
    quick: bool,
    /// Systems to measure, separated by commas; all by default. Ratios need the first one.
    #[arg(long, value_delimiter = ',')]
    only: Vec<System>,
    /// Leaves out the turns under strace.
    #[arg(long)]
    pub(crate) no_traces: bool,
    /// Folder of the turn that this process runs as a child of the comparison.
    #[arg(long, hide = true)]
    pub(crate) turn: Option<PathBuf>,
}

impl Options {
    pub(crate) fn rounds(&self) -> u32 {
        if self.quick { 1 } else { self.rounds }
    }

    /// Returns the selected systems, each once, in the order of the table.
    pub(crate) fn systems(&self) -> Vec<System> {
        let selected = |system: &System| self.only.is_empty() || self.only.contains(system);
        System::value_variants().iter().copied().filter(selected).collect()
    }

    pub(crate) fn load(&self, callers: u32) -> Load {
        let (warm_up, window) =
            if self.quick { (QUICK_WARM_UP, QUICK_WINDOW) } else { (WARM_UP, self.seconds) };
        Load { callers, value_bytes: self.value_bytes, warm_up, window }
    }
}

/// Parses a duration. The upper limit bounds the logs, which no snapshot shortens.
fn parse_seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().filter(|seconds| (0.1..=60.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or_else(|| "expected a number from 0.1 to 60".into())
}
