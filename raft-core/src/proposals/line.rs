//! The commands that wait on the leader until the log is short enough for their deadlines.
//!
//! They leave in the order of their arrival. One that has waited for half of its time is refused.
//! It was never proposed, so that is a certain failure. The limits of `in_flight.rs` include the
//! waiting commands, and so bound the line.

use std::collections::{BTreeMap, BTreeSet};

use raft_core_wire::error::ProposeError;
use telegraph_proto::raft::Command;
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::consensus::in_flight::{Applying, Permit};
use crate::consensus::propose::{ProposalResult, Submitted};
use crate::consensus::refusal::NotLeading;

/// A command, and the conditions of its caller.
#[derive(Debug)]
pub(crate) struct Offer {
    pub(crate) command: Command,
    /// If this is set, the command is proposed only if this node leads that term.
    pub(crate) term: Option<u64>,
    /// Time by which the leader should have the outcome.
    pub(crate) deadline: Instant,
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
    refused_at: Instant,
}

impl Waiter {
    /// Returns the waiter for a command that has found no room now, and its caller's side.
    pub(crate) fn new(offer: Offer, permit: Permit) -> (Waiter, Pending) {
        let now = Instant::now();
        let refused_at = now + offer.deadline.saturating_duration_since(now) / 2;
        let (caller, next) = oneshot::channel();
        (Waiter { offer, permit, caller, refused_at }, Pending::Waiting(next))
    }

    fn refuse(self, answer: ProposalResult) {
        // The caller may offer its command again at once.
        drop(self.permit);
        // It may also have stopped waiting.
        let _ = self.caller.send(Pending::Answered(answer));
    }
}

/// The waiting commands. `by_refusal` has exactly the numbers of `by_arrival`.
#[derive(Debug, Default)]
pub(crate) struct Line {
    by_arrival: BTreeMap<u64, Waiter>,
    by_refusal: BTreeSet<(Instant, u64)>,
    arrivals: u64,
}

impl Line {
    pub(crate) fn push(&mut self, waiter: Waiter) {
        self.arrivals += 1;
        self.by_refusal.insert((waiter.refused_at, self.arrivals));
        self.by_arrival.insert(self.arrivals, waiter);
    }

    /// Returns the time at which the next command is refused; `None` if none waits.
    pub(crate) fn next_refusal(&self) -> Option<Instant> {
        debug_assert_eq!(self.by_refusal.len(), self.by_arrival.len());
        self.by_refusal.first().map(|(at, _)| *at)
    }

    /// Takes the oldest command, if it may enter the log now.
    pub(crate) fn next(&mut self, applying: &impl Applying) -> Option<Waiter> {
        // This comes first, because even an empty log is of no use to a command without time.
        self.refuse_overdue();

        loop {
            let mut oldest = self.by_arrival.first_entry()?;
            let Waiter { offer, permit, caller, .. } = oldest.get_mut();
            let is_wanted = !caller.is_closed();
            if is_wanted && !permit.enter(offer.deadline, applying) {
                return None;
            }

            let (number, waiter) = oldest.remove_entry();
            self.by_refusal.remove(&(waiter.refused_at, number));
            if is_wanted {
                return Some(waiter);
            }
        }
    }

    /// Sends all commands back to their callers, who then look for the leader.
    pub(crate) fn send_back(&mut self, why: NotLeading) {
        for waiter in std::mem::take(self).by_arrival.into_values() {
            waiter.refuse(Err(why));
        }
    }

    fn refuse_overdue(&mut self) {
        let now = Instant::now();
        while self.next_refusal().is_some_and(|at| at <= now) {
            let number = self.by_refusal.pop_first().map(|(_, number)| number);
            if let Some(waiter) = number.and_then(|number| self.by_arrival.remove(&number)) {
                waiter.refuse(Ok(Err(ProposeError::Overloaded)));
            }
        }
    }
}
