//! Connects a state machine to its node: passes the lineage id in, and its wake-ups out. It also
//! marks a store of the application's own during a trial.

use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use raft_core_wire::member::ClusterId;
use tokio::sync::{oneshot, watch};

use crate::consensus::records::trial;
use crate::identity::cluster_line::NO_CLUSTER;
use crate::runtime::applying::applying_batch;
use crate::runtime::running_commands::{Commands, RunningCommands};
use crate::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotLoader,
    SnapshotWriter, StoreDisk,
};
use crate::state_machine::{ImageCheck, MachineInternals, typed_support};
use crate::types::level::Level;
use crate::types::obstacle::Obstacle;
use crate::types::store_link::{StoreLink, TableSum};
use crate::types::timers::WakeUp;
use crate::types::typed_support::{FreesSpace, TypedSupport};

/// Wrapper that passes the lineage id to the machine as soon as it is known and needed. A node that
/// discovers its cluster starts without a lineage id, but receives entries only after it has one.
pub(crate) struct Attached<L> {
    machine: Box<dyn OnDiskStateMachine>,
    lineage: L,
    is_notified: bool,
    wake_ups: watch::Sender<Option<WakeUp>>,
    typed: Option<Arc<TypedSupport>>,
    running: Arc<RunningCommands>,
    /// Whether each write sets the mark of a trial.
    marks_writes: bool,
    /// Whether one has done so.
    is_marked: bool,
}

impl<L> Attached<L>
where
    L: Fn() -> ClusterId + Send + 'static,
{
    /// Wraps a machine. `lineage` returns the lineage id, which is all zeros while it is unknown.
    pub(crate) fn new(
        mut machine: Box<dyn OnDiskStateMachine>,
        lineage: L,
        running: Arc<RunningCommands>,
    ) -> (Attached<L>, watch::Receiver<Option<WakeUp>>) {
        let (wake_ups, receiver) = watch::channel(None);
        let attached = Attached {
            typed: typed_support(&mut *machine),
            machine,
            lineage,
            is_notified: false,
            wake_ups,
            running,
            marks_writes: false,
            is_marked: false,
        };
        (attached, receiver)
    }

    fn pass_lineage(&mut self) -> Result<(), MachineError> {
        if self.is_notified {
            return Ok(());
        }
        let lineage = (self.lineage)();
        if lineage == NO_CLUSTER {
            return Err(MachineError::new("entries reached a node that belongs to no cluster"));
        }
        self.machine.belongs_to(lineage)?;
        self.is_notified = true;
        Ok(())
    }
}

impl<L> OnDiskStateMachine for Attached<L>
where
    L: Fn() -> ClusterId + Send + 'static,
{
    fn belongs_to(&mut self, lineage: ClusterId) -> Result<(), MachineError> {
        self.machine.belongs_to(lineage)
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        self.machine.records()
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        self.pass_lineage()?;
        let batch = entries.first().zip(entries.last()).map(|(a, b)| [a.position, b.position]);
        let marked = |replies: &[Bytes]| [records(replies), vec![trial::mark()]].concat();
        let records: RecordChanges<'_> = if self.marks_writes { &marked } else { records };
        self.is_marked |= self.marks_writes;
        let apply = || self.machine.apply(entries, records);
        let replies = applying_batch(&self.running, batch.map(Commands), apply)
            .map_err(|(error, commands)| error.on(commands))?;
        // Covers a start and a restore too: each leader begins by applying an entry of its term.
        let next = self.machine.next_wake_up()?;
        self.wake_ups.send_if_modified(|last| std::mem::replace(last, next) != *last);
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        // Before the node belongs to a cluster, no state depends on the lineage id.
        if (self.lineage)() != NO_CLUSTER {
            self.pass_lineage()?;
        }
        self.machine.snapshot()
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        self.pass_lineage()?;
        if !self.marks_writes {
            return self.machine.restore(from, records);
        }
        self.is_marked = true;
        self.machine.restore(from, &[records, &[trial::mark()]].concat())
    }

    fn snapshot_loader(&mut self) -> Option<SnapshotLoader> {
        // `restore` reports a failure.
        self.pass_lineage().ok()?;
        self.machine.snapshot_loader()
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.machine.reset()
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        self.machine.holds_data()
    }

    fn declaration(&self) -> Option<Declaration> {
        self.machine.declaration()
    }

    fn answer_query(&self, query: &[u8]) -> Result<Bytes, MachineError> {
        self.machine.answer_query(query)
    }

    fn frees_space(&self) -> Option<FreesSpace> {
        self.machine.frees_space()
    }

    fn disk(&self) -> Option<StoreDisk> {
        self.machine.disk()
    }

    fn is_volatile(&self) -> bool {
        self.machine.is_volatile()
    }

    fn paces_snapshots(&self) -> bool {
        self.machine.paces_snapshots()
    }

    fn applies_inline(&self) -> bool {
        // The first batch includes `belongs_to`, which may block.
        self.is_notified && self.machine.applies_inline()
    }

    fn internal(&mut self) -> &mut dyn MachineInternals {
        self
    }
}

impl<L> MachineInternals for Attached<L> {
    fn defer_image_check(&mut self) -> Option<ImageCheck> {
        self.machine.internal().defer_image_check()
    }

    fn link_to(&mut self, link: Arc<StoreLink>) -> Result<bool, MachineError> {
        self.machine.internal().link_to(link)
    }

    fn rehearse(&mut self, level: Level) -> Option<Obstacle> {
        self.machine.internal().rehearse(level)
    }

    fn effects(&mut self) -> Vec<u32> {
        self.machine.internal().effects()
    }

    fn sum_rows(&mut self) -> Option<oneshot::Receiver<Vec<TableSum>>> {
        self.machine.internal().sum_rows()
    }

    fn typed_support(&self) -> Option<Arc<TypedSupport>> {
        self.typed.clone()
    }

    fn unusable_records(&mut self) -> Option<Vec<(Vec<u8>, Vec<u8>)>> {
        self.machine.internal().unusable_records()
    }

    fn begin_trial(&mut self) -> Result<(), MachineError> {
        self.marks_writes = self.typed.as_ref().is_some_and(|typed| typed.is_own_store);
        self.machine.internal().begin_trial()
    }

    fn pass_trial(&mut self) -> Result<(), MachineError> {
        self.marks_writes = false;
        if std::mem::take(&mut self.is_marked) {
            self.machine.apply(&[], &|_| vec![trial::unmark()])?;
        }
        self.machine.internal().pass_trial()
    }

    fn state_checksums(&mut self) -> Vec<u64> {
        self.machine.internal().state_checksums()
    }
}
