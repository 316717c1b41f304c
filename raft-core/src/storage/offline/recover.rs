//! Makes a new cluster from the data of one member, in its own data directory, when the majority of
//! the old cluster is lost.
//!
//! The order of the steps ensures that no node starts from an incomplete directory: the old
//! identity stays until the new one replaces it, and both state that there is a log.

use std::path::{Path, PathBuf};
use std::{fs, io};

use raft_core_base::disk::{Disk as _, RealDisk, replace};

use crate::storage::offline::backup::{Tail, backup, verify_backup};
use crate::storage::offline::error::OfflineError;
use crate::storage::offline::locked_dir::lock_data_dir;
use crate::storage::offline::restore::{Restore, Restored, check_members, restore_into};

/// Backup of the old data. It exists while a recovery is incomplete.
const BACKUP: &str = "recovery.backup";

/// Name of the backup until it is complete.
const NEWER_BACKUP: &str = "recovery.backup.new";

/// Beginning of the name of the directory that keeps the old files.
const KEPT: &str = "before-recovery-";

/// Names that a node gives in its data directory, besides its lock and identity (`identity.rs`).
pub(super) const NODE_FILES: &str = "log log.restoring snapshots signing-key promise seen starts \
    retired reached lost peers addresses reserve schema clock log-time restore-hold feed-replies \
    fenced inherited restore-point";

/// Result of a recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovered {
    /// The new cluster, and the content that it has.
    pub restored: Restored,
    /// Directory with the old files, and a backup of them (`recovery.backup`) from which
    /// [`restore`](crate::offline::restore::restore) creates further members. Delete it once the
    /// new cluster has everything that it should have.
    pub kept: PathBuf,
    /// Files and folders that [`recover_only`] has left in their places.
    pub left: Vec<PathBuf>,
}

/// Replaces the content of the data directory of a stopped node by that of a member of a **new**
/// cluster with the given members. The new cluster has the whole log of this node, also entries
/// that were perhaps never committed. **Commands that the old cluster has acknowledged are lost if
/// this node did not have them.** Use it on the member with the newest entry, and only if a
/// majority is lost for good: if the others return, they are another cluster.
///
/// The old files are kept in the directory. If the call is interrupted, the directory holds the old
/// cluster's member or the new one's, or else no node starts from it; repeating the call is always
/// possible.
///
/// Every file in the directory counts as old, because it may be the state machine's. Prefer
/// [`recover_only`] if the directory may hold anything else.
///
/// # Errors
/// [`OfflineError::InUse`] while the node runs; [`OfflineError::Damaged`] if its log is damaged;
/// [`OfflineError::Refused`] if the members are invalid, or no node was ever started there. Nothing
/// is changed in these cases.
pub fn recover(restore: &Restore) -> Result<Recovered, OfflineError> {
    recover_with(restore, &|_| true)
}

/// Works like [`recover`], but sets only the node's own files aside, and the files or folders of
/// the state machine, which `machine` names. Backups, certificates and all else stay in place.
pub fn recover_only(restore: &Restore, machine: &[&str]) -> Result<Recovered, OfflineError> {
    recover_with(restore, &|name| {
        machine.contains(&name) || NODE_FILES.split(' ').any(|own| own == name)
    })
}

fn recover_with(
    restore: &Restore,
    is_old: &dyn Fn(&str) -> bool,
) -> Result<Recovered, OfflineError> {
    check_members(restore)?;
    let data_dir = &restore.data_dir;
    let saved = data_dir.join(BACKUP);
    // The log is moved away first and gets its name last. Where it is, no recovery is under way,
    // and a backup found beside it is older than the log.
    if data_dir.join("log").exists() || !saved.exists() {
        let newer = data_dir.join(NEWER_BACKUP);
        let replaced = match fs::remove_file(&newer) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => {
                backup(data_dir, &newer, Tail::Whole)?;
                RealDisk.rename(&newer, &saved)
            }
        };
        replaced.map_err(|source| OfflineError::io(&newer, source))?;
    }
    let content = verify_backup(&saved)?;
    let kept = data_dir.join(format!("{KEPT}{}", content.time_unix_ms));
    let left = set_aside(data_dir, &kept, is_old)?;
    let restored = restore_into(&saved, restore)?;
    let moved = RealDisk.rename(&saved, &kept.join(BACKUP));
    let moved =
        moved.and_then(|()| RealDisk.sync_dir(&kept)).and_then(|()| RealDisk.sync_dir(data_dir));
    moved.map_err(|source| OfflineError::io(&saved, source))?;
    Ok(Recovered { restored, kept, left })
}

/// Moves the old files to `kept`, the log first, and copies the identity. Files that are there
/// already were moved by an earlier attempt, so their successors are remains of that attempt.
/// Returns the files that are not old.
fn set_aside(
    data_dir: &Path,
    kept: &Path,
    is_old: &dyn Fn(&str) -> bool,
) -> Result<Vec<PathBuf>, OfflineError> {
    let _lock = lock_data_dir(data_dir)?;
    let move_all = || -> io::Result<Vec<PathBuf>> {
        RealDisk.create_dir(kept)?;
        let mut names = Vec::new();
        for entry in fs::read_dir(data_dir)? {
            names.push(entry?.file_name());
        }
        names.retain(|name| {
            let name = name.to_string_lossy();
            !["lock", "identity", BACKUP, "lost+found"].contains(&&*name) && !name.starts_with(KEPT)
        });
        let left = names.extract_if(.., |name| !is_old(&name.to_string_lossy()));
        let left = left.map(|name| data_dir.join(name)).collect();
        names.sort_by_key(|name| name != "log");
        let copy = kept.join("identity");
        if !copy.exists() {
            replace(&RealDisk, &copy, &fs::read(data_dir.join("identity"))?)?;
        }
        for name in names {
            let (from, to) = (data_dir.join(&name), kept.join(&name));
            match (to.exists(), from.is_dir()) {
                (false, _) => RealDisk.rename(&from, &to)?,
                (true, true) => fs::remove_dir_all(&from)?,
                (true, false) => fs::remove_file(&from)?,
            }
            RealDisk.sync_dir(kept)?;
            RealDisk.sync_dir(data_dir)?;
        }
        Ok(left)
    };
    move_all().map_err(|source| OfflineError::io(data_dir, source))
}
