//! `backup`, `restore` and `recover`.

use std::path::PathBuf;

use anyhow::{bail, ensure};
use clap::Subcommand;
use raft_core::offline::backup::backup_before;
use raft_core::offline::log::verify_log;
use raft_core::offline::recover::recover_only;
use raft_core::offline::restore::{Restored, restore};
use raft_core::{Config, Position};
use raft_core_ops::admin::socket::{REMOVED, SOCKET};
use raft_core_ops::backup::request::{BACKED_UP, back_up};
use raft_core_ops::backup::restore::{
    HoldGuard, RivalGuard, give_to_owner, running_others, wanted,
};
use raft_core_ops::cli::output::line;
use raft_core_ops::program::Program;

use crate::service::MACHINE_FILES;
use crate::settings::{Credentials, DataDir, NodeSettings};

#[derive(Subcommand)]
pub(super) enum DataCommand {
    /// Write the state of a running or stopped node to one file.
    Backup {
        /// File to create. It must not exist.
        file: PathBuf,
        #[command(flatten)]
        data: DataDir,
        /// Not needed: the backup of a stopped node always has its whole log.
        #[arg(long)]
        whole_log: bool,
        /// Of a stopped node, leave out the entry at this position and all later ones.
        #[arg(long, value_name = "POSITION", conflicts_with = "whole_log")]
        before: Option<Position>,
    },
    /// Create the first node of a new cluster from a backup, in an empty data directory.
    Restore {
        /// File from `backup`.
        file: PathBuf,
        #[command(flatten)]
        rivals: RivalGuard,
        #[command(flatten)]
        hold: HoldGuard,
        #[command(flatten)]
        node: NodeSettings,
        #[command(flatten)]
        credentials: Credentials,
    },
    /// Turn a stopped node into the first of a new cluster, if the quorum is lost for good.
    Recover {
        /// Accept the loss of all writes that this node lacks. Without this, nothing is changed.
        #[arg(long)]
        accept_loss: bool,
        #[command(flatten)]
        hold: HoldGuard,
        #[command(flatten)]
        node: NodeSettings,
    },
}

impl DataCommand {
    /// Blocks, which delays nothing: the process does no other work.
    pub(super) async fn run(self, program: Program) -> anyhow::Result<()> {
        match self {
            Self::Backup { file, data, whole_log, before } => {
                let (from, warn) = (data.path(), |text: &str| tracing::warn!("{text}"));
                let made = match before {
                    Some(position) => backup_before(&from, &file, position)?,
                    None => {
                        back_up(program, from, file.clone(), whole_log, None, |_, _| {}, warn)
                            .await?
                    }
                };
                line(&format!("Wrote {} with the state up to {}.", file.display(), made.last));
            }
            Self::Restore { file, rivals, hold, node, credentials } => {
                // The certificates are needed only if something answers.
                let config = Config { tls: credentials.read(program.name).ok(), ..node.config()? };
                let wanted = wanted(config.clone(), 0);
                Box::pin(rivals.check(program, &config, &file, &wanted)).await?;
                let restored = restore(&file, &wanted)?;
                give_to_owner(&wanted.data_dir, &[])?;
                explain(&restored, hold.settle(program, &config)?);
            }
            Self::Recover { accept_loss, hold, node } => {
                recover(program, node.config()?, accept_loss, hold).await?;
            }
        }
        Ok(())
    }
}

async fn recover(
    program: Program,
    config: Config,
    accepts_loss: bool,
    hold: HoldGuard,
) -> anyhow::Result<()> {
    let running = running_others(&config).await.join(", ");
    ensure!(
        running.is_empty(),
        "nodes are running at {running}. If `status` shows a leader there, nothing needs to be \
         recovered. Otherwise stop all nodes first"
    );
    if !accepts_loss {
        let last = verify_log(&config.data_dir)?.last.unwrap_or_default();
        bail!(
            "nothing was changed. The log of this node ends at {last}, and all later writes would \
             be lost. Choose the node whose log is newest, and add --accept-loss"
        );
    }
    let own_files = [&MACHINE_FILES[..], &[SOCKET, REMOVED, BACKED_UP]].concat();
    let wanted = wanted(config.clone(), 0);
    let recovered = recover_only(&wanted, &own_files)?;
    give_to_owner(&wanted.data_dir, &recovered.left)?;
    explain(&recovered.restored, hold.settle(program, &config)?);
    line(&format!("The old files are in {}, for you to delete.", recovered.kept.display()));
    Ok(())
}

fn explain(restored: &Restored, hold: Option<String>) {
    let (cluster, last) = (restored.cluster_id, restored.backup.last);
    line(&format!("Created the new cluster {cluster} with the state up to {last}."));
    line("Start this node first, and then the others with empty data directories.");
    hold.iter().for_each(|note| line(note));
}
