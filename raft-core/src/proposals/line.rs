//! The commands that wait on the leader until the log is short enough for their deadlines.
//!
//! Commands with similar timeouts share a lane, which they leave in the order of their arrival. The
//! lanes take turns, so that nobody waits behind the backlog of a more patient caller.
//!
//! A command that has waited for half of its time is refused. It was never proposed, so that is a
//! certain failure. The limits of `in_flight.rs` include the waiting commands, and so bound the
//! line. Their last quarter is kept for the first lane.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raft_core_wire::error::ProposeError;
use telegraph_proto::raft::Command;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::consensus::admission::in_flight::{Applying, Permit};
use crate::consensus::admission::outbox::Outbox;
use crate::consensus::admission::refusal::NotLeading;
use crate::consensus::propose::{ProposalResult, Submitted};

/// A lane, and the number of an arrival.
type Place = (u32, u64);

/// A command, and the conditions of its caller.
#[derive(Debug)]
pub(crate) struct Offer {
    pub(crate) command: Command,
    /// If this is set, the command is proposed only if this node leads that term.
    pub(crate) term: Option<u64>,
    /// Time by which the leader should have the outcome.
    pub(crate) deadline: Instant,
    /// Where the reply waits for a remote caller.
    pub(crate) outbox: Option<Arc<Outbox>>,
}

/// A command that was offered to the leader.
#[derive(Debug)]
pub(crate) enum Pending {
    /// The answer is known.
    Answered(ProposalResult),
    /// It waits in the line, which sends what becomes of it. If the sender is dropped, the node has
    /// stopped without proposing it.
    Waiting(oneshot::Receiver<Pending>),
    /// Consensus has not answered yet.
    Submitted(Submitted),
}

/// A command in the line.
#[derive(Debug)]
pub(crate) struct Waiter {
    pub(crate) offer: Offer,
    pub(crate) permit: Permit,
    pub(crate) caller: oneshot::Sender<Pending>,
    /// The first lane is for timeouts below 8 s, and each further one for twice as much.
    lane: u32,
    refused_at: Instant,
}

impl Waiter {
    /// Returns the waiter for a command that has found no room now, and its caller's side.
    pub(crate) fn new(offer: Offer, permit: Permit) -> (Waiter, Pending) {
        let now = Instant::now();
        let timeout = offer.deadline.saturating_duration_since(now);
        let lane = (timeout.as_secs() / 4).max(1).ilog2();
        let refused_at = now + timeout / 2;
        let (caller, next) = oneshot::channel();
        (Waiter { offer, permit, caller, lane, refused_at }, Pending::Waiting(next))
    }

    pub(crate) fn is_patient(&self) -> bool {
        self.lane > 0
    }

    fn refuse(self, answer: ProposalResult) {
        // The caller may offer its command again at once.
        drop(self.permit);
        // It may also have stopped waiting.
        let _ = self.caller.send(Pending::Answered(answer));
    }
}

/// The waiting commands. `by_refusal` has exactly the places of `by_place`.
#[derive(Debug, Default)]
pub(crate) struct Line {
    by_place: BTreeMap<Place, Waiter>,
    by_refusal: BTreeSet<(Instant, Place)>,
    arrivals: u64,
    /// The lane whose turn it is. An empty one leaves it to the next.
    turn: u32,
}

impl Line {
    pub(crate) fn push(&mut self, waiter: Waiter) {
        self.arrivals += 1;
        let place = (waiter.lane, self.arrivals);
        self.by_refusal.insert((waiter.refused_at, place));
        self.by_place.insert(place, waiter);
    }

    /// Returns the time at which the next command is refused; `None` if none waits.
    pub(crate) fn next_refusal(&self) -> Option<Instant> {
        debug_assert_eq!(self.by_refusal.len(), self.by_place.len());
        self.by_refusal.first().map(|(at, _)| *at)
    }

    /// Takes the command whose turn it is, if it may enter the log now.
    pub(crate) fn next(&mut self, applying: &impl Applying) -> Option<Waiter> {
        // This comes first, because even an empty log is of no use to a command without time.
        self.refuse_overdue();

        loop {
            let place = self.next_place()?;
            let Waiter { offer, permit, caller, .. } = self.by_place.get_mut(&place)?;
            let is_wanted = !caller.is_closed();
            if is_wanted && !permit.enter(offer.deadline, applying) {
                return None;
            }

            let waiter = self.by_place.remove(&place)?;
            self.by_refusal.remove(&(waiter.refused_at, place));
            if is_wanted {
                self.turn = waiter.lane + 1;
                return Some(waiter);
            }
        }
    }

    /// Sends all commands back to their callers, who then look for the leader.
    pub(crate) fn send_back(&mut self, why: NotLeading) {
        for waiter in std::mem::take(self).by_place.into_values() {
            waiter.refuse(Err(why));
        }
    }

    fn next_place(&self) -> Option<Place> {
        let later = self.by_place.range((self.turn, 0)..).next();
        later.or_else(|| self.by_place.first_key_value()).map(|(place, _)| *place)
    }

    fn refuse_overdue(&mut self) {
        let now = Instant::now();
        while self.next_refusal().is_some_and(|at| at <= now) {
            let place = self.by_refusal.pop_first().map(|(_, place)| place);
            if let Some(waiter) = place.and_then(|place| self.by_place.remove(&place)) {
                waiter.refuse(Ok(Err(ProposeError::Overloaded)));
            }
        }
    }
}
