//! Records the operations of callers on a cluster, and checks that they are linearizable.
//!
//! Every reply of this crate contains the log position at which it holds. That makes
//! linearizability (Herlihy and Wing 1990) cheap to check. Instead of searching for an order that
//! explains all replies, the check takes the order that the log claims, and verifies it:
//!
//! - An operation that began after another one had ended does not precede it in the log.
//! - An acknowledged write is in the log once, at the position in its reply. A rejected write is
//!   not in the log. A write with an unknown outcome is there at most once. The log has no other
//!   commands.
//! - Each reply equals that of a model that has applied the log up to that position.
//!
//! The check takes linear time in the length of the history, except for sorting. For short
//! histories, [`History::search`] does without the log.

pub(crate) mod anomaly;
mod search;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use raft_core_wire::position::Position;

use crate::testing::history::anomaly::{Anomaly, Shown};

/// Model of the state machine: a simple implementation that serves as the specification.
pub trait Model {
    /// Applies a command and returns the reply.
    fn apply(&mut self, command: &[u8]) -> Bytes;

    /// Answers a query of the state.
    fn answer(&self, question: &[u8]) -> Bytes;
}

/// Operations as their callers saw them. Clones share the history, so that many tasks can add to
/// it.
#[derive(Clone, Debug, Default)]
pub struct History {
    calls: Arc<Mutex<Calls>>,
}

#[derive(Debug, Default)]
struct Calls {
    now: u64,
    all: Vec<Operation>,
    commands: BTreeSet<Bytes>,
}

#[derive(Clone, Debug)]
struct Operation {
    is_write: bool,
    content: Bytes,
    began: u64,
    end: End,
}

#[derive(Clone, Debug)]
enum End {
    /// Still running, or with an unknown outcome.
    Unknown,
    /// Rejected, so it had no effect.
    Refused,
    /// Applied.
    Done { ended: u64, done: Done },
}

/// Result of an operation as its caller got it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done {
    /// Log position at which it took effect. For a write this is its own entry, for a read the last
    /// entry in the state that it saw.
    pub at: Position,
    /// The reply.
    pub reply: Bytes,
}

/// An operation in progress. If it is dropped, its outcome counts as unknown.
#[derive(Debug)]
#[must_use = "an operation ends"]
pub struct Call {
    history: History,
    index: usize,
}

/// Counts of the operations in a valid history. A test can check that the cases it needs occurred.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Summary {
    /// Number of acknowledged writes.
    pub acknowledged: u64,
    /// Number of writes with an unknown outcome that were applied.
    pub unknown_applied: u64,
    /// Number of writes with an unknown outcome that were not applied.
    pub unknown_lost: u64,
    /// Number of rejected writes.
    pub refused: u64,
    /// Number of answered reads.
    pub reads: u64,
}

impl History {
    /// Creates an empty history.
    #[must_use]
    pub fn new() -> History {
        History::default()
    }

    /// Begins a write. Panics if the command is not unique, because duplicates could not be
    /// distinguished in the log.
    pub fn write(&self, command: Bytes) -> Call {
        let mut calls = self.lock();
        assert!(calls.commands.insert(command.clone()), "{} is written twice", Shown(command));
        drop(calls);
        self.begin(true, command)
    }

    /// Begins a read.
    pub fn read(&self, question: Bytes) -> Call {
        self.begin(false, question)
    }

    /// Checks the history against the applied commands, in order, and against a new model. Fails
    /// with the first violation. Operations in progress count as having an unknown outcome.
    pub fn check(
        &self,
        log: &[(Position, Bytes)],
        model: &mut impl Model,
    ) -> Result<Summary, Anomaly> {
        let calls = self.lock();
        let positions = positions(log)?;
        let summary = check_writes(&calls, &positions)?;
        check_order(&calls)?;
        check_replies(&calls, log, model)?;
        Ok(summary)
    }

    fn begin(&self, is_write: bool, content: Bytes) -> Call {
        let mut calls = self.lock();
        let began = calls.tick();
        calls.all.push(Operation { is_write, content, began, end: End::Unknown });
        Call { history: self.clone(), index: calls.all.len() - 1 }
    }

    fn lock(&self) -> MutexGuard<'_, Calls> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Call {
    /// Ends the operation as applied.
    pub fn done(self, at: Position, reply: Bytes) {
        let mut calls = self.history.lock();
        let ended = calls.tick();
        calls.all[self.index].end = End::Done { ended, done: Done { at, reply } };
    }

    /// Ends the operation as rejected: it certainly had no effect.
    pub fn refused(self) {
        self.history.lock().all[self.index].end = End::Refused;
    }

