//! Prints the lines of `log` and `dump`.

use std::io::{ErrorKind, Write as _, stderr, stdout};
use std::path::PathBuf;

use anyhow::{Context as _, bail};
use clap::Args;
use futures_util::StreamExt as _;
use raft_core::Position;
use raft_core::internal::contents::BackupContents;
use raft_core::offline::backup::verify_backup;
use telegraph_proto::admin::inspection_service_client::InspectionServiceClient;
use telegraph_proto::admin::{ReadLogRequest, ReadStateRequest};
use tokio::task::spawn_blocking;

use crate::admin::query::{ANSWER_TIMEOUT, LocalNode, refusal};
use crate::backup::restore::contents::{Content, ReadContent};
use crate::backup::restore::moment::{MOMENT, MomentFlags, PAST};
use crate::backup::restore::point_in_time::Rewound;
use crate::backup::store::input::{IdentityFlag, PlainFile, room_for_copy};
use crate::cli::output::warning;
use crate::embedded::inspection::{Lines, Subject};
use crate::program::Program;
use crate::settings::DataDir;

#[derive(Args)]
#[command(mut_group(MOMENT, |it| it.requires("backup")))]
#[command(mut_arg(PAST, |it| it.requires("backup")))]
pub struct BackupFlags {
    /// Read this backup, directory or s3:// URL instead of the running node. That needs room in
    /// TMPDIR.
    #[arg(long, value_name = "BACKUP_FILE")]
    backup: Option<PathBuf>,
    #[command(flatten)]
    identity: IdentityFlag,
    #[command(flatten)]
    moment: MomentFlags,
}

impl BackupFlags {
    /// Returns the directory for temporary copies.
    pub fn room(&self) -> PathBuf {
        room_for_copy(&self.backup.clone().unwrap_or_default())
    }

    /// Returns the state that these flags choose, if they name a backup.
    pub async fn open(&self, content: ReadContent) -> anyhow::Result<Option<PlainFile>> {
        let Some(source) = &self.backup else { return Ok(None) };
        let identity = self.identity.read(source)?;
        let rewound = Rewound::of(source, self.moment, identity, &self.room()).await?;
        if let Content::Foreign(why) = content(BackupContents::open(&rewound.plain.path)?)? {
            bail!("cannot read {}: {why}", source.display());
        }

        if let Some(ending) = rewound.ending() {
            let base = rewound.base.display();
            let _ = writeln!(
                stderr(),
                "Starting from {base}; earlier commands need an earlier backup."
            );
            let _ = writeln!(stderr(), "{ending}");
        }
        Ok(Some(rewound.plain))
    }
}

#[derive(Args)]
pub struct LogArgs {
    /// Begin after this position, such as T2-I434.
    #[arg(long, value_name = "POSITION")]
    pub after: Option<Position>,
    /// Do not apply the backup, as after a panic in `apply`. There are no replies then, and a
    /// command appears again for each retry.
    #[arg(long, requires = "backup")]
    proposed: bool,
    #[command(flatten)]
    pub backup: BackupFlags,
    #[command(flatten)]
    data: DataDir,
}

impl LogArgs {
    /// Prints the log, unless that needs a backup to be applied, which it then returns.
    pub async fn print(
        &self,
        program: Program,
        content: ReadContent,
        proposals: impl FnOnce(BackupContents, Option<Position>) -> Lines,
    ) -> anyhow::Result<Option<PlainFile>> {
        let Some(file) = self.backup.open(content).await? else {
            show_running(program, &self.data, Subject::Log { after: self.after }).await?;
            return Ok(None);
        };
        if verify_backup(&file.path).is_ok_and(|backup| backup.entries == 0) {
            warning("this backup has a state and no commands; `backup --with-log` includes them");
        }
        if !self.proposed {
            return Ok(Some(file));
        }
        print(program, proposals(BackupContents::open(&file.path)?, self.after)).await?;
        Ok(None)
    }
}

pub async fn show_running(
    program: Program,
    data: &DataDir,
    subject: Subject,
) -> anyhow::Result<()> {
    let node = LocalNode { program, data_dir: data.path(), limit: ANSWER_TIMEOUT };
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

pub async fn print(program: Program, mut lines: Lines) -> anyhow::Result<()> {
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
