//! The results, as Markdown.

use std::collections::BTreeMap;
use std::fmt::{self, Formatter};

use crate::load::{Load, Measured};
use crate::system::{AIMS, System};
use crate::trace::{SYNC_CALLS, SYNC_DELAY, Traced};

#[derive(Debug)]
pub(crate) struct Report {
    rounds: u32,
    load: Load,
    /// Successful turns by the number of writes under way and the system, then by round.
    rows: BTreeMap<(u32, System), BTreeMap<u32, Measured>>,
    /// Results of the traced turns; `None` without strace.
    pub(crate) traces: Option<Vec<(System, Traced)>>,
    pub(crate) failures: Vec<String>,
}

/// Summary of one figure over the rounds.
#[derive(Clone, Copy, Debug)]
struct Spread {
    lowest: f64,
    median: f64,
    highest: f64,
}

impl Report {
    pub(crate) fn new(rounds: u32, load: Load) -> Report {
        Report { rounds, load, rows: BTreeMap::new(), traces: None, failures: Vec::new() }
    }

    pub(crate) fn add(&mut self, system: System, callers: u32, round: u32, measured: Measured) {
        self.rows.entry((callers, system)).or_default().insert(round, measured);
    }

    fn write_rows(&self, out: &mut Formatter<'_>) -> fmt::Result {
        writeln!(
            out,
            "| under way | system | acknowledges from | writes/s | p50 ms | p99 ms \
             | processor µs/write | {} / system (lowest to highest) | aim |\n\
             |--:|---|---|--:|--:|--:|--:|--:|---|",
            System::OURS
        )?;
        for (&(callers, system), rounds) in &self.rows {
            let median = |figure: fn(&Measured) -> f64| {
                Spread::of(rounds.values().map(figure)).map_or(f64::NAN, |spread| spread.median)
            };
            let ratio = self.ratio(system, callers);
            writeln!(
                out,
                "| {callers} | {system} | {} | {:.0} | {:.2} | {:.2} | {:.1} | {} | {} |",
                system.acknowledges_from(),
                median(|measured| measured.writes_per_s),
                median(|measured| measured.p50_ms),
                median(|measured| measured.p99_ms),
                median(|measured| measured.processor_us_per_write),
                ratio.map(|ratio| ratio.to_string()).unwrap_or_default(),
                ratio.and_then(|ratio| aim(system, callers, ratio)).unwrap_or_default(),
            )?;
        }
        Ok(())
    }

    /// Returns our writes per second divided by those of another system, over the rounds
    /// in which both succeeded.
    fn ratio(&self, system: System, callers: u32) -> Option<Spread> {
        let ours = self.rows.get(&(callers, System::OURS))?;
        let theirs = self.rows.get(&(callers, system)).filter(|_| system != System::OURS)?;
        Spread::of(theirs.iter().filter_map(|(round, measured)| {
            Some(ours.get(round)?.writes_per_s / measured.writes_per_s)
        }))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        writeln!(
            out,
            "Writes of {} bytes, medians over the rounds. Rounds: {}. Window: {:?}. \
             Warm-up: {:?}. Processors: {}.\n",
            self.load.value_bytes,
            self.rounds,
            self.load.window,
            self.load.warm_up,
            std::thread::available_parallelism().map_or(1, usize::from),
        )?;
        self.write_rows(out)?;
        match &self.traces {
            Some(traces) => write_traces(traces, out)?,
            None => {
                writeln!(out, "\nSyncs were not counted: strace is missing, or was not wanted.")?
            }
        }
        self.failures.iter().try_for_each(|failure| writeln!(out, "\nFAILED: {failure}"))
    }
}

impl Spread {
    /// Returns `None` without values.
    fn of(values: impl Iterator<Item = f64>) -> Option<Spread> {
        let mut values: Vec<f64> = values.collect();
        values.sort_by(f64::total_cmp);
        let (&lowest, &highest) = (values.first()?, values.last()?);
        let median = values[(values.len() - 1) / 2].midpoint(values[values.len() / 2]);
        Some(Spread { lowest, median, highest })
    }
}

impl fmt::Display for Spread {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write!(out, "{:.2} ({:.2} to {:.2})", self.median, self.lowest, self.highest)
    }
}

/// Returns the aim of a row and its result; `None` if the row has no aim.
fn aim(system: System, callers: u32, ratio: Spread) -> Option<String> {
    let &(.., aim) = AIMS.iter().find(|it| (it.0, it.1) == (system, callers))?;
    let result = if ratio.median >= aim { "met" } else { "MISSED" };
    Some(format!("{aim}: {result}"))
}

fn write_traces(traces: &[(System, Traced)], out: &mut Formatter<'_>) -> fmt::Result {
    writeln!(
        out,
        "\nSyncs of all three members under strace, with 1 write under way. The last two columns \
         are from a turn in which every sync is {SYNC_DELAY:?} late.\n\n\
         | system | writes | calls | syncs/write | delayed: fastest ms | delayed: p50 ms |\n\
         |---|--:|---|--:|--:|--:|"
    )?;
    for (system, Traced { writes, syncs, delayed }) in traces {
        let calls = SYNC_CALLS.iter().zip(syncs).filter(|(_, count)| **count > 0);
        let calls: Vec<String> = calls.map(|(name, count)| format!("{count} {name}")).collect();
        writeln!(
            out,
            "| {system} | {writes} | {} | {:.3} | {:.2} | {:.2} |",
            calls.join(", "),
            syncs.iter().sum::<usize>() as f64 / *writes as f64,
            delayed.min_ms,
            delayed.p50_ms,
        )?;
    }
    Ok(())
}
