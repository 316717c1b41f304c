//! What `raft-core-ops` needs to run a manager's node, which is mostly its log lines.

use std::time::Duration;

use raft_core_ops::backup::scheduler::plain_backups::Notice;
use raft_core_ops::life::{ADMIN_SOCKET, Event, Hooks};

use crate::admin::audit_log::record;
use crate::log_target::LOG;
use crate::storage::data_dir::set_aside;
use crate::telemetry::troubleshooting::advice_on_refusal;

/// Maximum time for the node to stop. Only a disk that hangs takes this long.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) const HOOKS: Hooks = Hooks {
    stop_timeout: STOP_TIMEOUT,
    advise: advice_on_refusal,
    set_aside,
    record,
    log,
    log_end,
};

fn log_end(task: &str, error: &str) {
    if task == ADMIN_SOCKET {
        let message = "the admin socket failed; restart the manager to use admin commands";
        tracing::warn!(target: LOG, error, "{message}");
    } else {
        let message = "a background task has ended; restart the manager";
        tracing::error!(target: LOG, task, error, "{message}");
    }
}

fn log(event: Event<'_>) {
    match event {
        Event::Backup(notice) => log_backup(notice),
        Event::CertificateFailed(error) => tracing::error!(
            target: LOG, %error,
            "failed to load the new certificate from --cert and --key; still serving the \
             old one"
        ),
        Event::Refused(error) => tracing::error!(
            target: LOG, %error,
            "this manager failed to form or join its cluster and is stopping; correct the \
             cause, then start it again"
        ),
        Event::TasksOutlastStop => tracing::warn!(
            target: LOG,
            "shutdown timed out waiting for background tasks; stopping without them. No action \
             is needed, but report it as a bug if it repeats"
        ),
    }
}

fn log_backup(notice: Notice<'_>) {
    match notice {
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
    }
}
