//! What the engine knows about the soundness of its data.

use std::sync::atomic::Ordering;

use crate::consensus::Engine;

impl Engine {
    /// Takes a step of the audit (`apply/audit.rs`), as the leader.
    pub(crate) fn audit(&self) {
        let history = &self.progress.history;
        let fence = &self.observer.fence;
        self.progress.audit.step(self.view.us(), self.term(), &self.members(), history, fence);
    }

    /// Returns whether the log lacks entries that it once had.
    pub(crate) fn has_lost_entries(&self) -> bool {
        self.lost.had().is_some()
    }

    /// Returns the log time until which there is no room for a new idempotency key.
    pub(crate) fn keys_full_until(&self) -> u64 {
        self.progress.keys_full_until.load(Ordering::Relaxed)
    }

    /// Returns the highest version among the applied commands.
    pub(crate) fn applied_version(&self) -> u32 {
        self.progress.version()
    }
}
