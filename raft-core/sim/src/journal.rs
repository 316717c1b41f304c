//! Record of a run: its faults, and the events of its nodes.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core::Node;
use raft_core::membership::NodeId;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::Instant;

/// Number of events in one instant at which nodes count as spinning, which stops virtual time.
const SPINNING: u64 = 2_000;

/// The record; clones share it.
#[derive(Clone)]
pub(crate) struct Journal {
    began: Instant,
    entries: Arc<Mutex<Entries>>,
}

#[derive(Default)]
struct Entries {
    trace: DefaultHasher,
    /// Number of events at each time.
    moments: BTreeMap<Instant, u64>,
    counts: BTreeMap<String, u64>,
}

impl Journal {
    pub(crate) fn new() -> Journal {
        Journal { began: Instant::now(), entries: Arc::default() }
    }

    /// Records a fault, and prints it, which is seen if the run fails.
    #[allow(clippy::print_stderr, reason = "the output of a run that fails")]
    pub(crate) fn fault(&self, kind: &str, what: &str) {
        eprintln!("{:>9.3} s  {kind}: {what}", self.began.elapsed().as_secs_f64());
        self.count(kind, what);
    }

    /// Records the events of a node until it ends.
    pub(crate) fn follow(&self, id: NodeId, node: &Node) {
        let (journal, mut events) = (self.clone(), node.events());
        tokio::spawn(async move {
            loop {
                match events.recv().await {
                    Ok(event) => {
                        let text = format!("{event:?}");
                        let name = text.split(|c: char| !c.is_alphanumeric()).next();
                        journal.count(name.unwrap_or_default(), &format!("{id}: {text}"));
                    }
                    Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return,
                }
            }
        });
    }

    /// Includes `what` in the checksum of the run.
    pub(crate) fn trace(&self, what: impl Hash) {
        what.hash(&mut self.entries().trace);
    }

    /// Adds `number` occurrences of a kind of fault or event.
    pub(crate) fn add(&self, kind: &str, number: u64) {
        if number > 0 {
            *self.entries().counts.entry(kind.to_owned()).or_default() += number;
        }
    }

    /// Number of faults and events of each kind.
    pub(crate) fn counts(&self) -> BTreeMap<String, u64> {
        self.entries().counts.clone()
    }

    /// Checksum of everything recorded and traced, in order.
    pub(crate) fn checksum(&self) -> u64 {
        self.entries().trace.finish()
    }

    fn count(&self, kind: &str, what: &str) {
        self.trace((self.began.elapsed(), what));
        self.add(kind, 1);
        let at_once =
            *self.entries().moments.entry(Instant::now()).and_modify(|n| *n += 1).or_default();
        assert!(at_once < SPINNING, "nodes spin: {what}");
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
