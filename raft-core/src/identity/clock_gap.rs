//! The lead of this node's wall clock over log time, so that it is not taken for an outage after a
//! restart. `DATA/clock` holds `gap MILLISECONDS`, and is absent while the two have always agreed.

use std::io;

use crate::identity::text_file::DataFiles;

/// Returns the saved gap, or 0 if the file is missing or damaged.
pub(crate) fn read(files: &DataFiles) -> i64 {
    let lines = files.file("clock").read().ok().flatten().unwrap_or_default();
    lines.first().and_then(|line| line.strip_prefix("gap ")?.parse().ok()).unwrap_or_default()
}

/// Saves the gap durably. Blocks.
pub(crate) fn write(files: &DataFiles, gap_ms: i64) -> io::Result<()> {
    files.file("clock").write(&[format!("gap {gap_ms}")])
}
