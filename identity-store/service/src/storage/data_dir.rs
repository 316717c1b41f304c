//! Files that a manager keeps beside those of its node. All functions block.
//!
//! | name | content |
//! |---|---|
//! | `view` | the view of the accounts |
//! | `key-log.head` | the newest `SignedCheckpoint` of this manager |
//! | `admin.sock` | the socket for an operator's commands |
//! | `admin.removed` | empty; the manager has ended because it was removed |
//! | `admin.backed-up` | empty; its time is that of the last `backup` of the running manager |

use std::path::Path;

use identity_store::{IdentityStore, StoreError};
use raft_core::offline::error::OfflineError;
use raft_core::offline::rejoin;
pub use raft_core_ops::backup::request::note_backup;
pub(crate) use raft_core_ops::backup::request::noted_backup;

use crate::log_target::LOG;

pub(crate) const VIEW: &str = "view";
pub(crate) const KEY_LOG_HEAD: &str = "key-log.head";

/// Sets the data of a stopped manager aside that was replaced, so
/// that it joins its cluster again at the next start.
pub fn set_aside(data_dir: &Path) -> Result<(), OfflineError> {
    let kept = rejoin::set_aside(data_dir, &[VIEW, KEY_LOG_HEAD])?;
    tracing::warn!(
        target: LOG,
        kept = %kept.display(),
        "this manager was replaced by another of the same name, and now joins the cluster again; \
         its outdated data was set aside and can be deleted"
    );
    Ok(())
}

/// Records that this process ends on request while its manager starts, so that the view is not
/// taken for the cause.
pub fn abandon_start(data_dir: &Path) -> Result<(), StoreError> {
    IdentityStore::abandon_opening(&data_dir.join(VIEW))
}
