//! A backup on request, from a running or a stopped node.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use raft_core::offline::backup::{BackupSummary, Tail, backup, backup_newest_snapshot};
use raft_core::offline::error::OfflineError;
use raft_core::offline::identity::identity;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::backup_service_client::BackupServiceClient;
use telegraph_proto::admin::{EndBackupRequest, TakeSnapshotReply, TakeSnapshotRequest};
use tokio::task::spawn_blocking;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::admin::socket::channel;
use crate::program::Program;

/// Empty file whose time is that of the last backup on request.
pub const BACKED_UP: &str = "admin.backed-up";

/// Backs up a node. Of a stopped one, the whole log is taken. Of a running one, the newest snapshot
/// is copied, at most `limit` bytes a second, and `progress` gets the copied and the total bytes.
/// If the node refuses, the error is its `tonic::Status`.
pub async fn back_up(
    program: Program,
    data_dir: PathBuf,
    file: PathBuf,
    whole_log: bool,
    limit: Option<u64>,
    mut progress: impl FnMut(u64, u64) + Send + 'static,
    warn: fn(&str),
) -> anyhow::Result<BackupSummary> {
    let noun = program.noun;
    let node = match channel(&data_dir, program).await {
        Ok(_) if whole_log => anyhow::bail!(
            "--whole-log is for a stopped {noun}, and this one is running; stop it, or omit the \
             flag"
        ),
        Ok(channel) => channel,
        Err(error) if !error.is_absent() && !is_stopped(&data_dir) => return Err(error.into()),
        Err(_) => {
            // The committed position on disk lags behind the writes that were acknowledged.
            return Ok(spawn_blocking(move || backup(&data_dir, &file, Tail::Whole)).await??);
        }
    };
    check_destination(&file)?;
    let (taken, audit_id) = Box::pin(begin(node.clone())).await?;
    if !taken.is_current {
        warn(&format!("no leader answers this {noun}: the backup may lack the latest changes"));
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
            warn(&format!("the {noun}'s metrics do not show this backup: {error}"));
        }
        Ok(summary)
    });
    let copied: Result<BackupSummary, OfflineError> = copying.await?;
    if let Some(id) = audit_id {
        let end = EndBackupRequest { id, error: copied.as_ref().err().map(ToString::to_string) };
        if let Err(status) = BackupServiceClient::new(node).end_backup(end).await {
            let why = status.message();
            warn(&format!("the {noun}'s audit log may lack the outcome of this backup: {why}"));
        }
    }
    Ok(copied?)
}

/// Has the node take a snapshot. Also returns an id, if the node wants to know the outcome.
async fn begin(node: Channel) -> Result<(TakeSnapshotReply, Option<String>), Status> {
    let mut backups = BackupServiceClient::new(node.clone());
    match backups.begin_backup(TakeSnapshotRequest {}).await.map(tonic::Response::into_inner) {
        Ok(begun) => Ok((begun.snapshot.unwrap_or_default(), Some(begun.id))),
        // The node is older, or has no audit log.
        Err(status) if status.code() == Code::Unimplemented => {
            let taken = AdminServiceClient::new(node).take_snapshot(TakeSnapshotRequest {}).await?;
            Ok((taken.into_inner(), None))
        }
        Err(status) => Err(status),
    }
}

/// Fails if the file exists or its directory does not, before the node takes a snapshot in vain.
fn check_destination(file: &Path) -> Result<(), OfflineError> {
    let path = file.to_owned();
    if file.exists() {
        return Err(OfflineError::Refused {
            path,
            why: "exists already; choose another file name".into(),
        });
    }
    let directory = file.with_file_name(".");
    fs::metadata(directory).map(drop).map_err(|source| OfflineError::Io { path, source })
}

/// Returns `true` if the lock shows that no node runs, for a user who may only read its files.
fn is_stopped(data_dir: &Path) -> bool {
    identity(data_dir).is_ok_and(|found| !found.in_use)
}

/// Records that a backup was made now, for the node's metrics.
pub fn note_backup(data_dir: &Path) -> io::Result<()> {
    // The last one may belong to root, and root must not follow a link of the node's user.
    let _ = fs::remove_file(data_dir.join(BACKED_UP));
    File::create_new(data_dir.join(BACKED_UP)).map(drop)
}

/// Returns the time of the last [`note_backup`], since 1970, unless that is in the future.
pub fn noted_backup(data_dir: &Path) -> Option<Duration> {
    let made = fs::metadata(data_dir.join(BACKED_UP)).ok()?.modified().ok()?;
    made.elapsed().and(made.duration_since(UNIX_EPOCH)).ok()
}
