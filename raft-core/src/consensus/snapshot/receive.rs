//! Receives a snapshot from the leader and installs it.
//!
//! A leader begins a transfer anew when the member's record changes, even if the member is already
//! installing the snapshot. Consensus ignores a snapshot whose last entry this node has committed,
//! so such a one counts as received. That keeps none from a replica that needs it: a fenced one is
//! rebuilt from an empty directory, and only empty members are seeded (`replication/seed.rs`).

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::AsyncRuntime as _;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use tokio::sync::{Mutex, Notify, OwnedMutexGuard};
use tonic::Status;

use crate::consensus::adapter::runtime::Runtime;
use crate::consensus::adapter::types::{Vote, log_id};
use crate::consensus::adapter::wire::{Malformed, read_position, read_stored, wire_vote};
use crate::consensus::apply::Raft;
use crate::consensus::apply::snapshots::build::openraft_snapshot;
use crate::consensus::machine::preload::Feed;
use crate::consensus::machine::worker::Machine;
use crate::consensus::replication::append_in::{leaders_vote, stopped};
use crate::consensus::sessions::Sessions;
use crate::consensus::sessions::snapshot::TABLES_MAX_BYTES;
use crate::consensus::status::EngineView;
use crate::runtime::blocking::spawn_blocking;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::file::{SNAPSHOT_VERSION, SnapshotFile};
use crate::storage::snapshot::partial::{PartialSnapshot, is_full};
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;
use crate::telemetry::throttle::Throttle;

/// Number of stall timeouts that a chunk may take. Its sender goes on while a sixteenth of it
/// arrives in each.
const CHUNK_STALLS: u32 = 16;

/// Free space, as a multiple of a snapshot, from which it is loaded while it arrives. A loader that
/// took the room of the file would end the transfer, again and again.
const PRELOAD_ROOM: u64 = 6;

/// Receives snapshots, one at a time.
#[derive(Debug)]
pub(crate) struct Receiver {
    snapshots: SnapshotDir,
    machine: Machine,
    /// Time without a chunk after which a transfer gives way to another one.
    stall: Duration,
    /// Notified when a transfer is refused because another one runs.
    wanted: Notify,
    observer: Observer,
    /// True from the time a snapshot fails for lack of disk space until one is received.
    delayed: AtomicBool,
    /// The leader repeats a failed transfer ten times a second.
    warnings: Throttle,
    /// Locked while the caller or consensus uses the files.
    busy: Arc<Mutex<()>>,
}

impl Receiver {
    /// Creates a receiver that stores snapshots in the given directory.
    pub(crate) fn new(
        snapshots: SnapshotDir,
        machine: Machine,
        stall: Duration,
        observer: Observer,
    ) -> Receiver {
        Receiver {
            snapshots,
            machine,
            stall,
            wanted: Notify::new(),
            observer,
            delayed: AtomicBool::default(),
            warnings: Throttle::default(),
            busy: Arc::default(),
        }
    }

    /// Releases the directory for its next owner.
    pub(crate) async fn close(&self) {
        let snapshots = self.snapshots.clone();
        // `close` cannot panic, and if the runtime is shutting down, the result does not matter.
        let _ = spawn_blocking(move || snapshots.close()).await;
    }

    /// Returns how much of a snapshot has already been received.
    pub(crate) async fn offset(
        &self,
        from: NodeId,
        request: proto::SnapshotOffsetRequest,
        here: &EngineView,
    ) -> Result<proto::SnapshotOffsetReply, Status> {
        let vote = leaders_vote(from, request.vote)?;
        let meta = request.meta.unwrap_or_default();
        if let Some(higher) = refuses(here, vote, &meta)? {
            return Ok(proto::SnapshotOffsetReply { vote: Some(higher), offset: 0 });
        }

        let _busy = match self.busy.try_lock() {
            Ok(busy) => busy,
            // It is probably being installed, and the sender would report a refusal as a failure.
            Err(_) if has_committed(here, &meta) => {
                let installed = tokio::time::timeout(self.stall / 2, self.busy.lock());
                installed.await.map_err(|_| self.another())?
            }
            Err(_) => return Err(self.another()),
        };

        let offset = if has_committed(here, &meta) {
            meta.length
        } else {
            let snapshots = self.snapshots.clone();
            self.stored(move || PartialSnapshot::resume(&snapshots, &meta)).await?.received()
        };
        Ok(proto::SnapshotOffsetReply { vote: Some(wire_vote(&vote)), offset })
    }

