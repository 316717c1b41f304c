//! Applies committed entries to the state machine, and installs snapshots that replace its state.

pub(crate) mod batch;
pub(crate) mod batch_size;
pub(crate) mod follow;
pub(crate) mod progress;
mod replies;
pub(crate) mod snapshots;
mod transaction;

#[cfg(test)]
mod tests;

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _};
use openraft::OptionalSend;
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use raft_core_wire::position::Position;
use tokio::time::Instant;

use crate::config::SNAPSHOT_ENTRIES;
use crate::consensus::adapter::log::{Log, damaged};
use crate::consensus::adapter::types::{
    LogId, Payload, Snapshot, SnapshotMeta, StoredMembership, TypeConfig, position,
};
use crate::consensus::adapter::wire::{Malformed, read_tombstones};
use crate::consensus::admission::pace::{Load, Pace};
use crate::consensus::apply::batch::{BatchError, DecidedBatch, NewerVersion};
use crate::consensus::apply::batch_size::{BATCH_ENTRIES, BatchSize};
use crate::consensus::apply::progress::Progress;
use crate::consensus::apply::snapshots::build::{
    SnapshotBuild, blocking, failed, invalid, openraft_snapshot,
};
use crate::consensus::apply::snapshots::replay_cost::ReplayCost;
use crate::consensus::apply::transaction::{Committed, Transaction};
use crate::consensus::divergence::history::{
    Sums, add_commands, add_effects, add_portable, add_replies, add_states,
};
use crate::consensus::divergence::replay_check::ReplayCheck;
use crate::consensus::machine::worker::Machine;
use crate::consensus::records::engine_records::{EngineRecords, EngineState};
use crate::consensus::records::skipped::Skipped;
use crate::consensus::records::term_gaps::TermGaps;
use crate::consensus::sessions::Sessions;
use crate::runtime::fatal_error::FatalError;
use crate::state_machine::{Entry, MachineError, OnDiskStateMachine};
use crate::storage::replies::ReplyPage;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::file::SnapshotFile;
use crate::storage::snapshot::offer::SnapshotOffers;
use crate::telemetry::observer::Observer;
use crate::types::level::{Readable, StoredVersion};

/// openraft node with this crate's state machine.
pub(crate) type Raft = openraft::Raft<TypeConfig, Applier>;

/// Maximum number of bytes of commands applied in one transaction.
const BATCH_BYTES: usize = 4 << 20;

/// State machine as openraft uses it.
///
/// - An entry is applied only after it is durable in this node's own log.
/// - The transaction of the state machine also contains the engine's records for these entries.
pub(crate) struct Applier {
    machine: Machine,
    /// `None` only if there is no log to wait for.
    log: Option<Log>,
    snapshots: SnapshotDir,
    offers: SnapshotOffers,
    engine_state: EngineState,
    batch_size: BatchSize,
    /// `None` unless it can make a snapshot due.
    replay_cost: Option<ReplayCost>,
    readable: Readable,
    /// Share of time spent on writing a snapshot, in percent.
    snapshot_share_percent: u8,
    progress: Arc<Progress>,
    fatal_error: FatalError,
    observer: Observer,
    /// Present during the replay at the start.
    pub(crate) check: Option<ReplayCheck>,
    /// Whether the machine still holds the state of a lost data directory (`kept_store.rs`).
    pub(crate) needs_reset: bool,
}

/// Entries that are applied in one transaction.
struct Batch {
    decided: DecidedBatch,
    responders: Vec<Option<ApplyResponder<TypeConfig>>>,
    /// Size of the commands with their envelopes.
    bytes: usize,
    /// Entry that set the membership before this batch.
    membership: Option<LogId>,
}

