//! What a store shares with the thread that keeps its file in order, and with its handles.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use raft_core::metric::TaskErrors;
use raft_core::state_machine::StoreDisk;

use crate::disks::Disks;
use crate::gate::Gate;
use crate::writer::Writer;

/// Time that a closure may spend in its own code. Its member applies nothing meanwhile.
pub(crate) const CLOSURE_TIME: Duration = Duration::from_secs(2);

pub(crate) struct Shared {
    writer: Mutex<Writer>,
    /// The last loan of the writer. Locked while waiting for the writer, because otherwise one
    /// batch after another could take it first.
    loan: Mutex<Option<Arc<Term>>>,
    pub(crate) gate: Arc<Gate>,
    pub(crate) disk: StoreDisk,
    pub(crate) disks: Arc<Disks>,
    /// Set when a node starts on the store.
    pub(crate) errors: OnceLock<TaskErrors>,
    /// The error of a checkpoint after which the file cannot be trusted. It stops the node.
    pub(crate) fault: OnceLock<String>,
}

/// The writer, lent for a trial whose transaction stays open between calls.
///
/// The service's code runs between those calls, and a thread cannot be killed. So the loan locks
/// the writer only within a call. Once it is overdue, whoever needs the writer takes it back.
pub(crate) struct Loan {
    shared: Arc<Shared>,
    pub(crate) term: Arc<Term>,
}

pub(crate) struct Term {
    stage: Mutex<Stage>,
    changed: Condvar,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    InCall,
    DueAt(Instant),
    Ended,
}

impl Shared {
    pub(crate) fn new(writer: Writer, disks: Disks) -> Shared {
        Shared {
            writer: Mutex::new(writer),
            loan: Mutex::default(),
            gate: Arc::default(),
            disk: StoreDisk::new(&disks.directory),
            disks: Arc::new(disks),
            errors: OnceLock::new(),
            fault: OnceLock::new(),
        }
    }

    pub(crate) fn writer(&self) -> MutexGuard<'_, Writer> {
        self.take_back(&mut lock(&self.loan))
    }

    /// Returns whether the writer is in a call at this moment. Never waits.
    pub(crate) fn is_writing(&self) -> bool {
        self.writer.try_lock().is_err()
    }

    pub(crate) fn lend(self: &Arc<Shared>) -> Loan {
        let mut loan = lock(&self.loan);
        drop(self.take_back(&mut loan));
        let stage = Mutex::new(Stage::DueAt(Instant::now() + CLOSURE_TIME));
        let term = Arc::new(Term { stage, changed: Condvar::new() });
        *loan = Some(Arc::clone(&term));
        Loan { shared: Arc::clone(self), term }
    }

    fn take_back(&self, loan: &mut Option<Arc<Term>>) -> MutexGuard<'_, Writer> {
        loan.take().inspect(|term| term.wait_for_end());
        let mut writer = lock(&self.writer);
        writer.end_trial(&self.disks);
        writer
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

impl Loan {
    /// Calls the writer, unless the loan has ended. The time of the call does not count.
    pub(crate) fn with<T>(&self, call: impl FnOnce(&mut Writer) -> T) -> Option<T> {
        /// Also ends a call that panics.
        struct InCall<'a>(&'a Term, Duration);

        impl Drop for InCall<'_> {
            fn drop(&mut self) {
                *lock(&self.0.stage) = Stage::DueAt(Instant::now() + self.1);
            }
        }

        let mut stage = lock(&self.term.stage);
        let Stage::DueAt(due) = *stage else { return None };
        let left = due.checked_duration_since(Instant::now())?;
        *stage = Stage::InCall;
        drop(stage);

        let _in_call = InCall(&self.term, left);
        Some(call(&mut lock(&self.shared.writer)))
    }

    /// Gives the next closure its own time.
    pub(crate) fn renew(&self) {
        if let Stage::DueAt(due) = &mut *lock(&self.term.stage) {
            *due = Instant::now() + CLOSURE_TIME;
        }
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        self.renew();
        self.with(|writer| writer.end_trial(&self.shared.disks));
        *lock(&self.term.stage) = Stage::Ended;
        self.term.changed.notify_all();
    }
}

impl Term {
    /// Ends the loan if it is overdue. Returns whether it has ended.
    pub(crate) fn has_ended(&self) -> bool {
        lock(&self.stage).left().is_none()
    }

    fn wait_for_end(&self) {
        let mut stage = lock(&self.stage);
        while let Some(left) = stage.left() {
            stage =
                self.changed.wait_timeout(stage, left).unwrap_or_else(PoisonError::into_inner).0;
        }
    }
}

impl Stage {
    /// Returns the time after which the loan may be overdue, or ends it if it is.
    fn left(&mut self) -> Option<Duration> {
        let left = match *self {
            Stage::InCall => Some(CLOSURE_TIME / 8),
            Stage::DueAt(due) => due.checked_duration_since(Instant::now()),
            Stage::Ended => None,
        };
        if left.is_none() {
            *self = Stage::Ended;
        }
        left
    }
}

pub(crate) fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
