//! Check of the log of a stopped node.

use std::path::Path;
use std::sync::Arc;

use raft_core::offline::error::OfflineError;
use raft_core::offline::log::verify_log;
use raft_core_base::disk::ReadOnlyDisk;
use raft_core_base::log::WalError;
use raft_core_base::log::read_only::ReadOnlyLog;

use crate::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use crate::program::DAMAGED_DATA;

/// Reads the log, if there is one, without its lock, which would make a start fail.
pub(super) fn examine(data_dir: &Path) -> Option<Finding> {
    let directory = data_dir.join("log");
    if !directory.is_dir() {
        return None;
    }
    match ReadOnlyLog::open(Arc::new(ReadOnlyDisk), &directory) {
        Ok(log) => log.map(|_| Fine("it is intact".into())),
        Err(WalError::Corrupt { .. } | WalError::MissingSegment { .. }) => confirm_damage(data_dir),
        Err(error) => Some(Doubtful(format!("it could not be checked: {error}"))),
    }
}

/// Reads the log again under its lock, because the writes of a node that has just started can look
/// like damage. Such a node has the lock already.
fn confirm_damage(data_dir: &Path) -> Option<Finding> {
    match verify_log(data_dir) {
        Ok(_) | Err(OfflineError::InUse { .. }) => None,
        Err(OfflineError::Damaged { file, offset, why }) => Some(Wrong(format!(
            "{} is damaged at byte {offset}: {why}. {DAMAGED_DATA}",
            file.display()
        ))),
        Err(error) => Some(Doubtful(format!("it could not be checked: {error}"))),
    }
}