impl Applier {
    /// Creates the applier of a state machine whose records contain `engine_state`.
    pub(crate) fn new(
        machine: Machine,
        log: Option<Log>,
        snapshots: SnapshotDir,
        offers: SnapshotOffers,
        mut engine_state: EngineState,
        progress: Arc<Progress>,
        observer: Observer,
    ) -> Applier {
        let fatal_error = observer.fatal_error.clone();
        progress.follow(std::mem::take(&mut engine_state.skipped), &engine_state.records);
        progress.show(&mut engine_state, &observer);
        Applier {
            machine,
            log,
            snapshots,
            offers,
            engine_state,
            batch_size: BatchSize::new(),
            replay_cost: None,
            readable: Readable::upto(u32::MAX),
            snapshot_share_percent: 100,
            progress,
            fatal_error,
            observer,
            check: None,
            needs_reset: false,
        }
    }

    /// Sets the highest version and level that can be applied. The applier stops at later ones.
    pub(crate) fn reading(self, readable: Readable) -> Applier {
        Applier { readable, ..self }
    }

    /// Sets the share of time spent on writing snapshots, in percent.
    pub(crate) fn writing_snapshots_in(self, snapshot_share_percent: u8) -> Applier {
        Applier { snapshot_share_percent, ..self }
    }

    /// Lets the cost of a replay make a snapshot due. It must precede the first batch.
    pub(crate) async fn limit_replays(&mut self, keep_reply_bytes: u64) {
        let snapshot = self.offers.newest().map_or(0, |last| last.upto().index);
        let applied = self.applied_index();
        let mut reply_bytes = 0;
        if let Some(store) = self.progress.store.clone() {
            let published = blocking(move || Ok(store.published_bytes(snapshot + 1..applied + 1)));
            reply_bytes = published.await.unwrap_or_default();
        }

        let offers = self.offers.clone();
        let entries = applied.saturating_sub(snapshot);
        self.replay_cost = Some(ReplayCost::new(offers, keep_reply_bytes, entries, reply_bytes));
    }

    /// Takes the checksum of a state that no command has changed since it was opened or restored.
    pub(crate) async fn read_state_checksum(&mut self) {
        let state = self.machine.run(|machine| machine.internal().state_checksums().pop()).await;
        self.progress.history.set_first_state(state.ok().flatten());
    }

    fn applied_index(&self) -> u64 {
        self.engine_state.records.applied.map_or(0, |applied| applied.index)
    }

    /// Counts towards the next snapshot from one that is begun or installed at `index`.
    fn count_from(&mut self, index: u64) {
        self.progress.volume.count_from(index);
        if let Some(cost) = &mut self.replay_cost {
            cost.clear();
        }
    }

    fn next_batch(&self) -> Batch {
        Batch {
            decided: DecidedBatch::default(),
            responders: Vec::new(),
            bytes: 0,
            membership: *self.engine_state.records.membership.log_id(),
        }
    }

    /// Records and returns the error with which the node stops at an entry.
    fn undecided(&self, why: BatchError) -> io::Error {
        match why {
            BatchError::NewerVersion(error) => {
                self.fatal_error.record(Arc::new(error));
                io::Error::other(error)
            }
            BatchError::Damaged(..) => {
                self.fatal_error.record(Arc::new(why.clone()));
                damaged(Malformed(why.to_string()))
            }
        }
    }

