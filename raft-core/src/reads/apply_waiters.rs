//! Apply waiters: readers that wait until this node has applied a position, each woken once.
//!
//! If they watched the applied position directly, every applied batch would wake all of them. With
//! many concurrent reads and writes, a node would do little else.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core_wire::position::Position;
use tokio::sync::{Notify, oneshot, watch};

use crate::runtime::tasks::TaskSet;

/// Last applied position; `None` before the first entry.
type Applied = watch::Receiver<Option<Position>>;

/// Apply waiters of a node; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct ApplyWaiters {
    applied: Applied,
    waiting: Arc<Mutex<Waiting>>,
    /// Wakes the task, which follows `applied` only while there are readers.
    first_reader: Arc<Notify>,
}

/// Invariant: every reader in `readers` waits for a position beyond the last one checked, and will
/// be woken, because none is added once `ended` is set.
#[derive(Debug, Default)]
struct Waiting {
    readers: BTreeMap<WaiterKey, oneshot::Sender<Position>>,
    next: u64,
    ended: bool,
}

/// Position that a reader waits for, with a unique number.
type WaiterKey = (Position, u64);

impl ApplyWaiters {
    /// Starts the task that wakes readers as entries are applied, until `stopped` resolves or the
    /// node stops.
    pub(crate) fn start(
        tasks: &TaskSet,
        applied: Applied,
        stopped: impl Future<Output = ()> + Send + 'static,
    ) -> ApplyWaiters {
        let waiting = Arc::default();
        let (mut following, end) = (applied.clone(), NotifyOnDrop(Arc::clone(&waiting)));
        let first_reader = Arc::new(Notify::new());
        let arrival = Arc::clone(&first_reader);
        tasks.spawn(async move {
            tokio::pin!(stopped);
            loop {
                let at = following.borrow_and_update().unwrap_or_default();
                end.wake(at);
                let has_readers = !lock(&end.0).readers.is_empty();
                tokio::select! {
                    changed = following.changed(), if has_readers => if changed.is_err() { return },
                    () = arrival.notified(), if !has_readers => {}
                    () = &mut stopped => return,
                }
            }
        });
        ApplyWaiters { applied, waiting, first_reader }
    }

    /// Waits until `upto` is applied and returns the last applied position; `None` if the node
    /// stops first.
    pub(crate) async fn wait(&self, upto: Position) -> Option<Position> {
        if let Some(at) = self.applied_at_least(upto) {
            return Some(at);
        }
        let (wake, woken) = oneshot::channel();
        let key = {
            let mut waiting = lock(&self.waiting);
            if waiting.ended {
                return None;
            }
            let key = (upto, waiting.next);
            waiting.next += 1;
            waiting.readers.insert(key, wake);
            if waiting.readers.len() == 1 {
                self.first_reader.notify_one();
            }
            key
        };
        let _leaves = RemoveOnDrop { key, waiting: &self.waiting };
        // The position may have been applied before the reader was registered.
        match self.applied_at_least(upto) {
            Some(at) => Some(at),
            None => woken.await.ok(),
        }
    }

    fn applied_at_least(&self, upto: Position) -> Option<Position> {
        Some(self.applied.borrow().unwrap_or_default()).filter(|at| *at >= upto)
    }
}

fn lock(waiting: &Mutex<Waiting>) -> MutexGuard<'_, Waiting> {
    waiting.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Removes a reader from the queue when dropped, whether it was woken or cancelled.
struct RemoveOnDrop<'w> {
    key: WaiterKey,
    waiting: &'w Mutex<Waiting>,
}

impl Drop for RemoveOnDrop<'_> {
    fn drop(&mut self) {
        lock(self.waiting).readers.remove(&self.key);
    }
}

/// Wakes the readers. When dropped, it notifies them that they will not be woken.
struct NotifyOnDrop(Arc<Mutex<Waiting>>);

impl NotifyOnDrop {
    fn wake(&self, at: Position) {
        let mut waiting = lock(&self.0);
        while let Some(first) = waiting.readers.first_entry() {
            if first.key().0 > at {
                return;
            }
            // The reader may have been cancelled.
            let _ = first.remove().send(at);
        }
    }
}

impl Drop for NotifyOnDrop {
    fn drop(&mut self) {
        let mut waiting = lock(&self.0);
        waiting.ended = true;
        waiting.readers.clear();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::{join_all, pending};
    use futures_util::poll;

    use super::*;

    fn at(index: u64) -> Position {
        Position { term: 1, index }
    }

    fn started() -> (TaskSet, watch::Sender<Option<Position>>, ApplyWaiters) {
        let tasks = TaskSet::default();
        let applied = watch::Sender::new(None);
        let waiters = ApplyWaiters::start(&tasks, applied.subscribe(), pending());
        (tasks, applied, waiters)
    }

    #[tokio::test]
    async fn everybody_is_woken_when_what_they_wait_for_is_there_and_not_before() {
        let (_life, applied, waiters) = started();
        let mut late = Box::pin(waiters.wait(at(9)));
        let early: Vec<_> = (1..=100).map(|_| waiters.wait(at(3))).collect();
        let mut early = Box::pin(join_all(early));
        assert!(poll!(&mut early).is_pending() && poll!(&mut late).is_pending());
        applied.send_replace(Some(at(2)));
        tokio::task::yield_now().await;
        assert!(poll!(&mut early).is_pending());
        applied.send_replace(Some(at(5)));
        assert!(early.await.into_iter().all(|seen| seen == Some(at(5))));
        assert!(poll!(&mut late).is_pending());
        assert_eq!(waiters.wait(at(4)).await, Some(at(5)), "what is there needs no waiting");
        applied.send_replace(Some(at(9)));
        assert_eq!(late.await, Some(at(9)));
        assert!(lock(&waiters.waiting).readers.is_empty());
    }

    #[tokio::test]
    async fn who_gives_up_leaves_nothing_behind() {
        let (_life, _applied, waiters) = started();
        let mut waiting = Box::pin(waiters.wait(at(9)));
        assert!(poll!(&mut waiting).is_pending());
        assert_eq!(lock(&waiters.waiting).readers.len(), 1);
        drop(waiting);
        assert!(lock(&waiters.waiting).readers.is_empty());
    }

    #[tokio::test]
    async fn the_end_is_told_to_who_waits_and_to_who_comes_later() {
        let tasks = TaskSet::default();
        let applied = watch::Sender::new(None);
        let (stop, stopped) = oneshot::channel::<()>();
        let stopped = async move { drop(stopped.await) };
        let waiters = ApplyWaiters::start(&tasks, applied.subscribe(), stopped);
        let mut waiting = Box::pin(waiters.wait(at(9)));
        assert!(poll!(&mut waiting).is_pending());
        drop(stop);
        assert_eq!(waiting.await, None);
        assert_eq!(waiters.wait(at(9)).await, None);
    }
}
