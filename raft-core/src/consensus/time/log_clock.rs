//! The clock from which commands get their log time.
//!
//! It advances with the monotonic clock, so that a step of the wall clock has no effect. A leader
//! sets it once in its term (`log_time.rs`), and sends it with each append request. It thus
//! survives as long as the cluster keeps running. A suspend stops the monotonic clock, and so
//! counts as a restart of the node.
//!
//! Log time cannot follow wall clocks that are corrected by hours. While the two are apart, the
//! leader also keeps the *date*, which runs and travels in the same way, but may jump.
//!
//! # Invariants
//!
//! 1. The clock runs only once a leader has set it since the last start or suspend. The term of
//!    that leader never falls while it runs.
//! 2. It is never behind the last applied command ([`LogClock::now`]).
//! 3. On a leader, it never goes back within the term: a correction backwards holds it instead
//!    ([`LogClock::slew_towards`]). A follower's copy can go back by the delay of messages.
//! 4. A new leader continues the newest running copy. If there is none, it measures the outage,
//!    and starts no earlier than the [`TimeFloor`] of any voter that has replied
//!    (`time/clocks.rs`).
//! 5. Applying never reads this clock. Replicas know only the times in the entries, so a wrong
//!    clock cannot make them diverge.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::identity::time_floor::TimeFloor;
use crate::runtime::clock::WallClock;

/// Number of the leader's messages of which a follower takes the least delayed one. That is more
/// than are under way at once, so those that have waited through a pause do not set the clock back.
const WINDOW: u32 = 512;

/// Difference from which the date is set anew, in milliseconds. Less is the delay of a message.
const DATE_STEP_MS: u128 = 250;

/// The clocks of one member at one moment, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reading {
    pub(crate) wall_ms: u64,
    /// The log clock. Until a leader has set it, this is the wall clock less the saved gap.
    pub(crate) log_ms: u64,
    /// Term of the leader that has set the log clock, or 0.
    pub(crate) term: u64,
    /// The saved floor, until a leader has set the log clock.
    pub(crate) floor: TimeFloor,
}

/// Signals between proposals and the task that keeps the time.
#[derive(Debug, Default)]
pub(crate) struct StampSignals {
    pub(crate) wanted: Notify,
    pub(crate) ready: Notify,
}

/// The log clock of one node.
#[derive(Debug)]
pub(crate) struct LogClock {
    pub(crate) wall: Arc<dyn WallClock>,
    /// Lead of the wall clock over the log clock as it is on disk, in milliseconds.
    pub(crate) saved_gap_ms: AtomicI64,
    saved_floor: Mutex<TimeFloor>,
    started: Instant,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Term of the leader that has set the clock, or 0 while it does not run.
    term: u64,
    suspends: Suspends,
    /// Difference between the log clock and the node's uptime.
    base_ms: i128,
    window: Window,
    /// Time at which the clock waits after it was slowed down.
    held_ms: u64,
    /// Difference between the date and the node's uptime; `None` while log time is the date.
    date_base_ms: Option<i128>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Suspends {
    /// Time for which the machine has been suspended.
    total: Duration,
    /// Moment at which the last suspend was noticed.
    noticed: Option<Instant>,
}

/// The leader's latest messages.
#[derive(Debug, Default)]
struct Window {
    /// Their number, which is below [`WINDOW`].
    messages: u32,
    /// The highest base that they gave, which is that of the least delayed one.
    best_base_ms: Option<i128>,
}

impl State {
    fn at(&self, uptime_ms: i128) -> u64 {
        (self.base_ms + uptime_ms).clamp(self.held_ms.into(), u64::MAX.into()) as u64
    }
}

impl LogClock {
    pub(crate) fn new(
        wall: Arc<dyn WallClock>,
        saved_gap_ms: i64,
        saved_floor: TimeFloor,
    ) -> LogClock {
        let saved_gap_ms = saved_gap_ms.into();
        LogClock {
            wall,
            saved_gap_ms,
            saved_floor: saved_floor.into(),
            started: Instant::now(),
            state: Mutex::default(),
        }
    }

    /// Returns the floor as it is on disk.
    pub(crate) fn saved_floor(&self) -> MutexGuard<'_, TimeFloor> {
        self.saved_floor.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the term in which the clock was set, and its time. If that is behind `applied_ms`,
    /// the time of the last applied command, it goes on from there.
    pub(crate) fn now(&self, applied_ms: u64) -> Option<(u64, u64)> {
        let (mut state, uptime_ms) = self.lock();
        state.base_ms = state.base_ms.max(i128::from(applied_ms) - uptime_ms);
        (state.term > 0).then(|| (state.term, state.at(uptime_ms)))
    }

