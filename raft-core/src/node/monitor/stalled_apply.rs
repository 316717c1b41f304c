//! Leadership transfer away from a leader whose state machine hangs while another one works.
//!
//! Heartbeats do not wait for the state machine, so such a leader would stay and never reply. A
//! command that is slow on every member is no reason for a transfer.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;

use crate::consensus::Engine;
use crate::types::status::{Role, Status};

/// Interval between two checks.
const INTERVAL: Duration = Duration::from_secs(1);

/// Number of checks at which another member must be ahead. They take longer than a long read or the
/// copy of a large state.
const CHECKS: u32 = 10;

/// Watches the state machine of a node while it leads, until the node has stopped.
pub(super) async fn run(engine: Engine, status: watch::Receiver<Status>) {
    let (mut summary, mut stall) = (engine.summary(), Stall::default());
    while summary.wait_for(|summary| summary.role == Role::Leader).await.is_ok() {
        sleep(INTERVAL).await;
        let applied = engine.applied().borrow().map_or(0, |applied| applied.index);
        let committed = status.borrow().committed.index;
        let progress = |id| (engine.observer().metrics.peer(id).applied.get(), id);
        let (best, to) = engine.successors().into_iter().map(progress).max().unwrap_or_default();
        if stall.hangs(applied, committed, best) {
            tracing::warn!(
                to,
                "the state machine hangs: transferring leadership; look for blocking code in \
                 `apply`"
            );
            if !engine.transfer_leadership(to).await {
                return;
            }
            stall = Stall::default();
        }
    }
}

#[derive(Debug, Default)]
struct Stall {
    applied: u64,
    /// Commit index when the stall was noticed. The entry that hangs is not after it.
    committed: u64,
    checks: u32,
}

impl Stall {
    /// Returns whether the leader has for long been at an entry that the `best` member has passed.
    fn hangs(&mut self, applied: u64, committed: u64, best: u64) -> bool {
        if applied != self.applied || self.committed <= applied {
            *self = Stall { applied, committed, checks: 0 };
        } else {
            self.checks = if best >= self.committed { self.checks + 1 } else { 0 };
        }
        self.checks >= CHECKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_leader_that_another_member_has_passed_hangs() {
        let first = |indexes: fn(u64) -> [u64; 3]| {
            let mut stall = Stall::default();
            (0..100)
                .map(indexes)
                .position(|[applied, committed, best]| stall.hangs(applied, committed, best))
        };
        assert_eq!(first(|_| [5, 5, 5]), None, "idle");
        assert_eq!(first(|second| [second / 5, 900, 900]), None, "slow, but moving");
        assert_eq!(first(|second| [5, 9 + second, 8]), None, "slow everywhere");
        assert_eq!(first(|_| [5, 9, 0]), None, "older programs");
        assert_eq!(first(|second| [5, 9 + second, 8 + second]), Some(10));
    }
}
