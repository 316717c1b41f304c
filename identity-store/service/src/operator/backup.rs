//! A backup on request, from a running or a stopped manager, and the search for backups.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use raft_core::offline::backup::BackupSummary;
use raft_core_ops::backup::request;

use crate::config::program::PROGRAM;
use crate::operator::query::refusal;

/// Backs up a manager. A running one sends its last snapshot and its log, at most `limit` bytes a
/// second, and `progress` gets the copied and the total bytes.
pub async fn back_up(
    data_dir: PathBuf,
    file: PathBuf,
    whole_log: bool,
    limit: Option<u64>,
    progress: impl FnMut(u64, u64) + Send + 'static,
    warn: fn(&str),
) -> anyhow::Result<BackupSummary> {
    let made = request::back_up(PROGRAM, data_dir, file, whole_log, limit, progress, warn).await;
    made.map_err(|error| error.downcast().map_or_else(|other| other, refusal))
}

/// Returns a file itself, or the files named `*.backup` below a directory. Blocks.
pub fn find(path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.into()]);
    }
    let mut found = Vec::new();
    for entry in path.read_dir().with_context(|| path.display().to_string())? {
        let entry = entry?;
        if entry.file_type()?.is_dir() && entry.file_name() != "lost+found" {
            found.extend(find(&entry.path())?);
        } else if entry.path().extension().is_some_and(|it| it == "backup") {
            found.push(entry.path());
        }
    }
    Ok(found)
}
