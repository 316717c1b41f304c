//! A state machine with leases that a wake-up ends. Like tables on disk, it survives a restart.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use raft_core::command::codec;
use raft_core::error::MachineError;
use raft_core::leader::{Timers, WakeUp};
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use tokio::time::Instant;

/// A command grants a lease, which is named by its index. It begins with the lifetime in
/// milliseconds. An empty one is a wake-up.
#[derive(Clone, Default)]
pub(crate) struct Leases(Arc<Mutex<State>>);

#[derive(Default)]
pub(crate) struct State {
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    pub(crate) timers: Timers<u64>,
    /// True time at which this member first saw each lease end.
    pub(crate) ended: BTreeMap<u64, Instant>,
}

impl Leases {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keep(&self, records: &Records) {
        for (key, value) in records.iter().cloned() {
            match value {
                Some(value) => self.state().records.insert(key, value),
                None => self.state().records.remove(&key),
            };
        }
    }
}

impl OnDiskStateMachine for Leases {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.state().records.clone().into_iter().collect())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        for Entry { position, time_unix_ms, payload, .. } in entries {
            let mut state = self.state();
            if let Some(lifetime) = payload.first_chunk() {
                state.timers.set(position.index, time_unix_ms + u64::from_be_bytes(*lifetime));
                continue;
            }
            while let Some(lease) = state.timers.pop_due(*time_unix_ms) {
                state.ended.entry(lease).or_insert_with(Instant::now);
            }
        }
        let replies = vec![Bytes::new(); entries.len()];
        self.keep(&records(&replies));
        Ok(replies)
    }

    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        Ok(self.state().timers.next().map(|time| WakeUp::new(time, "")))
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let image = codec::encode(&self.state().timers).map_err(MachineError::new)?;
        Ok(Box::new(move |to| Ok(to.write_all(&image)?)))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut image = Vec::new();
        from.read_to_end(&mut image)?;
        self.reset()?;
        self.state().timers = codec::decode(&image).map_err(MachineError::new)?;
        self.keep(records);
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        let mut state = self.state();
        (state.records, state.timers) = Default::default();
        Ok(())
    }
}
