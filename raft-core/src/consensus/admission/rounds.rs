//! Gathers concurrent proposals into rounds, which share their messages and syncs.
//!
//! openraft appends whatever it finds when it runs, and tokio runs a task next that was just
//! woken. Without this queue, openraft would thus run after nearly every caller.
//!
//! - A proposal that finds no round under way waits for no timer.
//! - Others wait for the end of that round, but only until it is [`HOLD`] old. Distant members and
//!   slow disks therefore still get several rounds at once.
//! - Where that wait gathers next to nothing, it is left out.
//! - Proposals leave in the order of their arrival.

#[cfg(test)]
mod tests;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep_until};

use crate::runtime::gathering::Gathering;

/// Age of a round at which the next one no longer waits for it. tokio's timer may add a
/// millisecond.
const HOLD: Duration = Duration::from_millis(1);

/// Number of proposals that wait for no further ones. If rounds gathered all callers, the members
/// would take turns instead of working at the same time.
const FULL_PROPOSALS: usize = 256;

/// The same for their size.
const FULL_BYTES: usize = 256 << 10;

/// Number of proposals below which a whole [`HOLD`] was not worth its time, as with a few callers
/// and distant members.
const FEW_PROPOSALS: usize = 4;

/// Number of rounds that do not wait after that.
const UNHELD_ROUNDS: usize = 32;

/// Maximum number of turns that other tasks get to add to a round.
const YIELDS: usize = 4;

/// Proposals that wait for their round. The limits of `in_flight.rs` include them.
pub(crate) struct Queue<T> {
    waiting: Mutex<Waiting<T>>,
    /// Notified at the first proposal, and at the one that fills a round.
    grown: Notify,
    pub(crate) callers: Gathering,
}

struct Waiting<T> {
    proposals: Vec<T>,
    bytes: usize,
    /// Whether a caller has gathered some of them already.
    has_batch: bool,
    is_closed: bool,
}

impl<T> Waiting<T> {
    fn is_full(&self) -> bool {
        self.has_batch || self.proposals.len() >= FULL_PROPOSALS || self.bytes >= FULL_BYTES
    }

    fn take(&mut self) -> Vec<T> {
        self.bytes = 0;
        self.has_batch = false;
        let next = Vec::with_capacity(self.proposals.len().min(FULL_PROPOSALS));
        std::mem::replace(&mut self.proposals, next)
    }
}

impl<T> Queue<T> {
    pub(crate) fn new() -> Queue<T> {
        let waiting =
            Waiting { proposals: Vec::new(), bytes: 0, has_batch: false, is_closed: false };
        Queue { waiting: Mutex::new(waiting), grown: Notify::new(), callers: Gathering::default() }
    }

    /// Adds a proposal of that size. Returns `false` if the queue is closed.
    #[must_use]
    pub(crate) fn push(&self, proposal: T, bytes: usize) -> bool {
        let mut waiting = self.lock();
        if waiting.is_closed {
            return false;
        }

        let was_full = waiting.is_full();
        waiting.proposals.push(proposal);
        waiting.bytes += bytes;
        let wakes = waiting.proposals.len() == 1 || (waiting.is_full() && !was_full);
        drop(waiting);

        if wakes {
            self.grown.notify_one();
        }
        true
    }

    /// Lets the queued proposals leave at once, if a caller has added enough of them together.
    pub(crate) fn end_batch(&self, proposals: usize) {
        if proposals < FEW_PROPOSALS {
            return;
        }
        let mut waiting = self.lock();
        waiting.has_batch = !waiting.proposals.is_empty();
        drop(waiting);
        self.grown.notify_one();
    }

    /// Refuses further proposals, and returns those that have not left.
    pub(crate) fn close(&self) -> Vec<T> {
        let mut waiting = self.lock();
        waiting.is_closed = true;
        waiting.take()
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.lock().is_closed
    }

    fn len(&self) -> usize {
        self.lock().proposals.len()
    }

    fn is_full(&self) -> bool {
        self.lock().is_full()
    }

    fn lock(&self) -> MutexGuard<'_, Waiting<T>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A round is under way until this is dropped.
pub(crate) type UnderWay = oneshot::Sender<()>;

/// Takes rounds from a queue, which must have only one.
pub(crate) struct Rounds<'q, T> {
    queue: &'q Queue<T>,
    last: Option<LastRound>,
    /// Number of further rounds that do not wait for the one before.
    unheld: usize,
}

struct LastRound {
    began: Instant,
    proposals: usize,
    ended: oneshot::Receiver<()>,
}

impl<'q, T> Rounds<'q, T> {
    pub(crate) fn of(queue: &'q Queue<T>) -> Rounds<'q, T> {
        Rounds { queue, last: None, unheld: 0 }
    }

    /// Waits until a round is due. Its proposals stay in the queue until then, so none is lost if
    /// the call is cancelled. It is empty if the queue was closed meanwhile.
    pub(crate) async fn next(&mut self) -> (Vec<T>, UnderWay) {
        while self.queue.len() == 0 {
            self.queue.grown.notified().await;
        }

        let mut is_alone = self.queue.len() == 1;
        if let Some(mut last) = self.last.take() {
            let has_ended = last.ended.try_recv() != Err(TryRecvError::Empty);
            is_alone &= has_ended && last.proposals == 1;
            if self.unheld > 0 {
                self.unheld -= 1;
            } else if !has_ended {
                self.wait_for(last).await;
            }
        }

        // Those who were just answered are about to propose again.
        if !is_alone {
            self.gather().await;
        }
        if !self.queue.is_full() {
            self.queue.callers.complete().await;
        }

        let proposals = self.queue.lock().take();
        self.queue.callers.begin_next(proposals.len());
        let (under_way, ended) = oneshot::channel();
        self.last = Some(LastRound { began: Instant::now(), proposals: proposals.len(), ended });
        (proposals, under_way)
    }

    /// Waits until the last round has ended or is old, or until the next one is full.
    async fn wait_for(&mut self, mut last: LastRound) {
        let deadline = last.began + HOLD;
        while !self.queue.is_full() && Instant::now() < deadline {
            tokio::select! {
                biased;
                _ = &mut last.ended => return,
                () = self.queue.grown.notified() => {}
                () = sleep_until(deadline) => {
                    if self.queue.len() < FEW_PROPOSALS {
                        self.unheld = UNHELD_ROUNDS;
                    }
                    return;
                }
            }
        }
    }

    /// Lets the tasks run that are ready now, as long as they add proposals.
    async fn gather(&self) {
        for _ in 0..YIELDS {
            if self.queue.is_full() {
                return;
            }
            let before = self.queue.len();
            tokio::task::yield_now().await;
            if self.queue.len() == before {
                return;
            }
        }
    }
}
