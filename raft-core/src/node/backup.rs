//! Backups of a running node.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::error::{OperatorError, ReadError};
use crate::node::Node;
use crate::runtime::blocking::spawn_blocking;
use crate::storage::offline::backup::{BackupSummary, backup_snapshot, read_head};
use crate::storage::offline::error::{BackupError, OfflineError};
use crate::storage::offline::pending::{BackupSource, PendingBackup};
use crate::types::read_level::ReadLevel;

impl Node {
    /// Begins a backup of this node's last snapshot and the log after it. No snapshot is written,
    /// so the node can still be [rolled back](crate::guide::operations#rolling-upgrades).
    ///
    /// The backup has all writes that were acknowledged before the call. If no quorum confirms that
    /// within `timeout`, it has all that this node holds ([`PendingBackup::unconfirmed`]).
    ///
    /// Fails if the node has stopped, has no data, or cannot read its snapshot.
    ///
    /// # Examples
    /// ```no_run
    /// # async fn run(node: raft_core::Node) -> Result<(), Box<dyn std::error::Error>> {
    /// # let timeout = std::time::Duration::from_secs(5);
    /// node.begin_backup(timeout).await?.save("/var/backups/cluster.backup").await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn begin_backup(&self, timeout: Duration) -> Result<PendingBackup, BackupError> {
        let confirmed = match self.wait_for_read(ReadLevel::Linearizable, timeout).await {
            Err(ReadError::Stopped(reason)) => return Err(OperatorError::Stopped(reason).into()),
            other => other,
        };
        let source = BackupSource {
            files: self.running.files.clone(),
            identity: self.running.members.registry.identity(),
            log: Arc::clone(&self.running.log),
            offers: self.running.engine.offers().clone(),
            members: self.members().iter().map(Into::into).collect(),
            term: self.status().term,
            confirmed,
        };
        let opened = spawn_blocking(move || source.open()).await;
        Ok(opened.map_err(|_| OperatorError::Stopped(self.reason()))??)
    }

    /// Writes a fresh snapshot and copies it, with its checksums, into a new file from which
    /// [`restore`](crate::storage::offline::restore::restore) creates a new cluster. The file
    /// contains everything this node had applied at the time of the call, and is durable when this
    /// returns. Call [`Node::wait_for_read`] first to include everything that any member
    /// has acknowledged.
    ///
    /// The snapshot can end a rollback, so prefer [`Node::begin_backup`].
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

    /// Returns `true` if a backup is shown to be of this cluster: it has the cluster's id, and
    /// it lists the data directory of a present member. The id alone proves nothing, because
    /// an empty cluster with the member list of a lost one has the same. Ask before deleting one.
    ///
    /// Blocks while it reads the head of the file. Fails if that is not the head of a backup.
    pub fn owns_backup(&self, file: &Path) -> Result<bool, OfflineError> {
        let head = read_head(file)?;
        let listed = head.snapshot.and_then(|it| it.membership?.membership).unwrap_or_default();
        let mut members = listed.members.iter().chain(&head.members);
        let is_related = members.any(|it| self.knows(it.node_id, &it.incarnation));
        Ok(is_related && head.cluster_id[..] == self.cluster_id().as_bytes()[..])
    }
}
