//! The public keys of a node, which its data directory keeps for the backups of the stopped node.

use std::io;
use std::path::Path;

use anyhow::{Context as _, Result};
use raft_core::internal::BACKUP_RECIPIENTS;
use raft_core_base::disk::{RealDisk, read, remove, replace};

/// Size at which the file is no list of keys.
const MAX_BYTES: usize = 1 << 20;

/// Records the keys with which a node starts, unless they are unchanged. Blocks.
pub(crate) fn save(data_dir: &Path, keys: &[String]) -> io::Result<()> {
    if load(data_dir).is_ok_and(|saved| saved == keys) {
        return Ok(());
    }
    let file = data_dir.join(BACKUP_RECIPIENTS);
    match keys {
        [] => remove(&RealDisk, &file),
        _ => replace(&RealDisk, &file, (keys.join("\n") + "\n").as_bytes()),
    }
}

/// Returns the keys of the last start. Blocks.
pub(crate) fn load(data_dir: &Path) -> Result<Vec<String>> {
    use io::ErrorKind::{NotADirectory, NotFound};

    let file = data_dir.join(BACKUP_RECIPIENTS);
    let bytes = match read(&RealDisk, &file, MAX_BYTES) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Vec::new(),
        bytes => bytes.with_context(|| file.display().to_string())?,
    };
    Ok(String::from_utf8_lossy(&bytes).lines().map(String::from).collect())
}
