//! `restore` and `recover`: a new cluster from a backup, or from the data of one manager.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use futures_util::future::join_all;
use raft_core::membership::Member;
use raft_core::offline::log::verify_log;
use raft_core::offline::recover::recover_only;
use raft_core::offline::restore::{Restore, Restored, restore};
use rustix::process::geteuid;
use telegraph_service::admin::Act;
use telegraph_service::{ManagerConfig, unix_ms};
use tokio::time::timeout;

use crate::cli::print;
use crate::cli::settings::Settings;
use crate::cli::settings_file::SettingsError;

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// File made by `backup`.
    file: PathBuf,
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
    settings: Settings,
    /// TOML file with settings of the same names.
    #[arg(long, env = "TELEGRAPH_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// With a fixed list: number of earlier clusters that were made from the same backup and have
    /// run.
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    attempt: u64,
}

impl TargetArgs {
    /// Returns the configuration with which `serve` would start the manager.
    pub(crate) fn configure(self) -> Result<ManagerConfig, SettingsError> {
        self.settings()?.configure()
    }

    /// Returns the settings from all sources.
    pub(crate) fn settings(self) -> Result<Settings, SettingsError> {
        self.settings.with_file(self.config.as_deref())
    }

    fn read(self) -> Result<Restore, SettingsError> {
        let attempt = self.attempt;
        Ok(wanted(self.configure()?, attempt))
    }
}

/// Returns the member to restore. One that finds the others by itself forms a cluster alone, and
/// the others join it. Those of a fixed list are all restored.
fn wanted(config: ManagerConfig, attempt: u64) -> Restore {
    let node = config.node;
    match node.assembly {
        None => Restore {
            data_dir: node.data_dir,
            node_id: node.node_id,
            members: node.members,
            attempt,
        },
        Some(own) => {
            let member = Member {
                id: 1,
                address: own.address,
                service_address: own.service_address,
                name: own.name,
            };
            // Managers of an earlier cluster made from the same backup must not take this one for
            // it.
            Restore {
                data_dir: node.data_dir,
                node_id: 1,
                members: vec![member],
                attempt: unix_ms(),
            }
        }
    }
}

/// Creates a manager's data directory from a backup.
pub(crate) async fn from_backup(args: RestoreArgs) -> anyhow::Result<ExitCode> {
    let (file, wanted) = (args.file, args.target.read()?);
    let is_alone = wanted.members.len() == 1;
    let restored = tokio::task::spawn_blocking(move || {
        let restored = restore(&file, &wanted)?;
        finish(&wanted.data_dir, "restore", file.display().to_string(), &[])?;
        anyhow::Ok(restored)
    });
    let restored = restored.await??;
    explain(&restored, is_alone, "restore the others from the same file, with the same list");
    Ok(ExitCode::SUCCESS)
}

/// Returns the addresses at which other managers answer, of all that the settings lead to.
async fn running_others(config: &ManagerConfig) -> Vec<String> {
    let node = &config.node;
    let mut others: Vec<String> = node.members.iter().map(|it| it.address.clone()).collect();
    if let Some(assembly) = &node.assembly {
        if let Some(alias) = &assembly.discovery.dns {
            // The search would pass over a slow first lookup.
            let _ = raft_core_net::resolve(&format!("{}:{}", alias.name, alias.port)).await;
        }
        let found = assembly.discovery.find().await;
        others.extend(found.into_iter().map(|candidate| candidate.address));
    }
    let answers = async |address: &String| {
        // A slow name server must not make a running manager seem absent.
        raft_core_net::resolve(address).await.is_ok()
            && matches!(timeout(ANSWER_TIMEOUT, raft_core_net::dial(address)).await, Ok(Ok(_)))
    };
    let answered = join_all(others.iter().map(answers)).await;
    others.into_iter().zip(answered).filter_map(|(other, runs)| runs.then_some(other)).collect()
}

