//! Times as people read and type them, in the zone of this machine.

use std::sync::atomic::{AtomicBool, Ordering};

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;
use telegraph_sdk::internal::unix_ms as now;

use crate::text::language::{Phrase, phrase, t};

/// Whether a date without an offset is local. For commands it is in UTC, as scripts expect.
static HAS_LOCAL_DATES: AtomicBool = AtomicBool::new(false);
/// Units of a duration, with their seconds.
const UNITS: [(&str, u32); 7] = [
    ("w", 604_800),
    ("y", 31_557_600),
    ("d", 86_400),
    ("month", 2_630_016),
    ("h", 3600),
    ("m", 60),
    ("s", 1),
];

/// Formats a time with the specifiers of `strftime`.
pub fn local(unix_ms: u64, format: &str) -> String {
    moment(unix_ms).to_zoned_datetime(TimeZone::system()).strftime(format).to_string()
}

/// Returns date and time, such as `2026-11-23 21:08`.
pub(crate) fn date_and_clock(unix_ms: u64) -> String {
    local(unix_ms, "%F %R")
}

/// Returns only the time, such as `21:08`, for today, and date and time for any other day.
pub(crate) fn clock(unix_ms: u64) -> String {
    local(unix_ms, if local(unix_ms, "%F") == local(now(), "%F") { "%R" } else { "%F %R" })
}

/// Returns date and time with seconds and offset, such as `2026-11-23 21:08:05 +09:00`.
pub(crate) fn precise(unix_ms: u64) -> String {
    local(unix_ms, "%F %T %:z")
}

/// Returns a time for a reply, which programs read too: `2026-11-23 21:08:05 UTC`.
pub fn in_utc(unix_ms: u64) -> String {
    moment(unix_ms).strftime("%F %T UTC").to_string()
}

/// Converts the time in a reply, from [`in_utc`] or in RFC 3339.
pub(crate) fn localized(text: &str) -> Option<String> {
    let in_utc = |_| TimeZone::UTC.to_timestamp(DateTime::strptime("%F %T UTC", text)?);
    let time = text.parse::<Timestamp>().or_else(in_utc).ok()?;
    Some(date_and_clock(time.as_millisecond().try_into().ok()?))
}

/// Makes dates without an offset local, for the rest of this process.
pub fn use_local_dates() {
    HAS_LOCAL_DATES.store(true, Ordering::Relaxed);
}

/// Explains a day that begins at midnight in UTC, unless it does so here, too.
pub fn utc_note(unix_ms: u64) -> Option<String> {
    let when = date_and_clock(unix_ms);
    let date = format!("{}{}", moment(unix_ms).strftime("%F"), local(unix_ms, "%:z"));
    let is_midnight = unix_ms.is_multiple_of(86_400_000);
    (is_midnight && !when.ends_with("00:00")).then(|| t!("since-utc", when, date))
}

/// Returns the beginning of a day in milliseconds since 1970: `today`, `yesterday`, `2026-11-23`,
/// or that with an offset such as `+09:00`.
pub fn parse_date(text: &str) -> Result<u64, String> {
    let here = TimeZone::system();
    let today = here.to_datetime(moment(now())).date();
    let start = match text.trim().to_lowercase().as_str() {
        "today" | "hoy" => start_of(today, here),
        "yesterday" | "ayer" => today.yesterday().ok().and_then(|day| start_of(day, here)),
        text => split_date(text).and_then(|(day, offset)| match offset.trim() {
            "" if HAS_LOCAL_DATES.load(Ordering::Relaxed) => start_of(day, here),
            offset => start_of(day, parse_offset(offset)?),
        }),
    };
    start.ok_or_else(|| t!("not-a-date"))
}

/// Returns the seconds of a duration such as `90s` or `1w`, and 0 for `off`.
pub fn parse_duration(text: &str) -> Result<u32, String> {
    if raft_core_base::input::is_word(text, "off") {
        return Ok(0);
    }
    let time = raft_core_base::input::duration(text).filter(|time| time.subsec_nanos() == 0);
    time.and_then(|time| time.as_secs().try_into().ok()).ok_or_else(|| t!("not-a-duration"))
}

/// Returns the seconds of a time limit, which needs no unit.
pub fn parse_timeout(text: &str) -> Result<u64, String> {
    let seconds = text.trim().parse().ok().or_else(|| parse_duration(text).ok());
    seconds.filter(|it| (1..=3600).contains(it)).map(u64::from).ok_or_else(|| t!("not-a-timeout"))
}

/// Describes a timer of disappearing messages.
pub fn timer(seconds: u32) -> Phrase {
    duration(seconds).map_or(phrase!("timer-off"), |time| phrase!("timer-on", time))
}

/// Formats a duration as it is typed, unless it is zero.
pub fn duration(seconds: u32) -> Option<String> {
    let (unit, size) =
        UNITS.into_iter().find(|(_, size)| seconds > 0 && seconds.is_multiple_of(*size))?;
    Some(format!("{}{unit}", seconds / size))
}

fn moment(unix_ms: u64) -> Timestamp {
    // A sender's clock may show anything. This is in the year 8307.
    Timestamp::from_millisecond(unix_ms.min(200_000_000_000_000).cast_signed()).unwrap_or_default()
}

/// Returns the date with which a text begins, and the rest.
fn split_date(text: &str) -> Option<(Date, &str)> {
    let (time, length) = BrokenDownTime::parse_prefix("%F", text).ok()?;
    Some((time.to_date().ok()?, text.get(length..)?))
}

fn parse_offset(text: &str) -> Option<TimeZone> {
    let text = if matches!(text, "" | "z" | "utc") { "+00" } else { text };
    let zone = DateTimeParser::new().parse_time_zone(text).ok()?;
    let offset = zone.to_fixed_offset().ok()?;
    (offset.seconds().abs() < 86_400).then_some(zone)
}

/// Returns the first moment of a day. In some zones, summer time skips its midnight.
fn start_of(day: Date, zone: TimeZone) -> Option<u64> {
    day.to_zoned_datetime(zone).ok()?.timestamp().as_millisecond().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_right_around_leap_days_and_centuries() {
        for (seconds, expected) in [
            (0, "1970-01-01 00:00"),
            (951_782_400, "2000-02-29 00:00"),
            (951_868_800, "2000-03-01 00:00"),
            (1_709_164_799, "2024-02-28 23:59"),
            (1_735_689_599, "2024-12-31 23:59"),
            (4_107_542_400, "2100-03-01 00:00"),
        ] {
            assert_eq!(&in_utc(seconds * 1000)[..16], expected);
            assert_eq!(parse_date(&expected[..10]), Ok(seconds / 86_400 * 86_400_000));
        }
    }

    #[test]
    fn a_time_of_another_day_has_its_date() {
        let yesterday = parse_date(" Yesterday").unwrap();
        assert_eq!(clock(yesterday), date_and_clock(yesterday));
        assert_eq!(localized(&in_utc(yesterday)), Some(date_and_clock(yesterday)));
    }

    #[test]
    fn a_date_takes_an_offset() {
        for (offset, minutes) in [("Z", 1440), ("+09:00", 900), (" +09", 900), ("-0330", 1650)] {
            assert_eq!(parse_date(&format!("1970-01-02{offset}")), Ok(minutes * 60_000));
        }
        for wrong in ["", "2026-02-30", "1969-12-31", "2026-01-01+25:00", "2026-01-01+09:00x"] {
            assert!(parse_date(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn an_absurd_time_is_shown_and_does_no_harm() {
        assert!(!date_and_clock(u64::MAX).is_empty());
    }
}
