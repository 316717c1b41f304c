//! `log` and `dump`.

use std::path::Path;

use anyhow::Context as _;
use clap::Args;
use futures_util::future::BoxFuture;
use raft_core::Node;
use raft_core_ops::internal::backup::restore::contents::Content;
use raft_core_ops::internal::backup::restore::trial::{self, Trial};
use raft_core_ops::internal::embedded::inspection::{Inspector, Subject};
use raft_core_ops::internal::embedded::listing::{BackupFlags, LogArgs, print, show_running};
use raft_core_ops::internal::settings::DataDir;

use crate::application::Application;

#[derive(Args)]
pub(super) struct DumpArgs {
    /// Print only this table, which has the name of its field.
    table: Option<String>,
    #[command(flatten)]
    backup: BackupFlags,
    #[command(flatten)]
    data: DataDir,
}

pub(super) async fn log(application: &dyn Application, log: LogArgs) -> anyhow::Result<()> {
    let proposals = |backup, after| application.proposals(backup, after);
    let left = log.print(application.program(), application.backup_content(), proposals).await?;
    let Some(file) = left else { return Ok(()) };
    show_backup(application, &log.backup, &file.path, Subject::Log { after: log.after }).await
}

pub(super) async fn dump(application: &dyn Application, dump: DumpArgs) -> anyhow::Result<()> {
    let subject = Subject::State { table: dump.table };
    match dump.backup.open(application.backup_content()).await? {
        Some(file) => show_backup(application, &dump.backup, &file.path, subject).await,
        None => show_running(application.program(), &dump.data, subject).await,
    }
}

async fn show_backup(
    application: &dyn Application,
    flags: &BackupFlags,
    file: &Path,
    subject: Subject,
) -> anyhow::Result<()> {
    let show = |trial| async {
        let (node, inspector) = apply(application, trial).await?;
        let printed = print(application.program(), inspector(subject)).await;
        node.halt().await;
        printed
    };
    Box::pin(trial::run(application.program(), file, &flags.room(), show)).await
}

/// Loads the backup of `backups --try-restore`.
pub(super) fn load(
    application: &dyn Application,
    trial: Trial,
) -> BoxFuture<'_, anyhow::Result<Option<Content>>> {
    Box::pin(async move {
        let (node, _) = apply(application, trial).await?;
        node.halt().await;
        Ok(None)
    })
}

/// Returns a node that has exactly the state and the commands of the backup.
async fn apply(application: &dyn Application, trial: Trial) -> anyhow::Result<(Node, Inspector)> {
    let advice = "failed to apply the backup; `log --proposed` prints its commands as they are";
    let (node, inspector) = application.start_copy(trial.builder).await.context(advice)?;
    trial::applied(&node).await.context(advice)?;
    Ok((node, inspector))
}
