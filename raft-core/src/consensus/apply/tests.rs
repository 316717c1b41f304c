use std::collections::BTreeSet;
use std::io::Read;
use std::sync::mpsc;
use std::time::Duration;

use bytes::Bytes;
use openraft::RaftSnapshotBuilder as _;
use openraft::entry::RaftEntry as _;
use raft_core_base::disk::RealDisk;
use raft_core_base::log::{LogPosition, LogStore as _, MemoryLog};
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use telegraph_test_support::until_within;

use super::*;
use crate::consensus::adapter::types::{LogEntry, Proposal, log_id};
use crate::consensus::adapter::wire::wire_stored;
use crate::consensus::divergence::history::History;
use crate::consensus::start::recovery::recover;
use crate::consensus::tests::kept;
use crate::error::StartError;
use crate::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use crate::storage::snapshot::file::SNAPSHOT_VERSION;

/// Timeout for every step, long enough for a machine under load.
const TIMEOUT: Duration = Duration::from_secs(300);

/// State machine that signals when its snapshot has started, and continues it on request.
struct Slow {
    index: u64,
    /// Highest version of the commands in its state.
    version: u32,
    begun: mpsc::Sender<()>,
    go_on: Option<mpsc::Receiver<()>>,
}

fn engine_records(index: u64) -> EngineRecords {
    EngineRecords { applied: Some(log_id(Position { term: 1, index })), ..EngineRecords::default() }
}

