//! Summaries of one run of `compare`, and the form of their numbers.

use anyhow::ensure;
use serde::Deserialize;
use telegraph_benches::Circumstances;

pub(crate) const RATE: &str = "operations/s";
pub(crate) const P99: &str = "p99, us";

#[derive(Deserialize)]
pub(crate) struct Run {
    pub(crate) circumstances: Circumstances,
    pub(crate) summaries: Vec<Summary>,
    pub(crate) rows: Vec<serde_json::Value>,
}

/// One figure of all systems under one load.
#[derive(Deserialize)]
pub(crate) struct Summary {
    pub(crate) workload: String,
    pub(crate) tls: bool,
    pub(crate) clients: u32,
    pub(crate) figure: String,
    pub(crate) medians: Vec<Spread>,
    pub(crate) ratios: Vec<Spread>,
}

/// Median and range of a system's figure, or of its ratio to that of the system `by`.
#[derive(Deserialize)]
pub(crate) struct Spread {
    #[serde(alias = "of")]
    pub(crate) system: String,
    pub(crate) by: Option<String>,
    #[serde(alias = "median")]
    pub(crate) value: f64,
    min: f64,
    max: f64,
}

impl Run {
    pub(crate) fn parse(json: &str) -> anyhow::Result<Run> {
        let run: Run = serde_json::from_str(json)?;
        ensure!(!run.circumstances.quick, "the figures of `--quick` are not for quoting");
        Ok(run)
    }
}

impl Spread {
    /// Returns the median with its range.
    pub(crate) fn text(&self) -> String {
        let [value, min, max] = [self.value, self.min, self.max].map(number);
        if min == max { value } else { format!("{value} ({min}–{max})") }
    }
}

/// Rounds to two significant digits, which is all that the rounds support.
pub(crate) fn number(value: f64) -> String {
    let rounded = format!("{value:.1e}").parse().unwrap_or(value);
    match rounded {
        0.0 => "0".to_owned(),
        ..0.1 => format!("{rounded:.3}"),
        ..1.0 => format!("{rounded:.2}"),
        ..10.0 => format!("{rounded:.1}"),
        _ => grouped(rounded as u64),
    }
}

pub(crate) fn grouped(value: u64) -> String {
    match value {
        ..1000 => value.to_string(),
        _ => format!("{},{:03}", grouped(value / 1000), value % 1000),
    }
}
