//! Passes the lineage id to the state machine before the first operation that depends on it.

use std::io::Read;

use bytes::Bytes;
use raft_core_types::member::ClusterId;

use crate::identity::cluster_line::NO_CLUSTER;
use crate::state_machine::{
    Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};

/// Wrapper that passes the lineage id to the machine as soon as it is known and needed. A node that
/// discovers its cluster starts without a lineage id, but receives entries only after it has one.
pub(crate) struct WithLineage<M, L> {
    machine: M,
    lineage: L,
    is_notified: bool,
}

impl<M, L> WithLineage<M, L>
where
    M: OnDiskStateMachine,
    L: Fn() -> ClusterId + Send + 'static,
{
    /// Wraps a machine. `lineage` returns the lineage id, which is all zeros while it is unknown.
    pub(crate) fn new(machine: M, lineage: L) -> WithLineage<M, L> {
        WithLineage { machine, lineage, is_notified: false }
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

impl<M, L> OnDiskStateMachine for WithLineage<M, L>
where
    M: OnDiskStateMachine,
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
        self.machine.apply(entries, records)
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
        self.machine.restore(from, records)
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.machine.reset()
    }

    fn is_volatile(&self) -> bool {
        self.machine.is_volatile()
    }

    fn applies_inline(&self) -> bool {
        // The first batch includes `belongs_to`, which may block.
        self.is_notified && self.machine.applies_inline()
    }
}
