//! The order of the turns.

use anyhow::ensure;

use crate::child::Child;
use crate::options::Options;
use crate::report::Report;
use crate::system::CALLERS;
use crate::trace;
use crate::turn::Turn;

/// Runs all turns and prints the report. A failed turn does not stop the others, and makes this
/// function fail at the end. A missed aim does not.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let mut report = Report::new(options.rounds(), options.load(1));
    let mut systems = options.systems();
    for round in 1..=options.rounds() {
        // The two turns of a ratio are close in time, so they see a similar machine.
        for &callers in CALLERS {
            for &system in &systems {
                let name = format!("round {round}, {system}, {callers} under way");
                match Child::prepare(Turn { system, load: options.load(callers) })?.run() {
                    Ok(measured) => {
                        eprintln!("{name}: {:.0} writes/s", measured.writes_per_s);
                        report.add(system, callers, round, measured);
                    }
                    Err(error) => note_failure(&mut report, &name, &error),
                }
            }
        }
        // Each round begins with another system.
        systems.rotate_left(1);
    }
    if !options.no_traces && trace::is_available() {
        let mut traces = Vec::new();
        for system in options.systems() {
            let name = format!("{system} under strace");
            eprintln!("{name}");
            match trace::run(Turn { system, load: options.load(1) }) {
                Ok(traced) => traces.push((system, traced)),
                Err(error) => note_failure(&mut report, &name, &error),
            }
        }
        report.traces = Some(traces);
    }
    print!("{report}");
    ensure!(report.failures.is_empty(), "failed turns: {}", report.failures.len());
    Ok(())
}

fn note_failure(report: &mut Report, turn: &str, error: &anyhow::Error) {
    let failure = format!("{turn}: {error:#}");
    eprintln!("{failure}");
    report.failures.push(failure);
}
