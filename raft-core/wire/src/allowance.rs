//! The share of a caller's remaining time that a member may use.
//!
//! If a member timed out at the same moment as its caller, its reply would come too late: the
//! caller would have to report an unknown outcome, although the member knows it.

use std::time::Duration;

/// Maximum time reserved for the reply's way back, leaving room for machines under load.
const WAY_MAX: Duration = Duration::from_secs(1);

/// Timeout for a member whose caller has `left` remaining: three quarters of it, or all but one
/// second, whichever is longer.
#[must_use]
pub fn allowance(left: Duration) -> Duration {
    left.saturating_sub((left / 4).min(WAY_MAX))
}

/// The [`allowance`] in milliseconds, as sent to members. Never 0, because 0 selects the member's
/// default.
#[must_use]
pub fn allowance_ms(left: Duration) -> u64 {
    u64::try_from(allowance(left).as_millis()).unwrap_or(u64::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_always_has_time_for_its_way() {
        for left in [2, 10, 1999, 2000, 5000, 3_600_000].map(Duration::from_millis) {
            let given = allowance(left);
            assert!(given < left && given >= left / 2, "{given:?} of {left:?}");
            assert!(left - given <= WAY_MAX);
        }
        assert_eq!(allowance_ms(Duration::from_secs(5)), 4000);
        assert_eq!(allowance_ms(Duration::from_secs(1)), 750);
        assert_eq!(allowance_ms(Duration::ZERO), 1);
        assert_eq!(allowance_ms(Duration::MAX), u64::MAX);
    }
}
