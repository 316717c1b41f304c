//! Backups of a running node.

use std::error::Error as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raft_core_base::disk::Floor;
use raft_core_wire::position::Position;

use crate::error::{OperatorError, ReadError};
use crate::node::running::Running;
use crate::node::{Node, NodeInternals, disk_at_start};
use crate::runtime::blocking::spawn_blocking;
use crate::runtime::tasks::blocking;
use crate::storage::live_backup::{
    BackupSource, PendingBackup, bytes_after, end_of_range, is_unused,
};
use crate::storage::log_room::NodeDisks;
use crate::storage::offline::backup::{BackupSummary, backup_snapshot, read_head};
use crate::storage::offline::error::{BackupError, OfflineError};
use crate::storage::snapshot::file::OpenSnapshot;
use crate::types::read_level::ReadLevel;

impl Node {
    /// Begins a backup with a fresh image of this node's state, so that a restore applies no
    /// command again. The image does not become the node's snapshot.
    ///
    /// It works like [`Node::begin_backup`] instead ([`PendingBackup::why_no_image`]) without a
    /// quorum, while an older `VERSION` can still read the data, and if the image does not fit on
    /// the node's disk or cannot be read back. `timeout` limits only the wait for a quorum.
    pub async fn begin_fresh_backup(
        &self,
        timeout: Duration,
    ) -> Result<PendingBackup, BackupError> {
        let confirmed = self.confirm_backup(timeout).await?;
        // A fenced node adds the entries after its image.
        let _pin = self.running.engine.offers().pin_log();
        let image = Box::pin(self.image_for_backup(&confirmed)).await;
        let why_no_image = image.as_ref().err().cloned();
        let mut backup = self.open_backup(confirmed, image.ok().flatten()).await?;
        backup.why_no_image = why_no_image;
        Ok(backup)
    }

    /// Returns `None` before the first command, because only the log shows that a backup is empty.
    async fn image_for_backup(
        &self,
        confirmed: &Result<Position, ReadError>,
    ) -> Result<Option<OpenSnapshot>, String> {
        let Running { engine, machine, config, files, log, .. } = &*self.running;
        // The state of a fenced replica may be the right one, and no replay would bring it back.
        if !matches!(confirmed, Ok(_) | Err(ReadError::Fenced)) {
            return Err("no quorum has confirmed the state".into());
        }
        if let Some(typed) = machine.typed.as_ref().filter(|it| engine.is_rollback_open(it.version))
        {
            return Err(format!("a rollback from VERSION {} is still possible", typed.version));
        }
        let log = Arc::clone(log);
        if blocking(move || is_unused(&*log)).await {
            return Ok(None);
        }

        if engine.offers().is_delayed() {
            return Err("a fresh image does not fit on the disk".into());
        }

        // The image must not make the disk low, and leaves room for a snapshot or the backup's
        // file.
        let files = files.clone();
        let space = blocking(move || files.disk().space(files.directory())).await;
        let marks = disk_at_start::marks(config);
        let room = space.map_or(u64::MAX, |space| {
            space.free_bytes.saturating_sub(marks.low_bytes(space.total_bytes)) / 2
        });
        engine.write_image(room).await.map(Some).map_err(|error| {
            format!("a fresh image has failed: {}", error.source().unwrap_or(&error))
        })
    }

