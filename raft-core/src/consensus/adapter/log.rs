//! Implements openraft's log storage on top of a [`LogStore`].

mod committed;
mod lost_entries;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use futures_util::stream::{self, Stream};
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{LogState, OptionalSend, RaftLogReader};
use prost::Message as _;
use raft_core_base::log::{Durable, LogPosition, LogStore, Record};
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use crate::consensus::adapter::log::committed::Committed;
use crate::consensus::adapter::log_filter::keep_subscriber;
use crate::consensus::adapter::types::{LogEntry, LogId, TypeConfig, Vote, log_id, position};
use crate::consensus::adapter::wire::{
    self, Malformed, decode_entry, encode_entries, read_log_id, wire_log_id, wire_vote,
};
use crate::identity::retired::Retirement;
use crate::runtime::blocking::spawn_blocking;
use crate::runtime::planted::PlantedBug;
use crate::telemetry::metrics::Metrics;

/// Number of bytes of entries per read when a whole range is requested. It is large enough for
/// sequential disk reads, and small enough that several results fit in memory.
const READ_BYTES: usize = 1 << 20;

/// Log store as openraft uses it; cheap to clone.
///
/// - The payload of a record is the entry as it was encoded once.
/// - openraft waits until votes and truncations are durable. An append is acknowledged by its
///   callback; a purge is not acknowledged. All changes become durable in order.
/// - Committed entries are never replaced: see [`Log::check_agrees`].
#[derive(Clone)]
pub(crate) struct Log {
    store: Arc<dyn LogStore>,
    /// Notifies waiting tasks after every change that became durable or failed.
    flushed: Arc<watch::Sender<()>>,
    /// Maximum number of bytes of entries in one append request.
    append_bytes: usize,
    /// Id of this node, used to recognise its own candidacies.
    us: NodeId,
    /// Last entry committed on this node. Entries up to it must not be replaced.
    committed: Committed,
    metrics: Arc<Metrics>,
}

impl Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log").finish_non_exhaustive()
    }
}

impl Log {
    /// Wraps a store. An append request carries at most `append_bytes` bytes of entries.
    pub(crate) fn new(
        store: Arc<dyn LogStore>,
        append_bytes: usize,
        us: NodeId,
        metrics: &Arc<Metrics>,
    ) -> Log {
        Log {
            store,
            flushed: Arc::new(watch::Sender::new(())),
            append_bytes,
            us,
            committed: Committed::default(),
            metrics: Arc::clone(metrics),
        }
    }

    /// Protects the committed entries, which begin with those up to `applied`. The node shuts down
    /// permanently if a leader contradicts them.
    pub(crate) fn guarded(self, applied: Option<LogId>, retirement: Retirement) -> Log {
        Log { committed: Committed::guarded(applied, retirement), ..self }
    }

    /// Checks that the `entries` of the leader of `term`, which follow `previous`, match the
    /// entries committed here. If they do not, this node shuts down permanently and the call fails.
    /// openraft assumes that they match.
    ///
    /// A deposed leader may send different entries that were never committed, until it learns of
    /// its successor. Such a request is not an error here; openraft rejects it.
    pub(crate) async fn check_agrees(
        &self,
        term: u64,
        previous: Option<LogId>,
        entries: &[LogEntry],
    ) -> io::Result<()> {
        let Some(committed) = self.committed.last() else { return Ok(()) };
        // The common case: new entries only.
        if previous.is_some_and(|id| id == committed || id.index > committed.index) {
            return Ok(());
        }
        let named = previous.into_iter().chain(entries.iter().map(|entry| entry.id));
        let named: Vec<LogId> = named.filter(|id| id.index <= committed.index).collect();
        // Terms never decrease, so no entry before the last purged one has a later term.
        if let Some(purged) = self.store.state().purged.map(id_of)
            && let Some(later) = named.iter().find(|id| id.index <= purged.index && **id > purged)
        {
            return self.contradicted(term, purged, *later).await;
        }
        let mut rest = named.as_slice();
        while let Some(first) = rest.first() {
            let ours = self.read(first.index, committed.index + 1, READ_BYTES).await?;
            // Purged entries are skipped.
            let (Some(from), Some(upto)) = (ours.first(), ours.last()) else { break };
            let (now, later) = rest.split_at(rest.partition_point(|id| id.index <= upto.id.index));
            let now = now.iter().skip_while(|id| id.index < from.id.index);
            if let Some((ours, theirs)) = ours.iter().zip(now).find(|(ours, it)| ours.id != **it) {
                return self.contradicted(term, ours.id, *theirs).await;
            }
            rest = later;
        }
        Ok(())
    }

