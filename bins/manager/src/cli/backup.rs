//! `backup`: everything that the managers know, in one file.

use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::str::FromStr;
use std::time::{Duration, Instant};

use clap::Args;
use raft_core::offline::backup::{BackupSummary, Tail, backup, backup_newest_snapshot};
use raft_core::offline::identity::identity;
use serde_json::json;
use telegraph_proto::admin::{TakeSnapshotReply, TakeSnapshotRequest};
use telegraph_service::admin;
use telegraph_service::data_dir::note_backup;

use crate::cli::member::SocketArgs;
use crate::cli::print;

/// Time between two lines of progress.
const PROGRESS_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// File to create. It must not exist.
    file: PathBuf,
    #[command(flatten)]
    socket: SocketArgs,
    /// Maximum number of bytes to copy in a second, for example 20M. For a running manager.
    #[arg(long, value_name = "BYTES", conflicts_with = "whole_log")]
    limit: Option<BytesFlag>,
    /// Take the whole log, also what was perhaps never committed. For a stopped manager.
    #[arg(long)]
    whole_log: bool,
}

/// Number of bytes: `500k`, `20M`, `1G`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BytesFlag(u64);

impl FromStr for BytesFlag {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bytes = telegraph_input::bytes(text).filter(|bytes| *bytes > 0);
        bytes.map(Self).ok_or_else(|| format!("{text:?} is no number of bytes as 500k, 20M or 1G"))
    }
}

/// Backs up a manager, running or not.
pub(crate) async fn run(args: BackupArgs) -> anyhow::Result<ExitCode> {
    let (data_dir, file) = (args.socket.data_dir()?, args.file.clone());
    let summary = match admin::connect(&data_dir).await {
        Ok(_) if args.whole_log => anyhow::bail!("--whole-log is for a stopped manager"),
        Ok(mut manager) => {
            let taken = manager.take_snapshot(TakeSnapshotRequest {}).await;
            let TakeSnapshotReply { term, is_current, .. } =
                taken.map_err(print::status)?.into_inner();
            if !is_current {
                print::warning(
                    "no leader answers this manager: the backup may lack the latest changes",
                );
            }
            let limit = args.limit.map(|BytesFlag(bytes)| bytes);
            tokio::task::spawn_blocking(move || copy(&data_dir, term, &file, limit)).await??
        }
        Err(error) if !error.is_absent() && !is_stopped(&data_dir) => return Err(error.into()),
        Err(_) => {
            let tail = if args.whole_log { Tail::Whole } else { Tail::Committed };
            tokio::task::spawn_blocking(move || backup(&data_dir, &file, tail)).await??
        }
    };
    print_summary(&args.file, &summary, args.socket.json);
    Ok(ExitCode::SUCCESS)
}

/// Returns `true` if the lock shows that no manager runs, for a user who may only read its files.
fn is_stopped(data_dir: &Path) -> bool {
    identity(data_dir).is_ok_and(|found| !found.in_use)
}

/// Copies the newest snapshot of a running manager, at most `limit` bytes a second.
fn copy(
    data_dir: &Path,
    term: u64,
    file: &Path,
    limit: Option<u64>,
) -> anyhow::Result<BackupSummary> {
    let began = Instant::now();
    let (mut shown, mut is_over) = (Instant::now(), false);
    let is_watched = std::io::stderr().is_terminal();
    let mut progress = |copied: u64, all: u64| {
        // The end is reported more than once.
        let is_end = copied == all;
        if is_watched && !is_over && (is_end || shown.elapsed() >= PROGRESS_PAUSE) {
            (shown, is_over) = (Instant::now(), is_end);
            let share = copied as f64 / all.max(1) as f64;
            let bar = "#".repeat((share * 30.0) as usize);
            let line =
                format!("\r[{bar:30}] {:3.0} % of {:.1} MB", share * 100.0, all as f64 / 1e6);
            let end = if is_end { "\n" } else { "" };
            let _ = write!(std::io::stderr(), "{line}{end}");
        }
        let due = limit.map(|limit| Duration::from_secs_f64(copied as f64 / limit as f64));
        if let Some(early) = due.and_then(|due| due.checked_sub(began.elapsed())) {
            std::thread::sleep(early);
        }
    };
    let summary = backup_newest_snapshot(data_dir, term, file, &mut progress)?;
    if let Err(error) = note_backup(data_dir) {
        print::warning(&format!("the manager's metrics do not show this backup: {error}"));
    }
    Ok(summary)
}

fn print_summary(file: &Path, summary: &BackupSummary, as_json: bool) {
    if as_json {
        let summary = json!({
            "file": file,
            "backup_id": hex::encode(summary.backup_id),
            "cluster_id": summary.cluster_id.to_string(),
            "last": { "term": summary.last.term, "index": summary.last.index },
            "time_unix_ms": summary.time_unix_ms,
        });
        print::line(&summary.to_string());
        return;
    }
    print::line(&format!("{}  up to entry {}", file.display(), summary.last));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_a_number_with_or_without_a_unit() {
        for (text, bytes) in [
            ("7", 7),
            ("2 KB", 2000),
            ("500k", 500_000),
            ("20M", 20_000_000),
            ("1G", 1_000_000_000),
        ] {
            assert_eq!(text.parse(), Ok(BytesFlag(bytes)));
        }
        for text in ["", "0", "M", "1.5M", "20Mb", "20kM", "-1"] {
            assert!(text.parse::<BytesFlag>().is_err(), "{text}");
        }
    }
}
