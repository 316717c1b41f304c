//! Times in the syntax of the command line: `250ms`, `15s`, `10m`, `12h`, `30d`.

use std::str::FromStr;
use std::time::Duration;

use serde::Deserialize;

/// Duration, parsed from a number with a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct DurationFlag(pub(crate) Duration);

impl FromStr for DurationFlag {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("{text:?} is not a time as 250ms, 15s, 10min, 1h30m or 30d");
        telegraph_input::duration(text).map(Self).ok_or_else(wrong)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_need_a_number_and_a_unit() {
        assert_eq!("250ms".parse(), Ok(DurationFlag(Duration::from_millis(250))));
        assert_eq!("30d".parse(), Ok(DurationFlag(Duration::from_secs(30 * 86_400))));
        for bad in ["", "15", "s", "6M", "-1s", "99999999999999999999d", "9s9"] {
            assert!(bad.parse::<DurationFlag>().is_err(), "{bad:?}");
        }
    }
}
