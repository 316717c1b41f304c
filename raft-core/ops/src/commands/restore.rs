//! `restore` and `recover`: a new cluster from a backup, or from the data of one node.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{bail, ensure};
use clap::Args;
use raft_core::Position;
use raft_core::internal::BACKUP_RECIPIENTS;
use raft_core::offline::identity::identity;
use raft_core::offline::log::verify_log;
use raft_core::offline::recover::recover_only;
use raft_core::offline::restore::{Restore, Restored, give_up_later_writes, restore};

use crate::admin::socket::{REMOVED, SOCKET};
use crate::backup::request::BACKED_UP;
use crate::backup::restore::contents::Backup;
use crate::backup::restore::moment::MomentFlags;
use crate::backup::restore::point_in_time::Rewound;
use crate::backup::restore::reach::{Holding, Locations, Reach, log_after};
use crate::backup::restore::search::doubt;
use crate::backup::restore::{HoldGuard, RivalGuard, give_to_owner, running_others, wanted};
use crate::backup::store::input::IdentityFlag;
use crate::cli::command_line::{CommandLine, quoted};
use crate::cli::confirmation::Confirmation;
use crate::cli::output::{line, warning};
use crate::commands::particulars::{Destination, NewNode, Particulars};
use crate::program::Program;

#[derive(Debug, Args)]
pub struct RestoreArgs<D: Destination> {
    /// A directory or s3:// prefix, which stands for its newest state; or one backup, which may be
    /// an s3:// URL, or - for standard input. If it is empty or foreign, a warning says so.
    file: PathBuf,
    #[command(flatten)]
    identity: IdentityFlag,
    #[command(flatten)]
    moment: MomentFlags,
    /// A script has made this copy, with the state that the operator has chosen.
    #[arg(id = "action:chosen", long = "chosen", hide = true)]
    is_chosen: bool,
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
    /// Recover although --backup-dir or --backup-url has later writes, or cannot be read.
    #[arg(long)]
    ignore_backups: bool,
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
    /// The operator's command, up to its backup.
    #[arg(long, env = "RESTORE_COMMAND", default_value = "restore")]
    typed: String,
    /// The backup as the operator has named it [default: FILE]
    #[arg(long, env = "RESTORE_SOURCE")]
    named: Option<String>,
    #[command(flatten)]
    confirmation: Confirmation,
}

impl CompareArgs {
    /// Warns as `restore` does, and then asks. If a restore would drop archived writes, it prints
    /// the refusal. A backup that it cannot open is judged by its name.
    pub async fn run(&self, of: &Particulars, node: &Locations) -> anyhow::Result<()> {
        let backup = Backup::read(&self.file, of.content).ok();
        let backup_dir = node.backup_dir.as_deref();
        let of_content = backup.as_ref().and_then(|it| it.doubt(backup_dir, of.content));
        let of_name = Box::pin(doubt(&self.file, None)).await;
        let doubts = Vec::from_iter(of_content.into_iter().chain(of_name));
        if !doubts.is_empty() {
            warning(&doubts.join(" "));
            self.confirmation.ask("The service will have only what this backup holds.")?;
        }

        let (last, beyond) = if let Some(backup) = backup {
            let holding = Holding::of_backup(&backup.origin);
            (backup.summary.last, Box::pin(holding.exceeded_at(node, &self.file, false)).await)
        } else {
            let Some((last, reach)) = Box::pin(log_after(&self.file)).await? else { return Ok(()) };
            (last, Ok(Some(reach)))
        };

        let named = self.named.clone().unwrap_or_else(|| self.file.display().to_string());
        let has_key = self.typed.contains("--identity");
        let command = |arguments: &[String]| format!("{} {}", self.typed, quoted(arguments));
        refusal_of_loss(&named, last, beyond, has_key, command).iter().for_each(|it| line(it));
        Ok(())
    }
}

