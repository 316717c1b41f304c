//! What a case is given: the size of its input, its rounds and its directories.

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::{Args, value_parser};
use tempfile::TempDir;

/// Number of rows in a usual database.
const ROWS: u32 = 100_000;

/// Extent of the measurements.
#[derive(Debug, Args)]
pub(crate) struct Extent {
    /// Sizes of the inputs, as multiples of the usual ones. A usual database has 100,000 rows in
    /// about 30 MB, so 100 gives 3 GB.
    #[arg(long, value_delimiter = ',', default_value = "1,10")]
    #[arg(value_parser = value_parser!(u32).range(1..=100))]
    scale: Vec<u32>,
    /// Greatest number of rounds for a figure.
    #[arg(long, default_value = "3", value_parser = value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Time after which no further round begins for a figure, in seconds.
    #[arg(long, default_value = "30", value_name = "SECONDS")]
    budget: u64,
    /// Duration of one turn under load, in seconds.
    #[arg(long, default_value = "1", value_parser = value_parser!(u64).range(1..=60))]
    seconds: u64,
    /// Run one short round on a tenth of the usual inputs, to check that the program works.
    #[arg(long, conflicts_with_all = ["scale", "rounds", "seconds"])]
    quick: bool,
}

impl Extent {
    pub(crate) fn scales(&self) -> Vec<f64> {
        if self.quick { vec![0.1] } else { self.scale.iter().copied().map(f64::from).collect() }
    }
}

/// One case at one size. Dropping it removes its files.
#[derive(Debug)]
pub(crate) struct Bench {
    scale: f64,
    rounds: u32,
    budget: Duration,
    /// Duration of one turn under load.
    pub(crate) window: Duration,
    /// Directory of the inputs that all cases of this size use.
    pub(crate) shared: PathBuf,
    directory: TempDir,
}

impl Bench {
    pub(crate) fn new(extent: &Extent, scale: f64, shared: &Path) -> io::Result<Bench> {
        let window_ms = if extent.quick { 200 } else { 1000 * extent.seconds };
        Ok(Bench {
            scale,
            rounds: if extent.quick { 1 } else { extent.rounds },
            budget: Duration::from_secs(extent.budget),
            window: Duration::from_millis(window_ms),
            shared: shared.to_owned(),
            directory: tempfile::tempdir_in(shared)?,
        })
    }

    /// Returns a usual number at this size. It is at least 1.
    pub(crate) fn sized(&self, usual: u32) -> u64 {
        (f64::from(usual) * self.scale).round().max(1.0) as u64
    }

    /// Returns the number of rows in a database of this size.
    pub(crate) fn rows(&self) -> u64 {
        self.sized(ROWS)
    }

    /// Returns the numbers of the rounds, from 1. They end early once the budget is spent.
    pub(crate) fn rounds(&self) -> impl Iterator<Item = u32> + use<> {
        let began = Instant::now();
        let budget = self.budget;
        (1..=self.rounds).take_while(move |round| *round == 1 || began.elapsed() < budget)
    }

    /// Returns a path that no other case uses.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Creates a directory for one round.
    pub(crate) fn scratch(&self) -> io::Result<TempDir> {
        tempfile::tempdir_in(&self.directory)
    }
}

/// Returns the result of some work, and its duration in seconds.
pub(crate) fn timed<T>(work: impl FnOnce() -> Result<T>) -> Result<(T, f64)> {
    // What earlier work has written must not reach the disk meanwhile.
    rustix::fs::sync();
    let began = Instant::now();
    let result = work()?;
    Ok((result, began.elapsed().as_secs_f64()))
}

/// Returns only the duration.
pub(crate) fn seconds<T>(work: impl FnOnce() -> Result<T>) -> Result<f64> {
    timed(work).map(|(_, seconds)| seconds)
}
