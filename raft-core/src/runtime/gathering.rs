//! Holds a round back while further callers are ready on their own runtime.
//!
//! A round's task runs on the node's runtime, so its yields let no caller of another runtime join.
//! The first caller of a round therefore yields where it runs, for as long as others arrive.
//!
//! - A caller that was alone in the last round never yields.
//! - A leading caller that is dropped releases the round. One that is not polled again delays only
//!   that round, by [`PATIENCE`].

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

/// Longest wait for the leading caller.
const PATIENCE: Duration = Duration::from_millis(5);

/// Number of callers that wait for no further ones. If a round gathered all of them, the members
/// would take turns instead of working at the same time.
const ENOUGH: usize = 128;

#[derive(Debug, Default)]
pub(crate) struct Gathering {
    next: Mutex<NextRound>,
    released: Notify,
}

#[derive(Debug, Default)]
struct NextRound {
    number: u64,
    arrivals: usize,
    is_held: bool,
    /// Whether the round before it has had several callers.
    expects_company: bool,
}

/// The first caller's hold on a round.
#[must_use]
pub(crate) struct Hold<'a> {
    gathering: &'a Gathering,
    round: u64,
}

impl Gathering {
    /// Counts a caller. Call it before the caller joins the round, which could else leave at once.
    pub(crate) fn arrive(&self) -> Option<Hold<'_>> {
        let mut next = self.next();
        next.arrivals += 1;
        if next.arrivals == ENOUGH {
            self.release(next);
            return None;
        }

        let leads = next.arrivals == 1 && next.expects_company;
        next.is_held |= leads;
        leads.then(|| Hold { gathering: self, round: next.number })
    }

    /// Waits until the callers of the next round have gathered. Cancel safe.
    pub(crate) async fn complete(&self) {
        // This comes before the look, so that no release is missed.
        let released = self.released.notified();
        if self.next().is_held {
            let _ = tokio::time::timeout(PATIENCE, released).await;
        }
    }

    /// Notes that a round has left with so many callers.
    pub(crate) fn begin_next(&self, callers: usize) {
        let mut next = self.next();
        let number = next.number + 1;
        *next = NextRound { number, arrivals: 0, is_held: false, expects_company: callers > 1 };
    }

    fn release(&self, mut next: MutexGuard<'_, NextRound>) {
        let was_held = std::mem::take(&mut next.is_held);
        drop(next);
        if was_held {
            self.released.notify_waiters();
        }
    }

    fn next(&self) -> MutexGuard<'_, NextRound> {
        self.next.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Hold<'_> {
    /// Lets the ready tasks of the caller's runtime run, as long as they add callers.
    pub(crate) async fn gather(self) {
        let mut seen = 0;
        while let Some(arrivals) = self.arrivals().filter(|it| *it > seen) {
            seen = arrivals;
            tokio::task::yield_now().await;
        }
    }

    /// Returns `None` once the round waits no longer.
    fn arrivals(&self) -> Option<usize> {
        let next = self.gathering.next();
        (next.number == self.round && next.is_held).then_some(next.arrivals)
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        let next = self.gathering.next();
        if next.number == self.round {
            self.gathering.release(next);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::{FutureExt as _, poll};
    use tokio::time::Instant;

    use super::*;

    fn busy() -> Gathering {
        let gathering = Gathering::default();
        gathering.begin_next(2);
        gathering
    }

    #[tokio::test]
    async fn a_caller_that_was_alone_holds_nothing() {
        let gathering = busy();
        gathering.begin_next(1);
        assert!(gathering.arrive().is_none());
        assert!(gathering.complete().now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_caller_holds_the_round_while_others_arrive() {
        let gathering = busy();
        let mut first = pin!(gathering.arrive().unwrap().gather());
        let mut round = pin!(gathering.complete());
        for _ in 0..3 {
            assert!(poll!(&mut first).is_pending() && poll!(&mut round).is_pending());
            assert!(gathering.arrive().is_none());
        }

        first.await;
        assert!(poll!(round).is_ready());
    }

    #[tokio::test(start_paused = true)]
    async fn a_dropped_caller_and_a_full_round_release_it_at_once() {
        for others in [0, ENOUGH - 1] {
            let gathering = busy();
            let mut hold = gathering.arrive();
            let mut round = pin!(gathering.complete());
            assert!(poll!(&mut round).is_pending());

            (0..others).for_each(|_| drop(gathering.arrive()));
            drop(hold.take_if(|_| others == 0));
            assert!(poll!(round).is_ready());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_caller_that_is_never_polled_delays_one_round_and_cannot_release_a_later_one() {
        let gathering = busy();
        let stalled = gathering.arrive();
        let began = Instant::now();
        gathering.complete().await;
        assert_eq!(began.elapsed(), PATIENCE);

        gathering.begin_next(2);
        assert!(gathering.complete().now_or_never().is_some());
        let _later = gathering.arrive().unwrap();
        drop(stalled);
        assert!(gathering.complete().now_or_never().is_none());
    }
}