impl<D: Destination> RestoreArgs<D> {
    pub(super) async fn run(&self, of: &Particulars) -> anyhow::Result<ExitCode> {
        let node = self.destination.read(of.program)?;
        let NewNode { config, attempt, locations } = &node;
        let identity = self.identity.read(&self.file)?;
        let has_key = identity.is_some();
        let rewound = Rewound::of(&self.file, self.moment, identity, &config.data_dir).await?;
        let Rewound { plain, base, reached, .. } = &rewound;
        let backup = Backup::read(&plain.path, of.content)?.named(base);
        backup.doubt(locations.backup_dir.as_deref(), of.content).iter().for_each(|it| warning(it));

        let described = |end: Option<String>| {
            let past = self.moment.past.map(|it| format!(" --past {it}"));
            format!("{}{}{}", base.display(), end.unwrap_or_default(), past.unwrap_or_default())
        };
        // These words give the same state again, also after the archived log has grown.
        let shown = described(reached.map(|it| format!(" --until {}", it.last)));
        // But a moment would let the other members overwrite newer stores.
        let for_others = match self.moment.names_moment() {
            true => shown.clone(),
            false => described(reached.map(|_| " --latest".into())),
        };

        let wanted = wanted(config.clone(), *attempt);
        Box::pin(self.rivals.check(of.program, config, &plain.path, &wanted)).await?;
        if !self.moment.goes_back() && !self.is_chosen {
            let holding = Holding::of_backup(&backup.origin);
            let is_joined = reached.is_some();
            let beyond = Box::pin(holding.exceeded_at(locations, &self.file, is_joined)).await;

            let typed = CommandLine::typed().without("--latest");
            let command = |arguments: &[String]| typed.replacing(&self.file, arguments);
            let named = backup.file.display().to_string();
            let last = backup.summary.last;
            if let Some(refusal) = refusal_of_loss(&named, last, beyond, has_key, command) {
                bail!(refusal);
            }
        }

        let restored = restore(&plain.path, &wanted)?;
        if self.moment.names_moment() || self.is_chosen {
            give_up_later_writes(&wanted.data_dir)?;
        }
        record(of, &wanted.data_dir, "restore", shown);
        give_to_owner(&wanted.data_dir, &[])?;
        let hold = self.hold.settle(of.program, config)?;
        line(&format!("Restored {backup}."));
        rewound.ending().iter().for_each(|it| line(it));
        explain(of, &restored, &wanted, &for_others, hold.as_deref());
        Ok(ExitCode::SUCCESS)
    }
}

/// Words the refusal of a backup that ends at `last`, unless nothing was found `beyond` it.
/// `command` returns the operator's command with other arguments in place of the backup.
fn refusal_of_loss(
    backup: &str,
    last: Position,
    beyond: anyhow::Result<Option<Reach>>,
    has_key: bool,
    command: impl Fn(&[String]) -> String,
) -> Option<String> {
    let step_back = command(&[backup.into(), "--until".into(), last.to_string()]);
    Some(match beyond.transpose()? {
        Ok(reach) => format!(
            "nothing was restored, because {backup} ends at {last}, and {} goes on. Run one of \
             these:\n  to keep the writes up to {}\n    {}\n  to go back to this backup, without \
             them\n    {step_back}",
            reach.subject(),
            reach.last,
            command(&reach.arguments(has_key))
        ),
        Err(error) => format!(
            "nothing was restored, because the archived log may go beyond {backup} ({error:#}). \
             Correct that, or restore this backup alone:\n    {step_back}"
        ),
    })
}

impl<D: Destination> RecoverArgs<D> {
    pub(super) async fn run(&self, of: &Particulars) -> anyhow::Result<ExitCode> {
        let node = self.destination.read(of.program)?;
        let NewNode { config, attempt, .. } = &node;
        let noun = of.program.noun;
        let running = running_others(config).await.join(", ");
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
        }
        if !self.ignore_backups {
            Box::pin(check_backups(of, &node)).await?;
        }
        if !self.accept_loss {
            return Ok(ExitCode::FAILURE);
        }

        let wanted = wanted(config.clone(), *attempt);
        let own_files = [of.program.machine_files, &[SOCKET, REMOVED, BACKED_UP]].concat();
        let mut recovered = recover_only(&wanted, &own_files)?;
        recovered.left.retain(|path| !of.audit_log.iter().any(|log| path.ends_with(log.file)));
        recovered.left.retain(|path| !path.ends_with(BACKUP_RECIPIENTS));
        record(of, &wanted.data_dir, "recover", String::new());
        give_to_owner(&wanted.data_dir, &recovered.left)?;
        let hold = self.hold.settle(of.program, config)?;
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
        for name in ["log", "snapshots"].iter().chain(of.program.machine_files) {
            if kept.join(name).is_symlink() {
                warning(&format!("{name} was a link; the new one lies in the data directory"));
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Fails if the backups of a survivor's cluster have writes that it lacks, or may have them.
async fn check_backups(of: &Particulars, node: &NewNode) -> anyhow::Result<()> {
    // An interrupted recovery has passed this, and has moved the log. It reports any other fault.
    let data_dir = &node.config.data_dir;
    let (Ok(survivor), Ok(log)) = (identity(data_dir), verify_log(data_dir)) else { return Ok(()) };
    let last = log.last.unwrap_or_default();

    let Program { command, noun, .. } = of.program;
    match Holding::of_node(&survivor, last).exceeded_in(&node.locations.all()).await {
        Ok(None) => Ok(()),
        Ok(Some(reach)) => bail!(
            "nothing was recovered, because the log of this {noun} ends at {last}, and the backups \
             go on to {}. To keep those writes, move the data directory aside, and run this with \
             the same settings:\n    {command} restore {}\nTo recover without them, add \
             --ignore-backups",
            reach.last,
            quoted(&reach.arguments(false))
        ),
        Err(error) => bail!(
            "nothing was recovered, because the backups may have later writes than this {noun} \
             ({error:#}). Correct that, or add --ignore-backups"
        ),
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
