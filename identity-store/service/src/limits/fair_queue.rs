//! Fair queue for a few slots, which shares them among the waiting networks.
//!
//! With a plain queue, a caller who sends a hundred requests keeps all others waiting for a hundred
//! turns. Here, networks take turns.
//!
//! The network with the fewest waiting callers goes first, much like a sparse flow in FQ-CoDel
//! (RFC 8290). A single login therefore does not wait for each flooding network. At most every
//! second slot is given out of turn, so that many small networks cannot keep a large one out.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ipnet::IpNet;
use raft_core_net::Caller;
use tokio::sync::oneshot;

/// Error of a caller who cannot wait, because the queue is full or their network's share is used
/// up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the request queue is full: too many are waiting; try again shortly")]
pub(crate) struct QueueFull;

/// Slots and their queue; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct FairQueue(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Maximum number of waiting callers.
    capacity: usize,
    state: Mutex<State>,
}

/// Slots and waiting callers.
///
/// - Callers wait only while no slot is free.
/// - No queue is empty, and all of them together have at most `capacity` callers.
#[derive(Debug, Default)]
struct State {
    free: usize,
    in_use: usize,
    /// Waiting callers by network. The next turn is that of the network at the front.
    queues: VecDeque<(IpNet, VecDeque<oneshot::Sender<Permit>>)>,
    /// Whether the last slot was given out of turn.
    was_out_of_turn: bool,
    refused: u64,
}

/// Counters of the queue, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct QueueCounts {
    /// Number of slots in use.
    pub(crate) in_use: usize,
    /// Number of waiting callers.
    pub(crate) waiting: usize,
    /// Number of networks of the waiting callers.
    pub(crate) networks: usize,
    /// Total number of callers that were refused.
    pub(crate) refused: u64,
}

impl FairQueue {
    /// Creates `slots` slots, and a queue with room for `capacity` callers.
    pub(crate) fn new(slots: usize, capacity: usize) -> Self {
        let state = State { free: slots, ..State::default() };
        Self(Arc::new(Shared { capacity, state: Mutex::new(state) }))
    }

    /// Waits for a slot. One network can use at most a quarter of the queue, unless it is
    /// unlimited. If the queue is full, the last caller of the network with the most waiting
    /// callers is refused. The new caller is refused instead if their own network would then have
    /// as many.
    pub(crate) async fn acquire(&self, caller: &Caller) -> Result<Permit, QueueFull> {
        let (sender, receiver) = oneshot::channel();
        {
            let mut state = self.0.state();
            if state.free > 0 {
                state.free -= 1;
                state.in_use += 1;
                return Ok(Permit(Some(Arc::clone(&self.0))));
            }
            if !state.enqueue(caller, sender, self.0.capacity) {
                state.refused += 1;
                return Err(QueueFull);
            }
        }
        receiver.await.map_err(|_| QueueFull)
    }

