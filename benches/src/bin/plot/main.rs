//! Plots the measurements of `compare`. `docs/contributing/benchmarks.md` explains its use.
//!
//! # The life of a plot
//!
//! 1. `figures.rs` reads the file written by `compare --json`, and combines all rounds with the
//!    same number of clients into one point.
//! 2. `chart.rs` selects the content: throughput in one chart, latency in the other.
//! 3. `drawing.rs` draws the charts. The same figures always produce the same bytes.
//! 4. On request, `page.rs` writes the tables of the performance page, and `readme.rs` those of
//!    the READMEs. Both choose among the lines (`line.rs`) of the run (`run.rs`).
//!
//! With `--overload`, `overload.rs` takes the place of the first two steps.

mod chart;
mod drawing;
mod figures;
mod labels;
mod line;
mod overload;
mod page;
mod readme;
mod run;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Parser;

use crate::chart::Chart;
use crate::figures::Figures;
use crate::run::Run;

/// Plots the measurements of `compare`.
#[derive(Clone, Debug, Parser)]
struct Options {
    /// File written by `compare --json`.
    figures: PathBuf,
    /// Directory for `throughput.svg` and `latency.svg`.
    directory: PathBuf,
    /// Markdown file in which to replace the tables after the line `<!-- compare -->`.
    #[arg(long, value_name = "FILE")]
    page: Option<PathBuf>,
    /// Command of the run, which that page then names.
    #[arg(long, requires = "page")]
    command: Option<String>,
    /// READMEs in which to replace the tables under `## Performance` or `## Rendimiento`.
    #[arg(long, value_name = "FILE")]
    readme: Vec<PathBuf>,
    /// Read a file such as `benches/results/overload.txt` instead, and draw `overload.svg`.
    #[arg(long, conflicts_with_all = ["page", "readme"])]
    overload: bool,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    if options.overload {
        return draw_overload(&options.figures, &options.directory);
    }

    let mut documents = Vec::new();
    for path in options.page.iter().chain(&options.readme) {
        let text = updated(path, &options).with_context(|| path.display().to_string())?;
        documents.push((path, text));
    }
    run(&options.figures, &options.directory)?;
    for (path, text) in documents {
        fs::write(path, text).with_context(|| path.display().to_string())?;
    }
    Ok(())
}

/// Returns the new text of the page or of a README.
fn updated(path: &Path, options: &Options) -> anyhow::Result<String> {
    let json = fs::read_to_string(&options.figures);
    let run = Run::parse(&json.with_context(|| options.figures.display().to_string())?)?;
    let before = fs::read_to_string(path)?;
    match options.page.as_deref() == Some(path) {
        true => page::updated(&before, &run, options.command.as_deref()),
        false => readme::updated(&before, &run),
    }
}

fn draw_overload(figures: &Path, directory: &Path) -> anyhow::Result<()> {
    let file = || figures.display().to_string();
    let text = fs::read_to_string(figures).with_context(file)?;
    let svg = drawing::svg(&overload::chart(&text).with_context(file)?)?;
    fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
    let path = directory.join("overload.svg");
    fs::write(&path, svg).with_context(|| path.display().to_string())
}

/// Draws both charts before it writes the first one.
fn run(figures: &Path, directory: &Path) -> anyhow::Result<()> {
    let file = || figures.display().to_string();
    let text = fs::read_to_string(figures).with_context(file)?;
    let figures = Figures::parse(&text).with_context(file)?;
    let charts = [
        ("throughput.svg", Chart::throughput(&figures).with_context(file)?),
        ("latency.svg", Chart::latency(&figures).with_context(file)?),
    ];
    let mut drawn = Vec::new();
    for (name, chart) in charts {
        drawn.push((name, drawing::svg(&chart)?));
    }
    fs::create_dir_all(directory).with_context(|| directory.display().to_string())?;
    for (name, svg) in drawn {
        let path = directory.join(name);
        fs::write(&path, svg).with_context(|| path.display().to_string())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_figures_are_drawn_as_the_same_bytes() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("figures.json");
        fs::write(&file, figures::example().to_string()).unwrap();
        let draw = |into: &str| {
            let into = directory.path().join(into);
            run(&file, &into).unwrap();
            ["throughput.svg", "latency.svg"].map(|name| fs::read(into.join(name)).unwrap())
        };
        assert_eq!(draw("once"), draw("twice"));
    }

    #[test]
    fn a_file_that_is_away_is_named() {
        let directory = tempfile::tempdir().unwrap();
        let error = run(Path::new("away.json"), directory.path()).unwrap_err();
        assert!(format!("{error:#}").starts_with("away.json: No such file"), "{error:#}");
    }

    #[test]
    fn nothing_is_written_unless_all_can_be_drawn() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("figures.json");
        let mut figures = figures::example();
        for row in figures["rows"].as_array_mut().unwrap() {
            row["p99_us"] = serde_json::Value::Null;
        }
        fs::write(&file, figures.to_string()).unwrap();
        let into = directory.path().join("into");
        let error = run(&file, &into).unwrap_err();
        assert!(format!("{error:#}").contains("no p99 of writes on etcd"), "{error:#}");
        assert!(!into.exists());
    }
}
