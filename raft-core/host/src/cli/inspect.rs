//! `log` and `dump`.

use std::io::{ErrorKind, Write as _, stdout};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::Args;
use futures_util::StreamExt as _;
use raft_core::Position;
use raft_core::offline::backup::verify_backup;
use raft_core::offline::contents::BackupContents;
use raft_core_ops::admin::query::{ANSWER_TIMEOUT, LocalNode, refusal};
use raft_core_ops::backup::catalogue::Content;
use raft_core_ops::cli::output::warning;
use raft_core_ops::cli::signals::Signals;
use raft_core_ops::program::Program;
use telegraph_proto::admin::inspection_service_client::InspectionServiceClient;
use telegraph_proto::admin::{ReadLogRequest, ReadStateRequest};
use tokio::task::spawn_blocking;

use crate::application::Application;
use crate::inspection::{Lines, Subject};
use crate::replay::Replay;
use crate::settings::DataDir;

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
        if source.backup.as_deref().is_some_and(is_only_image) {
            warning("this backup has a state and no commands; `backup --with-log` includes them");
        }
        let Some(file) = source.backup.as_deref().filter(|_| proposed) else {
            return source.show(application, Subject::Log { after }).await;
        };
        check_types(application, file)?;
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
        let program = application.program();
        let node = LocalNode { program, data_dir: self.data.path(), limit: ANSWER_TIMEOUT };
        let lines = node.call(async |to| {
            let mut node = InspectionServiceClient::new(to);
            match subject {
                Subject::State { table } => node.read_state(ReadStateRequest { table }).await,
                Subject::Log { after } => {
                    node.read_log(ReadLogRequest { after: after.map(|it| it.to_string()) }).await
                }
            }
        });
        print(program, lines.await?.boxed()).await
    }
}

async fn show_backup(
    application: &dyn Application,
    file: &Path,
    subject: Subject,
) -> anyhow::Result<()> {
    check_types(application, file)?;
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

fn is_only_image(file: &Path) -> bool {
    verify_backup(file).is_ok_and(|backup| backup.entries == 0)
}

fn check_types(application: &dyn Application, file: &Path) -> anyhow::Result<()> {
    match application.backup_content()(BackupContents::open(file)?)? {
        Content::Foreign(why) => bail!("cannot read {}: {why}", file.display()),
        _ => Ok(()),
    }
}

async fn print(program: Program, mut lines: Lines) -> anyhow::Result<()> {
    while let Some(chunk) = lines.next().await {
        let text = chunk.map_err(|status| refusal(program, &status))?.text;
        match spawn_blocking(move || stdout().write_all(&text)).await? {
            // The reader has seen enough, as with `| head`.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => break,
            written => written.context("failed to write to standard output")?,
        }
    }
    Ok(())
}
