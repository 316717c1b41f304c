//! Repeats the waiting queries after commands, and wakes those whose answers have changed.
//!
//! Each caller has a task. The tasks take turns, so that one caller's queries delay another's by
//! one turn. A pause after each turn leaves most of the time to commands, however many wait.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use raft_core::query::QueryError;
use raft_core::{Answer, Node, Position};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};

use crate::tokens::Caller;

/// Length of a pause, in multiples of its turn.
const PAUSE_FACTOR: u32 = 9;

/// Shorter pauses are added up, because a timer would round each one up.
const PAUSE_MIN: Duration = Duration::from_millis(2);

/// A turn can also be long because the state machine was busy with something else.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Longest part of a pause for which the other callers wait too.
const SHARED_PAUSE_MAX: Duration = Duration::from_millis(50);

/// Maximum number of queries in a turn.
const TURN_QUERIES: usize = 512;

type Found = Result<Answer<Bytes>, QueryError>;

pub(super) struct Watcher {
    turns: Arc<Turns>,
    /// The slots of waiting queries bound these queues.
    callers: Mutex<HashMap<String, mpsc::UnboundedSender<Waiter>>>,
}

struct Turns {
    node: Node,
    timeout: Duration,
    hasher: RandomState,
    /// Locked during a turn and its pause. It holds the pause that is still owed.
    owed: tokio::sync::Mutex<Duration>,
}

struct Waiter {
    query: Bytes,
    /// Hash of the encoded answer, which the state at `checked` still gave.
    seen: u64,
    checked: Position,
    wake: oneshot::Sender<Found>,
}

impl Watcher {
    pub(super) fn new(node: Node, timeout: Duration) -> Watcher {
        let turns = Turns { node, timeout, hasher: RandomState::new(), owed: Default::default() };
        Watcher { turns: turns.into(), callers: Mutex::default() }
    }

    /// Waits for an answer whose encoding differs from the `last` one.
    pub(super) async fn change(&self, caller: &Caller, query: Bytes, last: Answer<Bytes>) -> Found {
        let (wake, woken) = oneshot::channel();
        let seen = self.turns.hasher.hash_one(last.value);
        self.enqueue(caller, Waiter { query, seen, checked: last.position, wake });
        woken.await.unwrap_or_else(|_| Err(QueryError::Unavailable("the node has stopped".into())))
    }

    fn enqueue(&self, caller: &Caller, waiter: Waiter) {
        let mut callers = self.callers.lock().unwrap_or_else(PoisonError::into_inner);
        let queue = callers.entry(caller.name().into()).or_insert_with(|| {
            let (queue, arrivals) = mpsc::unbounded_channel();
            tokio::spawn(Arc::clone(&self.turns).serve(arrivals));
            queue
        });
        // A waiter that is dropped here learns that the node has stopped.
        let _ = queue.send(waiter);
    }
}

impl Turns {
    /// Serves one caller until the node stops.
    async fn serve(self: Arc<Self>, mut arrivals: mpsc::UnboundedReceiver<Waiter>) {
        let mut status = self.node.watch_status();
        let mut waiters = VecDeque::<Waiter>::new();
        loop {
            waiters.extend(std::iter::from_fn(|| arrivals.try_recv().ok()));
            waiters.retain(|it| !it.wake.is_closed());
            // Marked as seen before the comparison, so that no later command goes unnoticed.
            let applied = status.borrow_and_update().applied;
            if let Some(first) = waiters.iter().position(|it| it.checked < applied) {
                waiters.rotate_left(first);
                self.take_turn(&mut waiters).await;
                continue;
            }
            let goes_on = tokio::select! {
                changed = status.changed(), if !waiters.is_empty() => changed.is_ok(),
                waiter = arrivals.recv() => waiter.map(|it| waiters.push_back(it)).is_some(),
            };
            if !goes_on {
                return;
            }
        }
    }

    /// Checks the first waiters. Those that go on waiting move to the end.
    async fn take_turn(&self, waiters: &mut VecDeque<Waiter>) {
        let mut owed = self.owed.lock().await;
        let began = Instant::now();
        let queries = waiters.iter().take(TURN_QUERIES).map(|it| it.query.clone()).collect();
        for found in self.node.internal().repeat_queries(queries, self.timeout).await {
            let Some(waiter) = waiters.pop_front() else { break };
            match found {
                Ok(same) if self.hasher.hash_one(&same.value) == waiter.seen => {
                    waiters.push_back(Waiter { checked: same.position, ..waiter });
                }
                other => drop(waiter.wake.send(other)),
            }
        }
        *owed += began.elapsed() * PAUSE_FACTOR;
        if *owed >= PAUSE_MIN {
            let pause = std::mem::take(&mut *owed).min(PAUSE_MAX);
            let whole = sleep(pause);
            sleep(pause.min(SHARED_PAUSE_MAX)).await;
            drop(owed);
            whole.await;
        }
    }
}
