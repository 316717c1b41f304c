//! Steps towards a new cluster from a backup, or from the data of one node.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use raft_core::Config;
use raft_core::membership::Member;
use raft_core::offline::restore::Restore;
use rustix::process::geteuid;
use tokio::time::timeout;

use crate::clock::unix_ms;

/// Maximum time to wait for another node: two dead name servers, and a far host. One that is
/// overlooked would go on as a second cluster.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);

/// Returns the member to restore. One that finds the others by itself forms a cluster alone, and
/// the others join it. Those of a fixed list are all restored.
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
pub async fn running_others(node: &Config) -> Vec<String> {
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
        // A slow name server must not make a running node seem absent.
        raft_core_net::resolve(address).await.is_ok()
            && matches!(timeout(ANSWER_TIMEOUT, raft_core_net::dial(address)).await, Ok(Ok(_)))
    };
    let answered = join_all(others.iter().map(answers)).await;
    others.into_iter().zip(answered).filter_map(|(other, runs)| runs.then_some(other)).collect()
}

/// Gives everything that root has written in a directory to its owner, because the node may run
/// as that user. What other users write is theirs already.
pub fn give_to_owner(directory: &Path, foreign: &[PathBuf]) -> anyhow::Result<()> {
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
