//! The part of the state that other builds have made. `DATA/inherited` holds `BUILD INDEX`: this
//! build has itself applied all entries after that index.

use crate::identity::text_file::DataFiles;

const FILE: &str = "inherited";

/// Returns whether a node of 0.1.3 or later has started in this directory.
pub(crate) fn is_saved(files: &DataFiles) -> bool {
    files.file(FILE).exists()
}

/// Returns that index for a `build` that has found a state with the entries up to `found`, and
/// saves it. A missing file costs at most one snapshot, so errors are ignored. Blocks.
pub(crate) fn update(files: &DataFiles, build: u32, found: u64) -> u64 {
    let file = files.file(FILE);
    let prefix = format!("{build:08x} ");
    let lines = file.read().ok().flatten().unwrap_or_default();
    let saved = lines.first().and_then(|line| line.strip_prefix(&prefix)?.parse::<u64>().ok());
    if let Some(saved) = saved.filter(|saved| *saved <= found) {
        return saved;
    }
    let _ = file.note(&[format!("{prefix}{found}")]);
    found
}
