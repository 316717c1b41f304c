//! Steps towards a new cluster from a backup, or from the data of one node.
//!
//! To restore a moment (`moment.rs`), `search.rs` finds a backup before it, and `point_in_time.rs`
//! joins that with its pieces into an ordinary backup, once `pasts.rs` has found that they agree.
//! `bundle.rs` carries these files to another machine. `contents.rs` says what a backup holds, and
//! `trial.rs` loads it into a temporary node. Before a restore or a recovery, `reach.rs` says
//! whether the archive has more.

pub mod bundle;
pub mod contents;
pub mod moment;
mod pasts;
pub mod point_in_time;
pub mod reach;
pub(crate) mod search;
pub mod trial;

use std::fs;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use futures_util::future::join_all;
use raft_core::Config;
use raft_core::membership::Member;
use raft_core::offline::restore::{Restore, lift_hold, restored_cluster_id};
use rustix::process::geteuid;
use tokio::time::timeout;

use crate::admin::rivals::{Neighbourhood, Rival, survey};
use crate::clock::unix_ms;
use crate::program::Program;

/// Maximum time to wait for another node: two dead name servers, and a far host. One that is
/// overlooked would go on as a second cluster.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns the member to restore. One that finds the others by itself forms a cluster alone, and
/// the others join it. Those of a static list are all restored.
pub fn wanted(node: Config, attempt: u64) -> Restore {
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
            // Nodes of an earlier cluster made from the same backup must not take this one for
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

/// Returns the addresses at which other nodes answer, of all that the settings lead to.
pub(crate) async fn running_others(node: &Config) -> Vec<String> {
    let others = Neighbourhood::of(node).addresses().await;
    let answers = async |address: &String| {
        matches!(timeout(ANSWER_TIMEOUT, raft_core_net::dial(address)).await, Ok(Ok(_)))
    };
    let answered = join_all(others.iter().map(answers)).await;
    others.into_iter().zip(answered).filter_map(|(other, runs)| runs.then_some(other)).collect()
}

/// Flag of `restore`.
#[derive(Clone, Copy, Debug, Args)]
pub struct RivalGuard {
    /// Restore although another cluster answers. Both may then take writes, and one must be given
    /// up with all that it has taken.
    #[arg(long)]
    ignore_other_clusters: bool,
}

impl RivalGuard {
    /// Fails if a cluster other than the one to restore may run at the addresses of `node`.
    pub async fn check(
        self,
        Program { noun, .. }: Program,
        node: &Config,
        file: &Path,
        wanted: &Restore,
    ) -> anyhow::Result<()> {
        if self.ignore_other_clusters {
            return Ok(());
        }
        let addresses = Neighbourhood::of(node).addresses().await;
        let mut found = survey(&addresses, node.tls.as_ref(), ANSWER_TIMEOUT).await;
        // With a list of members, the others may be restored and running already.
        let own = restored_cluster_id(file, wanted).ok();
        found.clusters.retain(|it| Some(it.id) != own);
        let rivals = Vec::from_iter(found.clusters.iter().map(Rival::to_string)).join(", and ");
        let finding = if found.clusters.iter().any(|it| it.has_leader) {
            let step = match node.assembly {
                Some(_) => "start it with an empty data directory, and it joins",
                None => "add it under a new id with `member add`, then use `member replace`",
            };
            format!("{rivals}. If only this {noun} has lost its data, do not restore it: {step}")
        } else if !found.clusters.is_empty() {
            format!(
                "{rivals}. Its data may be newer than the backup: bring a majority back, or stop \
                 its {noun}s and run `recover` on the one with the newest log"
            )
        } else if !found.unknown.is_empty() {
            format!("a {noun} of another cluster may run at {}", found.unknown.join(", "))
        } else {
            return Ok(());
        };
        anyhow::bail!(
            "nothing was restored, because {finding}. To go back to the backup and lose all later \
             writes, first stop all {noun}s and empty their data directories. If those {noun}s \
             belong to another service, add --ignore-other-clusters"
        )
    }
}

/// Flag of `restore` and `recover`.
#[derive(Clone, Copy, Debug, Args)]
pub struct HoldGuard {
    /// Take writes at once, instead of waiting until a majority of --bootstrap-expect votes. Until
    /// then, a write is on one disk only, and another cluster could take writes too.
    #[arg(long)]
    no_hold: bool,
}

impl HoldGuard {
    /// Keeps or lifts the hold of a directory that was just restored. Returns a sentence for the
    /// operator if the node will wait for others. Blocks.
    pub fn settle(
        self,
        Program { noun, .. }: Program,
        node: &Config,
    ) -> anyhow::Result<Option<String>> {
        if self.no_hold {
            lift_hold(&node.data_dir)?;
            return Ok(None);
        }
        let expected = node.assembly.as_ref().map_or(0, |assembly| assembly.bootstrap_expect);
        let needed = expected / 2 + 1;
        let note =
            format!("The cluster takes no writes until {needed} of {expected} {noun}s vote.");
        Ok((needed > 1).then_some(note))
    }
}

/// Gives everything that root has written in a directory to its owner, because the node may run
/// as that user. What other users write is theirs already.
pub(crate) fn give_to_owner(directory: &Path, foreign: &[PathBuf]) -> anyhow::Result<()> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs root: .ci/run root-tests"]
    fn what_root_restores_belongs_to_the_owner_of_the_directory() {
        let directory = tempfile::tempdir().unwrap();
        let inner = directory.path().join("log/0001");
        fs::create_dir(directory.path().join("log")).unwrap();
        fs::write(&inner, "").unwrap();
        let foreign = directory.path().join("lost+found");
        fs::create_dir(&foreign).unwrap();
        let owner = |path: &Path| fs::metadata(path).unwrap().uid();
        let before = owner(&foreign);
        lchown(directory.path(), Some(65_532), Some(65_532)).unwrap();
        give_to_owner(directory.path(), &[]).unwrap();
        assert_eq!(owner(directory.path()), owner(&inner));
        assert_eq!(owner(&foreign), before);
    }
}