    /// Ends the operation with an unknown outcome: it may have been applied, or may still be.
    pub fn unknown(self) {}
}

impl Calls {
    fn tick(&mut self) -> u64 {
        self.now += 1;
        self.now
    }

    fn done(&self) -> impl Iterator<Item = (&Operation, u64, &Done)> {
        self.all.iter().filter_map(|operation| match &operation.end {
            End::Done { ended, done } => Some((operation, *ended, done)),
            End::Unknown | End::Refused => None,
        })
    }
}

/// Returns the position of each command in the log.
fn positions(log: &[(Position, Bytes)]) -> Result<BTreeMap<&Bytes, Position>, Anomaly> {
    let mut positions = BTreeMap::new();
    let mut last: Option<Position> = None;
    for (position, command) in log {
        if let Some(before) = last.filter(|last| last.index >= position.index) {
            return Err(Anomaly::Disorder { before, after: *position });
        }
        last = Some(*position);
        if let Some(first) = positions.insert(command, *position) {
            let write = Shown(command.clone());
            return Err(Anomaly::Doubled { write, first, second: *position });
        }
    }
    Ok(positions)
}

/// Checks that each write was applied or not, as its caller was notified.
fn check_writes(calls: &Calls, log: &BTreeMap<&Bytes, Position>) -> Result<Summary, Anomaly> {
    let mut summary = Summary::default();
    for operation in calls.all.iter().filter(|operation| operation.is_write) {
        let write = Shown(operation.content.clone());
        match (&operation.end, log.get(&operation.content)) {
            (End::Done { .. }, None) => return Err(Anomaly::Lost { write }),
            (End::Done { done, .. }, Some(found)) if done.at != *found => {
                return Err(Anomaly::Misplaced { write, said: done.at, found: *found });
            }
            (End::Done { .. }, Some(_)) => summary.acknowledged += 1,
            (End::Refused, Some(found)) => {
                return Err(Anomaly::RefusedAndApplied { write, found: *found });
            }
            (End::Refused, None) => summary.refused += 1,
            (End::Unknown, Some(_)) => summary.unknown_applied += 1,
            (End::Unknown, None) => summary.unknown_lost += 1,
        }
    }
    for (command, found) in log {
        if !calls.commands.contains(*command) {
            let write = Shown(Bytes::clone(command));
            return Err(Anomaly::OutOfNowhere { write, found: *found });
        }
    }
    summary.reads = calls.done().filter(|(operation, ..)| !operation.is_write).count() as u64;
    Ok(summary)
}

/// Checks that the order of the log matches the times of the operations.
fn check_order(calls: &Calls) -> Result<(), Anomaly> {
    let mut ends: Vec<(u64, Position)> =
        calls.done().map(|(_, ended, done)| (ended, done.at)).collect();
    ends.sort_unstable_by_key(|(ended, _)| *ended);
    let mut ends = ends.into_iter().peekable();
    let mut floor = Position::default();
    let mut by_begin: Vec<_> = calls.done().collect();
    by_begin.sort_unstable_by_key(|(operation, ..)| operation.began);
    for (operation, _, done) in by_begin {
        while let Some((_, at)) = ends.next_if(|(ended, _)| *ended < operation.began) {
            if at.index > floor.index {
                floor = at;
            }
        }
        let content = Shown(operation.content.clone());
        let at = done.at;
        if operation.is_write && at.index <= floor.index {
            return Err(Anomaly::WriteBeforeItsTime { write: content, at, floor });
        }
        if !operation.is_write && at.index < floor.index {
            return Err(Anomaly::StaleRead { read: content, at, floor });
        }
    }
    Ok(())
}

/// Checks that each reply equals that of the model.
fn check_replies(
    calls: &Calls,
    log: &[(Position, Bytes)],
    model: &mut impl Model,
) -> Result<(), Anomaly> {
    // A write precedes the reads that contain it.
    let mut done: Vec<_> = calls.done().collect();
    done.sort_by_key(|(operation, _, done)| (done.at.index, !operation.is_write));
    let mut rest = log.iter().peekable();
    for (operation, _, done) in done {
        let mut expected = None;
        while let Some((_, command)) = rest.next_if(|(at, _)| at.index <= done.at.index) {
            expected = Some(model.apply(command));
        }
        // The last applied command is this write: the log has it at this position, and nothing
        // after it.
        let expected = match operation.is_write {
            true => expected.unwrap_or_default(),
            false => model.answer(&operation.content),
        };
        if expected != done.reply {
            return Err(Anomaly::WrongReply {
                operation: Shown(operation.content.clone()),
                at: done.at,
                expected: Shown(expected),
                found: Shown(done.reply.clone()),
            });
        }
    }
    Ok(())
}
