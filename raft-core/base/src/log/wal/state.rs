//! The log state that callers and the writer share under one mutex: the readable log, the group
//! that is being gathered, and the group that is being written.

use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::log::log_store::{
    Durable, LogPosition, LogState, LogStats, Record, check_append, check_pointer, check_truncate,
};
use crate::log::wal::cache::TailCache;
use crate::log::wal::config::WalConfig;
use crate::log::wal::group::GROUP_HEADER_BYTES;
use crate::log::wal::index::{LogIndex, Run, SegmentRun};
use crate::log::wal::record::{Frame, Kind, RECORD_HEADER_BYTES};
use crate::log::wal::segment::{Carried, Purge};
use crate::metrics::histogram::{Histogram, SYNC};

/// Maximum length of the group body that one call may add (1 GiB). Together with the bounds of
/// [`WalConfig::validate`] it keeps group lengths and offsets in a segment below 4 GiB.
const APPEND_MAX_BYTES: usize = 1 << 30;

/// Maximum capacity of a group buffer that is kept for the next group (16 MiB).
const BUFFER_KEEP_BYTES: usize = 16 << 20;

/// Encoded changes that the writer has not taken yet.
#[derive(Default)]
struct PendingGroup {
    /// Space for the group header, then the records.
    buffer: Vec<u8>,
    records: u32,
    /// Entries in the buffer that are still live, with their offsets in the buffer.
    run: Run,
    waiting: Vec<Durable>,
    oldest_needed: Option<u64>,
}

/// The part of an in-flight group that readers and appenders still need.
#[derive(Default)]
struct InFlight {
    run: Run,
    bytes: usize,
    waiting: Vec<Durable>,
    oldest_needed: Option<u64>,
}

/// A group for the writer to make durable.
pub(crate) struct Group {
    /// Space for the group header, then the records.
    pub(crate) buffer: Vec<u8>,
    pub(crate) records: u32,
    /// State that a segment opened after this group repeats.
    pub(crate) carried: Carried,
}

/// Next task of the writer.
pub(crate) enum Work {
    /// Makes a group durable, then calls [`WalState::publish`].
    Group(Group),
    /// Removes or recycles the file of a segment that the index no longer lists.
    Retire(SegmentRun),
    /// Removes all spare files.
    ReleaseSpares,
}

/// A group that became durable.
pub(crate) struct Published {
    /// Callbacks to call with `Ok`.
    pub(crate) waiting: Vec<Durable>,
    /// Callbacks of appenders that wait for room.
    pub(crate) wakes: Vec<Box<dyn FnOnce() + Send>>,
}

/// Invariants:
/// - the live entries are, in order, those in the runs of `index`, `in_flight` and `pending`;
/// - the entries of the latter two are in no segment yet, so all of them are in `cache`;
/// - once `failed` is set, no change is accepted, no read served and no work taken.
pub(crate) struct WalState {
    config: WalConfig,
    pub(crate) index: LogIndex,
    pub(crate) cache: TailCache,
    carried: Carried,
    committed_dirty: bool,
    pending: PendingGroup,
    in_flight: InFlight,
    /// Index of the last live entry known to be durable.
    durable: Option<u64>,
    /// Number below which segments are no longer needed, according to a durable purge.
    removable_below: u64,
    removed_last: bool,
    releases_spares: bool,
    room: Vec<Box<dyn FnOnce() + Send>>,
    pub(crate) failed: Option<Arc<io::Error>>,
    pub(crate) closing: bool,
    /// Whether the writer sleeps and must be woken.
    pub(crate) writer_idle: bool,
    /// Called at the next accepted change, for a log without a thread.
    pub(crate) on_change: Option<Box<dyn FnOnce() + Send>>,
    /// Number of truncations, with which readers that release the lock detect one.
    pub(crate) truncations: u64,
    pub(crate) stats: LogStats,
    /// Time to write and sync a group.
    pub(crate) sync: Histogram,
}

impl WalState {
    /// Creates the state from a recovered log, all of which is durable.
    pub(crate) fn new(config: WalConfig, index: LogIndex, carried: Carried) -> WalState {
        WalState {
            config,
            durable: index.last_index(),
            removable_below: carried.purge.map_or(0, |purge| purge.oldest_segment),
            index,
            cache: TailCache::default(),
            carried,
            committed_dirty: false,
            pending: PendingGroup::default(),
            in_flight: InFlight::default(),
            removed_last: false,
            releases_spares: false,
            room: Vec::new(),
            failed: None,
            closing: false,
            writer_idle: false,
            on_change: None,
            truncations: 0,
            stats: LogStats::default(),
            sync: Histogram::new(&SYNC),
        }
    }

    pub(crate) fn state(&self) -> LogState {
        LogState {
            purged: self.index.purged,
            last: self.index.last(),
            vote: self.carried.vote.clone(),
            committed: self.carried.committed.clone(),
        }
    }

    pub(crate) fn durable_last(&self) -> Option<LogPosition> {
        self.durable.and_then(|index| self.index.position(index)).or(self.index.purged)
    }

