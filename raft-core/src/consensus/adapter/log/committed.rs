//! Tracks the entries committed on this node. No leader can have different ones (Raft paper §5.4.3,
//! State Machine Safety), unless a majority of the members or this node has lost data.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use crate::consensus::adapter::types::{LogId, position};
use crate::identity::retired::Retirement;
use crate::runtime::blocking::spawn_blocking;

/// Last entry known to be committed, as reported to the log; cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Committed {
    last: Arc<Mutex<Option<LogId>>>,
    /// `None` only if there is no node to shut down.
    retirement: Option<Retirement>,
}

impl Committed {
    /// Starts with the entries up to `applied`. The node shuts down permanently if a leader
    /// contradicts a committed entry.
    pub(crate) fn guarded(applied: Option<LogId>, retirement: Retirement) -> Committed {
        Committed { last: Arc::new(Mutex::new(applied)), retirement: Some(retirement) }
    }

    /// Records that the entries up to `committed` are committed.
    pub(crate) fn record(&self, committed: Option<LogId>) {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        *last = committed.max(*last);
    }

    /// Returns the last entry known to be committed.
    pub(crate) fn last(&self) -> Option<LogId> {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Shuts the node down permanently, because a leader has a different entry at the position of
    /// `ours`.
    pub(crate) async fn contradicted(&self, ours: LogId, theirs: LogId) -> io::Error {
        let why = format!(
            "the leader has the entry {} where {} was committed and applied here. A majority of \
             the members have lost data, or this one has: keep this directory until it is known \
             which, and give a new node its place",
            position(theirs),
            position(ours),
        );
        if let Some(retirement) = self.retirement.clone() {
            let why = why.clone();
            let written = spawn_blocking(move || retirement.retire(&why)).await;
            if let Err(error) = written {
                return io::Error::other(error);
            }
        }
        io::Error::other(why)
    }
}
