//! Logs and counts the manager's scheduled backups.

use std::sync::Arc;

use raft_core::Node;
use raft_core_ops::backup::schedule::{self, BackupSchedule, Notice};

use crate::telemetry::metrics::Metrics;

const LOG: &str = "telegraph_manager::server::backups";

/// Makes backups until the manager stops.
pub(super) async fn run(schedule: BackupSchedule, node: Node, metrics: Arc<Metrics>) {
    let report = move |notice: Notice<'_>| match notice {
        Notice::Newest(time) => metrics.last_backup.set(time),
        Notice::Made { path, last } => {
            tracing::info!(target: LOG, path = %path.display(), %last, "a backup was made");
        }
        Notice::Failed { directory, error } => tracing::error!(
            target: LOG,
            directory = %directory.display(), error,
            "the scheduled backup failed; will retry every minute. Check the backup directory's \
             free space and permissions"
        ),
        Notice::Ignored { path, why } => tracing::warn!(
            target: LOG,
            path = %path.display(), why,
            "the backup schedule neither counts nor deletes this file. It may be an intact backup \
             from before a restore or recovery; check it with `telegraph-manager backups PATH`"
        ),
    };
    schedule::run(schedule, node, "telegraph", report).await;
}
