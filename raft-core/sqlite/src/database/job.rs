//! A write that waits for its trial.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};

use tokio::sync::oneshot;

use crate::database::command::Steps;
use crate::database::member::{Answered, Key, Patience};
use crate::database::plan::Cause;
use crate::database::transaction::Transaction;
use crate::database::trial::Stop;
use crate::error::Error;

/// A caller's closure, which keeps its result for the caller. If that is `Ok`, it returns what the
/// entry is to carry of it.
pub(crate) type Closure = Arc<Mutex<dyn FnMut(&Transaction<'_>) -> Option<Vec<u8>> + Send>>;

#[derive(Clone)]
pub(crate) enum Work {
    List(Arc<Steps>),
    Closure(Closure),
}

/// What a caller asks for, and has learnt in its earlier attempts.
#[derive(Clone)]
pub(crate) struct Order {
    pub(crate) work: Work,
    /// Why it is not ordinary.
    pub(crate) cause: Option<Cause>,
    /// Number of the races that it has lost.
    pub(crate) losses: u32,
    pub(crate) key: Option<Key>,
    pub(crate) term: Option<u64>,
    pub(crate) patience: Patience,
}

pub(crate) struct Job {
    pub(crate) order: Order,
    pub(crate) ticket: Ticket,
    pub(crate) done: oneshot::Sender<Attempted>,
}

/// Decides between a caller that leaves, and the runner that proposes its write. Only one gets it.
#[derive(Clone, Default)]
pub(crate) struct Ticket(pub(crate) Arc<AtomicBool>);

/// The end of one attempt.
pub(crate) enum Attempted {
    Answered(Answered),
    /// It has failed, or has only read. `None` stands for what the closure has returned.
    Unwritten(Seen, Option<Error>),
    Stopped {
        stop: Stop,
        migrations: u32,
    },
    /// It has to be the first of its trial.
    Again,
    /// It does not fit, but it may once the voters have applied earlier turns.
    Crowded(Error),
}

/// The state on which a write has run.
#[derive(Clone, Copy)]
pub(crate) struct Seen {
    pub(crate) base: u64,
    /// Whether no earlier write of its trial was part of it.
    pub(crate) is_committed: bool,
}

impl Order {
    /// Returns why it takes a turn, if it does.
    pub(crate) fn turn(&self) -> Option<Cause> {
        self.cause.or((self.losses >= 2).then_some(Cause::Contention))
    }
}

impl Job {
    pub(crate) fn end(self, attempted: Attempted) {
        // The caller may have left.
        let _ = self.done.send(attempted);
    }

    pub(crate) fn fail(self, error: impl Into<Error>) {
        self.end(Attempted::Stopped { stop: Stop::Failed(error.into()), migrations: 0 });
    }
}

impl Ticket {
    pub(crate) fn take(&self) -> bool {
        !self.0.swap(true, SeqCst)
    }
}