    /// Handles a leader of `term` that has a different entry at the position of a committed one.
    async fn contradicted(&self, term: u64, ours: LogId, theirs: LogId) -> io::Result<()> {
        let vote = self.clone().read_vote().await?;
        if vote.is_some_and(|vote| vote.leader_id.term > term)
            || PlantedBug::UnguardedCommits.is_planted()
        {
            return Ok(());
        }
        Err(self.committed.contradicted(ours, theirs).await)
    }

    /// Returns the underlying store.
    pub(crate) fn store(&self) -> &Arc<dyn LogStore> {
        &self.store
    }

    /// Returns a receiver that is notified after every change that became durable or failed.
    pub(crate) fn flushed(&self) -> watch::Receiver<()> {
        self.flushed.subscribe()
    }

    /// Waits until the entry at `index` is durable on this node. Fails if the store has failed.
    pub(crate) async fn wait_durable(&self, index: u64) -> io::Result<()> {
        let mut flushed = self.flushed.subscribe();
        loop {
            flushed.borrow_and_update();
            if let Some(error) = self.store.failed() {
                return Err(repeat(&error));
            }
            if self.store.durable_last().is_some_and(|last| last.index >= index) {
                return Ok(());
            }
            // `self` owns the sender, so the channel is open; an error would be a lost wake-up.
            flushed.changed().await.map_err(io::Error::other)?;
        }
    }

    /// Creates a callback that runs `then` and afterwards wakes the tasks that wait for durability.
    fn durable(&self, then: impl FnOnce(io::Result<()>) + Send + 'static) -> Durable {
        let flushed = Arc::clone(&self.flushed);
        Box::new(move |result| {
            then(result);
            flushed.send_replace(());
        })
    }

    /// Creates a callback for a change that no task waits for. A failure is logged, and the next
    /// call returns it, because the store stays failed.
    pub(crate) fn unwatched(&self) -> Durable {
        self.durable(|result| {
            if let Err(error) = result {
                tracing::error!(
                    %error,
                    "failed to persist a change to the log; check the disk, then restart the node"
                );
            }
        })
    }

    fn check(&self) -> io::Result<()> {
        self.store.failed().map_or(Ok(()), |error| Err(repeat(&error)))
    }

    /// Waits until the store's queue of unwritten bytes has room.
    async fn wait_room(&self) -> io::Result<()> {
        let (wake, woken) = oneshot::channel();
        self.store.when_room(Box::new(move || {
            let _ = wake.send(());
        }));
        // A store that has failed may drop the callback instead of calling it.
        let _ = woken.await;
        self.check()
    }

    /// Reads entries from `from` on, up to about `max_bytes`, but at least one if there is any.
    async fn read(&self, from: u64, to: u64, max_bytes: usize) -> io::Result<Vec<LogEntry>> {
        let records = match self.store.read_cached(from, to, max_bytes)? {
            Some(records) => records,
            None => {
                let store = Arc::clone(&self.store);
                spawn_blocking(move || store.read(from, to, max_bytes))
                    .await
                    .map_err(io::Error::other)??
            }
        };
        records.into_iter().map(entry_of).collect()
    }
}

fn repeat(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}

/// Decodes the entry of a record. Fails if the bytes are not an entry, or belong to another
/// position.
pub(crate) fn entry_of(record: Record) -> io::Result<LogEntry> {
    let at = Position { term: record.term, index: record.index };
    let entry = decode_entry(record.payload).map_err(damaged)?;
    if entry.id != log_id(at) {
        return Err(damaged(Malformed(format!("the entry at {at} says it is {}", entry.id))));
    }
    Ok(entry)
}

