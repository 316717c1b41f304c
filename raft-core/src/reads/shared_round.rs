//! Shared read-index rounds: many readers wait for one answer of the leader or of a quorum.
//!
//! At most one round is in progress. Readers that arrive meanwhile wait for the next one, because a
//! round that began before a reader arrived may confirm an older position than the reader must see.

use std::future::Future;
use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::runtime::gathering::Gathering;
use crate::runtime::planted::PlantedBug;
use crate::runtime::tasks::TaskSet;

/// Maximum number of readers queued for the next round, at a few bytes each. Further ones wait for
/// a free place until their own deadlines.
const WAITING: usize = 4096;

/// Result of a round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RoundResult<T> {
    /// Answer of the leader or quorum.
    pub(crate) answer: T,
    /// Start of the round, after all readers that share its answer had arrived.
    pub(crate) begun: Instant,
}

/// Rounds of one kind; cheap to clone.
#[derive(Debug)]
pub(crate) struct SharedRounds<T> {
    inbox: mpsc::Sender<oneshot::Sender<RoundResult<T>>>,
    readers: Arc<Gathering>,
}

impl<T> Clone for SharedRounds<T> {
    fn clone(&self) -> SharedRounds<T> {
        SharedRounds { inbox: self.inbox.clone(), readers: Arc::clone(&self.readers) }
    }
}

impl<T: Clone + Send + 'static> SharedRounds<T> {
    /// Starts the task that runs a round whenever readers wait, until the node stops. Each round
    /// must have its own timeout.
    pub(crate) fn start<F>(
        tasks: &TaskSet,
        mut round: impl FnMut() -> F + Send + 'static,
    ) -> SharedRounds<T>
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (inbox, mut coming) = mpsc::channel::<oneshot::Sender<RoundResult<T>>>(WAITING);
        let readers = Arc::<Gathering>::default();
        let gathering = Arc::clone(&readers);
        tasks.spawn(async move {
            let mut waiting = Vec::new();
            while coming.recv_many(&mut waiting, WAITING).await > 0 {
                gathering.complete().await;
                waiting.extend(std::iter::from_fn(|| coming.try_recv().ok()).take(WAITING));
                gathering.begin_next(waiting.len());

                // Drops readers that were cancelled or whose deadline has passed.
                waiting.retain(|reader| !reader.is_closed());
                if waiting.is_empty() {
                    continue;
                }
                let begun = Instant::now();
                let found = RoundResult { answer: round().await, begun };
                if PlantedBug::LateReaders.is_planted() {
                    waiting.extend(std::iter::from_fn(|| coming.try_recv().ok()));
                }
                for reader in waiting.drain(..) {
                    // The reader may have been cancelled meanwhile.
                    let _ = reader.send(found.clone());
                }
            }
        });
        SharedRounds { inbox, readers }
    }

    /// Waits for a round that begins after this call; `None` if the node has stopped.
    pub(crate) async fn join(&self) -> Option<RoundResult<T>> {
        let (answer, answered) = oneshot::channel();
        let hold = self.readers.arrive();
        self.inbox.send(answer).await.ok()?;
        if let Some(hold) = hold {
            hold.gather().await;
        }
        answered.await.ok()
    }
}

#[cfg(test)]
mod tests {
    use telegraph_test_support::spin_until;

    use super::*;
    use std::sync::atomic::{AtomicU64, Ordering};
    use tokio::sync::Semaphore;

    /// Creates rounds that return their number. Each waits for a permit.
    fn numbered(tasks: &TaskSet) -> (SharedRounds<u64>, Arc<AtomicU64>, Arc<Semaphore>) {
        let (begun, permits) = (Arc::new(AtomicU64::new(0)), Arc::new(Semaphore::new(0)));
        let (count, gate) = (Arc::clone(&begun), Arc::clone(&permits));
        let rounds = SharedRounds::start(tasks, move || {
            let number = count.fetch_add(1, Ordering::SeqCst) + 1;
            let gate = Arc::clone(&gate);
            async move {
                gate.acquire().await.unwrap().forget();
                number
            }
        });
        (rounds, begun, permits)
    }

    #[tokio::test]
    async fn who_comes_during_a_round_shares_the_next_one_with_all_the_others() {
        let tasks = TaskSet::default();
        let (rounds, begun, permits) = numbered(&tasks);
        let first = tokio::spawn({
            let rounds = rounds.clone();
            async move { rounds.join().await.unwrap() }
        });
        spin_until(|| begun.load(Ordering::SeqCst) == 1).await;
        let came = Instant::now();
        let late: Vec<_> = (0..1000)
            .map(|_| {
                let rounds = rounds.clone();
                tokio::spawn(async move { rounds.join().await.unwrap() })
            })
            .collect();
        spin_until(|| rounds.inbox.capacity() == WAITING - 1000).await;
        permits.add_permits(2);
        let first = first.await.unwrap();
        assert_eq!(first.answer, 1);
        assert!(first.begun <= came);
        for reader in late {
            let found = reader.await.unwrap();
            assert_eq!(found.answer, 2, "a round that began before a reader came is not its own");
            assert!(found.begun >= came);
        }
        assert_eq!(begun.load(Ordering::SeqCst), 2);
        tasks.end().await;
        assert_eq!(rounds.join().await, None);
    }

    #[tokio::test]
    async fn nobody_goes_round_for_readers_who_have_left() {
        let tasks = TaskSet::default();
        let (rounds, begun, permits) = numbered(&tasks);
        let mut first = tokio::spawn({
            let rounds = rounds.clone();
            async move { rounds.join().await.unwrap() }
        });
        spin_until(|| begun.load(Ordering::SeqCst) == 1).await;
        let mut gone = Box::pin(rounds.join());
        assert!(futures_util::poll!(&mut gone).is_pending());
        drop(gone);
        permits.add_permits(1);
        assert_eq!((&mut first).await.unwrap().answer, 1);
        permits.add_permits(1);
        assert_eq!(rounds.join().await.unwrap().answer, 2);
        tasks.end().await;
    }
}
