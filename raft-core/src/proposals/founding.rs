//! Gives a cluster the present rules for idempotency keys: a new one before its first command, and
//! an older one before the first command that this release leads.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::consensus::Engine;
use crate::consensus::admission::in_flight::Permit;
use crate::consensus::propose::Submitted;
use crate::types::entry_kind::EngineEntry;

/// Longest pause between two attempts to submit the entry.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Founding {
    engine: Engine,
    /// Whether the rules are not settled yet, as far as this node knows.
    is_open: AtomicBool,
    /// The last entry that this node has submitted, and its term. Commands wait for the lock.
    last: Mutex<Option<(u64, Submitted)>>,
}

impl Founding {
    pub(crate) fn new(engine: Engine, keep_old_rules: bool) -> Founding {
        let is_open = (!keep_old_rules).into();
        Founding { engine, is_open, last: Mutex::default() }
    }

    /// Switches as soon as this node leads.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut applied = self.engine.applied();
        while self.is_open() {
            self.switch().await;
            if let Ok(Err(_)) = timeout(PAUSE, applied.changed()).await {
                return;
            }
        }
    }

    /// Waits until this node has applied the entry, if one is to come.
    pub(crate) async fn settled(&self) {
        let mut applied = self.engine.applied();
        let _ = applied.wait_for(|_| !self.is_open() || self.engine.has_new_rules()).await;
    }

    pub(crate) fn is_open(&self) -> bool {
        self.is_open.load(Ordering::Relaxed)
    }

    /// Submits the entry if it is due. Returns whether it precedes the commands that this node
    /// submits from now on.
    pub(crate) async fn switch(&self) -> bool {
        let engine = &self.engine;
        let mut last = self.last.lock().await;
        // Only a leader that has applied an entry of its term knows the whole history.
        let applied_term = engine.applied().borrow().map(|last| last.term);
        if engine.has_new_rules() {
            self.is_open.store(false, Ordering::Relaxed);
            return true;
        }
        let Some(term) = applied_term.filter(|term| engine.view().is_leader_of(*term)) else {
            return false;
        };

        // Consensus may refuse an entry within the term, as when a quorum is silent for a moment.
        last.take_if(|(submitted_in, submitted)| {
            *submitted_in != term || matches!(engine.try_answer(submitted), Some(Err(_)))
        });
        if last.is_none() {
            // The entry has no time, so that log time still begins with the first command.
            let entry = EngineEntry::NewRules.command();
            let submitted = engine.submit(&entry, Some(term), Permit::unlimited()).await;
            *last = submitted.ok().map(|submitted| (term, submitted));
        }
        last.is_some()
    }
}
