//! The fence of a replica whose state has differed from that of a majority.
//!
//! A fenced node answers no caller and sends no snapshot. Its log is not in doubt, so it still
//! replicates and votes. `consensus/divergence/audit.rs` decides, and `node/monitor/fence.rs` keeps
//! the file up to date.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use tokio::sync::Notify;

use crate::identity::text_file::DataFiles;

const FILE: &str = "fenced";

/// Whether this node is fenced. An overridden fence is never up.
#[derive(Debug, Default)]
pub(crate) struct Fence {
    is_up: AtomicBool,
    /// What has differed, and where. It is set before the fence goes up.
    reason: Mutex<String>,
    is_overridden: bool,
    changed: Notify,
}

impl Fence {
    /// Returns the fence with which a node starts.
    pub(crate) fn load(files: &DataFiles, is_overridden: bool) -> Fence {
        let is_up = !is_overridden && is_saved(files);
        let saved = files.file(FILE).read().ok().flatten().and_then(|mut lines| lines.pop());
        let reason = saved.unwrap_or_else(|| "it has differed from a majority".into()).into();
        Fence { is_up: is_up.into(), reason, is_overridden, changed: Notify::new() }
    }

    pub(crate) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    /// Returns why the fence is up, if it is.
    pub(crate) fn reason(&self) -> Option<String> {
        self.is_up().then(|| self.reason.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }

    pub(crate) fn raise(&self, reason: String) {
        if !self.is_up() {
            *self.reason.lock().unwrap_or_else(PoisonError::into_inner) = reason;
            self.set(true);
        }
    }

    pub(crate) fn lift(&self) {
        self.set(false);
    }

    fn set(&self, is_up: bool) {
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

/// Records why the node is fenced, or that it is not, durably. Blocks.
pub(crate) fn save(files: &DataFiles, reason: Option<String>) -> io::Result<()> {
    match reason {
        Some(reason) => files.file(FILE).write(&[reason]),
        None => files.file(FILE).remove(),
    }
}
