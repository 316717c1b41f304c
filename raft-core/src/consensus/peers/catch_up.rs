//! Decides whether this node keeps up with its cluster.
//!
//! About once a second, a leader's requests say how far it has committed and applied. That also
//! holds for heartbeats to a member that waits for a snapshot, and for leaders of all releases. A
//! leader itself takes the other voters as its measure.
//!
//! The measure is the committed index that the cluster has applied, because no caller has seen a
//! later entry. Under overload every state machine is far behind the log, and no member should lose
//! its callers for that. Lag is a time, because a number of entries says nothing without the load.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core_wire::position::Position;
use tokio::time::Instant;

use crate::consensus::apply::batch_size::BATCH_ENTRIES;

/// Lag up to which a node has caught up. It spans a few reports, so that steady load permits it.
const LAG_CAUGHT_UP: Duration = Duration::from_secs(3);

/// Lag from which a node has fallen behind. It outlasts an election or a hiccup of a disk.
const LAG_FALLEN_BEHIND: Duration = Duration::from_secs(6);

/// Time without progress in which a state machine with a backlog counts as hanging. It is far
/// longer than a batch of a slow store.
const HANGS_AFTER: Duration = Duration::from_secs(30);

/// Time after a long silence in which reports may be old ones, which have waited in the network.
const STALE_FOR: Duration = Duration::from_millis(500);

/// Shortest time between two goals, which limits their number.
const GOAL_SPACING: Duration = Duration::from_millis(100);

/// How far the cluster is, according to the leader of `term`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Report {
    pub(crate) term: u64,
    pub(crate) committed: u64,
    pub(crate) applied: u64,
}

/// Where this node stands in its cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Standing {
    pub(crate) has_caught_up: bool,
    /// Whether its state machine has stood still before a backlog, as those of all members may.
    pub(crate) hangs: bool,
    /// Highest commit index that a leader has reported.
    pub(crate) committed: u64,
}

/// Compares the reports of leaders with what this node has applied.
#[derive(Debug)]
pub(crate) struct CatchUp {
    /// Added to all times, because members that are distant, or have slow heartbeats, hear of each
    /// other less often.
    allowance: Duration,
    state: Mutex<State>,
    /// Index of the last goal that was not reached in time. Each reply to the leader reads it.
    overdue: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    /// Highest values of all reports. One that has waited behind entries is outdated.
    newest: Report,
    reported_at: Option<Instant>,
    stale_until: Option<Instant>,
    /// Goals that this node has not reached, oldest first.
    goals: VecDeque<Goal>,
    /// Time of the last goal that it has reached. Its lag is the time since then.
    current_at: Option<Instant>,
    has_caught_up: bool,
    /// The index at which this node has a backlog, and since when.
    stands_at: Option<(u64, Instant)>,
}

/// An index that the cluster had applied at some time.
#[derive(Debug)]
struct Goal {
    index: u64,
    at: Instant,
}

impl CatchUp {
    /// Creates the record of a node that has just started, and so has not caught up.
    pub(crate) fn new(allowance: Duration) -> CatchUp {
        CatchUp { allowance, state: Mutex::default(), overdue: AtomicU64::new(0) }
    }

    /// Records a report, at a moment when this node has `applied` so much.
    pub(crate) fn record(&self, report: Report, applied: Position) {
        let (now, mut state) = (Instant::now(), self.lock());
        if report.term < state.newest.term {
            return;
        }
        state.newest = Report {
            term: report.term,
            committed: report.committed.max(state.newest.committed),
            applied: report.applied.max(state.newest.applied),
        };

        let previous = state.reported_at.replace(now);
        if previous.is_some_and(|at| now - at > LAG_FALLEN_BEHIND + self.allowance) {
            state.stale_until = Some(now + STALE_FOR + self.allowance);
        }
        if state.stale_until.is_none_or(|until| now >= until) {
            state.add_goal(now);
        }
        self.judge(&mut state, applied);
    }

    /// Returns the standing of this node, which has `applied` so much.
    pub(crate) fn standing(&self, applied: Position) -> Standing {
        let mut state = self.lock();
        self.judge(&mut state, applied);
        // A node that lags may only lack the entries.
        let stands = state.stands_at.is_some_and(|(_, since)| since.elapsed() > HANGS_AFTER);
        Standing {
            has_caught_up: state.has_caught_up,
            hangs: stands && state.has_caught_up,
            committed: state.newest.committed,
        }
    }

    /// Returns the index that this node is overdue to apply. Below it, the node is known to have
    /// fallen behind. A node that has only just started has neither done that nor caught up.
    pub(crate) fn overdue_index(&self) -> u64 {
        self.overdue.load(Ordering::Relaxed)
    }

