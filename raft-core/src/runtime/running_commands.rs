//! Shows other threads which commands a state machine is applying, so that a hang has a position.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core_wire::position::Position;

/// First and last of some commands, one of which is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Commands(pub(crate) [Position; 2]);

impl fmt::Display for Commands {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            [first, last] if first == last => write!(f, "the command at {first}"),
            [first, last] => write!(f, "a command from {first} to {last}"),
        }
    }
}

/// What the state machine of one node is applying.
#[derive(Debug, Default)]
pub(crate) struct RunningCommands {
    batch: Mutex<Option<Commands>>,
    /// The running command, or index 0 between two. It changes too often for a lock. The two parts
    /// can be of different commands only while the machine moves, and then nobody asks.
    term: AtomicU64,
    index: AtomicU64,
}

impl RunningCommands {
    /// Returns the running command, or its batch if the machine does not tell which one it is.
    pub(crate) fn get(&self) -> Option<Commands> {
        let batch = (*self.batch())?;
        let term = self.term.load(Ordering::Relaxed);
        let index = self.index.load(Ordering::Relaxed);
        Some(if index == 0 { batch } else { Commands([Position { term, index }; 2]) })
    }

    pub(super) fn set_batch(&self, batch: Option<Commands>) {
        *self.batch() = batch;
    }

    pub(super) fn set_command(&self, Position { term, index }: Position) {
        self.term.store(term, Ordering::Relaxed);
        self.index.store(index, Ordering::Relaxed);
    }

    fn batch(&self) -> MutexGuard<'_, Option<Commands>> {
        self.batch.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
