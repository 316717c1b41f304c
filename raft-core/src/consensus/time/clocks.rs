//! The voters' clocks, which a leader learns from their replies, and the time that they agree on.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::AppendReply;
use tokio::time::Instant;

use crate::consensus::time::log_clock::Reading;
use crate::identity::time_floor::TimeFloor;

/// Age at which a reading expires, because the clock may have been adjusted since. Members reply
/// several times a second.
const READING_MAX_AGE: Duration = Duration::from_secs(60);

/// Difference up to which two times count as the same, in milliseconds.
const SKEW_MS: u64 = 5000;

/// Longest outage that is believed, in milliseconds: 180 days. A wrong year is beyond that.
const OUTAGE_MAX_MS: u64 = 180 * 24 * 60 * 60 * 1000;

/// The last reading of each other member, with the term and the moment in which it arrived.
#[derive(Debug, Default)]
pub(crate) struct MemberClocks(Mutex<BTreeMap<NodeId, (u64, Instant, Reading)>>);

/// The clocks of each set of voters, as far as they are known. A joint membership has two sets.
#[derive(Debug)]
pub(crate) struct VoterClocks(Vec<Vec<Option<Reading>>>);

impl MemberClocks {
    /// Records a member's reply to this leader of `term`.
    pub(crate) fn record(&self, id: NodeId, term: u64, reply: &AppendReply) {
        let wall_ms = reply.time_unix_ms;
        let log_ms = if reply.log_clock_unix_ms == 0 { wall_ms } else { reply.log_clock_unix_ms };
        let floor = TimeFloor {
            reached_ms: reply.log_floor_unix_ms,
            applied_ms: reply.log_floor_applied_unix_ms,
        };
        let reading = Reading { wall_ms, log_ms, term: reply.log_clock_term, floor };
        let mut readings = self.readings();
        if readings.insert(id, (term, Instant::now(), reading)).is_none() {
            // Remove the readings of members that may have left the cluster.
            readings.retain(|_, (_, heard, _)| heard.elapsed() < READING_MAX_AGE);
        }
    }

    /// Returns the present clocks of the voters. `us` leads `term`, and has the clocks `own`.
    pub(crate) fn of_voters(
        &self,
        (us, own): (NodeId, Reading),
        term: u64,
        sets: &[BTreeSet<NodeId>],
    ) -> VoterClocks {
        let readings = self.readings();
        let clock = |id: &NodeId| {
            if *id == us {
                return Some(own);
            }
            let (_, heard, reading) = *readings.get(id).filter(|it| it.0 == term)?;
            let age = Some(heard.elapsed()).filter(|age| *age < READING_MAX_AGE)?;
            let [wall_ms, log_ms] = [reading.wall_ms, reading.log_ms]
                .map(|it| it.saturating_add(age.as_millis() as u64));
            Some(Reading { wall_ms, log_ms, ..reading })
        };
        VoterClocks(sets.iter().map(|set| set.iter().map(clock).collect()).collect())
    }

    /// Forgets the readings that arrived before `moment`.
    pub(crate) fn forget_before(&self, moment: Instant) {
        self.readings().retain(|_, (_, heard, _)| *heard >= moment);
    }

    fn readings(&self) -> MutexGuard<'_, BTreeMap<NodeId, (u64, Instant, Reading)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl VoterClocks {
    /// Returns the latest time that the wall clocks of a majority have reached.
    pub(crate) fn wall(&self) -> Option<u64> {
        self.reached(|reading| Some(reading?.wall_ms))
    }

    /// Returns the date, if the wall clocks of a majority agree on one. `own_ms` is preferred,
    /// because no message has delayed it.
    pub(crate) fn date(&self, own_ms: u64) -> Option<u64> {
        let walls = self.0.iter().flatten().flatten().map(|reading| reading.wall_ms);
        let is_agreed = |wall_ms: &u64| {
            self.0.iter().all(|set| {
                let near =
                    set.iter().flatten().filter(|it| it.wall_ms.abs_diff(*wall_ms) <= SKEW_MS);
                near.count() > set.len() / 2
            })
        };
        std::iter::once(own_ms).chain(walls).find(is_agreed)
    }

    /// Returns the time at which a new leader's log clock starts, given that of the last command.
    /// It is `None` until a majority has replied and, if it `can_wait`, while the rest matter.
    pub(crate) fn start(&self, applied_ms: u64, can_wait: bool) -> Option<u64> {
        let floors = self.0.iter().flatten().flatten().map(|it| it.floor.after(applied_ms));
        let floor_ms = floors.max()?;
        let resumed = |reading: Option<Reading>| Some(after_outage(reading?, floor_ms));
        let earliest = self.reached(resumed)?;
        // Messages take time, so the highest copy of the last leader's clock is the best one.
        let running = self.0.iter().flatten().flatten().map(|it| (it.term, it.log_ms)).max();
        if let Some((1.., unix_ms)) = running {
            return Some(unix_ms);
        }
        let latest = self.reached(|reading| resumed(reading).or(Some(u64::MAX)))?;
        if can_wait && latest - earliest > SKEW_MS {
            return None;
        }
        let is_wrong_date = applied_ms > 0 && earliest - floor_ms > OUTAGE_MAX_MS;
        Some(if is_wrong_date { floor_ms } else { earliest })
    }

