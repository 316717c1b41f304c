//! Group commit for commands that arrive in storms.
//!
//! Requests that are checked one after the other would each cause a round among the managers, and a
//! sync at each of them. Here they gather while the previous group is replicated. A lone command
//! waits for nothing.

use std::sync::Arc;
use std::time::Duration;

use raft_core::error::ProposeError;
use raft_core::{Applied, Command, Node};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::timeout;

use crate::api::error::ApiError;

/// Maximum number of commands without an outcome, including those whose callers have gone away.
/// Further callers wait for a place.
const MAX_PENDING: usize = 1024;

/// Maximum time for which a group delays the next one. It may be waiting for a lost leader.
const MAX_DELAY: Duration = Duration::from_millis(250);

type Outcome = Result<Applied, ProposeError>;

/// Queue of commands that are proposed in groups.
#[derive(Debug)]
pub(crate) struct GroupCommit {
    queue: mpsc::Sender<(Command, Caller)>,
    places: Arc<Semaphore>,
}

/// Recipient of an outcome, and the place of its command.
#[derive(Debug)]
struct Caller {
    outcome: oneshot::Sender<Outcome>,
    _place: OwnedSemaphorePermit,
}

impl GroupCommit {
    /// Creates a queue whose groups a node proposes, each within `deadline`.
    pub(crate) fn new(node: Node, deadline: Duration) -> Self {
        Self::start(move |commands| {
            let node = node.clone();
            async move { node.propose_batch(commands, deadline).await }
        })
    }

    /// Starts a task that passes each group to `propose`, and ends when the queue is dropped.
    /// `propose` returns the outcomes in order, within a time limit.
    fn start<F>(propose: impl Fn(Vec<Command>) -> F + Send + 'static) -> Self
    where
        F: Future<Output = Vec<Outcome>> + Send + 'static,
    {
        let (queue, mut gathered) = mpsc::channel::<(_, Caller)>(MAX_PENDING);
        tokio::spawn(async move {
            let mut group = Vec::new();
            while gathered.recv_many(&mut group, MAX_PENDING).await > 0 {
                let wanted = group.drain(..).filter(|(_, caller)| !caller.outcome.is_closed());
                let (commands, callers): (_, Vec<_>) = wanted.unzip();
                let outcomes = propose(commands);
                let answering = tokio::spawn(async move {
                    for (caller, outcome) in callers.into_iter().zip(outcomes.await) {
                        // The caller may have gone away.
                        let _ = caller.outcome.send(outcome);
                    }
                });
                let _ = timeout(MAX_DELAY, answering).await;
            }
        });
        Self { queue, places: Arc::new(Semaphore::new(MAX_PENDING)) }
    }

    /// Proposes a command with the next group. If the future is dropped before, it is left out.
    pub(super) async fn propose(&self, command: Command) -> Result<Applied, ApiError> {
        let place = Arc::clone(&self.places).acquire_owned().await.map_err(ApiError::internal)?;
        let (sender, outcome) = oneshot::channel();
        let caller = Caller { outcome: sender, _place: place };
        self.queue.send((command, caller)).await.map_err(|_| ApiError::NoLeader)?;
        Ok(outcome.await.map_err(|_| ApiError::OutcomeUnknown)??)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use raft_core::Position;
    use tokio::time::{Instant, sleep};

    /// Sends a command at each of these milliseconds, to a cluster that needs `round` for a group.
    /// Returns for each the size of its group, and the millisecond of its answer.
    async fn answers(round: Duration, arrivals: &[u8]) -> Vec<(u64, u128)> {
        let groups = GroupCommit::start(move |commands| async move {
            sleep(round).await;
            let at = Position { term: 1, index: commands.len() as u64 };
            commands.into_iter().map(|it| Ok(Applied::new(at, it.payload, false))).collect()
        });
        let began = Instant::now();
        let propose = async |at: &u8| {
            sleep(Duration::from_millis((*at).into())).await;
            let applied = groups.propose(Command::new(vec![*at])).await.unwrap();
            assert_eq!(applied.reply[..], [*at], "each caller gets its own reply");
            (applied.position.index, began.elapsed().as_millis())
        };
        join_all(arrivals.iter().map(propose)).await
    }

    #[tokio::test(start_paused = true)]
    async fn commands_gather_behind_a_group_and_a_lone_one_does_not_wait() {
        let answers = answers(Duration::from_millis(10), &[1, 3, 5, 7, 50]).await;
        assert_eq!(answers, [(1, 11), (3, 21), (3, 21), (3, 21), (1, 60)]);
    }

    #[tokio::test(start_paused = true)]
    async fn callers_who_go_away_cannot_pile_up_commands() {
        let (proposed, count) = tokio::sync::watch::channel(0);
        let groups = GroupCommit::start(move |commands| {
            proposed.send_modify(|count| *count += commands.len());
            std::future::pending()
        });
        for _ in 0..3 * MAX_PENDING {
            let given_up = timeout(2 * MAX_DELAY, groups.propose(Command::new(vec![0]))).await;
            assert!(given_up.is_err());
        }
        assert_eq!(*count.borrow(), MAX_PENDING);
    }

    #[tokio::test(start_paused = true)]
    async fn a_group_that_is_stuck_delays_the_next_one_only_briefly() {
        assert_eq!(answers(Duration::from_secs(5), &[1, 3]).await, [(1, 5001), (1, 5251)]);
    }
}
