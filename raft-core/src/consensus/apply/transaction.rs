//! The part of applying a batch that runs where the state machine is.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use raft_core_types::position::Position;

use crate::consensus::apply::batch::DecidedBatch;
use crate::consensus::apply::progress::Progress;
use crate::consensus::apply::sessions::SessionChanges;
use crate::consensus::apply::sessions::record::RecordChange;
use crate::consensus::apply::skipped::SkippedChange;
use crate::state_machine::{MachineError, OnDiskStateMachine};

/// Commands, and the records of the engine that the state machine must store together with them.
pub(super) struct Transaction {
    pub(super) decided: DecidedBatch,
    pub(super) engine_records: Vec<RecordChange>,
    pub(super) sessions: SessionChanges,
    /// Commands that their sessions have kept from the state machine.
    pub(super) skipped: SkippedChange,
    /// Last entry of the batch, which need not be a command.
    pub(super) last: Position,
    pub(super) is_typed: bool,
    pub(super) progress: Arc<Progress>,
}

/// A transaction that the state machine contains.
pub(super) struct Committed {
    pub(super) decided: DecidedBatch,
    pub(super) sessions: SessionChanges,
    /// It includes the commands that a typed machine has refused.
    pub(super) skipped: SkippedChange,
    /// One for each command.
    pub(super) replies: Vec<Bytes>,
    /// Checksums of the state, if the machine has any.
    pub(super) states: Vec<u64>,
}

impl Transaction {
    pub(super) fn run(
        self,
        machine: &mut dyn OnDiskStateMachine,
    ) -> Result<Committed, MachineError> {
        let entries = &self.decided.entries;
        let store = self.progress.store.as_deref();
        let is_volatile = machine.is_volatile();

        // The machine may ask for the records more than once.
        let unwritten = Cell::new(store.filter(|_| !is_volatile));
        let replies = machine.apply(entries, &|replies| {
            // What a store on disk has committed is not replayed, so its replies are written first.
            if let Some(store) = unwritten.take() {
                store.add(self.decided.reply_records(replies));
                store.write();
            }
            self.records(replies)
        });

        // This precedes the machine's next job, which may be a query that names the position.
        *self.progress.in_machine() = replies.is_ok().then_some(self.last);
        let replies = replies?;

        // In memory, a batch that panics must leave no reply to which a corrected build is held.
        if is_volatile && let Some(store) = store {
            store.add(self.decided.reply_records(&replies));
        }

        if replies.len() != entries.len() {
            return Err(MachineError::new("`apply` must return exactly one reply for each entry"));
        }
        Ok(Committed {
            skipped: self.skipped_or_refused(&replies),
            decided: self.decided,
            sessions: self.sessions,
            replies,
            states: machine.state_checksums(),
        })
    }

    /// Returns all records, including those that depend on the replies.
    fn records(&self, replies: &[Bytes]) -> Vec<RecordChange> {
        let mut records = self.engine_records.clone();
        self.sessions.append_records(replies, &mut records);
        self.skipped_or_refused(replies).append_records(&mut records);
        records
    }

    fn skipped_or_refused(&self, replies: &[Bytes]) -> SkippedChange {
        if !self.is_typed {
            return self.skipped.clone();
        }
        self.skipped.with(self.decided.refused(replies))
    }
}
