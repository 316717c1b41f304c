//! `backup`: all data of the cluster in one file.

use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use raft_core::Position;
use raft_core::internal::check_plain_name;
use raft_core::offline::backup::BackupSummary;
use serde_json::{Value, json};
use telegraph_proto::admin::ScheduledBackupRequest;
use telegraph_proto::admin::backup_schedule_service_client::BackupScheduleServiceClient;

use crate::admin::query::refusal;
use crate::admin::socket::AdminError;
use crate::backup::layout::plaintext;
use crate::backup::recipients_file;
use crate::backup::request::{Extent, Made, back_up, back_up_stopped};
use crate::backup::store::directory::is_backup;
use crate::backup::store::encryption::Recipients;
use crate::backup::store::output::Output;
use crate::cli::output::{result, warning};
use crate::commands::particulars::Particulars;
use crate::commands::target::Target;
use crate::program::Program;

/// Time between two lines of progress.
const PROGRESS_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
pub struct BackupArgs {
    /// File to create, which must not exist, or - for standard output.
    #[arg(required_unless_present = "action:scheduled")]
    file: Option<PathBuf>,
    /// Have the running member make a scheduled backup now, in its --backup-dir and --backup-url
    /// and with its own recipients. Waits until that is stored.
    #[arg(id = "action:scheduled", long = "scheduled")]
    #[arg(conflicts_with_all = ["file", "limit", "before", "snapshot", "with_log"])]
    scheduled: bool,
    // It precedes the flag, because clap forgets the source of a value that it has handed out.
    #[command(flatten)]
    source: RecipientsSource,
    /// Encrypt the backup to these public keys from `age-keygen`, separated by commas, or give
    /// `none` for a plain one [default: those of the settings, or else of the member].
    #[arg(long, value_name = "PUBLIC_KEYS")]
    backup_recipients: Vec<String>,
    #[command(flatten)]
    target: Target,
    /// Maximum number of bytes to copy in a second, for example 20M. For a running member.
    #[arg(long, value_name = "BYTES", value_parser = rate)]
    limit: Option<u64>,
    /// Of a stopped member, leave out the entry at this position and all later ones.
    #[arg(long, value_name = "POSITION")]
    before: Option<Position>,
    /// Have the running member write a new snapshot, and copy only that. The snapshot can end a
    /// rollback.
    #[arg(long, conflicts_with = "before")]
    snapshot: bool,
    /// Copy the last snapshot and the log, instead of a fresh image of the state. Such a backup
    /// shows its commands, and can hold deleted data.
    #[arg(long, conflicts_with = "snapshot")]
    with_log: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RecipientsSource {
    CommandLine,
    Settings,
}

impl FromArgMatches for RecipientsSource {
    fn from_arg_matches(found: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(match found.value_source("backup_recipients") {
            Some(ValueSource::CommandLine) => RecipientsSource::CommandLine,
            _ => RecipientsSource::Settings,
        })
    }

