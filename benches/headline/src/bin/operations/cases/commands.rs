//! The operator's commands at a running node, against the same program printing its help.

use std::process::Command;

use anyhow::{Context as _, Result};
use raft_core_headline::output;
use telegraph_test_support::{PATIENCE, poll};

use crate::bench::{Bench, seconds};
use crate::figure::Figure;
use crate::server::Server;

/// Number of runs of a command in one round.
const RUNS: u32 = 10;

pub(super) fn measure(bench: &Bench) -> Result<Vec<Figure>> {
    let server = Server::imported(bench)?;
    let running = server.start("")?;
    // The node may answer a read a moment before `status` calls it ready.
    poll(PATIENCE, 100, || server.run("status").ok()).context("`status` does not succeed")?;

    let rows = bench.sized(100);
    let mut query = server.command("query")?;
    query.arg(format!("SELECT id, token, customer FROM orders LIMIT {rows}"));

    let writes = bench.sized(10);
    let update = |id: u64| format!("UPDATE orders SET customer = customer + 1 WHERE id = {id}");
    let mut execute = server.command("execute")?;
    execute.arg(Vec::from_iter((1..=writes).map(update)).join("; "));

    let mut help = server.command("--help")?;
    let mut figures = Vec::new();
    for (operation, input, mut command) in [
        ("`query`, ms", format!("{rows} rows"), query),
        ("`execute`, ms", format!("{writes} writes"), execute),
        ("`status`, ms", "1 node".to_owned(), server.command("status")?),
    ] {
        let mut figure = Figure::new(operation, &input, "`--help`");
        for _ in bench.rounds() {
            figure.add(mean_ms(&mut command)?, mean_ms(&mut help)?);
        }
        figures.push(figure);
    }

    running.stop()?;
    Ok(figures)
}

fn mean_ms(command: &mut Command) -> Result<f64> {
    let all = seconds(|| (0..RUNS).try_for_each(|_| output(command).map(drop)))?;
    Ok(all * 1e3 / f64::from(RUNS))
}
