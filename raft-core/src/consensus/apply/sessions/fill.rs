//! Reports the fill of both tables, to operators and to the leader's admission of keys.

use crate::consensus::apply::sessions::Sessions;
use crate::telemetry::metrics::Metrics;

/// Running count of the sessions that may be closed to make room. No replicated decision uses it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct IdleCount {
    /// Sessions last used before this time are counted.
    before_unix_ms: u64,
    sessions: usize,
}

impl IdleCount {
    /// Records that a session with this time of last use was closed or used again.
    pub(crate) fn forget(&mut self, used_unix_ms: u64) {
        self.sessions -= usize::from(used_unix_ms < self.before_unix_ms);
    }
}

impl Sessions {
    /// Sets the gauges as of this log time.
    pub(crate) fn report(&mut self, time_unix_ms: u64, metrics: &Metrics) {
        let from = self.idle.before_unix_ms;
        let to = time_unix_ms.saturating_sub(self.limits.idle_ms).max(from);
        self.idle.sessions += self.by_use.range((from, [0; 16])..(to, [0; 16])).count();
        self.idle.before_unix_ms = to;
        let busy = self.open.len() - self.idle.sessions;
        metrics.sessions.set(self.open.len() as u64);
        metrics.sessions_room.set(self.limits.sessions.saturating_sub(busy) as u64);
        if let Some(keys) = &self.keys {
            metrics.keys.set(keys.count());
            metrics.keys_limit.set(keys.limits().keys.into());
            metrics.keys_keep.set(keys.limits().keep_seconds.into());
        }
    }
}
