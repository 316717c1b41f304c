//! Summary table at the end of a run.

use std::fmt::Write as _;
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io};

use crate::figures::timings::Timings;

/// Target of a figure.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Bound {
    /// At least this value.
    AtLeast(f64),
    /// At most this value.
    AtMost(f64),
}

/// Results of one bench.
///
/// - They are stored in a separate file, so that the last bench of a run can print the lines of
///   all.
#[derive(Debug)]
pub struct Summary {
    bench: &'static str,
    directory: PathBuf,
    run: u32,
    began: Instant,
    heading: String,
    lines: String,
}

impl Summary {
    /// Creates a summary in `target/criterion/summary`. `scratch` is cargo's folder for temporary
    /// files of benches.
    #[must_use]
    pub fn new(bench: &'static str, scratch: &Path) -> Summary {
        let target = scratch.parent().unwrap_or(scratch);
        let directory = target.join("criterion").join("summary");
        // All benches of one run have the same parent process.
        let run = parent_id();
        let [what, rate, p50, limit, share] = ["what", "a second", "p50", "limit", "of it"];
        let heading = format!("{what:58} {rate:>11} {p50:>10} {limit:>12} {share:>6}");
        Summary { bench, directory, run, began: Instant::now(), heading, lines: String::new() }
    }

    /// Sets the heading, for a bench that writes each [`line`](Summary::line) itself.
    #[must_use]
    pub fn headed(self, heading: String) -> Summary {
        Summary { heading, ..self }
    }

    /// Adds a line for a repeated operation with the durations `timings`, and the physical limit
    /// per second, if it was measured. There is no line for a bench that was filtered out.
    pub fn figure(&mut self, what: &str, timings: &Timings, limit: Option<f64>) {
        if timings.is_empty() {
            return;
        }
        self.rate(what, timings.per_second(), timings.p50(), limit);
    }

    /// Adds the same line for a rate that was measured differently.
    pub fn rate(&mut self, what: &str, rate: f64, p50: Duration, limit: Option<f64>) {
        let limited = match limit {
            Some(limit) => format!("{limit:12.0} {:6.2}", rate / limit),
            None => String::new(),
        };
        self.line(&format!("{what:58} {rate:11.0} {:>10} {limited}", short(p50)));
    }

    /// Adds a line for a single event, with the number of processed items and the duration.
    pub fn event(&mut self, what: &str, things: u64, took: Duration, limit: Option<f64>) {
        self.rate(what, things as f64 / took.as_secs_f64(), took, limit);
    }

    /// Adds a line for a ratio or a quantity that has no target.
    pub fn ratio(&mut self, what: &str, seen: f64) {
        self.line(&format!("{what:58} {seen:8.2}"));
    }

    /// Adds a line with the target and the actual value of a figure.
    pub fn target(&mut self, what: &str, seen: f64, bound: Bound) {
        let (sign, wanted, met) = match bound {
            Bound::AtLeast(least) => (">=", least, seen >= least),
            Bound::AtMost(most) => ("<=", most, seen <= most),
        };
        let verdict = verdict(met);
        self.line(&format!("target: {what:50} {seen:8.2}, wanted {sign} {wanted}: {verdict}"));
    }

    /// Stores the lines and prints those of all benches of this run.
    ///
    /// # Errors
    ///
    /// If the folder cannot be written or read.
    #[allow(clippy::print_stdout, reason = "its figures are what a bench is for")]
    pub fn finish(self) -> io::Result<()> {
        // The bench was only listed, or filtered out.
        if self.lines.is_empty() {
            return Ok(());
        }

        fs::create_dir_all(&self.directory)?;
        let (run, took) = (self.run, self.began.elapsed().as_secs());
        let kept = format!("{run} {took}\n{}\n{}", self.heading, self.lines);
        fs::write(self.directory.join(self.bench), kept)?;
        println!("{}", self.page()?);
        Ok(())
    }

    /// Stores a line and prints it immediately, because a bench may take minutes.
    #[allow(clippy::print_stdout, reason = "its figures are what a bench is for")]
    pub fn line(&mut self, line: &str) {
        let line = line.trim_end();
        println!("{line}");
        self.lines.push_str(line);
        self.lines.push('\n');
    }

    /// Returns the stored lines of all benches of this run.
    fn page(&self) -> io::Result<String> {
        let entries = fs::read_dir(&self.directory)?;
        let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
        paths.sort();
        let mut page = String::new();
        let mut total = Duration::ZERO;
        for path in paths {
            let kept = fs::read_to_string(&path)?;
            let Some((head, lines)) = kept.split_once('\n') else { continue };
            let Some((run, took)) = head.split_once(' ') else { continue };
            if run != self.run.to_string() {
                continue;
            }
            let took = Duration::from_secs(took.parse().unwrap_or(0));
            total += took;
            let bench = path.file_name().unwrap_or_default().display();
            // Writing to a string cannot fail.
            let _ = writeln!(page, "\n{bench}, {} s\n{lines}", took.as_secs());
        }
        let _ = write!(page, "{} s so far", total.as_secs());
        Ok(page)
    }
}

fn verdict(met: bool) -> &'static str {
    if met { "met" } else { "MISSED" }
}

fn short(time: Duration) -> String {
    let micros = time.as_secs_f64() * 1e6;
    match micros {
        ..1e3 => format!("{micros:.1} us"),
        ..1e6 => format!("{:.2} ms", micros / 1e3),
        _ => format!("{:.2} s", micros / 1e6),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_bench_of_a_run_shows_all_and_none_of_an_older_run() {
        let target = tempfile::tempdir().unwrap();
        let scratch = target.path().join("tmp");
        let timings = Timings::new(Duration::from_secs(1), vec![Duration::from_millis(250); 4]);
        let mut older = Summary::new("older", &scratch);
        older.run += 1;
        older.figure("forgotten", &timings, None);
        older.finish().unwrap();
        let mut first = Summary::new("first", &scratch);
        first.figure("writing", &timings, Some(8.0));
        first.figure("filtered out", &Timings::default(), Some(8.0));
        first.finish().unwrap();
        let mut second = Summary::new("second", &scratch);
        second.target("as quick as that", 0.5, Bound::AtLeast(0.8));
        second.target("as slow as that", 0.5, Bound::AtMost(0.8));
        second.event("moving in", 10, Duration::from_secs(5), Some(4.0));
        let lines = second.lines.clone();
        assert!(lines.contains("0.50, wanted >= 0.8: MISSED"), "{lines}");
        assert!(lines.contains("0.50, wanted <= 0.8: met"), "{lines}");
        second.finish().unwrap();
        let page = Summary::new("second", &scratch).page().unwrap();
        assert!(page.contains("250.00 ms            8   0.50"), "{page}");
        let moving = page.lines().find(|line| line.contains("moving in")).unwrap();
        assert!(moving.ends_with("5.00 s            4   0.50"), "{page}");
        assert!(!page.contains("forgotten") && !page.contains("filtered"), "{page}");
    }
}
