//! Wall-clock time.

use std::time::{SystemTime, UNIX_EPOCH};

use jiff::Timestamp;

/// Returns the current time in milliseconds since 1970; 0 if the clock is set to an earlier time.
#[must_use]
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Converts a time to the calendar. One beyond its range becomes its last moment.
pub fn utc(unix_ms: u64) -> Timestamp {
    let time = i64::try_from(unix_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.unwrap_or(Timestamp::MAX)
}

/// Formats a time as RFC 3339 in UTC with milliseconds: `2026-11-23T21:08:55.042Z`.
#[must_use]
pub fn rfc3339(unix_ms: u64) -> String {
    format!("{:.3}", utc(unix_ms))
}

/// Writes a time as `--until` takes it, with milliseconds if it has any.
pub(crate) fn stamp(unix_ms: u64) -> String {
    if unix_ms.is_multiple_of(1000) { utc(unix_ms).to_string() } else { rfc3339(unix_ms) }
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
        assert_eq!([1000, 1500].map(stamp), ["1970-01-01T00:00:01Z", "1970-01-01T00:00:01.500Z"]);
    }

    #[test]
    fn no_time_is_too_late_to_be_written() {
        assert!(rfc3339(u64::MAX).ends_with('Z'));
    }
}
