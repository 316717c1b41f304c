//! `doctor`: looks for what goes wrong in practice, and says what to do about it.

pub mod finding;
mod network;
pub mod relays;
mod running;

use std::fs::DirEntry;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use raft_core::offline::preflight::{certificate_expiry, disk_speed};
use raft_core_disk::{Disk as _, RealDisk};
use raft_core_net::descriptors;

use crate::config::ManagerConfig;
use crate::limits::system;
use crate::operator::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use crate::operator::doctor::running::State;
use crate::telemetry::troubleshooting;

/// Days before the end of a certificate at which it should be renewed.
const RENEW_DAYS: u64 = 30;
/// Free space below which a disk is soon full, in bytes.
const LITTLE_SPACE: u64 = 2 << 30;
/// Memory that a small cluster needs, with what a snapshot takes, in bytes.
const LITTLE_MEMORY: u64 = 64 << 20;
/// Number of files below which connections become fewer than configured.
const FEW_FILES: usize = 10_000;
/// Memory that each account adds to that, in bytes: 0.7 GB for a million.
const ACCOUNT_MEMORY: u64 = 640;

/// Checks the surroundings of a manager with these settings, running or not.
pub async fn examine(config: &ManagerConfig, needs_discovery: bool) -> Vec<(String, Finding)> {
    let state = State::of(&config.node.data_dir).await;
    let mut findings = vec![
        ("certificate", certificate(config)),
        ("directory", directory(&config.node.data_dir)),
        ("disk", disk(config)),
        ("files", files()),
        ("memory", memory(state.own().map_or(0, |own| own.accounts))),
    ];
    findings.extend(replaced(&config.node.data_dir).into_iter().map(|it| ("replaced", it)));
    findings.extend(network::ports(config, &state, needs_discovery));
    findings.extend(network::names(config, &state).await.into_iter().map(|it| ("others", it)));
    findings.extend(state.findings());
    findings.into_iter().map(|(check, finding)| (check.to_owned(), finding)).collect()
}

fn certificate(config: &ManagerConfig) -> Finding {
    let Some(tls) = &config.node.tls else { return Wrong("there is none".into()) };
    match certificate_expiry(tls) {
        Err(error) => Wrong(error.to_string()),
        Ok(until) => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            let days = until.saturating_sub(now).as_secs() / 86_400;
            let left = format!("valid for {days} more days");
            match days {
                0..RENEW_DAYS => {
                    Doubtful(format!("{left}. {}", troubleshooting::RENEW_CERTIFICATE))
                }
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
    let space = format!("{}, {:.1} GB free", data_dir.display(), free as f64 / 1e9);
    let mut doubts = Vec::new();
    if let Some(name) = system::fleeting_file_system(&existing) {
        doubts.push(format!(
            "it is on {name}, which is gone with the container or the machine's next start: mount \
             a volume or a disk there"
        ));
    }
    if free < LITTLE_SPACE {
        doubts.push(
            "when most managers have little space, they accept no changes: free some disk \
             space"
                .into(),
        );
    }
    match doubts.is_empty() {
        true => Fine(space),
        false => Doubtful(format!("{space}; {}", doubts.join("; "))),
    }
}

/// Names the folders into which a replaced manager has moved its data. Nothing deletes them.
fn replaced(data_dir: &Path) -> Vec<Finding> {
    let mut folders = entries(data_dir);
    folders.retain(|it| it.file_name().to_string_lossy().starts_with("replaced-"));
    folders.sort_by_key(DirEntry::file_name);
    let describe = |folder: &DirEntry| {
        Doubtful(format!(
            "{} holds {:.1} MB of outdated data: delete it once this manager has joined again",
            folder.path().display(),
            size(folder) as f64 / 1e6
        ))
    };
    folders.iter().map(describe).collect()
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

fn disk(config: &ManagerConfig) -> Finding {
    match disk_speed(&existing_part(&config.node.data_dir), &config.node) {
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
fn memory(accounts: u64) -> Finding {
    let needed = LITTLE_MEMORY + accounts * ACCOUNT_MEMORY;
    match system::memory_limit() {
        Some(limit) if limit < needed => {
            Doubtful(format!("limited to {} MB: allow at least {}", limit >> 20, needed >> 20))
        }
        Some(limit) if limit < 1 << 50 => Fine(format!("limited to {} MB", limit >> 20)),
        _ => Fine("not limited".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
