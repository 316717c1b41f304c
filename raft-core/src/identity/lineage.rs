//! The lineage of a cluster: the id of the cluster in which its history began. This is its own id,
//! or after a restore the lineage of the cluster that was backed up. It never changes.
//!
//! A restored node gets it from its backup. A member that joins a restored cluster learns it from
//! the first member that connects, before it holds any entry. A node that sends no lineage does not
//! contradict it.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core_wire::member::ClusterId;

use crate::error::CallerRejected;
use crate::identity::cluster_line::NO_CLUSTER;
use crate::identity::text_file::{DataFiles, TextFile, read_id};

const LINE: &str = "lineage ";

/// Returns the line for a history that began in another cluster.
pub(crate) fn lineage_line(lineage: ClusterId) -> String {
    format!("{LINE}{lineage}")
}

/// Parses the lineage line; `None` for any other line.
pub(crate) fn read_lineage(line: &str) -> Option<ClusterId> {
    read_id(line.strip_prefix(LINE)?).map(ClusterId::new)
}

/// The lineage that this node knows, and the file that stores it.
#[derive(Debug)]
pub(crate) struct Lineage {
    identity: TextFile,
    restored: Mutex<Option<ClusterId>>,
    /// Whether a write has failed. A refused member calls again at once, so only the first
    /// failure is logged.
    has_failed: AtomicBool,
}

impl Lineage {
    /// Starts with the lineage in the node's identity.
    pub(crate) fn new(files: &DataFiles, restored: Option<ClusterId>) -> Lineage {
        Lineage {
            identity: files.file("identity"),
            restored: Mutex::new(restored),
            has_failed: AtomicBool::new(false),
        }
    }

    /// Returns the lineage if the cluster was restored; `None` if it was not, as far as is known.
    pub(crate) fn restored(&self) -> Option<ClusterId> {
        *self.known()
    }

    /// Returns whether the lineage from a member is known already, so that [`Lineage::learn`] does
    /// not block.
    pub(crate) fn knows(&self, said: &[u8]) -> bool {
        said.is_empty() || self.known().is_some_and(|known| *said == known)
    }

    /// Adopts the lineage from a member of the same cluster. It is made durable before it is used,
    /// so this blocks the first time.
    pub(crate) fn learn(&self, said: &[u8]) -> Result<(), CallerRejected> {
        if said.is_empty() {
            return Ok(());
        }
        let said: ClusterId =
            said.try_into().map_err(|_| CallerRejected::Anonymous("no lineage id"))?;
        if said == NO_CLUSTER {
            return Err(CallerRejected::Anonymous("no lineage id"));
        }
        let mut known = self.known();
        match *known {
            Some(known) if known == said => return Ok(()),
            Some(_) => return Err(CallerRejected::Cluster),
            None => {}
        }
        self.keep(said).map_err(|error| {
            if !self.has_failed.swap(true, Ordering::Relaxed) {
                tracing::error!(
                    %error,
                    "failed to persist the cluster's permanent id (lineage id); refusing the peer \
                     until the disk accepts the write, so check this node's disk"
                );
            }
            CallerRejected::Unremembered
        })?;
        *known = Some(said);
        Ok(())
    }

    fn keep(&self, said: ClusterId) -> io::Result<()> {
        let lines = self.identity.read().map_err(io::Error::other)?;
        let mut lines = lines.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))?;
        lines.push(lineage_line(said));
        self.identity.write(&lines)
    }

    fn known(&self) -> MutexGuard<'_, Option<ClusterId>> {
        self.restored.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