impl OnDiskStateMachine for Slow {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        let records = EngineRecords { version: self.version, ..engine_records(self.index) };
        Ok(kept(&records.to_records()))
    }

    fn apply(&mut self, _: &[Entry], _: RecordChanges<'_>) -> Result<Vec<Bytes>, MachineError> {
        Err(MachineError::new("nothing is applied here"))
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let (index, begun) = (self.index, self.begun.clone());
        let go_on = self.go_on.take().ok_or(MachineError::new("one snapshot is expected"))?;
        Ok(Box::new(move |to| {
            begun.send(()).map_err(MachineError::new)?;
            go_on.recv_timeout(TIMEOUT).map_err(MachineError::new)?;
            Ok(to.write_all(&index.to_be_bytes())?)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, _: &Records) -> Result<(), MachineError> {
        let mut index = [0; 8];
        from.read_exact(&mut index)?;
        self.index = u64::from_be_bytes(index);
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        Ok(())
    }
}

fn directory() -> (tempfile::TempDir, SnapshotDir) {
    let keep = tempfile::tempdir().unwrap();
    let directory = SnapshotDir::open(Arc::new(RealDisk), &keep.path().join("snapshots")).unwrap();
    (keep, directory)
}

fn build(directory: &SnapshotDir, index: u64) -> SnapshotFile {
    let meta = proto::SnapshotMeta {
        id: format!("snapshot {index}"),
        last_applied: Some(proto::Position { term: 1, index }),
        membership: Some(wire_stored(&StoredMembership::default(), &BTreeSet::new())),
        version: SNAPSHOT_VERSION,
        ..proto::SnapshotMeta::default()
    };
    directory.build::<io::Error>(meta, |to| to.write_all(&index.to_be_bytes())).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_built_while_a_newer_one_comes_in_leaves_that_alone() {
    let (_elsewhere, source) = directory();
    let received = build(&source, 200);
    let (_keep, snapshots) = directory();
    let (begun, has_begun) = mpsc::channel();
    let (let_go_on, go_on) = mpsc::channel();
    let machine = Machine::start(
        Slow { index: 100, version: 1, begun, go_on: Some(go_on) },
        Default::default(),
    )
    .unwrap();
    let mut applier = Applier::new(
        machine,
        None,
        snapshots.clone(),
        SnapshotOffers::default(),
        EngineState { records: engine_records(100), ..EngineState::default() },
        Arc::new(Progress::new(u64::MAX, History::default())),
        Observer::default(),
    );
    let mut builder = applier.get_snapshot_builder().await;
    let building = tokio::spawn(async move { builder.build_snapshot().await });
    tokio::task::spawn_blocking(move || has_begun.recv_timeout(TIMEOUT)).await.unwrap().unwrap();

    // The received snapshot gets its final name while the other one is still being written.
    let meta = openraft_snapshot(received.clone()).unwrap().meta;
    let published = snapshots.path().join(received.path.file_name().unwrap());
    let release = async {
        until_within("the published snapshot", TIMEOUT, async || published.exists()).await;
        let_go_on.send(()).unwrap();
    };
    let (installed, ()) = tokio::join!(applier.install_snapshot(&meta, received), release);
    installed.unwrap();
    let built = building.await.unwrap().unwrap();

    assert_eq!(built.meta.last_log_id.map(|id| id.index), Some(100));
    let current = applier.get_current_snapshot().await.unwrap().unwrap();
    assert_eq!(current.meta, meta);
    current.snapshot.verify().unwrap();
    assert_eq!(snapshots.newest().unwrap(), Some(current.snapshot));
    assert_eq!(applier.applied_state().await.unwrap().0, meta.last_log_id);
}

#[tokio::test]
async fn a_command_newer_than_the_program_stops_the_node_with_the_reason() {
    let (_keep, snapshots) = directory();
    let (begun, _) = mpsc::channel();
    let machine =
        Machine::start(Slow { index: 0, version: 0, begun, go_on: None }, Default::default())
            .unwrap();
    let observer = Observer::default();
    let fatal_error = observer.fatal_error.clone();
    let progress = Arc::new(Progress::new(u64::MAX, History::default()));
    let (engine_state, offers) = (EngineState::default(), SnapshotOffers::default());
    let applier = Applier::new(machine, None, snapshots, offers, engine_state, progress, observer);
    let command = proto::Command { version: 2, ..proto::Command::default() };
    let id = log_id(Position { term: 1, index: 4 });
    let entry = LogEntry::new(id, Payload::Normal(Proposal::new(&command)));
    let entries = futures_util::stream::iter([Ok((entry, None))]);
    assert!(applier.reading(Readable::upto(1)).apply(entries).await.is_err());
    let cause = fatal_error.cause().unwrap().to_string();
    assert!(cause.contains("T1-I4") && cause.contains("version 2"), "{cause}");
}

#[tokio::test]
async fn a_state_that_contains_newer_commands_is_neither_opened_nor_received() {
    let (_keep, snapshots) = directory();
    let (begun, _) = mpsc::channel();
    let machine = Machine::start(
        Slow { index: 5, version: 1, begun: begun.clone(), go_on: None },
        Default::default(),
    )
    .unwrap();
    let (_elsewhere, source) = directory();
    let mut newer = build(&source, 9);
    newer.meta.command_version = 2;
    // The log goes on after the snapshot, and the machine is behind it.
    let log = MemoryLog::default();
    log.purge(LogPosition { term: 1, index: 8 }, Box::new(|_| ()));
    let machine_with_it = Slow { index: 9, version: 2, begun: begun.clone(), go_on: None };
    for machine in [&machine, &Machine::start(machine_with_it, Default::default()).unwrap()] {
        let error =
            recover(machine, &log, Some(&newer), Readable::upto(1), None).await.unwrap_err();
        assert!(matches!(&error, StartError::TooNew(_)), "{error}");
        assert!(error.to_string().contains("the state at T1-I9 has version 2"), "{error}");
    }

    let observer = Observer::default();
    let fatal_error = observer.fatal_error.clone();
    let progress = Arc::new(Progress::new(u64::MAX, History::default()));
    let (engine_state, offers) = (EngineState::default(), SnapshotOffers::default());
    let applier =
        Applier::new(machine, None, snapshots.clone(), offers, engine_state, progress, observer);
    let meta = openraft_snapshot(newer.clone()).unwrap().meta;
    assert!(applier.reading(Readable::upto(1)).install_snapshot(&meta, newer).await.is_err());
    assert!(fatal_error.cause().unwrap().is::<NewerVersion>());
    assert_eq!(snapshots.newest().unwrap(), None);
}

#[test]
fn a_snapshot_at_an_index_that_no_entry_can_have_is_refused() {
    let (_keep, snapshots) = directory();
    assert!(records_of(&build(&snapshots, u64::MAX - 2)).is_ok());
    assert!(records_of(&build(&snapshots, u64::MAX - 1)).is_err());
}
