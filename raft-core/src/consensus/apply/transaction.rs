//! The part of applying a batch that runs where the state machine is.

use std::cell::{Cell, OnceCell, RefCell};
use std::sync::Arc;

use bytes::Bytes;
use raft_core_wire::position::Position;

use crate::consensus::apply::batch::DecidedBatch;
use crate::consensus::apply::progress::Progress;
use crate::consensus::divergence::replay_check::ReplayCheck;
use crate::consensus::records::skipped::SkippedChange;
use crate::consensus::records::trial;
use crate::consensus::sessions::SessionChanges;
use crate::consensus::sessions::record::RecordChange;
use crate::state_machine::{MachineError, OnDiskStateMachine};
use crate::types::changed_reply::ChangedReply;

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
    /// Present during the replay at the start.
    pub(super) check: Option<ReplayCheck>,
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
    /// Checksums of what each command has stored, if the machine has any.
    pub(super) effects: Vec<u32>,
    /// The check for the next batch, unless this one has failed it.
    pub(super) check: Result<Option<ReplayCheck>, ChangedReply>,
}

impl Transaction {
    pub(super) fn run(
        mut self,
        machine: &mut dyn OnDiskStateMachine,
    ) -> Result<Committed, MachineError> {
        let check = self.check.take();
        let is_own_store = check.as_ref().is_some_and(|it| it.typed.is_own_store);
        let check = RefCell::new(check);
        let entries = &self.decided.entries;
        let store = self.progress.store.as_deref();
        let is_volatile = machine.is_volatile();

        // The machine may ask for the records more than once.
        let unwritten = Cell::new(store.filter(|_| !is_volatile));
        let compared = OnceCell::new();
        let compare = |replies: &[Bytes]| {
            compared.get_or_init(|| match &mut *check.borrow_mut() {
                Some(check) => check.compare(entries, replies),
                None => Ok(()),
            })
        };

        let replies = machine.apply(entries, &|replies| {
            // What a store on disk has committed is not replayed, so its replies are written first.
            if let Some(store) = unwritten.take() {
                store.add(self.decided.reply_records(replies));
                store.write();
            }

            // Such a store cannot undo the batch. The mark is part of it, so no kill comes between.
            let mut records = self.records(replies);
            if is_own_store && compare(replies).is_err() {
                records.push(trial::mark());
            }
            records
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
        let compared = compare(&replies).clone();
        Ok(Committed {
            check: compared.map(|()| check.into_inner()),
            skipped: self.skipped_or_refused(&replies),
            decided: self.decided,
            sessions: self.sessions,
            replies,
            states: machine.internal().state_checksums(),
            effects: machine.internal().effects(),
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