    /// Receives a snapshot, or its remaining part, and installs it.
    pub(crate) async fn install(
        &self,
        from: NodeId,
        first: proto::SnapshotChunk,
        rest: impl Stream<Item = Result<proto::SnapshotChunk, Status>> + Send + Unpin,
        here: &EngineView,
        raft: &Raft,
    ) -> Result<proto::SnapshotReply, Status> {
        let vote = leaders_vote(from, first.vote)?;
        let meta = first.meta.clone().unwrap_or_default();
        if let Some(higher) = refuses(here, vote, &meta)? {
            return Ok(proto::SnapshotReply { vote: Some(higher) });
        }

        let busy = Arc::clone(&self.busy).try_lock_owned().map_err(|_| self.another())?;
        let (file, feed) = if has_committed(here, &meta) {
            (self.snapshots.without_body(meta), None)
        } else {
            let (file, feed) = self.receive_file(from, meta, first, rest).await?;
            (file, Some(feed))
        };

        // Consensus also answers for a snapshot that it ignores, because it checks the vote again,
        // and waits until that and the committed entries are durable.
        let snapshot = openraft_snapshot(file)?;
        let raft = raft.clone();
        let install = async move {
            let _feed = feed;
            raft.install_full_snapshot(vote, snapshot).await
        };
        let installed = to_the_end(busy, install).await?.map_err(stopped)?;
        Ok(proto::SnapshotReply { vote: Some(wire_vote(&installed.vote)) })
    }

    /// Returns the complete and verified file, and the feed of the load that has followed it.
    async fn receive_file(
        &self,
        from: NodeId,
        meta: proto::SnapshotMeta,
        first: proto::SnapshotChunk,
        rest: impl Stream<Item = Result<proto::SnapshotChunk, Status>> + Send + Unpin,
    ) -> Result<(SnapshotFile, Feed), Status> {
        let snapshots = self.snapshots.clone();
        let resume = move || {
            PartialSnapshot::resume(&snapshots, &meta).map(|it| (it.has_room_for(PRELOAD_ROOM), it))
        };
        let (has_room, incoming) = self.stored(resume).await?;
        if incoming.received() > 0 {
            self.observer.metrics.resumed_in.one();
            let offset_bytes = incoming.received();
            self.observer.events.emit(Event::SnapshotResumed { member: from, offset_bytes });
        }
        let is_roomy = has_room && !self.delayed.load(Ordering::Relaxed);
        let (machine, (meta, body)) = (is_roomy.then(|| self.machine.clone()), incoming.follow());
        let loader = async move { machine?.run(|it| it.snapshot_loader()).await.ok()? };
        let feed = self.machine.preload.start(loader, meta, body);
        let incoming = self.receive(incoming, &feed, first, rest).await?;
        let file = self
            .stored(move || {
                let file = incoming.finish()?;
                // An unreadable session table would stop this node after the installation.
                Sessions::verify(&mut file.body_from(0)?, file.meta.session_bytes)?;
                Ok(file)
            })
            .await?;
        self.delayed.store(false, Ordering::Relaxed);
        Ok((file, feed))
    }

    async fn receive(
        &self,
        mut incoming: PartialSnapshot,
        feed: &Feed,
        first: proto::SnapshotChunk,
        mut rest: impl Stream<Item = Result<proto::SnapshotChunk, Status>> + Send + Unpin,
    ) -> Result<PartialSnapshot, Status> {
        let mut chunk = first;
        loop {
            self.observer.metrics.snapshot_received_bytes.add(chunk.data.len() as u64);
            let append = move || {
                incoming.append(chunk.offset, &chunk.data, chunk.checksum)?;
                Ok(incoming)
            };
            incoming = self.stored(append).await?;
            feed.report(incoming.received());
            let next = tokio::select! {
                biased;
                next = rest.next() => next,
                late = self.halted() => return Err(late),
            };
            match next {
                Some(next) => chunk = next?,
                None => return Ok(incoming),
            }
        }
    }

    /// Returns when the wait for a chunk is to end. Only the sender knows whether a chunk is slow
    /// or lost, and it asks anew after a loss.
    async fn halted(&self) -> Status {
        tokio::time::sleep(self.stall).await;
        let longest = self.stall.saturating_mul(CHUNK_STALLS);
        let _ = tokio::time::timeout(longest, self.wanted.notified()).await;
        Status::deadline_exceeded("the snapshot transfer timed out")
    }

