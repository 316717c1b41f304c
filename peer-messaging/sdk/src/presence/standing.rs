//! Whether the managers keep this client online, for those who ask at any time.

use std::time::Duration;

use tokio::time::Instant;

use crate::event::ClientEvent;

/// Outcome of the heartbeats so far.
#[derive(Debug, Default)]
pub(super) struct Standing {
    /// End of the lease that the last heartbeat has obtained. A hidden client holds none.
    lease_end: Option<Instant>,
    /// Latest failure since that heartbeat.
    pub(super) failure: Option<ClientEvent>,
}

impl Standing {
    /// Returns the standing after a heartbeat that was begun at `begun`, and was answered.
    pub(super) fn renewed(begun: Instant, lease_ms: u64, failure: Option<ClientEvent>) -> Self {
        let lease_end = begun.checked_add(Duration::from_millis(lease_ms)).filter(|_| lease_ms > 0);
        Self { lease_end, failure }
    }

    /// Returns why others cannot find this client now.
    pub(super) fn problem(&self) -> Option<ClientEvent> {
        // A heartbeat fails only after the user's timeout, which may be far longer than the lease.
        let has_lapsed = self.lease_end.is_some_and(|end| end < Instant::now());
        let lapse = || ClientEvent::ManagersAway { why: "no server answers in time".into() };
        self.failure.clone().or_else(|| has_lapsed.then(lapse))
    }
}
