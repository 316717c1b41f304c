//! Wall clock, for displayed times and for disappearing messages. Delivery and order never depend
//! on it.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::sync::watch;

/// Clock of this machine, which a test can set ahead. Clones show the same time.
#[derive(Debug, Clone, Default)]
pub struct Clock {
    lead: watch::Sender<Duration>,
}

impl Clock {
    /// Returns the milliseconds since 1970, at least 1.
    pub fn unix_ms(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let since = since.saturating_add(*self.lead.borrow());
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX).max(1)
    }

    /// Sets the clock ahead. To a messenger, this looks like a machine that has slept.
    pub fn advance(&self, by: Duration) {
        self.lead.send_modify(|lead| *lead = lead.saturating_add(by));
    }

    /// Returns a channel that changes with every [`Clock::advance`].
    pub(crate) fn advances(&self) -> watch::Receiver<Duration> {
        self.lead.subscribe()
    }
}