    /// Number of bytes submitted but not yet durable.
    pub(crate) fn backlog_bytes(&self) -> usize {
        self.pending.buffer.len().saturating_sub(GROUP_HEADER_BYTES) + self.in_flight.bytes
    }

    /// Returns whether appenders may continue.
    pub(crate) fn has_room(&self) -> bool {
        self.closing || self.failed.is_some() || self.backlog_bytes() < self.config.room_bytes
    }

    /// Stores `wake` until there is room.
    pub(crate) fn await_room(&mut self, wake: Box<dyn FnOnce() + Send>) {
        self.room.push(wake);
    }

    /// Fails if the log has failed or is being closed.
    pub(crate) fn check_open(&self) -> io::Result<()> {
        self.check_failed()?;
        if self.closing {
            return Err(io::Error::new(io::ErrorKind::NotConnected, "the log is closed"));
        }
        Ok(())
    }

    /// Returns the counters and the current sizes.
    pub(crate) fn stats(&self) -> LogStats {
        LogStats {
            segments: self.index.segments.len() as u64,
            disk_bytes: self.index.segments.iter().map(|segment| segment.bytes).sum(),
            cache_bytes: self.cache.bytes() as u64,
            backlog_bytes: self.backlog_bytes() as u64,
            sync: Some(self.sync.read()),
            ..self.stats.clone()
        }
    }

    /// Fails if the log has failed.
    pub(crate) fn check_failed(&self) -> io::Result<()> {
        self.failed.as_ref().map_or(Ok(()), |error| Err(share(error)))
    }

