//! A state machine that does almost no work.

use std::collections::BTreeMap;
use std::io::{self, Read};

use bytes::Bytes;
use raft_core::error::MachineError;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};

/// Counts commands in memory. After a restart, it is rebuilt from snapshot and log.
#[derive(Debug, Default)]
pub struct Counter {
    count: u64,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    applies_inline: bool,
    padding_bytes: u64,
}

impl Counter {
    /// Creates a counter that is applied inline. The default is applied on its own thread.
    #[must_use]
    pub fn inline() -> Counter {
        Counter { applies_inline: true, ..Counter::default() }
    }

    /// Creates a counter whose snapshots end in this many further bytes.
    #[must_use]
    pub fn padded(padding_bytes: u64) -> Counter {
        Counter { padding_bytes, ..Counter::default() }
    }

    fn keep(&mut self, records: &Records) {
        for (key, value) in records {
            match value {
                Some(value) => drop(self.records.insert(key.clone(), value.clone())),
                None => drop(self.records.remove(key)),
            }
        }
    }
}

impl OnDiskStateMachine for Counter {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.records.clone().into_iter().collect())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        self.count = self.count.saturating_add(entries.len() as u64);
        let replies = vec![Bytes::new(); entries.len()];
        self.keep(&records(&replies));
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let padding = io::repeat(7).take(self.padding_bytes);
        let mut image = io::Cursor::new(self.count.to_be_bytes()).chain(padding);
        Ok(Box::new(move |to| Ok(io::copy(&mut image, to).map(drop)?)))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut count = [0; 8];
        from.read_exact(&mut count)?;
        self.count = u64::from_be_bytes(count);
        self.records.clear();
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
        self.count = 0;
        self.records.clear();
        Ok(())
    }

    fn applies_inline(&self) -> bool {
        self.applies_inline
    }
}
