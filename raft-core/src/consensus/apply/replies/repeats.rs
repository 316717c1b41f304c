//! Answers repeated commands whose replies were too long for their session or key.
//!
//! This changes only what a proposer is told. The repetition is skipped in any case, so members
//! may differ in the replies that they still have.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core_wire::id::SessionId;
use raft_core_wire::position::Position;

/// Number of repetitions that are remembered. Each is asked for within a round trip or never.
const REPEATS_MAX: usize = 4096;

/// A repeated command whose reply is not in the replicated state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Repeat {
    /// Its place among the entries of its batch.
    pub(crate) nth: usize,
    pub(crate) session: SessionId,
    /// Position at which it was applied.
    pub(crate) first: Position,
}

/// The latest repetitions. The error of their proposers has no room for a position.
#[derive(Debug, Default)]
pub(crate) struct Repeats(Mutex<VecDeque<Repeat>>);

impl Repeats {
    pub(crate) fn keep(&self, repeat: Repeat) {
        let mut latest = self.latest();
        latest.push_front(repeat);
        latest.truncate(REPEATS_MAX);
    }

    /// Returns where the command was applied that a session has repeated last.
    pub(crate) fn first_of(&self, session: SessionId) -> Option<Position> {
        self.latest().iter().find(|repeat| repeat.session == session).map(|repeat| repeat.first)
    }

    fn latest(&self) -> MutexGuard<'_, VecDeque<Repeat>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
