//! The flags that choose a moment of the archived log.

use std::num::NonZeroUsize;

use clap::Args;
use jiff::Timestamp;
use jiff::civil::Time;
use raft_core::internal::join::{Moment, Point};

use crate::clock::stamp;

/// Id of the group of these flags, and the beginning of their own ids.
pub(crate) const MOMENT: &str = "moment:";

/// Id of the flag that can be given beside one of that group.
pub(crate) const PAST: &str = "moment:past";

#[derive(Clone, Copy, Debug, Args)]
#[group(skip)]
pub struct MomentFlags {
    #[command(flatten)]
    end: EndFlags,
    /// Take this past of a folder that has several. The refusal to choose lists their numbers.
    #[arg(id = PAST, long = "past", value_name = "NUMBER")]
    pub(crate) past: Option<NonZeroUsize>,
}

#[derive(Clone, Copy, Debug, Args)]
#[group(id = MOMENT, multiple = false)]
struct EndFlags {
    /// Go on through the archived log, and stop before this position or time, such as T2-I434 or
    /// 2027-01-02T14:05:00+01:00.
    #[arg(id = "moment:before", long = "before", value_name = "MOMENT", value_parser = point)]
    before: Option<Point>,
    /// Like --before, but include this position or time.
    #[arg(id = "moment:until", long = "until", value_name = "MOMENT", value_parser = point)]
    until: Option<Point>,
    /// Go on to the end of the archived log. This is the default for a directory or s3:// prefix.
    #[arg(id = "moment:latest", long = "latest")]
    latest: bool,
}

impl MomentFlags {
    pub fn get(self) -> Option<Moment> {
        let EndFlags { before, until, latest } = self.end;
        let whole = (latest || self.past.is_some()).then_some(Moment::Latest);
        before.map(Moment::Before).or(until.map(Moment::Until)).or(whole)
    }

    /// Returns whether the operator has asked for a state that need not be the newest.
    pub(crate) fn goes_back(self) -> bool {
        self.names_moment() || self.past.is_some()
    }

    /// Returns whether the operator has given up all writes after some moment.
    pub(crate) fn names_moment(self) -> bool {
        self.end.before.is_some() || self.end.until.is_some()
    }
}

pub(in crate::backup) fn point(text: &str) -> Result<Point, &'static str> {
    let text = text.trim().trim_matches('"').to_uppercase();
    if let Ok(position) = text.parse() {
        return Ok(Point::Position(position));
    }
    // This is `time_unix_ms`, as `log` prints it. A shorter number could be seconds or an index.
    if let (13, Ok(unix_ms)) = (text.len(), text.parse()) {
        return Ok(Point::Time(unix_ms));
    }

    // A time without seconds could mean either end of its minute.
    let has_seconds = text.get(11..19).is_some_and(|clock| Time::strptime("%T", clock).is_ok());
    let time = text.parse::<Timestamp>().ok().filter(|_| has_seconds);
    let unix_ms = time.and_then(|time| time.as_millisecond().try_into().ok());
    unix_ms.map(Point::Time).ok_or(
        "expected a position such as T2-I434, or a time with seconds and a zone, such as \
         2027-01-02T14:05:00+01:00 or 2027-01-02T13:05:00Z",
    )
}

/// Returns the flag for a moment, as an operator would type it.
pub(in crate::backup) fn flag(moment: Moment) -> String {
    let value = |point| match point {
        Point::Position(position) => position.to_string(),
        Point::Time(unix_ms) => stamp(unix_ms),
    };
    match moment {
        Moment::Before(point) => format!("--before {}", value(point)),
        Moment::Until(point) => format!("--until {}", value(point)),
        Moment::Latest => "--latest".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_its_seconds_and_its_zone() {
        for text in [
            "2027-01-02T13:05:00Z",
            "2027-01-02t13:05:00.000z",
            " 2027-01-02 14:05:00+01:00",
            "1798895100000",
        ] {
            assert_eq!(point(text), Ok(Point::Time(1_798_895_100_000)), "{text}");
        }
        for text in [
            "2027-01-02T14:05:00",
            "2027-01-02T14:05Z",
            "2027-01-02T14:05+01:00",
            "2027-01-02T14+01:00",
            "20270102T1405+01:00",
            "2027-01-02 14:05:00 CET",
        ] {
            assert!(point(text).unwrap_err().contains("seconds and a zone"), "{text}");
        }
        for text in ["", "14:05", "434", "1798895100", "2027-01-02", "1969-01-02T14:05:00Z"] {
            assert!(point(text).is_err(), "{text}");
        }
    }
}
