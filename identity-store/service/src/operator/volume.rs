//! Replaces the contents of a data directory that cannot itself be moved, such as a volume. No data
//! is deleted. All functions block.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use anyhow::{Result, bail, ensure};
use raft_core::internal::contents::BackupContents;
use raft_core::offline::backup::verify_backup;
use raft_core::offline::identity::identity;
use raft_core_base::disk::{Disk as _, RealDisk};
use raft_core_ops::internal::backup::restore::contents::Content;

use crate::clock::unix_ms;
use crate::operator::particulars::MANAGER;

/// Beginning of the names of folders with former data, which `doctor` reports.
const KEPT: &str = "replaced-";
const AUDIT_LOG: &str = "audit.log";

/// Fails unless a backup is fit to replace a cluster's data while nobody reads warnings.
pub fn check_backup(file: &Path) -> Result<()> {
    ensure!(!verify_backup(file)?.is_fenced, "this backup is of a fenced manager: choose another");
    match (MANAGER.content)(BackupContents::open(file)?)? {
        Content::Data(_) => Ok(()),
        other => bail!("this backup is {other}. Choose another"),
    }
}

/// Moves a stopped manager's files into a folder `replaced-TIME`. If the directory has the folder
/// `restored`, its files take their place. The audit log goes on.
pub fn reset(data_dir: &Path, restored: Option<&str>) -> Result<()> {
    ensure!(!identity(data_dir).is_ok_and(|it| it.in_use), "its manager still runs: stop it");
    let mut old = names_in(data_dir)?;
    old.retain(|name| Some(name.as_str()) != restored);
    if !old.is_empty() {
        let kept = data_dir.join(format!("{KEPT}{}", unix_ms()));
        RealDisk.create_dir(&kept)?;
        move_all(&old, data_dir, &kept)?;
    }
    let Some(new) = restored.map(|name| data_dir.join(name)).filter(|it| it.exists()) else {
        return Ok(());
    };
    let mut names = names_in(&new)?;
    if let Ok(mut log) = File::options().append(true).open(data_dir.join(AUDIT_LOG)) {
        io::copy(&mut File::open(new.join(AUDIT_LOG))?, &mut log)?;
        log.sync_all()?;
    } else {
        names.push(AUDIT_LOG.into());
    }
    names.reverse();
    move_all(&names, &new, data_dir)?;
    Ok(fs::remove_dir_all(new)?)
}

/// Lists the log first and the identity last. No manager starts with an identity but without its
/// log, so an interrupted move cannot be taken for a whole directory.
fn names_in(directory: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| !name.starts_with(KEPT) && name != AUDIT_LOG && name != "lost+found");
    names.sort_by_key(|name| (name != "log", name == "identity"));
    Ok(names)
}

fn move_all(names: &[String], from: &Path, to: &Path) -> io::Result<()> {
    for name in names {
        RealDisk.rename(&from.join(name), &to.join(name))?;
        RealDisk.sync_dir(to)?;
        RealDisk.sync_dir(from)?;
    }
    Ok(())
}
