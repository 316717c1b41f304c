//! Logs the manager's scheduled backups.

use raft_core::Node;
use raft_core_ops::backup::plan::{BackupPlan, WrongPlan};
use raft_core_ops::backup::schedule::Notice;

use crate::config::exposure::Exposure;
use crate::config::{ConfigError, ManagerConfig};

const LOG: &str = "telegraph_manager::server::backups";

pub(super) fn plan(config: &ManagerConfig, exposure: &Exposure) -> Result<BackupPlan, ConfigError> {
    BackupPlan::new(
        config.backups.clone(),
        exposure.uploads.clone(),
        &exposure.backup_recipients,
        exposure.backup_log_every,
    )
    .and_then(BackupPlan::with_credentials)
    .map_err(|WrongPlan { flag, why }| ConfigError { field: flag, why })
}

/// Makes backups until the manager stops.
pub(super) async fn run(plan: BackupPlan, node: Node) {
    let report = move |notice: Notice<'_>| match notice {
        Notice::TaskFailed { task, error } => {
            tracing::error!(target: LOG, task, error, "backups have a problem; see `status`");
        }
        Notice::Made { path, last } => {
            tracing::info!(target: LOG, path = %path.display(), %last, "a backup was made");
        }
        Notice::NoImage { why } => tracing::warn!(
            target: LOG,
            why,
            "this backup has the last snapshot and the log, which a restore applies again"
        ),
        Notice::Failed { directory, error } => tracing::error!(
            target: LOG,
            directory = %directory.display(), error,
            "the scheduled backup failed; will retry every minute. Check the backup directory's \
             free space and permissions"
        ),
        Notice::UploadFailed { url, error } => tracing::error!(
            target: LOG,
            url = %url.display(), error,
            "uploads of backups fail, and are retried. Check the store and the AWS variables"
        ),
        Notice::Ignored { path, why } => tracing::warn!(
            target: LOG,
            path = %path.display(), why,
            "the backup schedule neither counts nor deletes this file. It may be an intact backup \
             from before a restore or recovery; check it with `telegraph-manager backups PATH`"
        ),
    };
    plan.run(node, "telegraph", report).await;
}