    /// Empties a kept store, now that a leader supplies its entries.
    async fn reset_kept_store(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.needs_reset) {
            let reset = self.machine.run(|machine| machine.reset()).await?;
            reset.map_err(|error| failed(&self.fatal_error, error))?;
            self.read_state_checksum().await;
        }
        Ok(())
    }

    pub(crate) fn snapshot_builder(&self) -> SnapshotBuild {
        SnapshotBuild {
            machine: self.machine.clone(),
            snapshots: self.snapshots.clone(),
            offers: self.offers.clone(),
            share_percent: self.snapshot_share_percent,
            applied: self.progress.applied.subscribe(),
            replies: self.progress.store.clone(),
            fatal_error: self.fatal_error.clone(),
            observer: self.observer.clone(),
        }
    }

    async fn apply_batch(&mut self, batch: Batch) -> io::Result<()> {
        let Batch { decided, responders, bytes, membership } = batch;
        if responders.is_empty() {
            return Ok(());
        }
        let Some(last) = self.engine_state.records.applied else { return Ok(()) };
        debug_assert!(responders.len() <= BATCH_ENTRIES, "a batch is cut at its limit");
        debug_assert!(decided.entries.len() <= responders.len(), "each command is an entry");

        // The others may form the quorum, but the state must never be ahead of this node's own log.
        if let Some(log) = &self.log {
            log.wait_durable(last.index).await?;
        }

        // The checksum of the commands is one of the records that the transaction stores.
        let mut sums = self.sum_commands(&decided.entries);
        let transaction = self.transaction(decided, membership, last);
        let Committed { mut decided, sessions, skipped, replies, states, effects, check } =
            self.commit(transaction, responders.len()).await?;

        // A changed reply must stop the node before anybody sees it.
        let check = check.inspect_err(|it| self.fatal_error.record(Arc::new(it.clone())));
        self.check = check.map_err(io::Error::other)?;

        // A repetition may ask for a reply of this same batch.
        self.keep_replies(&decided.entries, &replies);
        answer_repeats(&self.progress, &mut decided, &responders).await;

        add_replies(&mut sums, &replies, self.machine.typed.as_deref());
        add_portable(&mut sums, &decided.entries, &replies, self.machine.typed.as_deref());
        add_effects(&mut sums, &effects);
        add_states(&mut sums, &states);
        self.progress.add_sums(sums, last.index, &self.observer);
        self.engine_state.sessions.keep(&sessions, &replies);
        self.progress.skipped().keep(skipped);
        if let Some(command) = decided.entries.iter().rfind(|entry| !entry.enables_strict_mode) {
            self.progress.last_command.store(command.position.index, Ordering::Relaxed);
        }

        self.compare_rows(&mut decided, position(last)).await?;

        // The new position wakes readers and subscribers, who rely on all of the above. Callers
        // come after it, so that their next read on this node includes their write.
        self.progress.show(&mut self.engine_state, &self.observer);
        self.progress.volume.add(bytes as u64, last.index);
        debug_assert_eq!(*self.progress.applied.borrow(), *self.progress.in_machine());
        respond(responders, decided, replies);

        // This comes last, so that no caller of the batch waits for it.
        if let Some(store) = &self.progress.store {
            store.write_if_full().await;
        }
        Ok(())
    }

    /// Takes part in the comparison of all rows, as the entries of an applied batch ask.
    async fn compare_rows(&self, decided: &mut DecidedBatch, last: Position) -> io::Result<()> {
        let rows = &self.progress.rows;
        decided.row_sums.drain(..).for_each(|sums| rows.receive(sums));
        if decided.compares_rows.is_some_and(|cluster| rows.is_of(cluster))
            && let Some(sums) = self.machine.run(|machine| machine.internal().sum_rows()).await?
        {
            rows.begin(last, sums);
        }
        Ok(())
    }

    /// Returns the checksums after each command, and notes the last in the engine's records.
    fn sum_commands(&mut self, entries: &[Entry]) -> Vec<Sums> {
        let history = &self.progress.history;
        let before = history.last();
        let sums = add_commands(before, entries);
        let after = sums.last().copied().unwrap_or(before);
        self.engine_state.records.history = history.commands(after);
        sums
    }

    /// Collects what a batch changes. `membership` is the entry that set the members before it.
    fn transaction(
        &mut self,
        mut decided: DecidedBatch,
        membership: Option<LogId>,
        last: LogId,
    ) -> Transaction {
        let pending = std::mem::take(&mut decided.pending);
        let skipped = std::mem::take(&mut decided.skipped);
        let purged = self.log.as_ref().and_then(|log| log.store().state().purged);

        Transaction {
            engine_records: decided.changed_records(&self.engine_state.records, membership),
            sessions: self.engine_state.sessions.take_changes(pending),
            skipped: self.progress.skipped().step(skipped, purged.map(|purged| purged.index)),
            decided,
            last: position(last),
            is_typed: self.machine.typed.is_some(),
            progress: Arc::clone(&self.progress),
            check: self.check.take(),
        }
    }

    /// Runs a transaction of that many entries in the state machine. A failure stops the node.
    async fn commit(&mut self, transaction: Transaction, entries: usize) -> io::Result<Committed> {
        self.observer.metrics.apply_entries.value(entries as u64);
        let bytes = transaction.decided.entries.iter().map(|entry| entry.payload.len()).sum();
        let given = Instant::now();
        let timed = |machine: &mut dyn OnDiskStateMachine| {
            let began = Instant::now();
            (transaction.run(machine), began.elapsed())
        };
        let (committed, worked) = self.machine.run_apply(entries, timed).await?;
        let committed = committed.map_err(|error| failed(&self.fatal_error, error))?;

        // The wait for the machine's other jobs delays callers, but is no cost of the batch.
        self.batch_size.record(entries, worked);
        let took = given.elapsed();
        self.observer.metrics.apply.time(took);
        self.progress.pace().add(Pace::of(Load { commands: entries, bytes }, took));
        let worked = worked.saturating_add(self.machine.added_time(entries));
        self.progress.busy_micros.fetch_add(worked.as_micros() as u64, Ordering::Relaxed);
        self.add_replay_cost(entries, worked);
        Ok(committed)
    }

    /// Counts a committed batch, and requests a snapshot if a replay would cost too much.
    fn add_replay_cost(&mut self, entries: usize, took: Duration) {
        let Some(cost) = &mut self.replay_cost else { return };
        let reply_bytes = self.progress.store.as_ref().map_or(0, |store| store.take_added_bytes());
        if !cost.add(entries, took, reply_bytes) {
            return;
        }

        // A snapshot of a new version ends the rollback, for which the operator needs some time.
        let newest = self.offers.newest();
        let is_rollback_open =
            self.progress.is_rollback_open(self.readable.version, newest.as_ref());
        if !is_rollback_open || cost.entries() >= SNAPSHOT_ENTRIES {
            self.progress.volume.snapshot_due.notify_one();
        }
    }

    /// Keeps the replies of a typed machine in memory, for subscribers and repetitions.
    fn keep_replies(&self, entries: &[Entry], replies: &[Bytes]) {
        if self.machine.typed.is_some() {
            let positions = entries.iter().map(|entry| entry.position);
            self.progress.replies.keep(positions.zip(replies.iter().cloned()));
        }
    }
}

