//! Leadership transfer away from a leader whose disk hangs.
//!
//! Such a leader would keep leading as long as its heartbeats arrive. Its followers have the
//! entries, but it sends no replies, because it only applies entries that are durable on its own
//! disk.

use std::sync::Arc;
use std::time::Duration;

use raft_core_base::log::LogStore;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::config::Config;
use crate::consensus::Engine;
use crate::runtime::task_errors::TaskErrors;
use crate::types::status::{Role, StatusSummary};

/// Checks per maximum election timeout.
const LOOKS_PER_TIMEOUT: u32 = 3;

/// Maximum election timeouts without a durable append before leadership is transferred: as long as
/// followers would wait for a leader that has died.
const STALL_TIMEOUTS: u32 = 2;

/// Time without a durable append after which the operator is told, in any role. A disk that is only
/// busy takes less.
const REPORT_AFTER: Duration = Duration::from_secs(5);

/// Reports a disk that hangs. It does no I/O itself, and runs until the node stops.
pub(super) fn report(log: Arc<dyn LogStore>, errors: TaskErrors) -> impl Future<Output = ()> {
    // The metric thus has a series from the start.
    errors.clear("disk");
    let mut stall = Stall::default();
    async move {
        loop {
            tokio::time::sleep(REPORT_AFTER / 2).await;
            let stalled = stall.look_at(&*log).unwrap_or_default();
            if stalled < REPORT_AFTER {
                errors.clear("disk");
            } else {
                let seconds = stalled.as_secs();
                errors.fail("disk", format!("it hangs: a write to the log has taken {seconds} s"));
            }
        }
    }
}

/// Watches the log of one node while it leads.
#[derive(Debug)]
pub(crate) struct StallWatch {
    log: Arc<dyn LogStore>,
    engine: Engine,
    summary: watch::Receiver<StatusSummary>,
    election_timeout_max: Duration,
}

impl StallWatch {
    /// Creates the watch of a node with its configured election timeout.
    pub(crate) fn new(config: &Config, engine: &Engine, log: &Arc<dyn LogStore>) -> StallWatch {
        StallWatch {
            log: Arc::clone(log),
            engine: engine.clone(),
            summary: engine.summary(),
            election_timeout_max: config.election_timeout_max,
        }
    }

    /// Runs until the node has stopped.
    pub(crate) async fn run(mut self) {
        let stall_max = self.election_timeout_max * STALL_TIMEOUTS;
        let mut stall = Stall::default();
        while self.summary.wait_for(|summary| summary.role == Role::Leader).await.is_ok() {
            tokio::time::sleep(self.election_timeout_max / LOOKS_PER_TIMEOUT).await;
            let Some(since) = stall.look_at(&*self.log) else { continue };
            let quick = self.engine.successor_beyond(stall.durable);
            if let (true, Some(to)) = (since >= stall_max, quick) {
                tracing::warn!(
                    to,
                    ?since,
                    "the disk hangs: transferring leadership; check this node's disk"
                );
                if !self.engine.transfer_leadership(to).await {
                    return;
                }
                stall = Stall::default();
            }
        }
    }
}

/// Tracks since when pending entries have not become durable.
#[derive(Debug, Default)]
struct Stall {
    durable: Option<u64>,
    since: Option<Instant>,
}

impl Stall {
    fn look_at(&mut self, log: &dyn LogStore) -> Option<Duration> {
        let durable = log.durable_last().map(|last| last.index);
        let waits = log.state().last.map(|last| last.index) > durable;
        self.look(Instant::now(), durable, waits)
    }

    /// Returns how long entries after `durable` have been waiting without progress.
    fn look(&mut self, now: Instant, durable: Option<u64>, waits: bool) -> Option<Duration> {
        if !waits || durable != self.durable {
            self.since = None;
        }
        self.durable = durable;
        let since = waits.then(|| *self.since.get_or_insert(now))?;
        Some(now - since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_that_wait_while_nothing_becomes_durable_are_a_stall() {
        let (begun, mut stall) = (Instant::now(), Stall::default());
        let mut look = |seconds, durable, waits| {
            let stalled = stall.look(begun + Duration::from_secs(seconds), durable, waits);
            stalled.map(|time| time.as_secs())
        };
        assert_eq!(look(0, Some(5), false), None);
        assert_eq!(look(9, Some(5), true), Some(0));
        assert_eq!(look(12, Some(5), true), Some(3));
        assert_eq!(look(13, Some(6), true), Some(0), "a slow disk moves on");
        assert_eq!(look(14, Some(6), true), Some(1));
        assert_eq!(look(15, Some(9), false), None);
    }
}
