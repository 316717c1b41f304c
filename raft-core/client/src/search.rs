//! State of one call's search for the leader.

use std::time::Duration;

use raft_core_wire::allowance::allowance;
use tokio::time::Instant;

/// Number of hints followed in a row before they are treated as a loop and the other members are
/// asked.
const HINTS_MAX: u32 = 4;

/// Pause after all known members were tried without success for the first time: about as long as
/// the election that follows a crash. It doubles with each lap.
const FIRST_LAP_PAUSE: Duration = Duration::from_millis(10);

/// Maximum pause between two laps: a fraction of an election timeout.
const LAP_PAUSE_MAX: Duration = Duration::from_millis(100);

/// Number of times in a row that a leader without a quorum is asked, which takes half a second.
const UNCONFIRMED_MAX: u32 = 25;

/// State of one call's search for the leader.
pub(crate) struct Search {
    deadline: Instant,
    /// Time after which no further member is asked. A later reply would miss the deadline, and a
    /// call known to have failed would turn into one with an unknown outcome.
    last_start: Instant,
    /// Addresses that failed in this lap.
    tried: Vec<String>,
    hint: Option<String>,
    /// Number of hints followed in this lap, at most [`HINTS_MAX`].
    hints: u32,
    /// Number of answers of a member that leads but cannot process the call.
    unconfirmed: u32,
    lap_pause: Duration,
    /// Result of the last attempt, for a human.
    last: Option<String>,
    /// Connection or lookup that was last waited for in vain, for a human.
    awaited: Option<String>,
}

impl Search {
    pub(crate) fn new(deadline: Instant) -> Search {
        let now = Instant::now();
        Search {
            deadline,
            last_start: now + allowance(deadline.saturating_duration_since(now)),
            tried: Vec::new(),
            hint: None,
            hints: 0,
            unconfirmed: 0,
            lap_pause: FIRST_LAP_PAUSE,
            last: None,
            awaited: None,
        }
    }

    /// Sets the address to ask first.
    pub(crate) fn beginning_at(self, hint: Option<String>) -> Search {
        Search { hint, ..self }
    }

    pub(crate) fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Returns whether no member was asked yet.
    pub(crate) fn is_new(&self) -> bool {
        self.last.is_none()
    }

    /// Returns whether a member was asked without success and there is no time left for another
    /// reply.
    pub(crate) fn is_late(&self) -> bool {
        self.last.is_some() && Instant::now() >= self.last_start
    }

    /// Addresses that failed in this lap.
    pub(crate) fn tried(&self) -> &[String] {
        &self.tried
    }

    /// Takes the leader address that the last follower returned.
    pub(crate) fn take_hint(&mut self) -> Option<String> {
        self.hint.take()
    }

    /// Starts a new lap, in which every address may be tried again. Returns the pause before it.
    pub(crate) fn next_lap(&mut self) -> Duration {
        self.tried.clear();
        self.hints = 0;
        let pause = self.lap_pause;
        self.lap_pause = LAP_PAUSE_MAX.min(pause * 2);
        pause
    }

    /// Records that `address` is not the leader, with the leader's address if the follower knows
    /// it.
    pub(crate) fn met_follower(&mut self, address: &str, hint: Option<String>) {
        self.last = Some(format!("{address}: the member is not the leader"));
        self.tried.push(address.to_owned());
        let followed = hint.filter(|hint| self.hints < HINTS_MAX && !self.tried.contains(hint));
        self.hints += u32::from(followed.is_some());
        self.hint = followed;
        assert!(self.hints <= HINTS_MAX, "hints are bounded");
    }

    /// Records that `address` leads but cannot process the call yet, so that it is asked again.
    /// Now and then the others are asked instead, because they may have replaced it.
    pub(crate) fn met_new_leader(&mut self, address: &str) {
        self.last =
            Some(format!("{address}: it is the leader, but a quorum has not confirmed it yet"));
        self.unconfirmed += 1;
        if self.unconfirmed.is_multiple_of(UNCONFIRMED_MAX) {
            self.tried.push(address.to_owned());
        } else {
            self.hint = Some(address.to_owned());
        }
    }

    /// Records that the attempt at `address` failed.
    pub(crate) fn failed(&mut self, address: &str, why: String) {
        self.tried.push(address.to_owned());
        self.last = Some(why);
    }

    /// Records that the connection to `address` is not ready yet.
    pub(crate) fn postponed(&mut self, address: &str, why: String) {
        self.tried.push(address.to_owned());
        self.awaited = Some(why);
    }

    /// Records the reason why discovery has no address.
    pub(crate) fn unresolved(&mut self, why: Option<String>) {
        self.awaited = why.or(self.awaited.take());
    }

    /// Result of the last attempt, to report at the deadline. Nothing was processed.
    pub(crate) fn give_up(&mut self) -> String {
        match (self.last.take(), self.awaited.take()) {
            (Some(last), Some(awaited)) if last != awaited => format!("{last}; {awaited}"),
            (last, awaited) => last.or(awaited).unwrap_or_else(|| "no address is known".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn within(timeout: Duration) -> Search {
        Search::new(Instant::now() + timeout)
    }

    #[test]
    fn two_members_that_point_at_each_other_are_not_followed_for_ever() {
        let mut search = within(Duration::from_secs(3600));
        search.met_follower("a:1", Some("b:1".to_owned()));
        assert_eq!(search.take_hint().as_deref(), Some("b:1"));
        search.met_follower("b:1", Some("a:1".to_owned()));
        assert_eq!(search.take_hint(), None);
        assert_eq!(search.tried(), ["a:1", "b:1"]);
    }

    #[test]
    fn nobody_is_asked_whose_answer_would_come_too_late_but_somebody_always_is() {
        let mut search = within(Duration::ZERO);
        assert!(!search.is_late());
        search.met_follower("a:1", None);
        assert!(search.is_late());
        assert!(search.give_up().contains("not the leader"));
        let mut search = within(Duration::from_secs(3600));
        search.failed("a:1", "refused".to_owned());
        assert!(!search.is_late());
    }

    #[test]
    fn pauses_between_laps_grow_up_to_a_limit() {
        let mut search = within(Duration::from_secs(1));
        assert_eq!([(); 6].map(|()| search.next_lap().as_millis()), [10, 20, 40, 80, 100, 100]);
    }

    #[test]
    fn a_chain_of_hints_ends() {
        let mut search = within(Duration::from_secs(1));
        let followed = (0..100).filter(|step| {
            search.met_follower(&format!("h:{step}"), Some(format!("h:{}", step + 1)));
            search.take_hint().is_some()
        });
        assert_eq!(followed.count(), 4);
        search.next_lap();
        search.met_follower("a:1", Some("b:1".to_owned()));
        assert!(search.take_hint().is_some());
    }
}