    /// Begins a backup of this node's last snapshot and the log after it. No snapshot is written,
    /// so the node can still be [rolled back](crate::guide::operations#rolling-upgrades). A restore
    /// applies that log again, which [`Node::begin_fresh_backup`] avoids.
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
        self.open_backup(self.confirm_backup(timeout).await?, None).await
    }

    async fn confirm_backup(
        &self,
        timeout: Duration,
    ) -> Result<Result<Position, ReadError>, BackupError> {
        let mut confirmed = self.wait_for_read(ReadLevel::Linearizable, timeout).await;
        if confirmed.is_ok() {
            Box::pin(self.internal().compare_before_backup()).await;
            if self.internal().is_fenced() {
                confirmed = Err(ReadError::Fenced);
            }
        }
        match confirmed {
            Err(ReadError::Stopped(reason)) => Err(OperatorError::Stopped(reason).into()),
            other => Ok(other),
        }
    }

    async fn open_backup(
        &self,
        confirmed: Result<Position, ReadError>,
        image: Option<OpenSnapshot>,
    ) -> Result<PendingBackup, BackupError> {
        let source = self.backup_source(confirmed).await;
        let opened = spawn_blocking(move || source.open(image)).await;
        Ok(opened.map_err(|_| OperatorError::Stopped(self.reason()))??)
    }

    fn disks(&self) -> NodeDisks {
        let Running { machine, config, files, .. } = &*self.running;
        let mut directories = vec![files.directory().to_owned()];
        directories.extend(machine.disk.iter().map(|store| store.directory().to_owned()));
        NodeDisks { marks: disk_at_start::marks(config), directories }
    }

    async fn backup_source(&self, confirmed: Result<Position, ReadError>) -> BackupSource {
        BackupSource {
            replies: self.running.engine.replies_for_backup().await,
            files: self.running.files.clone(),
            disks: self.disks(),
            identity: self.running.members.registry.identity(),
            log: Arc::clone(&self.running.log),
            offers: self.running.engine.offers().clone(),
            members: self.members().iter().map(Into::into).collect(),
            term: self.status().term,
            confirmed,
        }
    }

    /// Writes a fresh snapshot and copies it, with its checksums, into a new file from which
    /// [`restore`](crate::storage::offline::restore::restore) creates a new cluster. The file
    /// contains everything this node had applied at the time of the call, and is durable when this
    /// returns. Call [`Node::wait_for_read`] first to include everything that any member
    /// has acknowledged.
    ///
    /// The snapshot can end a rollback, so prefer [`Node::begin_fresh_backup`].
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
        Box::pin(self.internal().compare_before_backup()).await;
        self.take_snapshot().await?;
        let (files, identity) =
            (self.running.files.clone(), self.running.members.registry.identity());
        let (term, to) = (self.status().term, to.into());
        let disks = self.disks();
        let copying = move || backup_snapshot(&files, &disks, identity, term, &to, &mut |_, _| {});
        let copied = spawn_blocking(copying).await;
        Ok(copied.map_err(|_| OperatorError::Stopped(self.reason()))??)
    }
}

impl NodeInternals<'_> {
    /// Returns the free space that a backup at this path must leave to the node.
    pub async fn backup_floor(self, to: &Path) -> Floor {
        let disks = self.disks();
        let to = to.to_owned();
        blocking(move || disks.backup_floor(&to)).await
    }

    /// Returns the size of the applied entries after a position, or `None` if the log cannot
    /// continue from there. Blocks.
    #[must_use]
    pub fn applied_bytes_after(self, after: Position) -> Option<u64> {
        bytes_after(&*self.running.log, after, self.status().applied)
    }

    /// Returns the index of the last entry that this node holds, whether or not it is committed.
    #[must_use]
    pub fn last_log_index(self) -> u64 {
        let state = self.running.log.state();
        state.last.or(state.purged).map_or(0, |it| it.index)
    }

    /// Returns the position that this log has at the index of `last`, and the log time of its last
    /// command after `after` and up to there. It is `None` if that entry was purged, or is beyond
    /// `committed`. Blocks.
    #[must_use]
    pub fn end_of_range(
        self,
        after: Position,
        last: Position,
        committed: Position,
    ) -> Option<(Position, Option<u64>)> {
        end_of_range(&*self.running.log, after, last, committed)
    }

    /// Begins a piece of the archived log: the applied entries after a position, as far as they fit
    /// into `max_bytes`, and at least one. Also returns the log time of its last command.
    pub async fn begin_piece(
        self,
        after: Position,
        max_bytes: u64,
    ) -> Result<(PendingBackup, Option<u64>), BackupError> {
        // What was applied is committed, whether or not this node leads.
        let applied = self.status().applied;
        let source = self.backup_source(Ok(applied)).await;
        let opened = spawn_blocking(move || source.open_piece(after, applied, max_bytes)).await;
        Ok(opened.map_err(|_| OperatorError::Stopped(self.reason()))??)
    }

    /// Returns `true` if a backup is shown to be of this cluster: it has the cluster's id, and
    /// it lists the data directory of a present member. The id alone proves nothing, because
    /// an empty cluster with the member list of a lost one has the same. Ask before deleting one.
    ///
    /// Blocks while it reads the head of the file. Fails if that is not the head of a backup.
    pub fn owns_backup(self, file: &Path) -> Result<bool, OfflineError> {
        let head = read_head(file)?;
        let listed = head.snapshot.and_then(|it| it.membership?.membership).unwrap_or_default();
        let mut members = listed.members.iter().chain(&head.members);
        let is_related = members.any(|it| self.knows(it.node_id, &it.incarnation));
        Ok(is_related && head.cluster_id[..] == self.cluster_id().as_bytes()[..])
    }
}
