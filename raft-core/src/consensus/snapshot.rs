//! Handles the engine's snapshots: when one is written, which log entries it replaces, and
//! snapshots received from the leader.

pub(crate) mod compaction;
pub(crate) mod receive;

use futures_util::Stream;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft as proto;
use tonic::Status as Refusal;

use crate::consensus::Engine;
use crate::runtime::blocking::spawn_blocking;
use crate::state_machine::MachineError;
use crate::storage::replies::ReplyStore;
use crate::storage::replies::earlier::EarlierReplies;
use crate::storage::snapshot::file::OpenSnapshot;
use crate::storage::snapshot::forecast::Forecast;
use crate::storage::snapshot::offer::SnapshotOffers;

impl Engine {
    pub(crate) fn offers(&self) -> &SnapshotOffers {
        &self.offers
    }

    /// Returns the estimate of the next snapshot's size.
    pub(crate) fn forecast(&self) -> &Forecast {
        &self.images.snapshots.forecast
    }

    /// Replaces that estimate by a measurement, which encodes the whole state.
    pub(crate) async fn measure_snapshot(&self) -> Result<(), MachineError> {
        self.images.try_correct_estimate().await
    }

    /// Requests a snapshot. Returns false if consensus has stopped.
    pub(crate) async fn want_snapshot(&self) -> bool {
        self.raft.trigger().snapshot().await.is_ok()
    }

    /// Waits until the applied entries call for a new snapshot, or until the last one is found to
    /// be damaged.
    pub(crate) async fn snapshot_due(&self) {
        tokio::select! {
            () = self.progress.volume.snapshot_due.notified() => {}
            () = self.offers.wanted() => {}
        }
    }

    /// Purges log entries that a snapshot contains, until the engine stops.
    pub(crate) async fn compact(&self) {
        let log = (&**self.log.store(), &self.progress.volume);
        self.compaction
            .run(
                &self.raft,
                log,
                &self.observer.low_disk,
                &self.observer.task_errors,
                self.summary(),
            )
            .await;
    }

    /// Runs a blocking method of the reply store, if there is one.
    pub(crate) async fn with_replies(&self, method: fn(&ReplyStore)) {
        if let Some(store) = &self.progress.store {
            store.in_background(method).await;
        }
    }

    /// Returns the replies to all commands that were applied by now, as far as they are kept.
    pub(crate) async fn replies_for_backup(&self) -> Option<EarlierReplies> {
        let store = self.progress.store.clone()?;
        spawn_blocking(move || store.for_backup()).await.ok()?
    }

    /// Writes the buffered replies, if there are any.
    pub(crate) async fn write_replies(&self) {
        if let Some(store) = &self.progress.store {
            store.write_if_any().await;
        }
    }

    /// Writes an image of at most `limit` bytes for a backup.
    pub(crate) async fn write_image(&self, limit: u64) -> Result<OpenSnapshot, MachineError> {
        self.images.image(limit).await
    }

    /// Returns how much of a snapshot has already been received.
    pub(crate) async fn snapshot_offset(
        &self,
        from: NodeId,
        request: proto::SnapshotOffsetRequest,
    ) -> Result<proto::SnapshotOffsetReply, Refusal> {
        self.receiver.offset(from, request, &self.view).await
    }

    /// Receives a snapshot and installs it.
    pub(crate) async fn install_snapshot(
        &self,
        from: NodeId,
        first: proto::SnapshotChunk,
        rest: impl Stream<Item = Result<proto::SnapshotChunk, Refusal>> + Send + Unpin,
    ) -> Result<proto::SnapshotReply, Refusal> {
        let install = self.receiver.install(from, first, rest, &self.view, &self.raft);
        self.log_scope.wrap(install).await
    }
}
