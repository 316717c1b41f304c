//! Keeps and ends the hold of a restored cluster (`identity/hold.rs`).

use std::sync::atomic::Ordering;

use crate::config::Config;
use crate::consensus::Engine;
use crate::identity::hold;
use crate::identity::text_file::DataFiles;
use crate::node::Node;
use crate::node::storage::NodeStorage;
use crate::runtime::tasks::blocking;

impl Node {
    /// Returns the number of voters that a restored or recovered cluster must reach before it takes
    /// its first write: a majority of
    /// [`bootstrap_expect`](crate::membership::Assembly::bootstrap_expect). Until then, commands
    /// wait as they do for a leader, and reads work.
    ///
    /// It is `None` for good once that number was reached, and with a list of members.
    #[must_use]
    pub fn awaited_voters(&self) -> Option<usize> {
        let is_held = self.running.observer.is_held.load(Ordering::Relaxed);
        is_held.then(|| hold::needed_voters(&self.running.config))
    }
}

/// Takes up the hold of the data directory. Call it before any command can arrive.
pub(super) fn resume(config: &Config, storage: &NodeStorage) {
    let is_held = hold::needed_voters(config) > 1 && hold::is_set(&storage.directory.files);
    storage.observer.is_held.store(is_held, Ordering::Relaxed);
}

/// Ends the hold once a committed membership has the `needed` voters. A node that joins gets its
/// hold before it gets any membership.
pub(super) async fn end_with_majority(engine: Engine, files: DataFiles, needed: usize) {
    let mut changed = engine.members_changed();
    loop {
        changed.mark_unchanged();
        let members = engine.members();
        if !members.changing && members.voters.len() >= needed {
            break;
        }
        if changed.changed().await.is_err() {
            return;
        }
    }
    if let Err(error) = blocking(move || hold::set(&files, false)).await {
        tracing::warn!(
            %error,
            "failed to remove the file restore-hold; the next start will retry, check the disk"
        );
    }
    if engine.observer().is_held.swap(false, Ordering::Relaxed) {
        tracing::info!("the restored cluster has a majority of its voters, and takes writes");
    }
}
