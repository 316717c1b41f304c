//! `backup` and `backups`: everything that the managers know, in one file.

use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::str::FromStr;
use std::time::{Duration, Instant};

use chrono::DateTime;
use clap::Args;
use raft_core::offline::backup::{BackupSummary, verify_backup};
use serde_json::{Value, json};
use telegraph_proto::diagnosis::with_causes;
use telegraph_service::operator::backup::{back_up, find};

use crate::print;
use crate::settings::args::SocketArgs;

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
    /// Not needed: the backup of a stopped manager always has its whole log.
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
        bytes.map(Self).ok_or_else(|| format!("{text:?} is not a size such as 500k, 20M or 1G"))
    }
}

/// Backs up a manager, running or not.
pub(crate) async fn run(args: BackupArgs) -> anyhow::Result<ExitCode> {
    let (data_dir, file) = (args.socket.data_dir()?, args.file.clone());
    let limit = args.limit.map(|BytesFlag(bytes)| bytes);
    let summary =
        back_up(data_dir, file, args.whole_log, limit, progress_bar(), print::warning).await?;
    let text = format!("{}  up to entry {}", args.file.display(), summary.last);
    print::result(args.socket.json, &describe(&args.file, &summary), &text);
    Ok(ExitCode::SUCCESS)
}

/// Returns a function that shows the copied share of all bytes in a terminal.
fn progress_bar() -> impl FnMut(u64, u64) {
    let (mut shown, mut is_over) = (Instant::now(), false);
    let is_watched = std::io::stderr().is_terminal();
    move |copied: u64, all: u64| {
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
    }
}

/// Verifies and lists backups, the newest last. Fails if one is damaged, or there is none.
pub(crate) fn list(path: &Path, as_json: bool) -> anyhow::Result<ExitCode> {
    let mut all = Vec::from_iter(find(path)?.into_iter().map(|it| (verify_backup(&it), it)));
    anyhow::ensure!(
        !all.is_empty(),
        "no backup was found: {} has no file named *.backup; check the path",
        path.display()
    );
    all.sort_by_key(|(read, _)| read.as_ref().ok().map(|it| it.time_unix_ms));
    for (read, file) in &all {
        match read {
            Ok(it) => {
                let time = DateTime::from_timestamp_millis(it.time_unix_ms.cast_signed());
                let time = time.unwrap_or_default().format("%FT%TZ");
                let (cluster, last) = (it.cluster_id, it.last);
                let text =
                    format!("intact   {time}  cluster {cluster}  {last}  {}", file.display());
                print::result(as_json, &describe(file, it), &text);
            }
            Err(error) => {
                let (file, why) = (file.to_string_lossy(), with_causes(error));
                let json = json!({ "file": file, "error": why });
                print::result(as_json, &json, &format!("UNUSABLE {file}: {why}"));
            }
        }
    }
    Ok(if all.iter().all(|it| it.0.is_ok()) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn describe(file: &Path, summary: &BackupSummary) -> Value {
    json!({
        "file": file.to_string_lossy(),
        "backup_id": hex::encode(summary.backup_id),
        "cluster_id": summary.cluster_id.to_string(),
        "last": { "term": summary.last.term, "index": summary.last.index },
        "time_unix_ms": summary.time_unix_ms,
    })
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