    fn judge(&self, state: &mut State, applied: Position) {
        let fallen_behind = LAG_FALLEN_BEHIND + self.allowance;
        while let Some(goal) = state.goals.front() {
            if goal.index <= applied.index {
                state.current_at = Some(goal.at);
            } else if goal.at.elapsed() <= fallen_behind {
                break;
            } else {
                self.overdue.fetch_max(goal.index, Ordering::Relaxed);
            }
            state.goals.pop_front();
        }

        let lag = state.current_at.map_or(Duration::MAX, |at| at.elapsed());
        // A new leader may itself be replaying its log. An entry of its term comes after all that.
        let has_earlier_terms = applied.term >= state.newest.term;
        if lag > fallen_behind {
            state.has_caught_up = false;
        } else if lag <= LAG_CAUGHT_UP + self.allowance && has_earlier_terms {
            state.has_caught_up = true;
        }

        // Any backlog counts, because a leader adds little to that of a slow state machine.
        if state.newest.committed <= applied.index {
            state.stands_at = None;
        } else if state.stands_at.is_none_or(|(index, _)| index != applied.index) {
            state.stands_at = Some((applied.index, Instant::now()));
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn add_goal(&mut self, now: Instant) {
        if self.goals.back().is_some_and(|last| now - last.at < GOAL_SPACING) {
            return;
        }

        // Members with a backlog end their batches at different entries, and a slow store takes
        // seconds for one. So a member that keeps up may seem to be a batch behind.
        let Report { committed, applied, .. } = self.newest;
        let batch = committed.saturating_sub(applied).min(BATCH_ENTRIES as u64);
        let index = if self.has_caught_up { applied.saturating_sub(batch) } else { applied };
        self.goals.push_back(Goal { index, at: now });
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Reports once a second. `indexes` returns for each second what the cluster has committed and
    /// applied, and what the node has applied. Returns a `+` for each second that it has caught up.
    async fn verdicts(node: &CatchUp, seconds: u64, indexes: impl Fn(u64) -> [u64; 3]) -> String {
        let mut verdicts = String::new();
        for [committed, applied, index] in (0..seconds).map(indexes) {
            advance(SECOND).await;
            let own = Position { term: 1, index };
            node.record(Report { term: 1, committed, applied }, own);
            verdicts.push(if node.standing(own).has_caught_up { '+' } else { '-' });
        }
        verdicts
    }

    async fn caught_up() -> CatchUp {
        let node = CatchUp::new(Duration::ZERO);
        assert_eq!(verdicts(&node, 1, |_| [10, 10, 10]).await, "+");
        node
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_starts_must_reach_a_recent_index() {
        let node = CatchUp::new(Duration::ZERO);
        assert!(!node.standing(Position { term: 1, index: 9 }).has_caught_up);
        assert_eq!(verdicts(&node, 4, |second| [12, 12, 9 + second]).await, "---+");

        // It gains one second in each, and has the first index when that is five seconds old.
        let node = CatchUp::new(Duration::ZERO);
        let gaining = |second| [10 + second, 10 + second, 2 * second];
        assert_eq!(verdicts(&node, 9, gaining).await, "-------++");
    }

    #[tokio::test(start_paused = true)]
    async fn only_seconds_of_lag_end_that_and_a_shorter_lag_must_follow() {
        let node = caught_up().await;
        assert_eq!(verdicts(&node, 8, |_| [20, 20, 10]).await, "++++++--");

        let lagging = |lag: u64| move |second| [20 + second, 20 + second, 20 + second - lag];
        assert_eq!(verdicts(&node, 9, lagging(5)).await, "---------");
        let node = caught_up().await;
        assert_eq!(verdicts(&node, 9, lagging(5)).await, "+++++++++");
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_high_rate_nor_a_backlog_of_all_members_is_lag() {
        let fast = |second| [(second + 1) * 500_000, (second + 1) * 500_000, second * 500_000];
        assert_eq!(verdicts(&caught_up().await, 30, fast).await, "+".repeat(30));

        // A batch takes ten seconds, and the node ends each of its own just before the leader's.
        let slow = |second| [9000, 10 + second / 10 * 1000, 10 + second / 10 * 990];
        assert_eq!(verdicts(&caught_up().await, 60, slow).await, "+".repeat(60));
        let hanging = |second| [9000, 10 + second / 10 * 1000, 10];
        assert!(verdicts(&caught_up().await, 30, hanging).await.ends_with("+----"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_state_machine_that_stands_before_a_backlog_hangs_even_if_all_others_do() {
        let node = caught_up().await;
        let hangs = |index| node.standing(Position { term: 1, index }).hangs;
        verdicts(&node, 60, |_| [10, 10, 10]).await;
        assert!(!hangs(10), "it has nothing to do");

        verdicts(&node, 60, |second| [9000, 10 + second / 20, 10 + second / 20]).await;
        assert!(!hangs(12), "it is slow, but moves");

        verdicts(&node, 30, |_| [9000, 12, 12]).await;
        assert!(hangs(12) && !hangs(13));
    }

    #[tokio::test(start_paused = true)]
    async fn a_report_that_has_waited_out_a_silence_proves_nothing() {
        let (node, own) = (caught_up().await, Position { term: 1, index: 10 });
        advance(60 * SECOND).await;
        node.record(Report { term: 1, committed: 10, applied: 10 }, own);
        assert!(!node.standing(own).has_caught_up);
        assert_eq!(verdicts(&node, 3, |second| [12, 12, 10 + second]).await, "--+");
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_leader_that_replays_nor_a_deposed_one_is_a_measure() {
        let (node, own) = (CatchUp::new(Duration::ZERO), Position { term: 1, index: 10 });
        node.record(Report { term: 2, committed: 900, applied: 10 }, own);
        node.record(Report { term: 1, committed: 10, applied: 10 }, own);
        assert!(!node.standing(own).has_caught_up);
        assert!(node.standing(Position { term: 2, index: 900 }).has_caught_up);
    }
}
