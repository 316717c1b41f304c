//! Wall-clock time.

use std::time::{SystemTime, UNIX_EPOCH};

use chrono::{DateTime, Utc};

/// Returns the current time in milliseconds since 1970; 0 if the clock is set to an earlier time.
#[must_use]
pub fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Converts a time to the calendar. One beyond its range becomes its last moment.
pub fn utc(unix_ms: u64) -> DateTime<Utc> {
    let time = i64::try_from(unix_ms).ok().and_then(DateTime::from_timestamp_millis);
    time.unwrap_or(DateTime::<Utc>::MAX_UTC)
}

/// Writes a time as `--until` takes it, with milliseconds if it has any.
pub(crate) fn stamp(unix_ms: u64) -> String {
    utc(unix_ms).to_rfc3339_opts(chrono::SecondsFormat::AutoSi, true)
}
