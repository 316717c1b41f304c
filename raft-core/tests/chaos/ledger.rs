//! A state machine that counts commands and stores them with their positions.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use raft_core::Position;
use raft_core::error::MachineError;
use raft_core::membership::NodeId;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};

/// State of all members' state machines. It survives a restart of a member, as a disk would.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ledgers {
    held: Arc<Mutex<BTreeMap<NodeId, StoredState>>>,
    /// Entries that any member has applied, by index.
    applied: Arc<Mutex<BTreeMap<u64, Entry>>>,
}

/// State of one member's state machine.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredState {
    commands: Vec<(Position, Bytes)>,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
    times: Vec<u64>,
}

/// State machine of one member. The reply to a command is the number of commands so far.
#[derive(Clone)]
pub(crate) struct Ledger {
    id: NodeId,
    all: Ledgers,
}

impl Ledgers {
    pub(crate) fn open(&self, id: NodeId) -> Ledger {
        Ledger { id, all: self.clone() }
    }

    pub(crate) fn commands(&self, id: NodeId) -> Vec<(Position, Bytes)> {
        self.with(id, |held| held.commands.clone())
    }

    pub(crate) fn times(&self, id: NodeId) -> Vec<u64> {
        self.with(id, |held| held.times.clone())
    }

    pub(crate) fn holds(&self, id: NodeId, command: &str) -> bool {
        self.with(id, |held| held.commands.iter().any(|(_, c)| c == command.as_bytes()))
    }

    /// Returns the number of commands, and the position of the last one.
    pub(crate) fn count(&self, id: NodeId) -> (usize, Position) {
        self.with(id, |held| {
            (held.commands.len(), held.commands.last().map(|(at, _)| *at).unwrap_or_default())
        })
    }

    /// Accepts that members apply other entries than those that were applied so far.
    pub(crate) fn forget_applied(&self) {
        self.applied.lock().unwrap().clear();
    }

    /// Returns a copy of a member's state.
    pub(crate) fn state(&self, id: NodeId) -> StoredState {
        self.with(id, |held| held.clone())
    }

    /// Exchanges the state of a member, as if its disk were exchanged. The member must be down.
    pub(crate) fn swap(&self, id: NodeId, state: StoredState) -> StoredState {
        self.with(id, |held| std::mem::replace(held, state))
    }

    fn with<T>(&self, id: NodeId, look: impl FnOnce(&mut StoredState) -> T) -> T {
        look(self.held.lock().unwrap().entry(id).or_default())
    }

    /// Panics if another member has applied another entry at the same index (state machine safety,
    /// Raft dissertation, figure 3.2).
    fn compare(&self, id: NodeId, entry: &Entry) {
        let mut applied = self.applied.lock().unwrap();
        let first = applied.entry(entry.position.index).or_insert_with(|| entry.clone());
        assert!(first == entry, "member {id} applies {entry:?}, and another one has {first:?}");
    }
}

impl Ledger {
    /// Id of the member.
    pub(crate) fn id(&self) -> NodeId {
        self.id
    }

    /// Changes the commands, which a sound state machine does only in `apply`.
    pub(crate) fn tamper(&self, change: impl FnOnce(&mut Vec<(Position, Bytes)>)) {
        self.all.with(self.id, |held| change(&mut held.commands));
    }
}

fn keep(held: &mut StoredState, records: &Records) {
    for (key, value) in records {
        match value {
            Some(value) => held.records.insert(key.clone(), value.clone()),
            None => held.records.remove(key),
        };
    }
}

impl OnDiskStateMachine for Ledger {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(self.all.with(self.id, |held| held.records.clone().into_iter().collect()))
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        entries.iter().for_each(|entry| self.all.compare(self.id, entry));
        self.all.with(self.id, |held| {
            let mut replies = Vec::new();
            for entry in entries {
                held.commands.push((entry.position, entry.payload.clone()));
                held.times.push(entry.time_unix_ms);
                replies.push(Bytes::from(held.commands.len().to_string()));
            }
            keep(held, &records(&replies));
            Ok(replies)
        })
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let commands = self.all.commands(self.id);
        Ok(Box::new(move |to| {
            for (position, command) in commands {
                to.write_all(&position.term.to_be_bytes())?;
                to.write_all(&position.index.to_be_bytes())?;
                to.write_all(&(command.len() as u64).to_be_bytes())?;
                to.write_all(&command)?;
            }
            Ok(())
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut image = Vec::new();
        from.read_to_end(&mut image)?;
        let mut held = StoredState::default();
        let mut rest = image.as_slice();
        while !rest.is_empty() {
            let [term, index, length] = [(); 3].map(|()| {
                let mut number = [0; 8];
                rest.read_exact(&mut number).unwrap();
                u64::from_be_bytes(number)
            });
            let (command, after) =
                rest.split_at_checked(length as usize).expect("a snapshot is not garbled");
            held.commands.push((Position { term, index }, Bytes::copy_from_slice(command)));
            rest = after;
        }
        keep(&mut held, records);
        self.all.with(self.id, |old| *old = held);
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.all.with(self.id, |held| *held = StoredState::default());
        Ok(())
    }
}