    /// Current counters of the queue.
    pub(crate) fn counts(&self) -> QueueCounts {
        let state = self.0.state();
        let State { in_use, refused, .. } = *state;
        QueueCounts { in_use, waiting: state.waiting(), networks: state.queues.len(), refused }
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn waiting(&self) -> usize {
        self.queues.iter().map(|(_, queue)| queue.len()).sum()
    }

    /// Adds a caller to the queue. Returns false if there is no room.
    fn enqueue(
        &mut self,
        caller: &Caller,
        sender: oneshot::Sender<Permit>,
        capacity: usize,
    ) -> bool {
        // Removes callers that have gone away.
        for (_, queue) in &mut self.queues {
            queue.retain(|sender| !sender.is_closed());
        }
        self.queues.retain(|(_, queue)| !queue.is_empty());
        let own = self.queues.iter().position(|(network, _)| *network == caller.network);
        let share = if caller.is_limited { capacity.div_ceil(4) } else { capacity };
        let own_length = own.map_or(0, |at| self.queues[at].1.len());
        if own_length >= share
            || (self.waiting() >= capacity && !self.evict_from_longest(own_length))
        {
            return false;
        }
        match self.queues.iter_mut().find(|(network, _)| *network == caller.network) {
            Some((_, queue)) => queue.push_back(sender),
            None => self.queues.push_back((caller.network, VecDeque::from([sender]))),
        }
        assert!(self.waiting() <= capacity, "no more wait than there is room for");
        true
    }

    /// Makes room by refusing the last caller of the network with the most waiting callers. Returns
    /// false if that network has at most `own_length` + 1, the number that the new caller's network
    /// would have.
    fn evict_from_longest(&mut self, own_length: usize) -> bool {
        let longest = self.queues.iter_mut().max_by_key(|(_, queue)| queue.len());
        let Some((_, queue)) = longest.filter(|(_, queue)| queue.len() > own_length + 1) else {
            return false;
        };
        queue.pop_back();
        self.refused += 1;
        true
    }

    /// Removes the next caller from the queue, and moves their network to its end.
    fn dequeue(&mut self) -> Option<oneshot::Sender<Permit>> {
        let shortest = (0..self.queues.len()).min_by_key(|at| self.queues[*at].1.len())?;
        let at = if self.was_out_of_turn { 0 } else { shortest };
        self.was_out_of_turn = at > 0;
        let (network, mut queue) = self.queues.remove(at)?;
        let next = queue.pop_front();
        if !queue.is_empty() {
            self.queues.push_back((network, queue));
        }
        next
    }
}

/// Slot in use. When it is dropped, the next waiting caller gets the slot.
#[derive(Debug)]
pub(crate) struct Permit(Option<Arc<Shared>>);

impl Drop for Permit {
    fn drop(&mut self) {
        let Some(shared) = self.0.take() else { return };
        loop {
            let mut state = shared.state();
            let Some(next) = state.dequeue() else {
                state.free += 1;
                state.in_use -= 1;
                return;
            };
            drop(state);
            match next.send(Permit(Some(Arc::clone(&shared)))) {
                Ok(()) => return,
                // This caller has gone away, so the loop offers the slot to the next one.
                Err(mut permit) => drop(permit.0.take()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft_core_net::Limits;
    use std::pin::Pin;
    use std::task::{Context, Poll, Waker};

    type Waiting<'a> = Pin<Box<dyn Future<Output = Result<Permit, QueueFull>> + 'a>>;

    fn caller(address: &str) -> Caller {
        Limits::of(1).caller(address.parse().unwrap())
    }

    fn poll(waiting: &mut Waiting<'_>) -> Poll<Result<Permit, QueueFull>> {
        waiting.as_mut().poll(&mut Context::from_waker(Waker::noop()))
    }

    /// Requests a slot, and waits in the queue.
    fn wait<'a>(queue: &'a FairQueue, caller: &'a Caller) -> Waiting<'a> {
        let mut waiting: Waiting<'_> = Box::pin(queue.acquire(caller));
        assert!(poll(&mut waiting).is_pending());
        waiting
    }

    #[test]
    fn a_single_caller_goes_ahead_of_a_network_that_asked_often() {
        let (queue, many, one) =
            (FairQueue::new(1, 16), caller("192.0.2.1"), caller("198.51.100.1"));
        let Poll::Ready(Ok(first)) = poll(&mut (Box::pin(queue.acquire(&many)) as Waiting<'_>))
        else {
            panic!("a place is free")
        };
        let mut many_wait: Vec<_> = (0..4).map(|_| wait(&queue, &many)).collect();
        let mut one_waits = wait(&queue, &one);
        let refused = poll(&mut (Box::pin(queue.acquire(&many)) as Waiting<'_>));
        assert!(matches!(refused, Poll::Ready(Err(QueueFull))), "a quarter for one network");
        drop(first);
        assert!(poll(&mut many_wait[0]).is_pending());
        assert!(matches!(poll(&mut one_waits), Poll::Ready(Ok(_))));
        // Callers that go away leave nothing behind.
        drop(many_wait);
        assert_eq!(queue.counts(), QueueCounts { in_use: 0, waiting: 0, networks: 0, refused: 1 });
    }

    #[test]
    fn the_network_with_the_fewest_callers_goes_first_but_only_every_second_time() {
        let queue = FairQueue::new(1, 64);
        let callers: Vec<Caller> = (0..6).map(|it| caller(&format!("192.0.{it}.1"))).collect();
        let Poll::Ready(Ok(first)) =
            poll(&mut (Box::pin(queue.acquire(&callers[0])) as Waiting<'_>))
        else {
            panic!("a place is free")
        };
        let networks = [0, 0, 1, 1, 2, 2, 2, 3, 4, 5];
        let mut waiting = Vec::from(networks.map(|it| (it, wait(&queue, &callers[it]))));
        let mut permit = Some(first);
        let served = networks.map(|_| {
            drop(permit.take());
            let at = waiting
                .iter_mut()
                .position(|(_, it)| poll(it).map(|outcome| permit = outcome.ok()).is_ready());
            waiting.remove(at.unwrap()).0
        });
        assert_eq!(served, [3, 0, 4, 1, 5, 2, 0, 1, 2, 2]);
    }

    #[test]
    fn when_there_is_no_room_whoever_has_most_loses_his_last() {
        let (queue, free) = (FairQueue::new(0, 8), caller("203.0.113.1"));
        let networks: Vec<Caller> =
            (1..=4).map(|number| caller(&format!("192.0.{number}.1"))).collect();
        let mut waiting: Vec<_> =
            networks.iter().flat_map(|of| [wait(&queue, of), wait(&queue, of)]).collect();
        let mut newcomer = wait(&queue, &free);
        let sent_away = waiting.iter_mut().filter_map(|one| match poll(one) {
            Poll::Ready(outcome) => Some(outcome.is_err()),
            Poll::Pending => None,
        });
        assert_eq!(sent_away.collect::<Vec<_>>(), [true]);
        assert!(poll(&mut newcomer).is_pending());
        assert_eq!(queue.counts().networks, 5);
    }
}