    pub(crate) fn append(&mut self, records: Vec<Record>) -> io::Result<()> {
        let purged = self.index.purged.map(|purged| purged.index);
        check_append(&records, self.index.last_index(), purged)?;
        let bytes = records.iter().fold(0_usize, |sum, record| {
            sum.saturating_add(record.payload.len()).saturating_add(RECORD_HEADER_BYTES)
        });
        if bytes > APPEND_MAX_BYTES {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "an append must not exceed 1 GiB",
            ));
        }
        self.stats.appends += 1;
        self.stats.entries += records.len() as u64;
        self.pending.prepare(bytes);
        for record in records {
            let Record { index, term, payload } = &record;
            let offset = u32::try_from(self.pending.buffer.len())
                .expect("backlog and append limits keep a group below 4 GiB");
            self.pending.encode(Frame { kind: Kind::Entry, term: *term, index: *index, payload });
            self.pending.run.push(*index, offset);
            self.index.append(record.position());
            self.cache.push(record);
        }
        Ok(())
    }

    pub(crate) fn save_vote(&mut self, vote: Bytes) -> io::Result<()> {
        check_pointer(&vote)?;
        self.pending.encode(Frame { kind: Kind::Vote, term: 0, index: 0, payload: &vote });
        self.carried.vote = Some(vote);
        Ok(())
    }

    pub(crate) fn save_committed(&mut self, committed: Bytes) -> io::Result<()> {
        check_pointer(&committed)?;
        self.carried.committed = Some(committed);
        self.committed_dirty = true;
        Ok(())
    }

    pub(crate) fn truncate_after(&mut self, keep: Option<u64>) -> io::Result<()> {
        check_truncate(keep, self.index.purged.map(|purged| purged.index))?;
        let from = keep.map_or(Some(0), |keep| keep.checked_add(1));
        let Some(from) = from.filter(|from| self.index.last_index() >= Some(*from)) else {
            return Ok(());
        };
        let (term, payload) = (0, &[][..]);
        self.pending.encode(Frame { kind: Kind::Truncate, term, index: from, payload });
        self.index.truncate_from(from);
        self.cache.truncate_from(from);
        for run in [&mut self.pending.run, &mut self.in_flight.run] {
            run.truncate_from(from);
            if let Some(purged) = self.index.purged {
                run.purge_to(purged.index);
            }
        }
        if self.durable >= Some(from) {
            self.durable = self.index.last_index();
        }
        self.truncations += 1;
        Ok(())
    }

    pub(crate) fn purge(&mut self, upto: LogPosition) -> io::Result<()> {
        if self.index.purged.is_some_and(|purged| purged.index >= upto.index) {
            return Ok(());
        }
        if upto.index == u64::MAX {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "the purge index overflows"));
        }
        self.index.purge_to(upto);
        self.cache.purge_to(upto.index);
        self.pending.run.purge_to(upto.index);
        self.in_flight.run.purge_to(upto.index);
        let purge = Purge { upto, oldest_segment: self.index.oldest_needed() };
        self.pending.prepare(0);
        purge.encode(&mut self.pending.buffer);
        self.pending.records += 1;
        self.pending.oldest_needed = Some(purge.oldest_segment);
        self.carried.purge = Some(purge);
        Ok(())
    }

    pub(crate) fn release_spares(&mut self) -> io::Result<()> {
        self.releases_spares = true;
        Ok(())
    }

    /// Calls `done` once all changes so far are durable.
    pub(crate) fn await_durable(&mut self, done: Durable) {
        self.pending.waiting.push(done);
    }

    /// Returns the writer's next task, or `None` if there is none. `buffer` becomes the buffer of
    /// the next group.
    pub(crate) fn take(&mut self, buffer: &mut Vec<u8>) -> Option<Work> {
        if self.failed.is_some() {
            return None;
        }
        if std::mem::take(&mut self.releases_spares) {
            return Some(Work::ReleaseSpares);
        }
        let flush_committed = self.closing && self.committed_dirty;
        let group_ready = !self.pending.waiting.is_empty() || flush_committed;
        // Alternates between segments and groups, so that neither waits long for the other.
        if !(group_ready && self.removed_last)
            && let Some(segment) = self.take_removable()
        {
            self.removed_last = true;
            return Some(Work::Retire(segment));
        }
        self.removed_last = false;
        group_ready.then(|| Work::Group(self.take_group(buffer)))
    }

    fn take_removable(&mut self) -> Option<SegmentRun> {
        let oldest = self.index.segments.front()?;
        let removable = oldest.number < self.removable_below && self.index.segments.len() > 1;
        removable.then(|| self.index.segments.pop_front())?
    }

    fn take_group(&mut self, buffer: &mut Vec<u8>) -> Group {
        if std::mem::take(&mut self.committed_dirty)
            && let Some(payload) = &self.carried.committed
        {
            self.pending.encode(Frame { kind: Kind::Committed, term: 0, index: 0, payload });
        }
        buffer.clear();
        buffer.shrink_to(BUFFER_KEEP_BYTES);
        let next = PendingGroup { buffer: std::mem::take(buffer), ..PendingGroup::default() };
        let taken = std::mem::replace(&mut self.pending, next);
        self.in_flight = InFlight {
            bytes: taken.buffer.len().saturating_sub(GROUP_HEADER_BYTES),
            run: taken.run,
            waiting: taken.waiting,
            oldest_needed: taken.oldest_needed,
        };
        Group { buffer: taken.buffer, records: taken.records, carried: self.carried.clone() }
    }

    /// Marks the in-flight group as durable. It starts at offset `base` of the newest segment,
    /// whose length is now `segment_bytes`.
    pub(crate) fn publish(&mut self, base: u64, segment_bytes: u64) -> Published {
        let group = std::mem::take(&mut self.in_flight);
        if let Some(last) = group.run.last() {
            self.durable = Some(last);
        }
        if let Some(segment) = self.index.segments.back_mut() {
            for (index, offset) in group.run.entries() {
                let offset = u32::try_from(base + u64::from(offset))
                    .expect("segment and group limits keep offsets below 4 GiB");
                segment.run.push(index, offset);
            }
            segment.bytes = segment_bytes;
        }
        self.removable_below = self.removable_below.max(group.oldest_needed.unwrap_or(0));
        let wakes = if self.has_room() { std::mem::take(&mut self.room) } else { Vec::new() };
        Published { waiting: group.waiting, wakes }
    }

    /// Evicts durable entries beyond the cache's bound. Slow; call it after the durability
    /// callbacks have run.
    pub(crate) fn evict(&mut self) {
        if let Some(durable) = self.durable {
            self.cache.evict(self.config.cache_bytes, durable);
        }
    }

    /// Adds a new segment, which becomes the newest.
    pub(crate) fn add_segment(&mut self, number: u64, bytes: u64) {
        if let Some(segment) = self.index.segments.back_mut() {
            segment.run.shrink();
        }
        self.index.segments.push_back(SegmentRun { number, bytes, run: Run::default() });
    }

    /// Drops all unfinished work after a failure, and returns the callbacks that must get the
    /// error.
    pub(crate) fn abandon(&mut self) -> Published {
        let mut waiting = std::mem::take(&mut self.in_flight).waiting;
        waiting.append(&mut std::mem::take(&mut self.pending).waiting);
        self.cache.clear();
        Published { waiting, wakes: std::mem::take(&mut self.room) }
    }
}

impl PendingGroup {
    /// Reserves space for the group header and for `bytes` more.
    fn prepare(&mut self, bytes: usize) {
        self.buffer.reserve(GROUP_HEADER_BYTES + bytes);
        if self.buffer.is_empty() {
            self.buffer.resize(GROUP_HEADER_BYTES, 0);
        }
    }

    fn encode(&mut self, frame: Frame<'_>) {
        self.prepare(frame.bytes());
        frame.encode(&mut self.buffer);
        self.records += 1;
    }
}

/// Returns the log's failure as a new error, with the first error as its source.
pub(crate) fn share(error: &Arc<io::Error>) -> io::Error {
    io::Error::new(error.kind(), Failed(Arc::clone(error)))
}

#[derive(Debug, thiserror::Error)]
#[error("the log has failed and accepts nothing more until the node is restarted")]
struct Failed(#[source] Arc<io::Error>);
