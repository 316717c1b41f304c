//! Time to open a long log.

use std::error::Error;
use std::path::Path;
use std::time::Instant;

use bytes::Bytes;
use raft_core::Config;
use raft_core::internal::testing::{Environment, Record};
use telegraph_benches::median;

use crate::growth::Figures;

/// Number of entries in one append.
const BATCH: u64 = 1000;

/// Number of times that each log is timed.
const ROUNDS: usize = 5;

/// Returns the figures of a log for each number of entries. The logs are opened in turns, so that
/// drift of the machine does not look like growth.
pub(crate) fn measure(parent: &Path, sizes: &[u64]) -> Result<Vec<Figures>, Box<dyn Error>> {
    let mut logs = Vec::new();
    for &entries in sizes {
        let directory = tempfile::tempdir_in(parent)?;
        fill(directory.path(), entries)?;
        logs.push((directory, entries, Vec::new()));
    }
    for _ in 0..ROUNDS {
        for (directory, entries, seconds) in &mut logs {
            // Some systems drop idle files from the page cache although memory is free.
            seconds_to_open(directory.path(), *entries)?;
            seconds.push(seconds_to_open(directory.path(), *entries)?);
        }
    }
    let medians = logs.iter().map(|(_, _, seconds)| median(seconds).unwrap_or_default());
    Ok(medians.map(|seconds| vec![("log of ten entries each opened, s".into(), seconds)]).collect())
}

/// Writes a log of entries of 256 bytes.
fn fill(directory: &Path, entries: u64) -> Result<(), Box<dyn Error>> {
    let log = Environment::default().logs.open(directory, &Config::default())?.log;
    for first in (1..=entries).step_by(BATCH as usize) {
        let record = |index| Record { index, term: 1, payload: Bytes::from_static(&[7; 256]) };
        let records = (first..=entries.min(first + BATCH - 1)).map(record).collect();
        log.append(records, Box::new(drop));
    }
    Ok(log.close()?)
}

fn seconds_to_open(directory: &Path, entries: u64) -> Result<f64, Box<dyn Error>> {
    let began = Instant::now();
    let log = Environment::default().logs.open(directory, &Config::default())?.log;
    let seconds = began.elapsed().as_secs_f64();
    assert_eq!(log.durable_last().map(|last| last.index), Some(entries));
    log.close()?;
    Ok(seconds)
}
