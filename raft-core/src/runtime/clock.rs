//! Wall clock abstraction.
//!
//! Monotonic time is not part of it: timeouts, pauses and ages use tokio's clock throughout the
//! crate, so that they follow a runtime whose time is paused or simulated.

#![cfg_attr(
    not(feature = "testing"),
    allow(unreachable_pub, reason = "public with the feature `testing`")
)]

use std::fmt;
use std::time::{Duration, SystemTime};

/// Returns the time of day, which may jump or run backwards. Log time begins with it, and
/// measures an outage of all nodes by it.
pub trait WallClock: fmt::Debug + Send + Sync + 'static {
    /// Milliseconds since 1970; 0 before.
    fn now_unix_ms(&self) -> u64;

    /// Time for which the machine has been suspended, which the monotonic clock does not count.
    fn time_suspended(&self) -> Duration {
        Duration::ZERO
    }
}

/// The machine's clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl WallClock for SystemClock {
    fn now_unix_ms(&self) -> u64 {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
    }

    fn time_suspended(&self) -> Duration {
        raft_core_base::disk::time_suspended()
    }
}
