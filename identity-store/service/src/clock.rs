//! Wall-clock time at the edge, and its text format. Replicated code never reads this clock. It
//! uses log time, which comes from the leader.

use chrono::SecondsFormat;
pub use raft_core_ops::internal::clock::unix_ms;
pub(crate) use raft_core_ops::internal::clock::utc;

/// Returns `true` if a time in seconds since 1970, such as a roster's version, is a day or more
/// ahead of `now_unix_ms`.
pub(crate) fn is_future(unix_s: u64, now_unix_ms: u64) -> bool {
    unix_s >= now_unix_ms / 1000 + 86_400
}

/// Formats a time as RFC 3339 in UTC with milliseconds: `2026-11-23T21:08:55.042Z`.
pub(crate) fn rfc3339(unix_ms: u64) -> String {
    utc(unix_ms).to_rfc3339_opts(SecondsFormat::Millis, true)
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
}