    /// Returns the highest value that a majority of each set has reached.
    fn reached(&self, value: impl Fn(Option<Reading>) -> Option<u64>) -> Option<u64> {
        let of_set = |set: &Vec<Option<Reading>>| {
            let mut values = Vec::from_iter(set.iter().copied().map(&value));
            values.sort_unstable_by_key(|it| Reverse(*it));
            *values.get(set.len() / 2)?
        };
        self.0.iter().map(of_set).min()?
    }
}

/// Returns the log time according to a member that has restarted. Its wall clock may have kept its
/// gap, or may have been corrected. Of the two, this takes the shorter outage that is possible.
fn after_outage(reading: Reading, floor_ms: u64) -> u64 {
    let possible = |time: &u64| time.saturating_add(SKEW_MS) >= floor_ms;
    let times = [reading.wall_ms, reading.log_ms].into_iter();
    times.filter(possible).min().unwrap_or_default().max(floor_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const DAY: u64 = 24 * 60 * 60 * 1000;
    const LAST: u64 = NOW - DAY;

    /// Returns the reading of a member that has just started; 0 stands for no reply.
    fn restarted(wall_ms: u64) -> Option<Reading> {
        (wall_ms > 0).then_some(Reading { wall_ms, log_ms: wall_ms, ..Reading::default() })
    }

    fn voters(walls: &[u64]) -> VoterClocks {
        VoterClocks(vec![walls.iter().copied().map(restarted).collect()])
    }

    #[test]
    fn a_minority_of_wrong_clocks_does_not_decide() {
        let (ahead, behind) = (NOW + 999 * DAY, NOW - 999 * DAY);
        for walls in [
            &[NOW][..],
            &[ahead, NOW, behind],
            &[NOW, NOW, 0],
            &[ahead, ahead, NOW, NOW],
            &[behind, behind, NOW, NOW, NOW],
        ] {
            assert_eq!([voters(walls).wall(), voters(walls).start(LAST, true)], [Some(NOW); 2]);
        }
        assert_eq!(voters(&[NOW, 0, 0]).start(LAST, false), None);
        for (wrong, safe) in [(ahead, NOW), (behind, LAST)] {
            let starts = [true, false].map(|waits| voters(&[wrong, NOW, 0]).start(LAST, waits));
            assert_eq!(starts, [None, Some(safe)]);
        }
    }

    #[test]
    fn the_date_is_that_of_a_majority_or_unknown() {
        let wrong = NOW - DAY;
        assert_eq!(voters(&[wrong, NOW, NOW + 9]).date(wrong), Some(NOW));
        assert_eq!(voters(&[NOW + 9, NOW, wrong]).date(NOW + 9), Some(NOW + 9));
        assert_eq!(voters(&[NOW, wrong, 0]).date(NOW), None);
        assert_eq!(voters(&[wrong]).date(wrong), Some(wrong));
    }

    #[test]
    fn an_outage_is_the_shortest_that_the_clock_allows_and_a_wrong_year_is_none() {
        for (wall_ms, log_ms, expected) in [
            (NOW + 9 * DAY, NOW, NOW),
            (NOW - 9 * DAY, NOW, NOW),
            (NOW, NOW + 9 * DAY, NOW),
            (NOW, NOW - 9 * DAY, NOW),
            (1, 1, LAST),
            (NOW + 365 * DAY, NOW + 365 * DAY, LAST),
        ] {
            let clocks =
                VoterClocks(vec![vec![Some(Reading { wall_ms, log_ms, ..Reading::default() })]]);
            assert_eq!(clocks.start(LAST, true), Some(expected), "{clocks:?}");
        }
    }

    #[test]
    fn the_running_clock_of_the_newest_term_outweighs_all_wall_clocks() {
        let running =
            |term, log_ms| Some(Reading { wall_ms: NOW + DAY, log_ms, term, ..Reading::default() });
        let all = vec![restarted(NOW + DAY), running(3, NOW + 5), running(4, NOW), running(4, 9)];
        assert_eq!(VoterClocks(vec![all]).start(LAST, true), Some(NOW));
    }

    #[tokio::test(start_paused = true)]
    async fn readings_age_and_count_in_their_term_and_in_both_sets_of_a_change() {
        let (clocks, joint) = (MemberClocks::default(), [[1, 2, 3].into(), [1, 4, 5].into()]);
        let wall = |term| clocks.of_voters((1, restarted(NOW + DAY)?), term, &joint).wall();
        let reply = |time_unix_ms| AppendReply { time_unix_ms, ..AppendReply::default() };
        clocks.record(2, 7, &reply(NOW));
        assert_eq!(wall(7), None);
        clocks.record(4, 7, &reply(NOW - 5));
        tokio::time::advance(READING_MAX_AGE / 2).await;
        assert_eq!([wall(7), wall(8)], [Some(NOW + 29_995), None]);
        tokio::time::advance(READING_MAX_AGE / 2).await;
        assert_eq!(wall(7), None);
    }
}
