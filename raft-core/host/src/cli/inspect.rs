//! `log` and `dump`.

use std::path::Path;

use anyhow::Context as _;
use clap::Args;
use futures_util::future::BoxFuture;
use raft_core::offline::contents::BackupContents;
use raft_core::{Node, Position};
use raft_core_ops::backup::catalogue::Content;
use raft_core_ops::backup::trial::{self, Trial};

use crate::application::Application;
use crate::embedded::flags::DataDir;
use crate::embedded::inspection::{Inspector, Subject};
use crate::embedded::listing::{BackupFlags, print, show_running, warn_if_only_image};

#[derive(Args)]
pub(super) struct LogArgs {
    /// Begin after this position, such as T2-I434.
    #[arg(long, value_name = "POSITION")]
    after: Option<Position>,
    /// Do not apply the backup, as after a panic in `apply`. There are no replies then, and a
    /// command appears again for each retry.
    #[arg(long, requires = "backup")]
    proposed: bool,
    #[command(flatten)]
    source: Source,
}

#[derive(Args)]
pub(super) struct DumpArgs {
    /// Print only this table, which has the name of its field.
    table: Option<String>,
    #[command(flatten)]
    source: Source,
}

#[derive(Args)]
struct Source {
    #[command(flatten)]
    backup: BackupFlags,
    #[command(flatten)]
    data: DataDir,
}

impl LogArgs {
    pub(super) async fn run(self, application: &dyn Application) -> anyhow::Result<()> {
        let LogArgs { after, proposed, source } = self;
        let program = application.program();
        let Some(file) = source.backup.open(application.backup_content()).await? else {
            return show_running(program, &source.data, Subject::Log { after }).await;
        };

        warn_if_only_image(&file.path);
        if proposed {
            return print(program, application.proposals(BackupContents::open(&file.path)?, after))
                .await;
        }
        Box::pin(source.show_backup(application, &file.path, Subject::Log { after })).await
    }
}

impl DumpArgs {
    pub(super) async fn run(self, application: &dyn Application) -> anyhow::Result<()> {
        let DumpArgs { table, source } = self;
        let subject = Subject::State { table };
        match source.backup.open(application.backup_content()).await? {
            Some(file) => Box::pin(source.show_backup(application, &file.path, subject)).await,
            None => show_running(application.program(), &source.data, subject).await,
        }
    }
}

impl Source {
    async fn show_backup(
        &self,
        application: &dyn Application,
        file: &Path,
        subject: Subject,
    ) -> anyhow::Result<()> {
        let show = |trial| async {
            let (node, inspector) = apply(application, trial).await?;
            let printed = print(application.program(), inspector(subject)).await;
            node.halt().await;
            printed
        };
        trial::run(application.program(), file, &self.backup.room(), show).await
    }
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