    /// Works like [`LogClock::now`], if the clock was set in `term`.
    pub(crate) fn in_term(&self, term: u64, applied_ms: u64) -> Option<u64> {
        self.now(applied_ms).filter(|now| now.0 == term).map(|now| now.1)
    }

    pub(crate) fn read(&self, applied_ms: u64) -> Reading {
        let wall_ms = self.wall.now_unix_ms();
        let unset = (0, wall_ms.saturating_sub_signed(self.saved_gap_ms.load(Ordering::Relaxed)));
        let (term, log_ms) = self.now(applied_ms).unwrap_or(unset);
        let floor = if term == 0 { *self.saved_floor() } else { TimeFloor::default() };
        Reading { wall_ms, log_ms, term, floor }
    }

    /// Follows the time of the leader of `term`. 0 stands for no time.
    pub(crate) fn set(&self, term: u64, unix_ms: u64) {
        let (mut state, uptime_ms) = self.lock();
        let base_ms = i128::from(unix_ms) - uptime_ms;
        if unix_ms == 0 || term < state.term {
            return;
        }
        if term > state.term {
            let State { suspends, date_base_ms, .. } = *state;
            *state = State { term, base_ms, suspends, date_base_ms, ..State::default() };
        }
        let messages = state.window.messages + 1;
        let best_ms = state.window.best_base_ms.unwrap_or(base_ms).max(base_ms);
        // Any message can move the clock forward, but only a whole window can set it back.
        if messages == WINDOW {
            state.base_ms = best_ms;
            state.window = Window::default();
        } else {
            state.base_ms = state.base_ms.max(best_ms);
            state.window = Window { messages, best_base_ms: Some(best_ms) };
        }
    }

    /// Returns the date in milliseconds since 1970, or 0 while log time is the date.
    pub(crate) fn date(&self) -> u64 {
        let (state, uptime_ms) = self.lock();
        state.date_base_ms.map_or(0, |base| (base + uptime_ms).clamp(1, u64::MAX.into()) as u64)
    }

    /// Follows the date of the leader of `term`, as [`LogClock::date`] returns it.
    pub(crate) fn set_date(&self, term: u64, unix_ms: u64) {
        let (mut state, uptime_ms) = self.lock();
        let base_ms = (unix_ms > 0).then(|| i128::from(unix_ms) - uptime_ms);
        let known = state.date_base_ms.zip(base_ms);
        if term == state.term && known.is_none_or(|(old, new)| old.abs_diff(new) >= DATE_STEP_MS) {
            state.date_base_ms = base_ms;
        }
    }

    /// Makes the clock gain or lose a millisecond, towards `unix_ms`.
    pub(crate) fn slew_towards(&self, unix_ms: u64) {
        let (mut state, uptime_ms) = self.lock();
        state.held_ms = state.at(uptime_ms);
        state.base_ms += unix_ms.cmp(&state.held_ms) as i128;
    }

    /// Returns the moment since which the machine has not been suspended.
    pub(crate) fn awake_since(&self) -> Instant {
        self.lock().0.suspends.noticed.unwrap_or(self.started)
    }

    /// Returns the state, and the uptime in milliseconds.
    fn lock(&self) -> (MutexGuard<'_, State>, i128) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let suspended = self.wall.time_suspended();
        if suspended > state.suspends.total + Duration::from_secs(1) {
            let suspends = Suspends { total: suspended, noticed: Some(Instant::now()) };
            *state = State { suspends, ..State::default() };
        }
        (state, self.started.elapsed().as_millis().cast_signed())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU64;

    use super::*;

    #[derive(Debug, Default)]
    struct Laptop(AtomicU64);

    impl WallClock for Laptop {
        fn now_unix_ms(&self) -> u64 {
            500
        }

        fn time_suspended(&self) -> Duration {
            Duration::from_millis(self.0.load(Ordering::Relaxed))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn it_follows_the_newest_leader_despite_late_messages_until_a_suspend() {
        let laptop = Arc::new(Laptop::default());
        let clock = LogClock::new(laptop.clone(), 200, TimeFloor::default());
        assert_eq!(clock.read(9999), Reading { wall_ms: 500, log_ms: 300, ..Reading::default() });
        clock.set(2, 1000);
        tokio::time::advance(Duration::from_millis(430)).await;
        (0..WINDOW).for_each(|_| clock.set(2, 1000));
        clock.set(1, 9000);
        assert_eq!(clock.now(0), Some((2, 1430)));
        (0..WINDOW).for_each(|_| clock.set(2, 1400));
        assert_eq!(clock.now(0), Some((2, 1400)));
        clock.set(3, 1200);
        assert_eq!([0, 1300, 0].map(|applied| clock.read(applied).log_ms), [1200, 1300, 1300]);
        laptop.0.store(4000, Ordering::Relaxed);
        assert_eq!((clock.now(0), clock.awake_since()), (None, Instant::now()));
    }
}
