//! What a store shares with the thread that keeps its file in order.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use raft_core::metric::TaskErrors;
use raft_core::state_machine::StoreDisk;

use crate::gate::Gate;
use crate::writer::Writer;

pub(crate) struct Shared {
    writer: Mutex<Writer>,
    /// Locked while waiting for the writer. Otherwise one batch after another could take it first.
    turn: Mutex<()>,
    pub(crate) gate: Arc<Gate>,
    pub(crate) disk: StoreDisk,
    /// Set when a node starts on the store.
    pub(crate) errors: OnceLock<TaskErrors>,
    /// The error of a checkpoint after which the file cannot be trusted. It stops the node.
    pub(crate) fault: OnceLock<String>,
}

impl Shared {
    pub(crate) fn new(writer: Writer, disk: StoreDisk) -> Shared {
        Shared {
            writer: Mutex::new(writer),
            turn: Mutex::default(),
            gate: Arc::default(),
            disk,
            errors: OnceLock::new(),
            fault: OnceLock::new(),
        }
    }

    pub(crate) fn writer(&self) -> MutexGuard<'_, Writer> {
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Shows the problem of a task to the operator, or that it has none. Returns whether that is
    /// worth a line in the log.
    pub(crate) fn report(&self, task: &'static str, problem: Option<&str>) -> bool {
        match (self.errors.get(), problem) {
            (Some(errors), Some(problem)) => errors.fail(task, problem),
            (Some(errors), None) => {
                errors.clear(task);
                false
            }
            (None, _) => problem.is_some(),
        }
    }
}
