//! Measured round trip to the managers, and the time limits that follow from it.

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

/// Highest round trip that is believed. A slower answer is that of a manager that stalled.
pub(super) const MAX_ROUND_TRIP: Duration = Duration::from_secs(4);
/// Time for the first sign of a manager: a handshake at a round trip of 2 s takes 4 s, and a lookup
/// past a dead name server 5 s.
pub(super) const FIRST_SIGN: Duration = Duration::from_secs(6);

/// Round trip of the last handshake or read. A clone is the same measurement.
#[derive(Debug, Clone, Default)]
pub struct Distance(Arc<Mutex<Option<Duration>>>);

impl Distance {
    pub(super) fn record(&self, round_trip: Duration) {
        *self.measured() = Some(round_trip.min(MAX_ROUND_TRIP));
    }

    /// Records a failure, after which silence is no longer taken for distance.
    pub(super) fn record_failure(&self) {
        self.measured().get_or_insert_default();
    }

    pub(super) fn round_trip(&self) -> Duration {
        self.measured().unwrap_or_default()
    }

    /// Returns a limit that suits one network, plus the round trips of TCP, TLS and a request.
    pub fn extend(&self, limit: Duration) -> Duration {
        limit + 3 * self.round_trip()
    }

    /// Waits for a request that is not essential, for the extended `limit`. The request itself may
    /// be the first to measure the distance.
    pub(crate) async fn briefly<T>(
        &self,
        limit: Duration,
        request: impl Future<Output = T>,
    ) -> Option<T> {
        let (begun, mut request, mut allowed) = (Instant::now(), pin!(request), limit);
        loop {
            if let Ok(answer) = timeout_at(begun + allowed, &mut request).await {
                return Some(answer);
            }
            let is_measured = self.measured().is_some();
            let longer = if is_measured { self.extend(limit) } else { FIRST_SIGN };
            if longer <= allowed {
                return None;
            }
            allowed = longer;
        }
    }

    fn measured(&self) -> MutexGuard<'_, Option<Duration>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_brief_wait_is_as_long_as_the_distance_needs() {
        let distance = Distance::default();
        let waited = async || {
            let begun = Instant::now();
            distance.briefly(Duration::from_secs(2), std::future::pending::<()>()).await;
            begun.elapsed().as_secs()
        };
        assert_eq!(waited().await, 6);
        distance.record_failure();
        assert_eq!(waited().await, 2);
        distance.record(Duration::from_secs(2));
        distance.record_failure();
        assert_eq!(waited().await, 8);
        distance.record(Duration::MAX);
        assert_eq!(waited().await, 14);
    }
}
