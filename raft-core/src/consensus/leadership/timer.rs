//! Timers beside those with which openraft sends heartbeats and starts elections.
//!
//! A leader's lease runs from the time at which the last answered heartbeat was *due*, and only one
//! is under way to each member. If the quorum is far away, that has two consequences:
//!
//! - The next heartbeat ages while it waits. So the leader renews it often while answers are late.
//! - The lease may lapse for a moment although answers keep coming. openraft would then silence the
//!   leader (openraft#2080), which ends its term. Here it keeps quiet only when the answers stop.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::config::Config;
use crate::consensus::Engine;

/// Number of checks per lease while answers are late. One such step and two of the longest round
/// trips fit into the lease.
const CHECKS_PER_LEASE: u32 = 14;

impl Engine {
    /// Runs the timers until the task is cancelled.
    pub(crate) async fn run_timer(self, config: Config) {
        let mut summary = self.summary();
        let leading = async {
            loop {
                self.watch_quorum(self.term(), &config).await;
                if summary.changed().await.is_err() {
                    return;
                }
            }
        };
        let campaigning = self.campaign_first(config.election_timeout_min);
        tokio::join!(self.inbound.heard.report_silence(), leading, campaigning);
    }

    /// Follows the answers of the quorum for as long as this node leads `term`.
    async fn watch_quorum(&self, term: u64, config: &Config) {
        let lease = config.election_timeout_max;
        // On one network, the next heartbeat is answered long before that age.
        let (late, step) = (lease * 3 / 5, lease / CHECKS_PER_LEASE);
        let (mut answered, mut last_stamp, mut was_late) = (Instant::now(), None, true);
        let mut paused = Duration::ZERO;
        while self.view.is_leader_of(term) {
            let stamp = self.view.lease_start();
            if let Some(sent) = stamp.filter(|_| stamp > last_stamp) {
                answered = if was_late { Instant::now() } else { sent + paused };
                last_stamp = stamp;
            }
            let lost_for = answered.elapsed().checked_sub(lease);
            let period = config.quorum_loss_probe_interval.as_nanos();
            let is_quiet =
                lost_for.is_some_and(|time| (time.as_nanos() / period).is_multiple_of(2));
            self.quiet_term.store(if is_quiet { term } else { 0 }, Ordering::Relaxed);
            let left = stamp.map_or(Duration::ZERO, |sent| late.saturating_sub(sent.elapsed()));
            was_late = left.is_zero();
            if was_late && lost_for.is_none() && self.raft.trigger().heartbeat().await.is_err() {
                return;
            }
            let due = Instant::now() + left.max(step);
            sleep_until(due).await;
            // While this process was paused, it has asked for no answers.
            paused = due.elapsed().saturating_sub(step);
            answered += paused;
        }
    }
}
