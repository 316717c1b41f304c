//! Files that a manager keeps beside those of its node. All functions block.
//!
//! | name | content |
//! |---|---|
//! | `view` | the view of the accounts |
//! | `key-log.head` | the newest `SignedCheckpoint` of this manager |
//! | `admin.sock` | the socket for an operator's commands |
//! | `admin.removed` | empty; the manager has ended because it was removed |
//! | `admin.backed-up` | empty; its time is that of the last `backup` of the running manager |

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use identity_store::{IdentityStore, StoreError};
use raft_core::offline::error::OfflineError;
use raft_core::offline::rejoin;

const LOG: &str = "telegraph_manager::data_dir";

pub(crate) const VIEW: &str = "view";
pub(crate) const KEY_LOG_HEAD: &str = "key-log.head";
pub(crate) const SOCKET: &str = "admin.sock";
pub(crate) const REMOVED: &str = "admin.removed";
pub(crate) const BACKED_UP: &str = "admin.backed-up";

/// Sets the data of a stopped manager aside that [was replaced](raft_core::Node::is_replaced), so
/// that it joins its cluster again at the next start.
pub fn set_aside(data_dir: &Path) -> Result<(), OfflineError> {
    let kept = rejoin::set_aside(data_dir, &[VIEW, KEY_LOG_HEAD])?;
    tracing::warn!(
        target: LOG,
        kept = %kept.display(),
        "another manager has had this name meanwhile: this one joins again, and its outdated data \
         can be deleted"
    );
    Ok(())
}

/// Records that this process ends on request while its manager starts, so that the view is not
/// taken for the cause.
pub fn abandon_start(data_dir: &Path) -> Result<(), StoreError> {
    IdentityStore::abandon_opening(&data_dir.join(VIEW))
}

/// Records that a backup was made now, for the manager's metrics.
pub fn note_backup(data_dir: &Path) -> io::Result<()> {
    // The last one may belong to root, and root must not follow a link of the manager's user.
    let _ = fs::remove_file(data_dir.join(BACKED_UP));
    File::create_new(data_dir.join(BACKED_UP)).map(drop)
}

/// Returns the time of the last [`note_backup`], since 1970, unless that is in the future.
pub(crate) fn noted_backup(data_dir: &Path) -> Option<Duration> {
    let made = fs::metadata(data_dir.join(BACKED_UP)).ok()?.modified().ok()?;
    made.elapsed().and(made.duration_since(UNIX_EPOCH)).ok()
}

/// Leaves word for commands that find no manager. If that fails, they only say less.
pub(crate) fn note_removal(data_dir: &Path) {
    let _ = File::create_new(data_dir.join(REMOVED));
}

pub(crate) fn forget_removal(data_dir: &Path) {
    let _ = fs::remove_file(data_dir.join(REMOVED));
}

pub(crate) fn was_removed(data_dir: &Path) -> bool {
    data_dir.join(REMOVED).exists()
}
