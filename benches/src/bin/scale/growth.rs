//! Figures by size, as a table.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Instant;

use telegraph_benches::{Usage, bytes_fetched, bytes_read, median};

/// Measured values with their names, each of which ends in its unit.
pub(crate) type Figures = Vec<(String, f64)>;

/// Measures the duration of a step, and how much this process computes and reads meanwhile.
pub(crate) struct Step {
    began: Instant,
    cpu_s_before: f64,
    read_before: u64,
    fetched_before: u64,
}

impl Step {
    pub(crate) fn begin() -> anyhow::Result<Step> {
        Ok(Step {
            cpu_s_before: cpu_s()?,
            read_before: bytes_read()?,
            fetched_before: bytes_fetched()?,
            began: Instant::now(),
        })
    }

    pub(crate) fn end(self, name: &str) -> anyhow::Result<Figures> {
        let seconds = self.began.elapsed().as_secs_f64();
        let read = (bytes_read()? - self.read_before) as f64 / 1e6;
        let fetched = (bytes_fetched()? - self.fetched_before) as f64 / 1e6;
        Ok(vec![
            (format!("{name}, s"), seconds),
            ("processor for that, core-seconds".into(), cpu_s()? - self.cpu_s_before),
            ("read for that, MB".into(), read),
            ("from the disk, MB".into(), fetched),
        ])
    }
}

fn cpu_s() -> anyhow::Result<f64> {
    Ok(Usage::of(&[std::process::id()])?.cpu_s)
}

/// Results of all rounds, by number of accounts. All have the same figures, in the same order.
#[derive(Debug, Default)]
pub(crate) struct Growth(BTreeMap<u64, Vec<Figures>>);

/// Medians of one figure, each with its number of accounts.
type Curve = Vec<(f64, f64)>;

impl Growth {
    pub(crate) fn add(&mut self, accounts: u64, figures: Figures) {
        self.0.entry(accounts).or_default().push(figures);
    }

    /// Prints a table in Markdown. Its last column is 1 for linear growth, and 0 for none.
    pub(crate) fn print(&self, to: &mut impl Write) -> io::Result<()> {
        let sizes: String = self.0.keys().map(|accounts| format!(" {accounts} |")).collect();
        writeln!(to, "| accounts |{sizes} exponent |\n|{}", "---|".repeat(self.0.len() + 2))?;
        for (name, curve) in self.curves() {
            let cells: String = curve.iter().map(|(_, value)| format!(" {value:.2} |")).collect();
            let exponent = exponent(&curve).map(|exponent| format!(" {exponent:.2}"));
            writeln!(to, "| {name} |{cells}{} |", exponent.unwrap_or_default())?;
        }
        Ok(())
    }

    fn curves(&self) -> impl Iterator<Item = (&str, Curve)> {
        let names = self.0.values().flatten().take(1).flatten();
        names.enumerate().map(|(row, (name, _))| {
            let points = self.0.iter().map(|(accounts, rounds)| {
                let values: Vec<f64> = rounds.iter().map(|figures| figures[row].1).collect();
                (*accounts as f64, median(&values).unwrap_or_default())
            });
            (name.as_str(), points.collect())
        })
    }
}

/// Returns the exponent of the growth from the middle size to the largest. Fixed costs would hide
/// it among the small ones. There is none if either value is 0.
fn exponent(curve: &Curve) -> Option<f64> {
    let (middle, last) = curve.get(curve.len().saturating_sub(1) / 2).zip(curve.last())?;
    Some((last.1 / middle.1).log(last.0 / middle.0)).filter(|exponent| exponent.is_finite())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slow_round_does_not_bend_a_curve() {
        let mut growth = Growth::default();
        for (accounts, seconds) in [(1, 9.0), (2, 2.0), (1, 1.0), (2, 2.0), (1, 1.0), (2, 9.0)] {
            growth.add(accounts, vec![("step".into(), seconds)]);
        }
        assert_eq!(growth.curves().collect::<Vec<_>>(), [("step", vec![(1.0, 1.0), (2.0, 2.0)])]);
    }

    #[test]
    fn the_exponent_separates_linear_from_quadratic_growth() {
        let curve = |power| [1.0, 10.0, 100.0].map(|size: f64| (size, 3.0 * size.powi(power)));
        for power in 0..3 {
            assert!((exponent(&curve(power).to_vec()).unwrap() - f64::from(power)).abs() < 1e-9);
        }
        assert_eq!(exponent(&vec![(1.0, 0.0), (10.0, 0.0), (100.0, 5.0)]), None);
    }
}
