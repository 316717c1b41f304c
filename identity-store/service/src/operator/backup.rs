//! A backup on request, from a running or a stopped manager.

use std::path::PathBuf;

use raft_core::offline::backup::BackupSummary;
use raft_core_ops::backup::request;

use crate::config::program::PROGRAM;
use crate::operator::query::refusal;

/// Backs up a manager. Of a running one, the newest snapshot is copied, at most `limit` bytes a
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