impl RaftStateMachine<TypeConfig> for Applier {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuild;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let engine_records = &self.engine_state.records;
        Ok((engine_records.applied, engine_records.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        self.reset_kept_store().await?;

        // `engine_state` runs ahead of the state machine while a batch is decided. This is safe,
        // because the node stops at the first error and then never uses `engine_state` again.
        let mut batch = self.next_batch();
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            if let Payload::Normal(proposal) = &entry.payload {
                batch.bytes = batch.bytes.saturating_add(proposal.0.len());
            }
            let decided = batch.decided.add(entry, &mut self.engine_state, self.readable);
            decided.map_err(|why| self.undecided(why))?;
            batch.responders.push(responder);

            let is_full =
                batch.responders.len() >= self.batch_size.entries() || batch.bytes >= BATCH_BYTES;
            if is_full || batch.decided.compares_rows.is_some() {
                self.apply_batch(batch).await?;
                batch = self.next_batch();
            }
        }
        self.apply_batch(batch).await
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuild {
        self.count_from(self.applied_index());
        self.snapshot_builder()
    }

    async fn install_snapshot(
        &mut self,
        _: &SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> io::Result<()> {
        let began = Instant::now();
        let mut engine_records = records_of(&snapshot).map_err(damaged)?;
        NewerVersion::check_state(&engine_records, self.readable)
            .map_err(|error| self.undecided(error.into()))?;
        // Snapshots of older programs do not contain the version.
        engine_records.version = engine_records.version.max(self.engine_state.records.version);

        // The file is durable before the state changes, so that a start can finish the work.
        let snapshots = self.snapshots.clone();
        let file = blocking(move || snapshots.publish(snapshot)).await?;
        *self.progress.in_machine() = None;
        // The old table of keys makes room for the new one. After a failure, nothing is applied.
        self.engine_state.sessions = Sessions::default();
        let restored = restore(&self.machine, &file, engine_records).await?;
        self.engine_state = restored.map_err(|error| failed(&self.fatal_error, error))?;
        self.needs_reset = false;

        self.observer.snapshot_installed(file.upto(), file.meta.length, began.elapsed());
        self.count_from(file.upto().index);
        self.offers.replace(file);
        self.progress
            .follow(std::mem::take(&mut self.engine_state.skipped), &self.engine_state.records);
        self.progress.show(&mut self.engine_state, &self.observer);
        self.read_state_checksum().await;

        // Older snapshots can go only now that the new one is offered in their place.
        let (snapshots, offers) = (self.snapshots.clone(), self.offers.clone());
        blocking(move || snapshots.retain_served(&offers)).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let offered = self.offers.offered(Instant::now());
        offered.map(openraft_snapshot).transpose().map_err(invalid)
    }
}

fn respond(
    responders: Vec<Option<ApplyResponder<TypeConfig>>>,
    decided: DecidedBatch,
    replies: Vec<Bytes>,
) {
    for (responder, outcome) in responders.into_iter().zip(decided.outcomes(replies)) {
        if let Some(responder) = responder {
            responder.send(outcome);
        }
    }
}

/// Looks up the replies for the repetitions in an applied batch whose proposers wait here.
async fn answer_repeats(
    progress: &Progress,
    decided: &mut DecidedBatch,
    responders: &[Option<ApplyResponder<TypeConfig>>],
) {
    let mut repeats = std::mem::take(&mut decided.repeats);
    // In this order, each file is read only once.
    repeats.sort_by_key(|repeat| repeat.first);
    let mut page = ReplyPage::default();
    for repeat in repeats {
        progress.repeats.keep(repeat);
        if responders[repeat.nth].is_some()
            && let Ok(Some(reply)) = progress.reply_to(repeat.first, &mut page).await
        {
            // A slice would keep the whole page in memory.
            decided.answer(repeat, Bytes::copy_from_slice(&reply));
        }
    }
}

/// Replaces the state of the machine by that of a snapshot. The new records consist of
/// `engine_records` and the sessions in the snapshot, and are returned.
pub(crate) async fn restore(
    machine: &Machine,
    file: &SnapshotFile,
    engine_records: EngineRecords,
) -> io::Result<Result<EngineState, MachineError>> {
    let (loaded, file) = (machine.preload.take(&file.meta).await, file.clone());
    machine
        .run(move |machine| {
            if loaded.is_none() {
                file.verify()?;
            }
            let mut body = file.body_from(0)?;
            let sessions = Sessions::load(&mut body, file.meta.session_bytes)?;
            let skipped = Skipped::after(engine_records.applied.map(position).unwrap_or_default());
            let engine_state = EngineState { records: engine_records, sessions, skipped };
            match loaded {
                Some(install) => install(&engine_state.to_records())?,
                None => machine.restore(&mut body, &engine_state.to_records())?,
            }
            Ok(engine_state)
        })
        .await
}

/// Reads the records of the engine from a snapshot.
pub(crate) fn records_of(file: &SnapshotFile) -> Result<EngineRecords, Malformed> {
    let snapshot = openraft_snapshot(file.clone())?;
    let stored = StoredVersion {
        word: file.meta.command_version,
        beside_level: file.meta.version_beside_level,
    };
    let (version, level) = stored.read();
    Ok(EngineRecords {
        applied: snapshot.meta.last_log_id,
        membership: snapshot.meta.last_membership,
        removed: file.meta.membership.as_ref().map(read_tombstones).unwrap_or_default(),
        time_unix_ms: file.meta.time_unix_ms,
        version,
        level,
        history: file.meta.history_sum,
        term_gaps: TermGaps::read(file.meta.term_gaps.clone()),
    })
}