/// Turns the data of one manager into a new cluster.
pub(crate) async fn from_survivor(args: RecoverArgs) -> anyhow::Result<ExitCode> {
    let attempt = args.target.attempt;
    let config = args.target.configure()?;
    let running = running_others(&config).await;
    anyhow::ensure!(
        running.is_empty(),
        "other managers run at {}. Stop all of them first; if `status` shows a leader there, \
         nothing is lost, and this one only has to be started",
        running.join(", ")
    );
    let wanted = wanted(config, attempt);
    let data_dir = wanted.data_dir.clone();
    if !args.accept_loss {
        let log = tokio::task::spawn_blocking(move || verify_log(&data_dir)).await??;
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
    let recovered = tokio::task::spawn_blocking(move || {
        let mut recovered =
            recover_only(&wanted, &["view", "admin.sock", "admin.removed", "admin.backed-up"])?;
        // It goes on in the new cluster.
        recovered.left.retain(|path| !path.ends_with("audit.log"));
        finish(&wanted.data_dir, "recover", String::new(), &recovered.left)?;
        anyhow::Ok(recovered)
    });
    let recovered = recovered.await??;
    let kept = recovered.kept.display();
    let others = format!("restore the others from {kept}/recovery.backup, with the same list");
    explain(&recovered.restored, is_alone, &others);
    print::line(&format!("old files   {kept}: delete them when nothing is missed"));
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

/// Maximum time to wait for another manager: two dead name servers, and a far host. One that is
/// overlooked would go on as a second cluster.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// Records the act that has made a data directory, and leaves that to its owner.
fn finish(
    data_dir: &Path,
    act: &'static str,
    subject: String,
    foreign: &[PathBuf],
) -> anyhow::Result<()> {
    let act = Act::new(act, subject, Some(geteuid().as_raw()), Some(std::process::id()));
    if let Err(error) = act.record(data_dir, "done") {
        print::warning(&format!("this is missing from audit.log: {error}"));
    }
    give_to_owner(data_dir, foreign)
}

/// Gives everything that root has written in a directory to its owner, because the manager may run
/// as that user. What other users write is theirs already.
fn give_to_owner(directory: &Path, foreign: &[PathBuf]) -> anyhow::Result<()> {
    if !geteuid().is_root() {
        return Ok(());
    }
    let owner = fs::metadata(directory)?;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        // The first belongs to the file system, which may begin in this directory.
        if entry.file_name() == "lost+found" || foreign.contains(&entry.path()) {
            continue;
        }
        let (path, own) = (entry.path(), entry.metadata()?);
        if (own.uid(), own.gid()) != (owner.uid(), owner.gid()) {
            lchown(&path, Some(owner.uid()), Some(owner.gid()))
                .with_context(|| path.display().to_string())?;
        }
        if own.is_dir() {
            give_to_owner(&path, foreign)?;
        }
    }
    Ok(())
}

fn explain(restored: &Restored, is_alone: bool, others: &str) {
    print::line(&format!("cluster     {}, new", restored.cluster_id));
    print::line(&format!("last entry  {}", restored.backup.last));
    print::line(&match is_alone {
        true => {
            "next        start this manager, then the others with empty data directories".into()
        }
        false => format!("next        {others}"),
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_root_restores_belongs_to_the_owner_of_the_directory() {
        let directory = tempfile::tempdir().unwrap();
        let inner = directory.path().join("log/0001");
        fs::create_dir(directory.path().join("log")).unwrap();
        fs::write(&inner, "").unwrap();
        let foreign = directory.path().join("lost+found");
        fs::create_dir(&foreign).unwrap();
        let owner = |path: &Path| fs::metadata(path).unwrap().uid();
        let before = owner(&foreign);
        // Only root can make this user the owner; for others, nothing changes.
        let _ = lchown(directory.path(), Some(65_532), Some(65_532));
        give_to_owner(directory.path(), &[]).unwrap();
        assert_eq!(owner(directory.path()), owner(&inner));
        assert_eq!(owner(&foreign), before);
    }
}
