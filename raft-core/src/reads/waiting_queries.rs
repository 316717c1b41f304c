//! The queries of this node's own callers that wait for a turn. Whoever gets a turn answers them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use telegraph_proto::raft::tagged_answer::Result as Outcome;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// A queue in the order of arrival; cheap to clone. It needs no limit, because it holds a query
/// only while that query's caller waits.
#[derive(Clone, Debug, Default)]
pub(super) struct WaitingQueries(Arc<Mutex<Queue>>);

#[derive(Debug, Default)]
struct Queue {
    next_ticket: u64,
    queries: BTreeMap<u64, WaitingQuery>,
}

/// A query whose level the state has reached.
#[derive(Debug)]
pub(super) struct WaitingQuery {
    pub(super) payload: Bytes,
    pub(super) deadline: Instant,
    pub(super) caller: oneshot::Sender<Outcome>,
}

/// The place of one query. Dropping it takes the query out of the queue.
pub(super) struct Ticket<'a> {
    queue: &'a WaitingQueries,
    number: u64,
}

impl WaitingQueries {
    pub(super) fn push(&self, query: WaitingQuery) -> Ticket<'_> {
        let mut queue = self.lock();
        let number = queue.next_ticket;
        queue.next_ticket += 1;
        queue.queries.insert(number, query);
        Ticket { queue: self, number }
    }

    /// Takes the query that has waited longest.
    pub(super) fn pop(&self) -> Option<WaitingQuery> {
        self.lock().queries.pop_first().map(|(_, query)| query)
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Ticket<'_> {
    /// Takes the query back, unless a turn has taken it.
    pub(super) fn withdraw(&self) -> Option<WaitingQuery> {
        self.queue.lock().queries.remove(&self.number)
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.withdraw();
    }
}
