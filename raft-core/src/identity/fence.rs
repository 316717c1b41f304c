//! The fence of a replica whose state has differed from that of a majority.
//!
//! A fenced node answers no caller and sends no snapshot. Its log is not in doubt, so it still
//! replicates and votes. `consensus/apply/audit.rs` decides, and `node/monitor/fence.rs` keeps the
//! file up to date.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::Notify;

use crate::identity::text_file::DataFiles;

const FILE: &str = "fenced";

/// Whether this node is fenced. An overridden fence is never up.
#[derive(Debug, Default)]
pub(crate) struct Fence {
    is_up: AtomicBool,
    is_overridden: bool,
    changed: Notify,
}

impl Fence {
    /// Returns the fence with which a node starts.
    pub(crate) fn load(files: &DataFiles, is_overridden: bool) -> Fence {
        let is_up = !is_overridden && is_saved(files);
        Fence { is_up: is_up.into(), is_overridden, changed: Notify::new() }
    }

    pub(crate) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, is_up: bool) {
        if !self.is_overridden && self.is_up.swap(is_up, Ordering::Relaxed) != is_up {
            self.changed.notify_one();
        }
    }

    /// Waits for a change since the last call. Only one task may call it.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }
}

/// Returns whether the directory is that of a fenced node.
pub(crate) fn is_saved(files: &DataFiles) -> bool {
    files.file(FILE).exists()
}

/// Records whether the node is fenced, durably. Blocks.
pub(crate) fn save(files: &DataFiles, is_up: bool) -> io::Result<()> {
    match is_up {
        true => files.file(FILE).write(&["the state differs from that of a majority".into()]),
        false => files.file(FILE).remove(),
    }
}
