//! Reports the fill of both tables, to operators and to the leader that sizes the table of keys.

use telegraph_proto::raft::KeyLimits;

use crate::consensus::sessions::Sessions;
use crate::consensus::sessions::keys::Keys;
use crate::consensus::sessions::keys::growth::Usage;
use crate::telemetry::metrics::Metrics;

impl Sessions {
    /// Returns the log time until which there is no room for a new key, or 0.
    pub(crate) fn keys_full_until(&self) -> u64 {
        self.keys.as_ref().map_or(0, Keys::full_until)
    }

    /// The same for the time until which three quarters of the room are taken.
    pub(crate) fn keys_scarce_until(&self) -> u64 {
        self.keys.as_ref().map_or(0, Keys::scarce_until)
    }

    pub(crate) fn key_limits(&self) -> Option<KeyLimits> {
        self.keys.as_ref().map(Keys::limits)
    }

    /// Returns the state of the table of keys, if its size may have to change.
    pub(crate) fn key_usage(&self, time_unix_ms: u64) -> Option<Usage> {
        self.keys.as_ref()?.usage(time_unix_ms)
    }

    /// Sets the gauges as of this log time.
    pub(crate) fn report(&mut self, time_unix_ms: u64, metrics: &Metrics) {
        let from = self.idle_before_unix_ms;
        let to = time_unix_ms.saturating_sub(self.limits.idle_ms).max(from);
        self.idle += self.by_use.range((from, [0; 16])..(to, [0; 16])).count();
        self.idle_before_unix_ms = to;
        let busy = self.open.len() - self.idle;
        metrics.sessions.set(self.open.len() as u64);
        metrics.sessions_room.set(self.limits.sessions.saturating_sub(busy) as u64);
        if let Some(keys) = &self.keys {
            metrics.keys.set(keys.count());
            metrics.keys_limit.set(keys.limits().keys.into());
            metrics.keys_keep.set(keys.limits().keep_seconds.into());
        }
    }
}
