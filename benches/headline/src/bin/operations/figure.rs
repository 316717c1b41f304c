//! A figure of ours beside that of its baseline, as a row of a Markdown table.

use std::io::{self, Write as _};

use raft_core_benches::median;

pub(crate) const HEADING: &str = "\
| scale | operation | input | ours | baseline | its figure | ratio | lowest | highest | rounds |
|--:|---|---|--:|---|--:|--:|--:|--:|--:|";

#[derive(Debug)]
pub(crate) struct Figure {
    /// It ends with the unit of both figures.
    operation: &'static str,
    input: String,
    baseline: &'static str,
    /// Our figure and that of the baseline, in each round.
    rounds: Vec<[f64; 2]>,
}

impl Figure {
    pub(crate) fn new(operation: &'static str, input: &str, baseline: &'static str) -> Figure {
        Figure { operation, input: input.to_owned(), baseline, rounds: Vec::new() }
    }

    pub(crate) fn add(&mut self, ours: f64, baseline: f64) {
        self.rounds.push([ours, baseline]);
    }

    /// Prints the medians of the rounds. Each ratio is taken within a round.
    pub(crate) fn print(&self, scale: f64) -> io::Result<()> {
        let Figure { operation, input, baseline, rounds } = self;
        let middle = |values: &[f64]| median(values).unwrap_or(f64::NAN);
        let side = |index: usize| Vec::from_iter(rounds.iter().map(|round| round[index]));
        let [ours, theirs] = [0, 1].map(|index| middle(&side(index)));

        let ratios = Vec::from_iter(rounds.iter().map(|[ours, theirs]| ours / theirs));
        let ratio = middle(&ratios);
        let lowest = ratios.iter().copied().fold(f64::INFINITY, f64::min);
        let highest = ratios.iter().copied().fold(0.0, f64::max);
        writeln!(
            io::stdout(),
            "| {scale} | {operation} | {input} | {ours:.3} | {baseline} | {theirs:.3} | {ratio:.2} \
             | {lowest:.2} | {highest:.2} | {} |",
            rounds.len()
        )
    }
}
