//! Limits on the rates of bytes and calls.

use std::sync::PoisonError;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// Time for which bytes may run ahead of their rate, so that a message waits for no timer.
const BURST: Duration = Duration::from_millis(50);

/// A rate that senders share in the order of their arrival.
#[derive(Debug)]
pub(crate) struct Pace {
    /// Unlimited if 0.
    bytes_per_second: u64,
    /// Time at which all bytes so far would have passed at that rate.
    free_at: Mutex<Instant>,
}

impl Pace {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second, free_at: Mutex::new(Instant::now()) }
    }

    /// Waits until `bytes` fit this rate and then `total`. Returns whether each has delayed them.
    pub(crate) async fn take(&self, total: &Self, bytes: usize) -> (bool, bool) {
        // Held throughout, so that an account has one place in the queue for the total, however
        // many circuits it has.
        let mut own = self.free_at.lock().await;
        let by_own = self.wait(&mut own, bytes).await;
        (by_own, total.wait(&mut *total.free_at.lock().await, bytes).await)
    }

    async fn wait(&self, free_at: &mut Instant, bytes: usize) -> bool {
        let Some(nanos) = (bytes as u64 * 1_000_000_000).checked_div(self.bytes_per_second) else {
            return false;
        };
        let now = Instant::now();
        let next = now.max(*free_at) + Duration::from_nanos(nanos);
        let is_early = next > now + BURST;
        if is_early {
            sleep_until(next - BURST).await;
        }
        *free_at = next;
        is_early
    }
}

/// Calls in a minute, all of which may come at once.
#[derive(Debug)]
pub(crate) struct CallRate {
    spacing: Duration,
    /// Time at which all calls so far would have passed at that spacing.
    free_at: std::sync::Mutex<Instant>,
}

impl CallRate {
    const MINUTE: Duration = Duration::from_secs(60);

    pub(crate) fn new(per_minute: usize) -> Self {
        let spacing = Self::MINUTE / u32::try_from(per_minute).unwrap_or(u32::MAX);
        Self { spacing, free_at: Instant::now().into() }
    }

    /// Counts a call, or returns `false` if it is one too many.
    pub(crate) fn try_take(&self) -> bool {
        let mut free_at = self.free_at.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let next = now.max(*free_at) + self.spacing;
        let fits = next <= now + Self::MINUTE;
        if fits {
            *free_at = next;
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn many_circuits_give_an_account_no_more_turns() {
        let (total, flooding, other) = (Pace::new(100_000), Pace::new(0), Pace::new(0));
        let begun = Instant::now();
        let flood = join_all((0..20).map(|_| flooding.take(&total, 10_000)));
        let (_, waited) = tokio::join!(flood, async {
            other.take(&total, 10_000).await;
            begun.elapsed()
        });
        assert!(waited <= Duration::from_millis(200), "{waited:?}");
        assert!((2050..2060).contains(&begun.elapsed().as_millis()), "{:?}", begun.elapsed());
    }
}
