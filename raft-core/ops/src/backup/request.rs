//! A backup on request, from a running or a stopped node.

pub mod stream;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use raft_core::Position;
use raft_core::internal::preflight::backup_floor;
use raft_core::offline::backup::{
    BackupSummary, Tail, backup, backup_before, backup_newest_snapshot, backup_to_stream,
};
use raft_core::offline::identity::identity;
use telegraph_proto::admin::admin_service_client::AdminServiceClient;
use telegraph_proto::admin::backup_service_client::BackupServiceClient;
use telegraph_proto::admin::backup_stream_service_client::BackupStreamServiceClient;
use telegraph_proto::admin::{
    BackupChunk, EndBackupRequest, ReadBackupRequest, TakeSnapshotRequest,
};
use telegraph_proto::diagnosis::with_causes;
use tokio::task::spawn_blocking;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

use crate::admin::socket::channel;
use crate::backup::request::stream::{Incoming, without_leader};
use crate::backup::store::output::{Output, copy_verified};
use crate::cli::output;
use crate::program::Program;

/// Empty file whose time is that of the last backup on request.
pub(crate) const BACKED_UP: &str = "admin.backed-up";

/// What the operator wants a backup to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// A fresh image of the state, where that is possible.
    Usual,
    /// The last snapshot, and the log after it.
    WithLog,
    /// Only a snapshot that the running node writes for it.
    NewSnapshot,
}

/// A finished backup.
pub(crate) struct Made {
    pub(crate) summary: BackupSummary,
    /// Why it has the last snapshot and the log, if that is known and was not asked for.
    pub(crate) why_no_image: Option<String>,
}

/// Backs up a node. Of a stopped one, the whole log is taken. A running one sends at most `limit`
/// bytes a second, and `progress` gets the copied and the total bytes.
/// If the node refuses, the error is its `tonic::Status`.
pub(crate) async fn back_up(
    program: Program,
    data_dir: PathBuf,
    to: Output,
    extent: Extent,
    limit: Option<u64>,
    mut progress: impl FnMut(u64, u64) + Send + 'static,
) -> anyhow::Result<Made> {
    let noun = program.noun;
    let node = match channel(&data_dir, program).await {
        Ok(channel) => channel,
        Err(error) if !error.is_absent() && !is_stopped(&data_dir) => return Err(error.into()),
        Err(_) if extent == Extent::NewSnapshot => {
            anyhow::bail!("--snapshot needs a running {noun}; start it, or omit the flag")
        }
        Err(_) => {
            let summary = spawn_blocking(move || back_up_stopped(&data_dir, &to, None)).await??;
            return Ok(Made { summary, why_no_image: Some(format!("the {noun} is stopped")) });
        }
    };
    to.check()?;
    let Begun { source, warning, why_no_image, audit_id } =
        Box::pin(begin(node.clone(), program, extent, to.is_plain_file())).await?;
    warning.iter().for_each(|text| output::warning(text));
    let began = Instant::now();
    let mut pace = move |copied: u64, all: u64| {
        progress(copied, all);
        let due = limit.map(|limit| Duration::from_secs_f64(copied as f64 / limit as f64));
        std::thread::sleep(due.unwrap_or_default().saturating_sub(began.elapsed()));
    };
    let copying = spawn_blocking(move || {
        let summary = match source {
            Source::Stream { chunks, estimated_bytes } => {
                let mut from = Incoming::new(*chunks, estimated_bytes, pace);
                let to = Output { floor: backup_floor(&data_dir, &to.file), ..to };
                to.write(|bytes| copy_verified(&mut from, bytes, &to.file))?
            }
            Source::Snapshot { term } => {
                backup_newest_snapshot(&data_dir, term, &to.file, &mut pace)?
            }
        };
        if !summary.is_fenced
            && let Err(error) = note_backup(&data_dir)
        {
            output::warning(&format!("the {noun}'s metrics do not show this backup: {error}"));
        }
        Ok(summary)
    });
    let copied: anyhow::Result<BackupSummary> = copying.await?;
    if let Some(id) = audit_id {
        let end = EndBackupRequest {
            id,
            error: copied.as_ref().err().map(|it| with_causes(it.as_ref())),
        };
        if let Err(status) = BackupServiceClient::new(node).end_backup(end).await {
            let why = status.message();
            output::warning(&format!(
                "the {noun}'s audit log may lack the outcome of this backup: {why}"
            ));
        }
    }
    Ok(Made { summary: copied?, why_no_image })
}

