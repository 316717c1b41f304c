//! A backup on request, from a running or a stopped manager.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raft_core::offline::backup::{BackupSummary, Tail, backup, backup_newest_snapshot};
use raft_core::offline::identity::identity;
use telegraph_proto::admin::TakeSnapshotRequest;
use tokio::task::spawn_blocking;

use crate::admin;
use crate::operator::query::refusal;
use crate::storage::data_dir::note_backup;

/// Backs up a manager. Of a running one, the newest snapshot is copied, at most `limit` bytes a
/// second, and `progress` gets the copied and the total bytes.
pub async fn back_up(
    data_dir: PathBuf,
    file: PathBuf,
    whole_log: bool,
    limit: Option<u64>,
    mut progress: impl FnMut(u64, u64) + Send + 'static,
    warn: fn(&str),
) -> anyhow::Result<BackupSummary> {
    let mut manager = match admin::connect(&data_dir).await {
        Ok(_) if whole_log => anyhow::bail!("--whole-log is for a stopped manager"),
        Ok(manager) => manager,
        Err(error) if !error.is_absent() && !is_stopped(&data_dir) => return Err(error.into()),
        Err(_) => {
            let tail = if whole_log { Tail::Whole } else { Tail::Committed };
            return Ok(spawn_blocking(move || backup(&data_dir, &file, tail)).await??);
        }
    };
    let taken = manager.take_snapshot(TakeSnapshotRequest {}).await.map_err(refusal)?.into_inner();
    if !taken.is_current {
        warn("no leader answers this manager: the backup may lack the latest changes");
    }
    let began = Instant::now();
    let mut pace = move |copied: u64, all: u64| {
        progress(copied, all);
        let due = limit.map(|limit| Duration::from_secs_f64(copied as f64 / limit as f64));
        std::thread::sleep(due.unwrap_or_default().saturating_sub(began.elapsed()));
    };
    let copying = spawn_blocking(move || {
        let summary = backup_newest_snapshot(&data_dir, taken.term, &file, &mut pace)?;
        if let Err(error) = note_backup(&data_dir) {
            warn(&format!("the manager's metrics do not show this backup: {error}"));
        }
        Ok(summary)
    });
    copying.await?
}

/// Returns `true` if the lock shows that no manager runs, for a user who may only read its files.
fn is_stopped(data_dir: &Path) -> bool {
    identity(data_dir).is_ok_and(|found| !found.in_use)
}