    /// Refuses a second transfer, and ends the first if its chunk is overdue.
    fn another(&self) -> Status {
        self.wanted.notify_waiters();
        Status::aborted("another snapshot transfer is in progress")
    }

    /// Runs blocking work on the files. If the disk is full, the sender receives
    /// `resource_exhausted` and tries again later.
    async fn stored<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, Status> {
        let done = spawn_blocking(work).await;
        done.map_err(io::Error::other).and_then(|done| done).map_err(|error| {
            if self.warnings.passes(()) {
                tracing::warn!(
                    %error,
                    "a snapshot could not be received; the leader will retry. If this repeats, see \
                     `error`, and check both nodes' disks and the network"
                );
            }
            match error.kind() {
                _ if is_full(&error) => {
                    self.observer.metrics.snapshots_without_space.one();
                    if !self.delayed.swap(true, Ordering::Relaxed) {
                        self.observer.events.emit(Event::SnapshotDelayed);
                    }
                    Status::resource_exhausted(format!(
                        "not enough disk space for the snapshot: {error}"
                    ))
                }
                io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => {
                    Status::data_loss(error.to_string())
                }
                _ => Status::internal(error.to_string()),
            }
        })
    }
}

/// Rejects a snapshot that no leader would send. Returns this node's vote if it is higher than that
/// of the sender.
fn refuses(
    here: &EngineView,
    vote: Vote,
    meta: &proto::SnapshotMeta,
) -> Result<Option<proto::Vote>, Status> {
    let Some(proto::Position { term, index }) = meta.last_applied else {
        return Err(Malformed("the snapshot contains nothing".into()).into());
    };
    if meta.version == 0 || meta.version > SNAPSHOT_VERSION {
        return Err(Malformed(format!("snapshot version {} is unknown", meta.version)).into());
    }
    let last = log_id(Position { term, index });
    let membership = read_stored(meta.membership.clone())?;
    if meta.session_bytes > meta.length.min(TABLES_MAX_BYTES) {
        return Err(Malformed("the snapshot's sessions are too long".into()).into());
    }
    if term > vote.leader_id.term || index >= u64::MAX - 1 || *membership.log_id() > Some(last) {
        return Err(Malformed("the snapshot's metadata is inconsistent".into()).into());
    }
    let seen = here.seen();
    if let Some(committed) = seen.committed
        && last > committed
        && last.index <= committed.index
    {
        return Err(Malformed(
            "the snapshot conflicts with the receiver's committed entries, so the two logs have \
             diverged; back up both nodes, and report this"
                .into(),
        )
        .into());
    }
    Ok((seen.vote > vote).then(|| wire_vote(&seen.vote)))
}

/// Returns whether this node has committed the last entry of a snapshot. That is so from the start
/// of an installation on, whose end shows only in `busy`.
fn has_committed(here: &EngineView, meta: &proto::SnapshotMeta) -> bool {
    let committed = here.seen().committed;
    meta.last_applied.is_some_and(|last| Some(log_id(read_position(last))) <= committed)
}

/// Completes the work while holding `busy`, even if the caller stops waiting. Consensus may still
/// need a file long after its sender has given up, and the next transfer must not remove the file
/// before.
async fn to_the_end<T: Send + 'static>(
    busy: OwnedMutexGuard<()>,
    work: impl Future<Output = T> + Send + 'static,
) -> Result<T, Status> {
    let held = Runtime::spawn(async move {
        let done = work.await;
        drop(busy);
        done
    });
    held.await.map_err(|error| Status::internal(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_snapshot_that_consensus_has_is_left_alone_when_its_sender_gives_up() {
        let busy = Arc::<Mutex<()>>::default();
        let (done, installed) = tokio::sync::oneshot::channel::<()>();
        let guard = Arc::clone(&busy).try_lock_owned().unwrap();
        let mut call = Box::pin(to_the_end(guard, installed));
        assert!(futures_util::poll!(&mut call).is_pending());
        drop(call);
        for _ in 0..10 {
            tokio::task::yield_now().await;
            assert!(busy.try_lock().is_err(), "the next one would remove the file");
        }
        done.send(()).unwrap();
        let _next = busy.lock().await;
    }
}
