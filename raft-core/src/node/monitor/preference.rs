//! Leadership transfer to a voter with a higher priority.
//!
//! Elections ignore priorities, so these cost no availability. Each transfer blocks writes for a
//! moment, so a favourite must keep up twice as long for each one that it has had from this node.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core_wire::member::NodeId;
use tokio::time::{Instant, sleep};

use crate::config::Config;
use crate::consensus::Engine;
use crate::types::status::Role;

/// Maximum election timeouts between two looks: about a second by default.
const TIMEOUTS_PER_LOOK: u32 = 3;

/// Limit of the doubled waits.
const WAIT_MAX: Duration = Duration::from_secs(3600);

/// Time after the last transfer to a member at which all of them are forgotten. Longer than the
/// longest wait, or a member that never takes over would begin anew.
const MEMORY: Duration = WAIT_MAX.saturating_mul(2);

/// Returns the time between two looks, by which a favourite may be behind.
pub(super) fn interval(config: &Config) -> Duration {
    config.election_timeout_max * TIMEOUTS_PER_LOOK
}

/// Runs until the node has stopped.
pub(super) async fn run(engine: Engine, config: Config) {
    let interval = interval(&config);
    let mut waits = Waits { first: config.promote_after.max(interval), ..Waits::default() };
    let mut summary = engine.summary();
    while summary.wait_for(|summary| summary.role == Role::Leader).await.is_ok() {
        let (term, applied) = (engine.term(), engine.applied().borrow().map_or(0, |at| at.index));
        sleep(interval).await;
        let leads = summary.borrow().role == Role::Leader && engine.term() == term;
        let fit = if leads { favourites(&engine, applied) } else { Vec::new() };
        if let Some(to) = waits.look(&fit, Instant::now()) {
            tracing::info!(to, "transferring leadership to a member with a higher priority");
            engine.offer_leadership(to).await;
        }
    }
}

/// Returns the voters with a higher priority that have room and have applied the entry at
/// `applied`, the highest first. None while another transfer holds, or the members change.
fn favourites(engine: &Engine, applied: u64) -> Vec<NodeId> {
    let report = |id: &NodeId| engine.follower(*id).report();
    let mut voters = engine.successors();
    if voters.iter().any(|id| report(id).has_handed_over)
        || engine.observer().has_handed_over()
        || engine.is_changing_members()
    {
        return Vec::new();
    }

    let own = engine.observer().leader_priority();
    voters.retain(|id| {
        let voter = report(id);
        voter.leader_priority > own && voter.applied >= applied && !voter.has_low_disk
    });
    voters.sort_by_cached_key(|id| std::cmp::Reverse(report(id).leader_priority));
    voters
}

/// Times for which favourites have kept up, and must keep up.
#[derive(Debug, Default)]
struct Waits {
    first: Duration,
    fit_since: BTreeMap<NodeId, Instant>,
    /// Last transfer to each member, and the wait before the next.
    transfers: BTreeMap<NodeId, (Instant, Duration)>,
}

impl Waits {
    /// Returns the first of `fit` that has waited enough, and counts a transfer to it.
    fn look(&mut self, fit: &[NodeId], now: Instant) -> Option<NodeId> {
        self.transfers.retain(|_, (at, _)| now - *at < MEMORY);
        self.fit_since.retain(|id, _| fit.contains(id));
        for id in fit {
            let wait = self.transfers.get(id).map_or(self.first, |(_, wait)| *wait);
            if now - *self.fit_since.entry(*id).or_insert(now) >= wait {
                self.transfers.insert(*id, (now, WAIT_MAX.min(wait * 2).max(self.first)));
                self.fit_since.clear();
                return Some(*id);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_up_to_an_hour_and_are_forgotten_after_two() {
        let begun = Instant::now();
        let mut waits = Waits { first: Duration::from_secs(600), ..Waits::default() };
        let transfers = (0..500).filter(|minute| {
            let fit: &[NodeId] = if (200..470).contains(minute) { &[] } else { &[7] };
            waits.look(fit, begun + Duration::from_secs(minute * 60)).is_some()
        });
        assert_eq!(transfers.collect::<Vec<u64>>(), [10, 31, 72, 133, 194, 480]);
    }
}