    fn update_from_arg_matches(&mut self, found: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(found)?;
        Ok(())
    }
}

impl Args for RecipientsSource {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// Parses a number of bytes: `500k`, `20M`, `1G`.
fn rate(text: &str) -> Result<u64, String> {
    let bytes = raft_core_base::input::bytes(text).filter(|bytes| *bytes > 0);
    bytes.ok_or_else(|| format!("{text:?} is not a size such as 500k, 20M or 1G"))
}

impl BackupArgs {
    pub(super) async fn run(self, of: &Particulars) -> anyhow::Result<ExitCode> {
        let program = of.program;
        let Self { file, backup_recipients, target, limit, before, snapshot, with_log, .. } = self;
        let Some(file) = file else { return make_scheduled(of, &target).await };

        ensure!(
            !file.to_string_lossy().contains("://"),
            "only `serve --backup-url` uploads; name a file, or - for a pipe"
        );
        let chosen = choose_recipients(&backup_recipients, self.source, program, &target);
        let to = Output::new(file, Box::pin(chosen).await?);
        if to.recipients.is_empty() {
            check_plain_name(&to.file)?;
        }
        if to.recipients.is_unset() && !to.is_standard() {
            plaintext::check_file(&to.file).await?;
        }
        // A script may read both streams as one JSON object.
        if !to.is_standard() && !target.json && !is_backup(&to.file) {
            warning(
                "in a directory, `backups` finds only names that end in .backup or .backup.age",
            );
        }
        let extent = match (snapshot, with_log) {
            (true, _) => Extent::NewSnapshot,
            (_, true) => Extent::WithLog,
            _ => Extent::Usual,
        };
        let from = target.data_dir();
        let Made { summary: made, why_no_image } = match before {
            Some(_) => Made { summary: back_up_stopped(&from, &to, before)?, why_no_image: None },
            None => back_up(program, from, to.clone(), extent, limit, progress_bar())
                .await
                .map_err(|error| match error.downcast::<tonic::Status>() {
                    Ok(status) => refusal(program, &status),
                    Err(other) => other,
                })?,
        };
        if made.is_fenced {
            warning("this replica is fenced: keep the backup to find the cause, not to restore it");
        }
        let mut json = describe(&to.file, &made);
        json["entries"] = made.entries.into();
        json["why_no_image"] = why_no_image.clone().into();
        let mut note =
            String::from(if to.recipients.is_empty() { "" } else { " It is encrypted." });
        if let Some(why) = why_no_image {
            note += &format!(" It has the last snapshot and the log, because {why}.");
        } else if made.entries > 0 {
            note += " It has the last snapshot and the log.";
        }
        let text = |name: &str| format!("Wrote {name} with the state up to {}.{note}", made.last);
        if to.is_standard() {
            let said = if target.json { json.to_string() } else { text("a backup") };
            let _ = writeln!(std::io::stderr(), "{said}");
        } else {
            result(target.json, &json, &text(&to.file.to_string_lossy()));
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns the choice of the command or its settings, or else that of the node. A `none` in
/// the settings yields to the node's keys, because the node's own flags may have overridden it.
async fn choose_recipients(
    given: &[String],
    source: RecipientsSource,
    program: Program,
    target: &Target,
) -> anyhow::Result<Recipients> {
    let parse = |texts: &[String]| Recipients::parse(texts).context("--backup-recipients");
    let given = parse(given)?;
    if !given.is_empty() || (!given.is_unset() && source == RecipientsSource::CommandLine) {
        return Ok(given);
    }

    let node = target.node(program, Duration::ZERO);
    let own = match node.status().await {
        Ok(status) => status.backup_recipients,
        // The backup itself finds out whether the node is stopped, and fails otherwise.
        Err(error) if error.is::<AdminError>() => recipients_file::load(&node.data_dir)?,
        Err(error) => return Err(error),
    };
    if own.is_empty() { Ok(given) } else { parse(&own) }
}

async fn make_scheduled(of: &Particulars, target: &Target) -> anyhow::Result<ExitCode> {
    let make = async |to| {
        BackupScheduleServiceClient::new(to).make_scheduled_backup(ScheduledBackupRequest {}).await
    };
    // The node limits each step of an upload, and their number depends on the data.
    let made = target.node(of.program, Duration::from_hours(24)).call(make).await?;
    let text = format!("Wrote {}", made.files.join("\nWrote "));
    result(target.json, &json!({ "files": made.files }), &text);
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

pub(super) fn describe(file: &Path, summary: &BackupSummary) -> Value {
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
            ("1.5M", 1_500_000),
            ("20M", 20_000_000),
            ("20mb", 20_000_000),
            ("48MiB", 48 << 20),
            ("1G", 1_000_000_000),
        ] {
            assert_eq!(rate(text), Ok(bytes));
        }
        for text in ["", "0", "M", "20kM", "-1", "100Mb", "1 Gib"] {
            assert!(rate(text).is_err(), "{text}");
        }
    }
}
