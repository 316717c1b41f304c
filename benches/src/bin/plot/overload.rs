//! The chart of acknowledged against offered writes.
//!
//! Its file has the lines that the test `acknowledged_against_offered_writes` prints, each after
//! the name of a build. Lines that begin with `#` are the notes of the chart.

use anyhow::{Context as _, bail, ensure};

use crate::chart::{Chart, Curve, Mark, Panel};
use crate::figures::Point;

/// Callers, with their names in the file and in the chart.
const CALLERS: [(&str, &str); 2] =
    [("leader-plain", "on the leader, without keys"), ("client-key", "a remote client, with keys")];

/// Lowest rate that is drawn, because a logarithmic axis has no zero.
const FLOOR: f64 = 1.0;

/// # Errors
///
/// If a line is not a measurement, or if a caller lacks one of the two builds.
pub(crate) fn chart(text: &str) -> anyhow::Result<Chart> {
    let notes = text.lines().filter_map(|line| line.strip_prefix("# ")).map(str::to_owned);
    let rows = text.lines().filter(|line| !line.starts_with('#') && !line.starts_with("build "));
    let mut panels = CALLERS.map(|(_, title)| Panel { title, curves: Vec::new() });

    for row in rows {
        let words = Vec::from_iter(row.split_whitespace());
        let [build, caller, _capacity, offered, acknowledged, ..] = words[..] else {
            bail!("not a measurement: {row}");
        };
        let place = CALLERS.iter().position(|(name, _)| *name == caller);
        let curves = &mut panels[place.with_context(|| format!("unknown caller: {row}"))?].curves;
        let rate = acknowledged.parse::<f64>()?.max(FLOOR);
        let point = Point { clients: offered.parse()?, least: rate, median: rate, most: rate };

        if let Some(curve) = curves.iter_mut().find(|curve| curve.name == build) {
            curve.points.push(point);
        } else {
            let mark = if curves.is_empty() { Mark::Square } else { Mark::Circle };
            curves.push(Curve { name: build.to_owned(), mark, dashed: false, points: vec![point] });
        }
    }

    ensure!(panels.iter().all(|panel| panel.curves.len() == 2), "each caller needs two builds");
    Ok(Chart {
        title: "Acknowledged against offered writes".to_owned(),
        notes: notes.collect(),
        load: "offered writes per second",
        quantity: "acknowledged per second",
        panels: panels.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_published_figures_give_the_published_chart() {
        let chart = chart(include_str!("../../../results/overload.txt")).unwrap();
        let svg = crate::drawing::svg(&chart).unwrap();
        assert!(svg == include_str!("../../../results/overload.svg"), "draw it again");
    }

    #[test]
    fn a_file_with_one_build_or_a_broken_line_is_refused() {
        for text in ["new leader-plain 190 95 95.0\nnew client-key 190 95 95.0", "new 95"] {
            assert!(chart(text).is_err(), "{text}");
        }
    }
}
