//! Runs openraft's conformance suite on this crate's log and applier.

mod golden;

use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use openraft::StorageError;
use openraft::entry::RaftEntry as _;
use openraft::storage::RaftLogStorage as _;
use openraft::testing::log::{StoreBuilder, Suite};
use raft_core_base::disk::RealDisk;
use raft_core_base::log::{LogPosition, LogStore, MemoryLog, Record, Wal, WalConfig};
use raft_core_wire::position::Position;
use tempfile::TempDir;

use crate::consensus::adapter::log::Log;
use crate::consensus::adapter::types::{LogEntry, Payload, TypeConfig, Vote, log_id};
use crate::consensus::adapter::wire::encode_entry;
use crate::consensus::apply::Applier;
use crate::consensus::apply::progress::Progress;
use crate::consensus::divergence::history::History;
use crate::consensus::machine::worker::Machine;
use crate::consensus::records::engine_records::EngineState;
use crate::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::offer::SnapshotOffers;
use crate::telemetry::observer::Observer;

/// State machine that stores its records and the number of applied entries.
#[derive(Default)]
struct Counter {
    records: Vec<(Vec<u8>, Vec<u8>)>,
    count: u64,
}

pub(crate) fn kept(records: &Records) -> Vec<(Vec<u8>, Vec<u8>)> {
    records.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))).collect()
}

impl OnDiskStateMachine for Counter {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.records.clone())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        self.count += entries.len() as u64;
        let replies = vec![Bytes::new(); entries.len()];
        let changes = records(&replies);
        self.records.retain(|(key, _)| changes.iter().all(|(changed, _)| changed != key));
        self.records.extend(kept(&changes));
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let count = self.count;
        Ok(Box::new(move |to| Ok(to.write_all(&count.to_be_bytes())?)))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut count = [0; 8];
        from.read_exact(&mut count)?;
        self.count = u64::from_be_bytes(count);
        self.records = kept(records);
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        *self = Counter::default();
        Ok(())
    }
}

/// Creates stores on the write-ahead log, or on its in-memory counterpart.
struct Builder {
    on_disk: bool,
}

impl StoreBuilder<TypeConfig, Log, Applier, TempDir> for Builder {
    async fn build(&self) -> Result<(TempDir, Log, Applier), StorageError<TypeConfig>> {
        let keep = tempfile::tempdir().unwrap();
        let store: Arc<dyn LogStore> = if self.on_disk {
            // The segments are small, so that the suite uses several.
            let config = WalConfig { segment_bytes: 4 << 10, ..WalConfig::default() };
            let path = keep.path().join("log");
            Arc::new(Wal::open(&path, Arc::new(RealDisk), config).unwrap().0)
        } else {
            Arc::new(MemoryLog::new())
        };
        let log = Log::new(store, 1 << 20, 1, &Arc::default());
        let applier = Applier::new(
            Machine::start(Counter::default(), Default::default()).unwrap(),
            // The suite applies entries that are not in any log.
            None,
            SnapshotDir::open(Arc::new(RealDisk), &keep.path().join("snapshots")).unwrap(),
            SnapshotOffers::default(),
            EngineState::default(),
            Arc::new(Progress::new(u64::MAX, History::default())),
            Observer::default(),
        );
        Ok((keep, log, applier))
    }
}

#[tokio::test(start_paused = true)]
async fn openrafts_suite_passes_on_the_write_ahead_log() {
    Suite::test_all(Builder { on_disk: true }).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn openrafts_suite_passes_on_the_memory_log() {
    Suite::test_all(Builder { on_disk: false }).await.unwrap();
}

#[tokio::test]
async fn a_failed_log_wakes_whoever_waits_for_it_to_be_durable() {
    let keep = tempfile::tempdir().unwrap();
    let (wal, _) = Wal::open(keep.path(), Arc::new(RealDisk), WalConfig::default()).unwrap();
    let wal = Arc::new(wal);
    let log = Log::new(wal.clone() as Arc<dyn LogStore>, 1 << 20, 1, &Arc::default());
    let waiting = tokio::spawn({
        let log = log.clone();
        async move { log.wait_durable(5).await }
    });
    tokio::task::yield_now().await;
    wal.abandon();
    // The failure is reported with the next change, which a halted node still performs or rejects.
    log.store().save_vote(Bytes::new(), log.unwatched());
    assert!(waiting.await.unwrap().is_err());
}

/// Creates a log with the committed entries 1 to 9, three in each of the terms 1 to 3. Entries 1 to
/// 4 are purged.
async fn committed_log() -> Log {
    let store: Arc<dyn LogStore> = Arc::new(MemoryLog::new());
    let mut log = Log::new(Arc::clone(&store), 1 << 20, 1, &Arc::default());
    log.save_vote(&Vote::new_committed(3, 1)).await.unwrap();
    let records = (1..=9).map(|index| Record {
        index,
        term: term_of(index),
        payload: encode_entry(&blank(term_of(index), index)),
    });
    store.append(records.collect(), Box::new(|result| result.unwrap()));
    log.save_committed(Some(blank(3, 9).id)).await.unwrap();
    store.purge(LogPosition { index: 4, term: 2 }, Box::new(|result| result.unwrap()));
    log
}

fn term_of(index: u64) -> u64 {
    index.div_ceil(3)
}

fn blank(term: u64, index: u64) -> LogEntry {
    LogEntry::new(log_id(Position { term, index }), Payload::Blank)
}

#[tokio::test]
async fn a_leader_that_repeats_what_is_committed_agrees_wherever_it_begins() {
    let log = committed_log().await;
    for first in 2..=12 {
        for last in first..=12 {
            let previous = Some(blank(term_of(first - 1), first - 1).id);
            let entries: Vec<LogEntry> = (first..=last).map(|i| blank(term_of(i), i)).collect();
            log.check_agrees(4, previous, &entries).await.unwrap();
            log.check_agrees(4, previous, &[]).await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_leader_contradicts_what_is_committed_only_if_it_was_not_deposed() {
    let log = committed_log().await;
    log.check_agrees(4, Some(blank(4, 2).id), &[]).await.unwrap_err();
    log.check_agrees(2, Some(blank(4, 2).id), &[]).await.unwrap();
    for index in 5..=9 {
        let entries: Vec<LogEntry> = (index..=index + 2).map(|i| blank(4, i)).collect();
        let previous = Some(blank(term_of(index - 1), index - 1).id);
        log.check_agrees(4, previous, &entries).await.unwrap_err();
        log.check_agrees(4, Some(entries[0].id), &entries[1..]).await.unwrap_err();
        // Uncommitted entries that a deposed leader is still sending.
        log.check_agrees(2, previous, &entries).await.unwrap();
    }
}
