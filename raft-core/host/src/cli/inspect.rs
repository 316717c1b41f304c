//! `log` and `dump`.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::Args;
use raft_core::Position;
use raft_core::offline::contents::BackupContents;
use raft_core_ops::cli::signals::Signals;

use crate::application::Application;
use crate::embedded::flags::DataDir;
use crate::embedded::inspection::Subject;
use crate::embedded::listing::{check_types, print, show_running, warn_if_only_image};
use crate::replay::Replay;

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
    /// Read this backup file instead of the running node. It is restored into TMPDIR for that.
    #[arg(long, value_name = "BACKUP_FILE")]
    backup: Option<PathBuf>,
    #[command(flatten)]
    data: DataDir,
}

impl LogArgs {
    pub(super) async fn run(self, application: &dyn Application) -> anyhow::Result<()> {
        let LogArgs { after, proposed, source } = self;
        source.backup.as_deref().into_iter().for_each(warn_if_only_image);
        let Some(file) = source.backup.as_deref().filter(|_| proposed) else {
            return source.show(application, Subject::Log { after }).await;
        };
        check_types(application.backup_content(), file)?;
        print(application.program(), application.proposals(BackupContents::open(file)?, after))
            .await
    }
}

impl DumpArgs {
    pub(super) async fn run(self, application: &dyn Application) -> anyhow::Result<()> {
        self.source.show(application, Subject::State { table: self.table }).await
    }
}

impl Source {
    async fn show(&self, application: &dyn Application, subject: Subject) -> anyhow::Result<()> {
        if let Some(file) = &self.backup {
            return Box::pin(show_backup(application, file, subject)).await;
        }
        show_running(application.program(), &self.data, subject).await
    }
}

async fn show_backup(
    application: &dyn Application,
    file: &Path,
    subject: Subject,
) -> anyhow::Result<()> {
    check_types(application.backup_content(), file)?;
    // A signal must not leave a copy of the data behind.
    let mut signals = Signals::listen(|| {})?;
    let scratch = tempfile::tempdir()
        .context("failed to create a temporary directory; set TMPDIR to one with enough room")?;
    let showing = async {
        let replay = Replay::of(application, file, &scratch.path().join("data")).await?;
        let printed = print(application.program(), (replay.inspector)(subject)).await;
        replay.node.halt().await;
        printed
    };
    tokio::select! {
        shown = Box::pin(showing) => shown,
        () = signals.stop() => bail!("the command was interrupted, so its output is incomplete"),
    }
}
