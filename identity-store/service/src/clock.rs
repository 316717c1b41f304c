//! Wall-clock time at the edge, and its text format. Replicated code never reads this clock. It
//! uses log time, which comes from the leader.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use tokio::sync::Mutex;

const MS_PER_DAY: u64 = 86_400_000;

/// This manager's knowledge of log time.
#[derive(Debug, Default)]
pub(crate) struct LogTimeEstimate {
    /// Time by which this manager's clock was last found to be ahead of a majority's, in
    /// milliseconds.
    pub(crate) ahead_ms: AtomicU64,
    /// Lock held by the request that advances log time for all waiting requests.
    pub(crate) update_lock: Mutex<()>,
}

impl LogTimeEstimate {
    /// Estimates what log time would be if it did not stand still, in milliseconds since 1970.
    /// `own_unix_ms` is the time of this manager's clock.
    pub(crate) fn now_unix_ms(&self, own_unix_ms: u64, log_time_unix_ms: u64) -> u64 {
        // Log time is never ahead of a majority's clocks. This manager's clock is therefore ahead
        // of them by at most its lead over log time. This also detects a clock that was corrected.
        let ahead_max = own_unix_ms.saturating_sub(log_time_unix_ms);
        let ahead = self.ahead_ms.fetch_min(ahead_max, Ordering::Relaxed).min(ahead_max);
        own_unix_ms.saturating_sub(ahead).max(log_time_unix_ms)
    }
}

/// Returns the current time in milliseconds since 1970; 0 if the clock is set to an earlier time.
#[must_use]
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Formats a time as RFC 3339 in UTC with milliseconds: `2026-11-23T21:08:55.042Z`.
pub(crate) fn rfc3339(unix_ms: u64) -> String {
    let (year, month, day) = civil_date(unix_ms);
    let of_day = unix_ms % MS_PER_DAY;
    let (hour, minute) = (of_day / 3_600_000, of_day / 60_000 % 60);
    let (second, milli) = (of_day / 1000 % 60, of_day % 1000);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{milli:03}Z")
}

/// Returns the year, month (1 to 12) and day (1 to 31) of a time, in UTC and the proleptic
/// Gregorian calendar.
pub(crate) fn civil_date(unix_ms: u64) -> (u64, u8, u8) {
    let mut days = unix_ms / MS_PER_DAY;
    // 400 years always have 146,097 days. The remaining years are counted one by one.
    let mut year = 1970 + days / 146_097 * 400;
    days %= 146_097;
    while days >= days_of_year(year) {
        days -= days_of_year(year);
        year += 1;
    }
    let mut month: u8 = 1;
    while days >= days_of_month(year, month) {
        days -= days_of_month(year, month);
        month += 1;
    }
    let day = u8::try_from(days + 1).unwrap_or(31);
    (year, month, day)
}

fn days_of_year(year: u64) -> u64 {
    if is_leap(year) { 366 } else { 365 }
}

fn days_of_month(year: u64, month: u8) -> u64 {
    match month {
        4 | 6 | 9 | 11 => 30,
        2 if is_leap(year) => 29,
        2 => 28,
        _ => 31,
    }
}

fn is_leap(year: u64) -> bool {
    year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_as_rfc_3339() {
        assert_eq!(rfc3339(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(rfc3339(951_782_400_000), "2000-02-29T00:00:00.000Z");
        assert_eq!(rfc3339(1_798_761_599_999), "2026-12-31T23:59:59.999Z");
        assert_eq!(rfc3339(4_107_542_400_001), "2100-03-01T00:00:00.001Z");
    }

    #[test]
    fn no_time_is_too_late_to_be_written() {
        assert!(rfc3339(u64::MAX).ends_with('Z'));
    }

    #[test]
    fn a_clock_that_is_ahead_is_reckoned_with_until_it_is_set_right() {
        const HOUR: u64 = 60 * 60 * 1000;
        let (log_time, time) = (1000 * HOUR, LogTimeEstimate::default());
        assert_eq!(time.now_unix_ms(log_time + HOUR, log_time), log_time + HOUR);
        assert_eq!(time.now_unix_ms(log_time - HOUR, log_time), log_time);
        time.ahead_ms.store(500 * HOUR, Ordering::Relaxed);
        assert_eq!(time.now_unix_ms(log_time + 501 * HOUR, log_time), log_time + HOUR);
        assert_eq!(time.now_unix_ms(log_time + 2, log_time), log_time);
        assert_eq!(time.now_unix_ms(log_time + HOUR, log_time), log_time + HOUR - 2);
    }
}