fn records_of(entries: &[LogEntry]) -> Vec<Record> {
    let record = |(entry, payload): (&LogEntry, _)| {
        let Position { term, index } = position(entry.id);
        Record { index, term, payload }
    };
    let mut records = Vec::with_capacity(entries.len());
    records.extend(entries.iter().zip(encode_entries(entries)).map(record));
    records
}

/// Reports that the data read from disk is not what was written.
pub(crate) fn damaged(error: Malformed) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(at) => *at,
        Bound::Excluded(at) => at.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(at) => at.saturating_add(1),
        Bound::Excluded(at) => *at,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}

/// Converts a position in the store to openraft's log id.
pub(crate) fn id_of(at: LogPosition) -> LogId {
    log_id(Position { term: at.term, index: at.index })
}

impl RaftLogReader<TypeConfig> for Log {
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<LogEntry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (from, to) = bounds(&range);
        let chunks = stream::try_unfold((self.clone(), from), move |(log, from)| async move {
            if from >= to {
                return Ok(None);
            }
            let entries = log.read(from, to, READ_BYTES).await?;
            let Some(last) = entries.last() else { return Ok(None) };
            let next = last.id.index.saturating_add(1);
            Ok::<_, io::Error>(Some((stream::iter(entries.into_iter().map(Ok)), (log, next))))
        });
        Box::pin(futures_util::TryStreamExt::try_flatten(chunks))
    }

    async fn try_get_log_entries<RB>(&mut self, range: RB) -> io::Result<Vec<LogEntry>>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (mut from, to) = bounds(&range);
        let mut all = Vec::new();
        while from < to {
            let entries = self.read(from, to, READ_BYTES).await?;
            let Some(last) = entries.last() else { break };
            from = last.id.index.saturating_add(1);
            all.extend(entries);
        }
        Ok(all)
    }

    async fn limited_get_log_entries(&mut self, from: u64, to: u64) -> io::Result<Vec<LogEntry>> {
        self.read(from, to, self.append_bytes).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let Some(bytes) = self.store.state().vote else { return Ok(None) };
        let vote = proto::Vote::decode(bytes).map_err(Malformed::from).map_err(damaged)?;
        wire::read_vote(Some(vote)).map(Some).map_err(damaged)
    }
}

impl RaftLogStorage<TypeConfig> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let state = self.store.state();
        Ok(LogState {
            last_purged_log_id: state.purged.map(id_of),
            last_log_id: state.last.map(id_of),
        })
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        if vote.leader_id.voted_for == self.us && !vote.committed {
            self.metrics.candidacies.one();
        }
        let (done, saved) = oneshot::channel();
        let bytes = wire_vote(vote).encode_to_vec();
        let done = self.durable(|result| {
            let _ = done.send(result);
        });
        self.store.save_vote(bytes.into(), done);
        saved.await.map_err(io::Error::other)?
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.committed.record(committed);
        if let Some(committed) = committed
            && !PlantedBug::RestoredLeader.is_planted()
        {
            self.store.save_committed(wire_log_id(committed).encode_to_vec().into());
        }
        self.check()
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        let Some(bytes) = self.store.state().committed else { return Ok(None) };
        let at = proto::Position::decode(bytes).map_err(Malformed::from).map_err(damaged)?;
        let committed = read_log_id(at).map_err(damaged)?;
        self.committed.record(Some(committed));
        Ok(Some(committed))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let asked = Instant::now();
        let records = records_of(&Vec::from_iter(entries));
        self.wait_room().await?;
        let metrics = Arc::clone(&self.metrics);
        let report = keep_subscriber(|result| callback.io_completed(result));
        let durable = self.durable(move |result| {
            metrics.append_durable.time(asked.elapsed());
            report(result);
        });
        self.store.append(records, durable);
        self.metrics.append.time(asked.elapsed());
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let (done, cut) = oneshot::channel();
        let done = self.durable(|result| {
            let _ = done.send(result);
        });
        self.store.truncate_after(last.map(|id| id.index), done);
        // A snapshot may be installed in place of the truncated entries. It must not become durable
        // before the truncation.
        cut.await.map_err(io::Error::other)?
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        let upto = LogPosition { index: upto.index, term: upto.leader_id.term };
        self.store.purge(upto, self.unwatched());
        self.check()
    }
}
