//! Time to open a long log.

use std::error::Error;
use std::path::Path;
use std::time::Instant;

use bytes::Bytes;
use raft_core::Config;
use raft_core::testing::{Environment, Record};
use telegraph_benches::median;

use crate::growth::Figures;

/// Number of entries in one append.
const BATCH: u64 = 1000;

/// Writes a log of entries of 256 bytes, and opens it three times.
pub(crate) fn measure(parent: &Path, entries: u64) -> Result<Figures, Box<dyn Error>> {
    let directory = tempfile::tempdir_in(parent)?;
    let open = || Environment::default().logs.open(directory.path(), &Config::default());
    let log = open()?.log;
    for first in (1..=entries).step_by(BATCH as usize) {
        let record = |index| Record { index, term: 1, payload: Bytes::from_static(&[7; 256]) };
        let records = (first..=entries.min(first + BATCH - 1)).map(record).collect();
        log.append(records, Box::new(drop));
    }
    log.close()?;
    let mut seconds = Vec::new();
    for _ in 0..3 {
        let began = Instant::now();
        let log = open()?.log;
        seconds.push(began.elapsed().as_secs_f64());
        assert_eq!(log.durable_last().map(|last| last.index), Some(entries));
        log.close()?;
    }
    Ok(vec![("log of ten entries each opened, s".into(), median(&seconds).unwrap_or_default())])
}
