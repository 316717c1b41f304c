//! Gives either state machine timers and queries.

use std::io::Read;

use bytes::Bytes;
use raft_core::command::codec;
use raft_core::error::MachineError;
use raft_core::leader::WakeUp;
use raft_core::membership::{ClusterId, NodeId};
use raft_core::query::QueryTypes;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};

use crate::alarms::{Alarms, is_wake_up};
use crate::bugs::Bug;
use crate::machines::Machines;
use crate::{accounts, model};

/// A member's machine, which sees all commands but the wake-ups.
pub(crate) struct Serving {
    pub(crate) machine: Box<dyn OnDiskStateMachine>,
    pub(crate) id: NodeId,
    pub(crate) all: Machines,
    pub(crate) sets_timers: bool,
    pub(crate) bug: Option<Bug>,
}

impl OnDiskStateMachine for Serving {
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
        if !self.sets_timers {
            return self.machine.apply(entries, records);
        }
        self.all.alarms(self.id, |alarms| entries.iter().for_each(|entry| alarms.apply(entry)));
        let commands = Vec::from_iter(entries.iter().filter(|it| !is_wake_up(it)).cloned());
        let for_all = |replies: &[Bytes]| -> Vec<Bytes> {
            let mut replies = replies.iter().cloned();
            let reply = |it| if is_wake_up(it) { Some(Bytes::new()) } else { replies.next() };
            entries.iter().filter_map(reply).collect()
        };
        Ok(for_all(&self.machine.apply(&commands, &|replies| records(&for_all(replies)))?))
    }

    fn applies_inline(&self) -> bool {
        self.machine.applies_inline()
    }

    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        let next = self.all.alarms(self.id, |alarms| alarms.next());
        Ok(next.filter(|_| self.bug != Some(Bug::MissedWakeUps) || self.id == 1))
    }

    fn query_types(&self) -> Option<QueryTypes> {
        Some(QueryTypes::of::<u64, Vec<u8>>())
    }

    fn answer_query(&self, query: &[u8]) -> Result<Bytes, MachineError> {
        let name = codec::decode(query).map_err(MachineError::new)?;
        let found = self
            .all
            .reader(self.id)
            .and_then(|it| accounts::find(&it, name).expect("an open view"));
        let (count, _) = self.all.ledgers.count(self.id);
        let answer = model::answer(count, found.as_ref().map(|(account, _)| account));
        Ok(codec::encode(&*answer).map_err(MachineError::new)?.into())
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let alarms =
            self.all.alarms(self.id, |alarms| codec::encode(alarms)).map_err(MachineError::new)?;
        let rest = self.machine.snapshot()?;
        Ok(Box::new(move |to| {
            to.write_all(&(alarms.len() as u64).to_be_bytes())?;
            to.write_all(&alarms)?;
            rest(to)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let (mut length, mut image) = ([0; 8], Vec::new());
        from.read_exact(&mut length)?;
        from.take(u64::from_be_bytes(length)).read_to_end(&mut image)?;
        let mut restored: Alarms = codec::decode(&image).map_err(MachineError::new)?;
        if self.bug == Some(Bug::ForgottenTimers) {
            restored.timers = Alarms::default().timers;
        }
        self.machine.restore(from, records)?;
        self.all.alarms(self.id, |alarms| *alarms = restored);
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        self.machine.holds_data()
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        self.all.alarms(self.id, std::mem::take);
        self.machine.reset()
    }
}
