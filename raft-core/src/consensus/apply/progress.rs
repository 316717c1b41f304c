//! Progress of the applier, as other tasks see it.

use std::collections::BTreeSet;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use raft_core_wire::schema::Schema;
use telegraph_proto::raft::KeyLimits;
use tokio::sync::watch;

use crate::consensus::adapter::types::{LogId, position};
use crate::consensus::admission::pace::Pace;
use crate::consensus::apply::replies::recent::Replies;
use crate::consensus::apply::replies::repeats::Repeats;
use crate::consensus::apply::snapshots::volume::Volume;
use crate::consensus::divergence::audit::Audit;
use crate::consensus::divergence::history::{History, Sums};
use crate::consensus::divergence::rows::RowComparison;
use crate::consensus::records::engine_records::{EngineRecords, EngineState};
use crate::consensus::records::skipped::Skipped;
use crate::consensus::records::term_gaps::TermGaps;
use crate::consensus::sessions::keys::growth::Usage;
use crate::storage::replies::{ReplyPage, ReplyStore};
use crate::storage::snapshot::file::SnapshotFile;
use crate::telemetry::observer::Observer;
use crate::types::level::Level;

/// Progress of the applier, shared with other tasks.
#[derive(Debug)]
pub(crate) struct Progress {
    /// Position of the last applied entry.
    pub(crate) applied: watch::Sender<Option<Position>>,
    in_machine: Mutex<Option<Position>>,
    /// Last applied membership entry, and the ids of the members removed up to it.
    pub(crate) removed: watch::Sender<(Option<LogId>, Arc<BTreeSet<NodeId>>)>,
    /// Comparison of `history` with that of a majority.
    pub(crate) audit: Audit,
    /// Comparison of all rows with those of the other members.
    pub(crate) rows: RowComparison,
    /// Time for which the state machine has applied entries. It is updated before `applied`.
    pub(crate) busy_micros: AtomicU64,
    /// Size of the applied commands.
    pub(crate) volume: Volume,
    pace: Mutex<Pace>,
    /// Log time of the last applied command; 0 before the first.
    log_time_unix_ms: AtomicU64,
    /// Log time until which there is no room for a new idempotency key.
    pub(crate) keys_full_until: AtomicU64,
    /// Log time until which three quarters of that room are taken.
    pub(crate) keys_scarce_until: AtomicU64,
    /// Limits of the table of keys, if there is one. They are updated before `applied`.
    pub(crate) key_limits: watch::Sender<Option<KeyLimits>>,
    /// State of the table of keys while its size may have to change. It is updated before
    /// `applied`.
    pub(crate) key_usage: watch::Sender<Option<Usage>>,
    /// Whether entries are applied by the rules of 0.1.2.
    pub(crate) has_new_rules: AtomicBool,
    /// Whether the application has read or watched the state (`replication/commit_delay.rs`).
    pub(crate) has_readers: AtomicBool,
    /// Jumps of the term. They are updated before `applied`.
    term_gaps: watch::Sender<TermGaps>,
    /// Highest applied command version.
    version: AtomicU32,
    /// Highest level that has begun.
    level: AtomicU32,
    /// Index up to which a replay may not lead to this state (`replication/seed.rs`).
    distrusted: AtomicU64,
    /// Index of the application's last command, or of a later entry; 0 if there has been none.
    pub(crate) last_command: AtomicU64,
    /// Commands in the log that were skipped, as far as known.
    skipped: Mutex<Skipped>,
    /// Checksums of the applied commands, which reveal replicas that differ.
    pub(crate) history: History,
    /// Recent replies of a typed machine. They are updated before `applied`.
    pub(crate) replies: Replies,
    /// Its replies on disk. They are added before `applied` is updated.
    pub(crate) store: Option<Arc<ReplyStore>>,
    /// Recent repetitions. They are added before `applied` is updated.
    pub(crate) repeats: Repeats,
}

impl Progress {
    /// Creates the progress of an applier that has applied nothing. A snapshot is due after
    /// `snapshot_after_bytes` bytes of commands.
    pub(crate) fn new(snapshot_after_bytes: u64, history: History) -> Progress {
        Progress {
            applied: watch::Sender::new(None),
            in_machine: Mutex::default(),
            removed: watch::Sender::default(),
            audit: Audit::default(),
            rows: RowComparison::default(),
            busy_micros: AtomicU64::new(0),
            volume: Volume::new(snapshot_after_bytes),
            pace: Mutex::default(),
            log_time_unix_ms: AtomicU64::new(0),
            keys_full_until: AtomicU64::new(0),
            keys_scarce_until: AtomicU64::new(0),
            key_limits: watch::Sender::new(None),
            key_usage: watch::Sender::new(None),
            has_new_rules: AtomicBool::new(false),
            has_readers: AtomicBool::new(false),
            term_gaps: watch::Sender::default(),
            version: AtomicU32::new(0),
            level: AtomicU32::new(0),
            distrusted: AtomicU64::new(0),
            last_command: AtomicU64::new(0),
            skipped: Mutex::default(),
            history,
            replies: Replies::default(),
            store: None,
            repeats: Repeats::default(),
        }
    }

