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
pub(crate) use raft_core_ops::internal::backup::request::noted_backup;

pub(crate) use crate::config::program::{KEY_LOG_HEAD, VIEW};

/// Records that this process ends on request while its manager starts, so that the view is not
/// taken for the cause.
pub fn abandon_start(data_dir: &Path) -> Result<(), StoreError> {
    IdentityStore::abandon_opening(&data_dir.join(VIEW))
}
