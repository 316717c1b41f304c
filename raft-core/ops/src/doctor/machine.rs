//! Checks of the machine: certificate, disk and limits.

use std::fs::DirEntry;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use raft_core::Config;
use raft_core::internal::preflight::{certificate_expiry, disk_speed};
use raft_core_base::disk::{Disk as _, RealDisk};
use raft_core_base::memory::Memory;
use raft_core_net::descriptors;

use crate::backup::store::directory::backups_below;
use crate::cli::output::free_space;
use crate::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use crate::doctor::system;
use crate::program::Program;

/// Days before the end of a certificate at which it should be renewed.
const RENEW_DAYS: u64 = 30;
/// Free space below which a disk is soon full, in bytes.
const LITTLE_SPACE: u64 = 2 << 30;
/// Memory that a small cluster needs, with what a snapshot takes, in bytes.
const LITTLE_MEMORY: u64 = 64 << 20;
/// Number of files below which connections become fewer than configured.
const FEW_FILES: usize = 10_000;

/// Checks the machine of a node whose data takes `data_memory` bytes of memory.
pub(super) fn examine(
    program: Program,
    node: &Config,
    data_memory: u64,
) -> Vec<(&'static str, Finding)> {
    let mut findings = vec![
        ("certificate", certificate(program, node)),
        ("directory", directory(&node.data_dir)),
        ("disk", disk(node)),
        ("files", files()),
        ("memory", memory(LITTLE_MEMORY + data_memory)),
    ];
    findings.extend(replaced(&node.data_dir).into_iter().map(|it| ("replaced", it)));
    findings.extend(backups_inside(&node.data_dir).map(|it| ("backups", it)));
    findings
}

fn certificate(program: Program, node: &Config) -> Finding {
    let Some(tls) = &node.tls else { return Doubtful("there is none".into()) };
    match certificate_expiry(tls) {
        Err(error) => Wrong(error.to_string()),
        Ok(until) => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            let days = until.saturating_sub(now).as_secs() / 86_400;
            let left = format!("valid for {days} more days");
            match days {
                0..RENEW_DAYS => Doubtful(format!(
                    "{left}. Run `{} certs renew` where the CA's key is, and bring the new \
                     certificate and its key to each {}",
                    program.invocation(),
                    program.noun
                )),
                _ => Fine(left),
            }
        }
    }
}

fn directory(data_dir: &Path) -> Finding {
    let existing = existing_part(data_dir);
    let free = match RealDisk.space(&existing) {
        Ok(space) => space.free_bytes,
        Err(error) => return Wrong(format!("{}: {error}", existing.display())),
    };
    let space = format!("{}, {} free", data_dir.display(), free_space(free));
    let mut doubts = Vec::new();
    if let Some(name) = system::fleeting_file_system(&existing) {
        doubts.push(format!(
            "it is on {name}, which is gone with the container or the machine's next start: mount \
             a volume or a disk there"
        ));
    }
    if free < LITTLE_SPACE {
        doubts.push(
            "when most members have little space, they accept no changes: free some disk \
             space"
                .into(),
        );
    }
    match doubts.is_empty() {
        true => Fine(space),
        false => Doubtful(format!("{space}; {}", doubts.join("; "))),
    }
}

/// Names the folders into which a replaced node has moved its data. Nothing deletes them.
fn replaced(data_dir: &Path) -> Vec<Finding> {
    let mut folders = entries(data_dir);
    folders.retain(|it| it.file_name().to_string_lossy().starts_with("replaced-"));
    folders.sort_by_key(DirEntry::file_name);
    let describe = |folder: &DirEntry| {
        Doubtful(format!(
            "{} holds {:.1} MB of outdated data: delete it once this member has joined again",
            folder.path().display(),
            size(folder) as f64 / 1e6
        ))
    };
    folders.iter().map(describe).collect()
}

/// Names a backup that would be lost with the data. The one that `recover` leaves is meant to be.
fn backups_inside(data_dir: &Path) -> Option<Finding> {
    let all = backups_below(data_dir).ok()?;
    let file = all.iter().find(|it| !it.ends_with("recovery.backup"))?;
    Some(Doubtful(format!(
        "{} lies in the data directory, which must be emptied before a restore. Move all backups \
         out of it, and keep --backup-dir outside it too",
        file.display()
    )))
}

/// Returns the bytes of a file, or of all readable ones below a folder. Links are not followed.
fn size(entry: &DirEntry) -> u64 {
    match entry.metadata() {
        Ok(found) if found.is_dir() => entries(&entry.path()).iter().map(size).sum(),
        Ok(found) => found.len(),
        Err(_) => 0,
    }
}

fn entries(directory: &Path) -> Vec<DirEntry> {
    std::fs::read_dir(directory).into_iter().flatten().flatten().collect()
}

/// Returns the data directory, or that of its parents in which it would be created.
fn existing_part(data_dir: &Path) -> PathBuf {
    // The parent of a relative path of one name is an empty path.
    let data_dir = std::path::absolute(data_dir).unwrap_or_else(|_| data_dir.to_owned());
    let existing = data_dir.ancestors().find(|path| path.is_dir()).map(Path::to_owned);
    existing.unwrap_or(data_dir)
}

fn disk(node: &Config) -> Finding {
    match disk_speed(&existing_part(&node.data_dir), node) {
        Err(error) => Wrong(error.to_string()),
        Ok(speed) => {
            let said = format!("a write takes {:.1?}, slow ones {:.1?}", speed.median, speed.slow);
            match speed.advised_election_timeout {
                None => Fine(said),
                Some(_) => Doubtful(format!(
                    "{said}: too slow for the election timeout, which may cause needless \
                     elections; use a local disk"
                )),
            }
        }
    }
}

fn files() -> Finding {
    let limit = descriptors::raise();
    let said = format!("a process may open {limit} files");
    match limit < FEW_FILES {
        true => Doubtful(format!(
            "{said}: only half of them are available for client connections. Raise `ulimit -n`"
        )),
        false => Fine(said),
    }
}

/// Reads the limit of the container or service.
fn memory(needed: u64) -> Finding {
    match Memory::read().filter(|it| it.is_limited).map(|it| it.total_bytes) {
        Some(limit) if limit < needed => {
            Doubtful(format!("limited to {} MB: allow at least {}", limit >> 20, needed >> 20))
        }
        Some(limit) => Fine(format!("limited to {} MB", limit >> 20)),
        None => Fine("not limited".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_in_the_data_directory_is_named_unless_a_recovery_left_it() {
        let data = tempfile::tempdir().unwrap();
        let folder = data.path().join("folder");
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("recovery.backup"), "").unwrap();
        assert!(backups_inside(data.path()).is_none());
        std::fs::write(folder.join("daily.backup"), "").unwrap();
        let found = backups_inside(data.path());
        assert!(matches!(found, Some(Doubtful(it)) if it.contains("daily.backup lies in")));
    }

    #[test]
    fn data_that_was_set_aside_is_named_with_its_size() {
        let data = tempfile::tempdir().unwrap();
        for folder in ["log", "replaced-7", "replaced-7/log"].map(|it| data.path().join(it)) {
            std::fs::create_dir(&folder).unwrap();
            std::fs::write(folder.join("file"), vec![0; 100_000]).unwrap();
        }
        let found = replaced(data.path());
        assert!(matches!(&found[..], [Doubtful(it)] if it.contains("replaced-7 holds 0.2 MB")));
    }
}
