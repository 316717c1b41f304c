//! `restore` and `recover`: a new cluster from a backup, or from the data of one node.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::ensure;
use clap::Args;
use raft_core::offline::identity::identity;
use raft_core::offline::log::verify_log;
use raft_core::offline::recover::recover_only;
use raft_core::offline::restore::{Restore, Restored, restore};

use crate::admin::socket::{REMOVED, SOCKET};
use crate::backup::catalogue::Backup;
use crate::backup::moment::MomentFlags;
use crate::backup::request::BACKED_UP;
use crate::backup::restore::{HoldGuard, RivalGuard, give_to_owner, running_others, wanted};
use crate::backup::rewind::Rewound;
use crate::backup::shelf::doubt;
use crate::backup::source::IdentityFlag;
use crate::cli::confirmation::Confirmation;
use crate::cli::output::{line, warning};
use crate::commands::particulars::{Destination, NewNode, Particulars};

#[derive(Debug, Args)]
pub struct RestoreArgs<D: Destination> {
    /// File from `backup`, s3:// URL from `backups`, or - for standard input. If it is empty or
    /// foreign, a warning says so.
    file: PathBuf,
    #[command(flatten)]
    identity: IdentityFlag,
    #[command(flatten)]
    moment: MomentFlags,
    #[command(flatten)]
    rivals: RivalGuard,
    #[command(flatten)]
    hold: HoldGuard,
    #[command(flatten)]
    destination: D,
}

#[derive(Debug, Args)]
pub struct RecoverArgs<D: Destination> {
    /// Accept the loss of all writes that this member lacks, and that the others can never return
    /// with their data. Without this, nothing is changed.
    #[arg(long)]
    accept_loss: bool,
    /// Recover although this member is fenced. The new cluster may then have wrong data.
    #[arg(long)]
    accept_fenced: bool,
    #[command(flatten)]
    hold: HoldGuard,
    #[command(flatten)]
    destination: D,
}

/// Arguments of a script that restores a copy, which has lost the original's name and neighbours.
#[derive(Debug, Args)]
pub struct CompareArgs {
    /// A backup's file or s3:// URL.
    file: PathBuf,
    /// Directory with further backups.
    #[arg(long, value_name = "DIR")]
    backup_dir: Option<PathBuf>,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl CompareArgs {
    /// Warns as `restore` does, and then asks. A backup that it cannot open is judged by its name.
    pub async fn run(&self, of: &Particulars) -> anyhow::Result<()> {
        let backup = Backup::read(&self.file, of.content).ok();
        let of_content = backup.and_then(|it| it.doubt(self.backup_dir.as_deref(), of.content));
        let of_name = Box::pin(doubt(&self.file, None)).await;
        let doubts = Vec::from_iter(of_content.into_iter().chain(of_name));
        if !doubts.is_empty() {
            warning(&doubts.join(" "));
            self.confirmation.ask("The service will have only what this backup holds.")?;
        }
        Ok(())
    }
}

impl<D: Destination> RestoreArgs<D> {
    pub(super) async fn run(&self, of: &Particulars) -> anyhow::Result<ExitCode> {
        let NewNode { config, attempt, backup_dir } = self.destination.read(of.program)?;
        let identity = self.identity.read(&self.file)?;
        let rewound =
            Rewound::of(&self.file, self.moment.get(), identity, &config.data_dir).await?;
        let Rewound { plain, base, reached, .. } = &rewound;
        let backup = Backup::read(&plain.path, of.content)?.named(base);
        backup.doubt(backup_dir.as_deref(), of.content).iter().for_each(|it| warning(it));

        // These words give the same state again, also after the archived log has grown.
        let mut shown = base.display().to_string();
        shown.extend(reached.map(|it| format!(" --until {}", it.last)));

        let wanted = wanted(config.clone(), attempt);
        Box::pin(self.rivals.check(of.program, &config, &plain.path, &wanted)).await?;
        let restored = restore(&plain.path, &wanted)?;
        record(of, &wanted.data_dir, "restore", shown.clone());
        give_to_owner(&wanted.data_dir, &[])?;
        let hold = self.hold.settle(of.program, &config)?;
        line(&format!("Restored {backup}."));
        rewound.ending().iter().for_each(|it| line(it));
        explain(of, &restored, &wanted, &shown, hold.as_deref());
        Ok(ExitCode::SUCCESS)
    }
}

impl<D: Destination> RecoverArgs<D> {
    pub(super) async fn run(&self, of: &Particulars) -> anyhow::Result<ExitCode> {
        let NewNode { config, attempt, .. } = self.destination.read(of.program)?;
        let noun = of.program.noun;
        let running = running_others(&config).await.join(", ");
        ensure!(
            running.is_empty(),
            "{noun}s are running at {running}. If `status` shows a leader there, nothing needs to \
             be recovered. Otherwise stop all {noun}s first"
        );
        ensure!(
            self.accept_fenced || !identity(&config.data_dir).is_ok_and(|it| it.is_fenced),
            "nothing was changed, because this {noun} is fenced: its data has differed from a \
             majority's. Recover another one, restore a backup, or add --accept-fenced"
        );
        if !self.accept_loss {
            let last = verify_log(&config.data_dir)?.last.unwrap_or_default();
            line(&format!(
                "The log of this {noun} ends at {last}, and all later writes would be lost.\n\
                 The others could join the new cluster only without their data.\n\
                 Nothing was changed. If a majority is lost for good, choose the {noun} whose log \
                 is newest, and add --accept-loss."
            ));
            return Ok(ExitCode::FAILURE);
        }
        let wanted = wanted(config.clone(), attempt);
        let own_files = [of.machine_files, &[SOCKET, REMOVED, BACKED_UP]].concat();
        let mut recovered = recover_only(&wanted, &own_files)?;
        recovered.left.retain(|path| !of.audit_log.iter().any(|log| path.ends_with(log.file)));
        record(of, &wanted.data_dir, "recover", String::new());
        give_to_owner(&wanted.data_dir, &recovered.left)?;
        let hold = self.hold.settle(of.program, &config)?;
        let kept = &recovered.kept;
        let file = kept.join("recovery.backup");
        explain(of, &recovered.restored, &wanted, &file.to_string_lossy(), hold.as_deref());
        line(&format!(
            "The old files are in {}. Delete them once you are sure that no data is missing.",
            kept.display()
        ));
        for path in &recovered.left {
            line(&format!("left alone  {}", path.display()));
        }
        for name in ["log", "snapshots"].iter().chain(of.machine_files) {
            if kept.join(name).is_symlink() {
                warning(&format!("{name} was a link; the new one lies in the data directory"));
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn record(of: &Particulars, data_dir: &Path, act: &'static str, subject: String) {
    if let Some(log) = &of.audit_log
        && let Err(error) = (log.record)(data_dir, act, subject)
    {
        warning(&format!("failed to record this in {}: {error}", log.file));
    }
}

/// Says what was done, and what to do next. Other members of a list are restored from `file`.
fn explain(of: &Particulars, done: &Restored, wanted: &Restore, file: &str, hold: Option<&str>) {
    let noun = of.program.noun;
    let last = done.backup.last;
    line(&format!("Created the new cluster {} with the state up to {last}.", done.cluster_id));
    line(&match wanted.members.len() {
        1 => format!("Start this {noun} first, and then the others with empty data directories."),
        _ => format!("Restore the others from {file}, with the same list."),
    });
    hold.into_iter().chain(of.after_restore).for_each(line);
}
