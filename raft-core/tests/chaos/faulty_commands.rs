//! Commands that stop or hang a state machine are named.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft_core::Position;
use raft_core::error::MachineError;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::testing::Cluster;
use tokio::sync::{Mutex, watch};

use super::ledger::{Ledger, Ledgers};

const LONG: Duration = Duration::from_secs(120);

/// Fails on the command `fail`. Any other waits for the gate.
struct Faulty {
    ledger: Ledger,
    gate: Arc<Mutex<()>>,
    last: watch::Sender<Position>,
}

impl OnDiskStateMachine for Faulty {
    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        for entry in entries {
            self.last.send_replace(entry.position);
            if entry.payload == "fail" {
                return Err(MachineError::new("out of ink"));
            }
            entry.applying(|| drop(self.gate.blocking_lock()));
        }
        self.ledger.apply(entries, records)
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        self.ledger.records()
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        self.ledger.snapshot()
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        self.ledger.restore(from, records)
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.ledger.reset()
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }
}

async fn start(gate: &Arc<Mutex<()>>) -> (Cluster, watch::Receiver<Position>) {
    let ledgers = Ledgers::default();
    let gate = Arc::clone(gate);
    let (last, seen) = watch::channel(Position::default());
    let open = move |id, _: &_| Faulty {
        ledger: ledgers.open(id),
        gate: Arc::clone(&gate),
        last: last.clone(),
    };
    (Cluster::of(1).start(open).await, seen)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_caller_and_the_operator_learn_on_which_command_the_machine_has_failed() {
    let (cluster, last) = start(&Arc::default()).await;
    let node = cluster.take(1);
    let error = node.propose(Bytes::from("fail"), LONG).await.unwrap_err();
    assert!(error.may_have_happened());

    let named = format!("out of ink (on the command at {}; see \"A command stops", *last.borrow());
    for text in [error.to_string(), node.stopped().await.to_string()] {
        assert!(text.contains(&named), "{text}");
    }
}

#[tokio::test]
async fn readiness_names_the_command_on_which_the_machine_hangs() {
    let gate = Arc::default();
    let (cluster, mut last) = start(&gate).await;
    let node = cluster.node(1);
    cluster.wait("readiness", || node.readiness().is_ready()).await;
    let held = gate.lock().await;
    let caller = node.clone();
    tokio::spawn(async move { caller.propose(Bytes::from("slow"), LONG).await });
    last.changed().await.unwrap();

    // The machine has its own thread, so the clock can skip the time after which it counts as hung.
    tokio::time::pause();
    let hangs = async {
        while !node.readiness().to_string().contains("hangs") {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::time::timeout(LONG, hangs).await.unwrap();
    let text = node.readiness().to_string();
    tokio::time::resume();
    drop(held);

    let named = format!("hangs on the command at {} (see \"The state machine", *last.borrow());
    assert!(text.contains(&named), "{text}");
}
