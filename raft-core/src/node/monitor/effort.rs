//! Compares the time that the same entries take on the leader and on each follower.
//!
//! A leader admits only as much work as it manages, so a slow one never falls far behind. It shows
//! only in that it is busy most of the time, while a follower idles.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft_core_wire::member::NodeId;
use tokio::time::Instant;

/// Time over which the work is compared. A pause of a few seconds does not fill it.
const WINDOW: Duration = Duration::from_secs(8);

/// How many times as long the leader must take. Equal members differ by less, although each cuts
/// its own batches.
const FACTOR: u64 = 4;

/// How far a state machine has come, and for how long it has worked.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Effort {
    pub(super) applied: u64,
    pub(super) busy_micros: u64,
}

#[derive(Debug)]
pub(super) struct Sample {
    pub(super) at: Instant,
    pub(super) own: Effort,
    pub(super) followers: BTreeMap<NodeId, Effort>,
}

/// The samples of one term, of which there is about one a second.
#[derive(Debug, Default)]
pub(super) struct Efforts(VecDeque<Sample>);

impl Efforts {
    pub(super) fn add(&mut self, sample: Sample) {
        // A quick follower is ahead, so its share of the window begins earlier.
        self.0.retain(|old| sample.at - old.at < WINDOW * 3);
        self.0.push_back(sample);
    }

    /// Returns whether this node was busy for most of the last window, with entries for which a
    /// follower needed far less time.
    pub(super) fn is_outrun_by(&self, id: NodeId) -> bool {
        self.times(id).is_some_and(|(own, theirs)| theirs.saturating_mul(FACTOR) < own)
    }

    fn times(&self, id: NodeId) -> Option<(u64, u64)> {
        // A follower's report is a heartbeat old, so this node's window ends a sample earlier.
        let now = self.0.back()?;
        let last = self.0.iter().nth_back(1)?;
        let first = self.0.iter().rfind(|it| last.at - it.at >= WINDOW)?;
        let own = last.own.busy_micros - first.own.busy_micros;

        // One long entry proves nothing, so both halves of the window must have been busy.
        let middle = self.0.iter().rfind(|it| last.at - it.at >= WINDOW / 2)?;
        let is_busy = |from: &Sample, to: &Sample| {
            let busy = Duration::from_micros(to.own.busy_micros - from.own.busy_micros);
            busy > (to.at - from.at) / 2
        };

        // The follower's time covers at least the same entries. A member of 0.2.0 reports none.
        let of_follower = self.0.iter().filter_map(|it| it.followers.get(&id));
        let from = of_follower.rev().find(|it| it.applied <= first.own.applied)?;
        let to = now.followers.get(&id).filter(|it| it.applied >= last.own.applied)?;
        let theirs = to.busy_micros.checked_sub(from.busy_micros).filter(|time| *time > 0)?;
        (is_busy(first, middle) && is_busy(middle, last)).then_some((own, theirs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the second from which a leader is outrun. Both apply ten entries a second, which
    /// take them so many milliseconds in each second.
    fn outrun_from(own: impl Fn(u64) -> u64, theirs: u64) -> Option<u64> {
        let (began, mut efforts, mut busy_micros) = (Instant::now(), Efforts::default(), 0);
        (0..60).find(|second| {
            busy_micros += own(*second) * 1000;
            let follower = Effort { applied: second * 10, busy_micros: second * theirs * 1000 };
            efforts.add(Sample {
                at: began + Duration::from_secs(*second),
                own: Effort { applied: second * 10, busy_micros },
                followers: [(2, follower)].into(),
            });
            efforts.is_outrun_by(2)
        })
    }

    #[test]
    fn only_a_leader_that_is_busy_and_far_slower_for_seconds_is_outrun() {
        assert_eq!(outrun_from(|_| 1000, 20), Some(9));
        assert_eq!(outrun_from(|_| 1000, 400), None);
        assert_eq!(outrun_from(|_| 300, 1), None);
        assert_eq!(outrun_from(|second| if second == 20 { 7000 } else { 10 }, 10), None);
        assert_eq!(outrun_from(|_| 1000, 0), None);
    }
}