    /// Returns the record of skipped commands. It is updated before `applied`.
    pub(crate) fn skipped(&self) -> MutexGuard<'_, Skipped> {
        // No code panics between two related changes, so the value is consistent.
        self.skipped.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the recent pace of the state machine. Followers measure it too, so that a new leader
    /// knows it from its first command on.
    pub(crate) fn pace(&self) -> MutexGuard<'_, Pace> {
        self.pace.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the position of the state, which is exact for a job of the machine, whereas
    /// `applied` may lag. `None` while the state is replaced, and after a failed change.
    pub(crate) fn in_machine(&self) -> MutexGuard<'_, Option<Position>> {
        self.in_machine.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the reply of a typed machine to an applied command, if it is still kept.
    pub(crate) async fn reply_to(
        &self,
        command: Position,
        page: &mut ReplyPage,
    ) -> io::Result<Option<Bytes>> {
        if let Some(recent) = self.replies.to(command) {
            *page = ReplyPage::default();
            return Ok(Some(recent));
        }
        let Some(store) = &self.store else { return Ok(None) };
        Ok(store.find(command, page).await?.and_then(|record| record.reply))
    }

    /// Records the checksums of a batch, and makes the comparisons that have waited for it.
    pub(super) fn add_sums(&self, sums: Vec<Sums>, applied: u64, observer: &Observer) {
        self.history.add(sums, applied);
        self.history.compare(observer);
        self.audit.prepare_report(&self.history);
    }

    /// Continues from an existing state.
    pub(super) fn follow(&self, skipped: Skipped, engine_records: &EngineRecords) {
        match engine_records.applied {
            None => self.history.begin(Position::default(), Some(0)),
            Some(applied) => self.history.begin(position(applied), engine_records.history),
        }
        let last_command = if self.history.is_empty() { 0 } else { self.history.last().index };
        self.last_command.store(last_command, Ordering::Relaxed);
        self.replies.clear();
        let applied = engine_records.applied.map(position);
        *self.in_machine() = Some(applied.unwrap_or_default());
        let mut ours = self.skipped();
        let before = ours.noted_after();
        *ours = skipped;
        ours.leap(before);
    }

    /// Returns the log time of the last applied command; 0 before the first.
    pub(crate) fn log_time(&self) -> u64 {
        self.log_time_unix_ms.load(Ordering::Relaxed)
    }

    /// Returns the highest applied command version. It is updated before `applied`.
    pub(crate) fn version(&self) -> u32 {
        self.version.load(Ordering::Acquire)
    }

    /// Returns the highest level that has begun. It is updated before `applied`.
    pub(crate) fn level(&self) -> Level {
        Level(self.level.load(Ordering::Acquire))
    }

    /// Returns whether neither a command nor the snapshot has needed this version yet.
    pub(crate) fn is_rollback_open(&self, version: u32, newest: Option<&SnapshotFile>) -> bool {
        let written = newest.and_then(|file| Schema::parse(&file.meta.schema));
        version > self.version().max(written.map_or(1, |schema| schema.version()))
    }

    /// Keeps new members from replaying the entries up to an index.
    pub(crate) fn distrust_replay_upto(&self, index: u64) {
        self.distrusted.fetch_max(index, Ordering::Relaxed);
    }

    /// Returns that index; 0 if they may replay all.
    pub(crate) fn distrusted(&self) -> u64 {
        self.distrusted.load(Ordering::Relaxed)
    }

    /// Returns whether the term has jumped over a position, which is then of another history.
    pub(crate) fn is_in_term_gap(&self, position: Position) -> bool {
        self.term_gaps.borrow().contain(position)
    }

    pub(super) fn show(&self, engine_state: &mut EngineState, observer: &Observer) {
        let engine_records = &engine_state.records;
        engine_state.sessions.report(engine_records.time_unix_ms, &observer.metrics);
        self.keys_full_until.store(engine_state.sessions.keys_full_until(), Ordering::Relaxed);
        self.keys_scarce_until.store(engine_state.sessions.keys_scarce_until(), Ordering::Relaxed);
        let limits = engine_state.sessions.key_limits();
        self.key_limits.send_if_modified(|last| std::mem::replace(last, limits) != limits);
        let usage = engine_state.sessions.key_usage(engine_records.time_unix_ms);
        self.key_usage.send_if_modified(|last| std::mem::replace(last, usage) != usage);
        self.has_new_rules.store(engine_state.sessions.has_new_rules(), Ordering::Relaxed);
        if *self.term_gaps.borrow() != engine_records.term_gaps {
            self.term_gaps.send_replace(engine_records.term_gaps.clone());
        }
        self.version.store(engine_records.version, Ordering::Release);
        self.level.store(engine_records.level.0, Ordering::Release);
        self.log_time_unix_ms.store(engine_records.time_unix_ms, Ordering::Relaxed);
        let at = *engine_records.membership.log_id();
        self.removed.send_if_modified(|(last, removed)| {
            let changed = *last != at;
            if changed {
                (*last, *removed) = (at, Arc::new(engine_records.removed.clone()));
            }
            changed
        });
        self.applied.send_replace(engine_records.applied.map(position));
    }
}
