//! What `raft-core-ops` needs to run a hosted or embedded node, which is mostly its log lines.

use std::panic::catch_unwind;
use std::path::Path;
use std::time::Duration;

use raft_core::offline::error::OfflineError;
use raft_core::offline::rejoin;
use tonic::Status;

use crate::backup::scheduler::plain_backups::Notice;
use crate::embedded::particulars::MACHINE_FILES;
use crate::life::act::{Act, BEGUN};
use crate::life::{Event, Hooks};

/// Target of the lines about an operator's acts.
pub const ADMIN_TARGET: &str = "raft_core_host::admin";

/// Maximum time for the node to stop, in which tables flush their write buffer.
const STOP_TIMEOUT: Duration = Duration::from_mins(2);

pub(super) const HOOKS: Hooks =
    Hooks { stop_timeout: STOP_TIMEOUT, advise: |_| None, set_aside, record, log, log_end };

fn set_aside(data_dir: &Path) -> Result<(), OfflineError> {
    let kept = rejoin::set_aside(data_dir, &MACHINE_FILES)?;
    tracing::warn!(
        kept = %kept.display(),
        "this node was replaced, and joins again without its old data; no action is \
         needed, and the field `kept` names the directory with the old files"
    );
    Ok(())
}

/// Logs an act. That never fails, so that a repair does not depend on the log.
fn record(act: &Act, _: &Path, outcome: &str) -> Result<(), Status> {
    let Act { id, act: command, subject, uid, login_uid: login, .. } = act;
    let text =
        if outcome == BEGUN { "an operator requests a change" } else { "the request has ended" };
    // An application's subscriber may panic when the reader of its log has gone.
    let _ = catch_unwind(|| {
        tracing::info!(target: ADMIN_TARGET, command, subject, id, uid, login, outcome, "{text}");
    });
    Ok(())
}

fn log_end(task: &str, error: &str) {
    tracing::error!(task, error, "a background task has ended; restart the node");
}

fn log(event: Event<'_>) {
    match event {
        Event::Backup(notice) => log_backup(notice),
        Event::CertificateFailed(error) => tracing::error!(
            %error,
            "failed to renew the HTTPS certificate; still using the old one, so check the TLS \
             files"
        ),
        // The program ends with that error.
        Event::Refused(_) => {}
        Event::TasksOutlastStop => tracing::warn!(
            "stopping the node although a task or an operator's command has not ended"
        ),
    }
}

fn log_backup(notice: Notice<'_>) {
    match notice {
        Notice::TaskFailed { task, error } => {
            tracing::error!(task, error, "backups have a problem; see `status`");
        }
        Notice::Made { path, last } => {
            tracing::info!(?path, %last, "made a backup")
        }
        Notice::NoImage { why } => tracing::warn!(
            why,
            "this backup has the last snapshot and the log, which a restore applies again"
        ),
        Notice::Failed { directory, error } => {
            tracing::error!(
                ?directory,
                error,
                "failed to make a backup; retrying every minute. If this repeats, check the \
                 directory's permissions and free space"
            );
        }
        Notice::UploadFailed { url, error } => tracing::error!(
            ?url,
            error,
            "uploads of backups fail, and are retried. Check the store and the AWS variables"
        ),
        Notice::Ignored { path, why } => tracing::warn!(
            ?path,
            why,
            "the backup schedule neither counts nor deletes this file. If it is of another \
             cluster, as after a restore, it may be intact; otherwise do not rely on it"
        ),
    }
}
