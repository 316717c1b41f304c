//! Times formatted for people, in UTC: the standard library supports no other time zone.

use crate::account::unix_ms as now;
use crate::language::{Phrase, phrase, t};

const SECONDS_A_DAY: u64 = 86_400;
/// Units of a duration, with their seconds.
const UNITS: [(char, u32); 5] = [('w', 604_800), ('d', 86_400), ('h', 3600), ('m', 60), ('s', 1)];

/// Returns date and time, such as `2026-11-23 21:08`, in UTC.
pub(crate) fn date_and_clock(unix_ms: u64) -> String {
    let (year, month, day) = civil(unix_ms / 1000 / SECONDS_A_DAY);
    format!("{year:04}-{month:02}-{day:02} {}", hours_and_minutes(unix_ms))
}

/// Returns only the time, such as `21:08`, for today, and date and time for any other day. UTC.
pub(crate) fn clock(unix_ms: u64) -> String {
    clock_at(unix_ms, now())
}

/// Returns date and time with seconds, such as `2026-11-23 21:08:05 UTC`.
pub(crate) fn precise(unix_ms: u64) -> String {
    format!("{}:{:02} UTC", date_and_clock(unix_ms), unix_ms / 1000 % 60)
}

/// Returns the beginning of a day such as `2026-11-23` in UTC, in milliseconds since 1970.
pub(crate) fn parse_date(text: &str) -> Result<u64, String> {
    let parse = || {
        let mut parts = text.splitn(3, '-').map(|part| part.parse::<u16>().ok().map(u64::from));
        let date = (parts.next()??, parts.next()??, parts.next()??);
        let years = date.0.checked_sub(1970)?;
        (years * 365..(years + 1) * 366).find(|days| civil(*days) == date)
    };
    parse().map(|days| days * SECONDS_A_DAY * 1000).ok_or_else(|| t!("not-a-date"))
}

/// Returns the seconds of a duration such as `90s` or `1w`, and 0 for `off`.
pub(crate) fn parse_duration(text: &str) -> Result<u32, String> {
    let with =
        |(unit, seconds): (char, u32)| seconds.checked_mul(text.strip_suffix(unit)?.parse().ok()?);
    let seconds = if text == "off" { Some(0) } else { UNITS.into_iter().find_map(with) };
    seconds.ok_or_else(|| t!("not-a-duration"))
}

/// Describes a timer of disappearing messages.
pub(crate) fn timer(seconds: u32) -> Phrase {
    duration(seconds).map_or(phrase!("timer-off"), |time| phrase!("timer-on", time))
}

/// Formats a duration as it is typed, unless it is zero.
pub(crate) fn duration(seconds: u32) -> Option<String> {
    let (unit, size) =
        UNITS.into_iter().find(|(_, size)| seconds > 0 && seconds.is_multiple_of(*size))?;
    Some(format!("{}{unit}", seconds / size))
}

fn clock_at(unix_ms: u64, now_unix_ms: u64) -> String {
    let is_today = unix_ms / 1000 / SECONDS_A_DAY == now_unix_ms / 1000 / SECONDS_A_DAY;
    if is_today { hours_and_minutes(unix_ms) } else { date_and_clock(unix_ms) }
}

fn hours_and_minutes(unix_ms: u64) -> String {
    let second = unix_ms / 1000 % SECONDS_A_DAY;
    format!("{:02}:{:02}", second / 3600, second / 60 % 60)
}

/// Returns year, month and day of the date that is `days` days after 1970-01-01 in the proleptic
/// Gregorian calendar. Counts from 1 March of the year 0, so that the leap day is the last day of
/// its year.
fn civil(days: u64) -> (u64, u64, u64) {
    let days = days + 719_468;
    let (era, of_era) = (days / 146_097, days % 146_097);
    let year_of_era = (of_era - of_era / 1460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_from_march = (5 * of_year + 2) / 153;
    let day = of_year - (153 * month_from_march + 2) / 5 + 1;
    let month = if month_from_march < 10 { month_from_march + 3 } else { month_from_march - 9 };
    (era * 400 + year_of_era + u64::from(month <= 2), month, day)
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
            assert_eq!(date_and_clock(seconds * 1000), expected);
            assert_eq!(parse_date(&expected[..10]), Ok(seconds / 86_400 * 86_400_000));
        }
    }

    #[test]
    fn a_time_of_another_day_has_its_date() {
        let (midnight, day) = (1_709_164_800_000, SECONDS_A_DAY * 1000);
        let noon = midnight + day / 2;
        assert_eq!(clock_at(midnight, noon), "00:00");
        assert_eq!(clock_at(midnight - 1, noon), "2024-02-28 23:59");
        assert_eq!(clock_at(midnight + day, noon), "2024-03-01 00:00");
    }

    #[test]
    fn an_absurd_time_is_shown_and_does_no_harm() {
        assert!(!date_and_clock(u64::MAX).is_empty());
    }
}
