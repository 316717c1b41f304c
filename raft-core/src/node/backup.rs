//! Backups of a running node.

use std::path::{Path, PathBuf};

use crate::error::OperatorError;
use crate::node::Node;
use crate::runtime::blocking::spawn_blocking;
use crate::storage::offline::backup::{BackupSummary, backup_snapshot, read_head};
use crate::storage::offline::error::{BackupError, OfflineError};

impl Node {
    /// Writes a fresh snapshot and copies it, with its checksums, into a new file from which
    /// [`restore`](crate::storage::offline::restore::restore) creates a new cluster. The file
    /// contains everything this node had applied at the time of the call, and is durable when this
    /// returns. Call [`Node::wait_for_read`] first to include everything that any member
    /// has acknowledged.
    ///
    /// Fails if the file exists, if nothing was applied yet, and on errors of the disk or the state
    /// machine.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// node.wait_for_read(raft_core::ReadLevel::Linearizable, timeout).await?;
    /// node.backup("/var/backups/cluster.backup").await?;
    /// # Ok(())
    /// # }
    /// ```
    #[doc(alias("snapshot_save", "export_snapshot"))]
    pub async fn backup(&self, to: impl Into<PathBuf>) -> Result<BackupSummary, BackupError> {
        self.take_snapshot().await?;
        let (files, identity) =
            (self.running.files.clone(), self.running.members.registry.identity());
        let (term, to) = (self.status().term, to.into());
        let copying = move || backup_snapshot(&files, identity, term, &to, &mut |_, _| {});
        let copied = spawn_blocking(copying).await;
        Ok(copied.map_err(|_| OperatorError::Stopped(self.reason()))??)
    }

    /// Returns `true` if a backup is shown to be of this cluster: it has the cluster's id, and its
    /// snapshot lists the data directory of a present member. The id alone proves nothing, because
    /// an empty cluster with the member list of a lost one has the same. Ask before deleting one.
    ///
    /// Blocks while it reads the head of the file. Fails if that is not the head of a backup.
    pub fn owns_backup(&self, file: &Path) -> Result<bool, OfflineError> {
        let head = read_head(file)?;
        let listed = head.snapshot.and_then(|it| it.membership?.membership).unwrap_or_default();
        let is_related = listed.members.iter().any(|it| self.knows(it.node_id, &it.incarnation));
        Ok(is_related && head.cluster_id[..] == self.cluster_id().as_bytes()[..])
    }
}
