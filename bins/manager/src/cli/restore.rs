//! `restore` and `recover`: a new cluster from a backup, or from the data of one manager.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use raft_core::offline::log::verify_log;
use raft_core::offline::restore::Restored;
use raft_core_ops::backup::restore::{HoldGuard, RivalGuard};
use telegraph_service::operator::restore::{self, running_others, wanted};
use tokio::task::spawn_blocking;

use crate::print;
use crate::settings::args::SettingsArgs;

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// File made by `backup`.
    file: PathBuf,
    #[command(flatten)]
    rivals: RivalGuard,
    #[command(flatten)]
    target: TargetArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// Accept that everything is lost that this manager does not have, and that the managers which
    /// are away can never return with their data. Without this, nothing is changed.
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    target: TargetArgs,
}

/// Manager that gets the data, described as for `serve`.
#[derive(Debug, Args)]
pub(crate) struct TargetArgs {
    #[command(flatten)]
    pub(crate) settings: SettingsArgs,
    /// With a fixed list: number of earlier clusters that were made from the same backup and have
    /// run.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    attempt: u64,
    #[command(flatten)]
    hold: HoldGuard,
}

/// Creates a manager's data directory from a backup.
pub(crate) async fn from_backup(args: RestoreArgs) -> anyhow::Result<ExitCode> {
    let config = args.target.settings.read()?.configure()?;
    let wanted = wanted(config.clone(), args.target.attempt);
    restore::check_for_rivals(args.rivals, &config, &args.file, &wanted).await?;
    let is_alone = wanted.members.len() == 1;
    let restored =
        spawn_blocking(move || restore::from_backup(&args.file, &wanted, print::warning)).await??;
    let hold = restore::settle_hold(args.target.hold, &config)?;
    explain(&restored, is_alone, "restore the others from the same file, with the same list", hold);
    Ok(ExitCode::SUCCESS)
}

/// Turns the data of one manager into a new cluster.
pub(crate) async fn from_survivor(args: RecoverArgs) -> anyhow::Result<ExitCode> {
    let config = args.target.settings.read()?.configure()?;
    let running = running_others(&config).await;
    anyhow::ensure!(
        running.is_empty(),
        "other managers run at {}. Stop all of them first; if `status` shows a leader there, \
         nothing is lost, and this one only has to be started",
        running.join(", ")
    );
    let wanted = wanted(config.clone(), args.target.attempt);
    if !args.accept_loss {
        let log = spawn_blocking(move || verify_log(&wanted.data_dir)).await??;
        let last = log.last.map_or("none".into(), |last| last.to_string());
        print::line(&format!("last entry  {last}"));
        for line in [
            "This makes a new cluster of this manager alone, with the entries that it has.",
            "What others acknowledged beyond them is lost, and they can only join it without",
            "their data. Use the manager whose last entry is the newest, and only if a majority",
            "is lost for good.",
            "Nothing was changed: add --accept-loss to do it.",
        ] {
            print::line(line);
        }
        return Ok(ExitCode::FAILURE);
    }
    let is_alone = wanted.members.len() == 1;
    let recovered =
        spawn_blocking(move || restore::from_survivor(&wanted, print::warning)).await??;
    let kept = recovered.kept.display();
    let others = format!("restore the others from {kept}/recovery.backup, with the same list");
    let hold = restore::settle_hold(args.target.hold, &config)?;
    explain(&recovered.restored, is_alone, &others, hold);
    print::line(&format!(
        "old files   {kept}: delete them once you are sure that no data is missing"
    ));
    for path in &recovered.left {
        print::line(&format!("left alone  {}", path.display()));
    }
    for name in ["log", "snapshots", "view"] {
        if recovered.kept.join(name).is_symlink() {
            print::warning(&format!("{name} was a link; the new one lies in the data directory"));
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn explain(restored: &Restored, is_alone: bool, others: &str, hold: Option<String>) {
    print::line(&format!("cluster     {}, new", restored.cluster_id));
    print::line(&format!("last entry  {}", restored.backup.last));
    print::line(&match is_alone {
        true => {
            "next        start this manager, then the others with empty data directories".into()
        }
        false => format!("next        {others}"),
    });
    hold.iter().for_each(|note| print::line(&format!("writes      {note}")));
    print::line("roster      when all vote, compare their keys and run `roster renew --force`");
    print::line("            (in Swarm `renew_roster --force`; on one server, repeat the set-up)");
}
