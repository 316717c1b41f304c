//! Cost of the key log and the roster. `docs/internals/benchmarks.md` explains the figures.
//!
//! Two clusters start from the same accounts (`site.rs`), and one of them finishes its upgrade.
//! They take turns at first contacts (`contacts.rs`), and then at registrations. `--downloaded`
//! compares two sizes of the log instead (`downloaded.rs`).

mod contacts;
mod downloaded;
mod site;

use std::io::{self, Write as _};

use anyhow::{Context as _, Result};
use clap::{Parser, value_parser};
use telegraph_benches::{data_folder, median};

use crate::contacts::{CASES, People};
use crate::site::Site;

/// Compares managers that have a key log and a roster with managers that have neither.
#[derive(Debug, Parser)]
struct Options {
    /// Number of accounts at the start.
    #[arg(long, default_value = "10000", value_parser = value_parser!(u64).range(1..=4_000_000))]
    accounts: u64,
    /// Number of managers in each cluster.
    #[arg(long, default_value = "3", value_parser = value_parser!(u64).range(1..=7))]
    managers: u64,
    /// Number of times that the clusters take turns, for medians.
    #[arg(long, default_value = "15", value_parser = value_parser!(u64).range(1..=100))]
    rounds: u64,
    /// Number of registrations in each turn, rounded up to hundreds; 0 leaves them out.
    #[arg(long, default_value = "3000", value_parser = value_parser!(u64).range(..=1_000_000))]
    registrations: u64,
    /// Compares a client's start and lookups with downloaded key logs of two sizes instead, for
    /// example 10000,1000000.
    #[arg(long, value_delimiter = ',', value_parser = value_parser!(u64).range(100..=4_000_000))]
    #[arg(value_name = "SIZE,SIZE", conflicts_with_all = ["accounts", "registrations"])]
    downloaded: Vec<u64>,
}

/// One figure of each round: without the key log, and with it.
type Figures = [Vec<f64>; 2];

#[tokio::main]
async fn main() -> Result<()> {
    let options = Options::parse();
    let directory = tempfile::tempdir_in(data_folder(None)?)?;
    if !options.downloaded.is_empty() {
        let (sizes, parent) = (&options.downloaded, directory.path());
        return Box::pin(downloaded::run(sizes, options.managers, options.rounds, parent)).await;
    }
    let backup = Box::pin(site::backup_of(options.accounts, directory.path())).await?;
    let start = |has_log| Box::pin(Site::start(&backup, options.managers, has_log));
    let sites = [start(false).await?, start(true).await?];
    // Each side goes first in every other round.
    let turns = || (0..options.rounds as usize).flat_map(|round| [round % 2, 1 - round % 2]);
    writeln!(io::stdout(), "{options:?}\n{:48}   without      with  ratio  of rounds", "")?;
    print(
        "snapshot, MB",
        &[vec![sites[0].snapshot_mb().await?], vec![sites[1].snapshot_mb().await?]],
    )?;

    let gather = |side: usize| Box::pin(People::gather(&sites[side], options.rounds));
    let mut people = [gather(0).await?, gather(1).await?];
    let mut times = CASES.map(|_| Figures::default());
    for side in turns() {
        for (all, ms) in times.iter_mut().zip(Box::pin(people[side].round()).await?) {
            all[side].push(ms);
        }
    }
    for (case, all) in CASES.iter().zip(&times) {
        print(&format!("first contact, {case}, ms"), all)?;
    }
    for side in people {
        side.leave().await?;
    }

    if options.registrations > 0 {
        let mut rates = Figures::default();
        for side in turns() {
            rates[side].push(sites[side].register(options.registrations).await?);
        }
        print("registrations a second", &rates)?;
    }
    for mut site in sites {
        site.cluster.halt(&Vec::from_iter(1..=options.managers as usize)).await;
    }
    Ok(())
}

/// Prints both medians, and the median and the range of the rounds' ratios.
fn print(what: &str, [without, with]: &Figures) -> Result<()> {
    let mut ratios = Vec::from_iter(with.iter().zip(without).map(|(with, without)| with / without));
    ratios.sort_by(f64::total_cmp);
    let middle = |all| median(all).context("there was no round");
    let (without, with, ratio) = (middle(without)?, middle(with)?, middle(&ratios)?);
    let range = format!("{:.2} to {:.2}", ratios[0], ratios[ratios.len() - 1]);
    Ok(writeln!(io::stdout(), "{what:48}{without:10.1}{with:10.1}{ratio:7.2}  {range}")?)
}
