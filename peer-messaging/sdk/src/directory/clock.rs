//! This machine's clock. It dates statements, and gives the age of signatures.

use std::time::UNIX_EPOCH;

/// Difference between two clocks from which one of them is wrong, in milliseconds: a day.
pub(super) const TOLERANCE_MS: u64 = 86_400_000;

/// Returns the milliseconds since 1970.
pub fn unix_ms() -> u64 {
    u64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}