/// A backup that a running node has begun.
struct Begun {
    source: Source,
    warning: Option<String>,
    why_no_image: Option<String>,
    /// Present if the node wants to know the outcome.
    audit_id: Option<String>,
}

enum Source {
    Stream {
        chunks: Box<Streaming<BackupChunk>>,
        estimated_bytes: u64,
    },
    /// A new snapshot in the node's directory.
    Snapshot {
        term: u64,
    },
}

async fn begin(
    node: Channel,
    program: Program,
    extent: Extent,
    is_plain_file: bool,
) -> Result<Begun, Status> {
    // Only a plain file is copied from the node's directory. The stream has the new snapshot too.
    if extent == Extent::NewSnapshot && !is_plain_file {
        AdminServiceClient::new(node.clone()).take_snapshot(TakeSnapshotRequest {}).await?;
    }
    if extent != Extent::NewSnapshot || !is_plain_file {
        let request = ReadBackupRequest { wants_image: extent == Extent::Usual };
        let reply = BackupStreamServiceClient::new(node).read_backup(request).await?;
        let mut chunks = Box::new(reply.into_inner());
        let BackupChunk { estimated_bytes, warning, why_no_image, audit_id, .. } =
            chunks.message().await?.unwrap_or_default();
        let source = Source::Stream { chunks, estimated_bytes };
        return Ok(Begun { source, warning, why_no_image, audit_id });
    }

    let begun = BackupServiceClient::new(node).begin_backup(TakeSnapshotRequest {}).await?;
    let begun = begun.into_inner();
    let taken = begun.snapshot.unwrap_or_default();
    let audit_id = Some(begun.id);
    let warning = (!taken.is_current).then(|| without_leader(program));
    Ok(Begun {
        source: Source::Snapshot { term: taken.term },
        warning,
        why_no_image: None,
        audit_id,
    })
}

/// Backs up a stopped node, with its whole log or the part `before` a position. Blocks.
pub(crate) fn back_up_stopped(
    data_dir: &Path,
    to: &Output,
    before: Option<Position>,
) -> anyhow::Result<BackupSummary> {
    match before {
        _ if !to.is_plain_file() => to.write(|to| Ok(backup_to_stream(data_dir, to, before)?)),
        Some(position) => Ok(backup_before(data_dir, &to.file, position)?),
        // The committed position on disk lags behind the writes that were acknowledged.
        None => Ok(backup(data_dir, &to.file, Tail::Whole)?),
    }
}

/// Returns `true` if the lock shows that no node runs, for a user who may only read its files.
fn is_stopped(data_dir: &Path) -> bool {
    identity(data_dir).is_ok_and(|found| !found.in_use)
}

/// Records that a backup was made now, for the node's metrics.
pub(crate) fn note_backup(data_dir: &Path) -> io::Result<()> {
    // The last one may belong to root, and root must not follow a link of the node's user.
    let _ = fs::remove_file(data_dir.join(BACKED_UP));
    File::create_new(data_dir.join(BACKED_UP)).map(drop)
}

/// Returns the time of the last `note_backup`, since 1970, unless that is in the future.
pub fn noted_backup(data_dir: &Path) -> Option<Duration> {
    let made = fs::metadata(data_dir.join(BACKED_UP)).ok()?.modified().ok()?;
    made.elapsed().and(made.duration_since(UNIX_EPOCH)).ok()
}
