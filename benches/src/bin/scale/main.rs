//! Growth of time, memory and disk space with the size of the state.
//! `docs/internals/benchmarks.md` explains the figures.
//!
//! For each of five sizes, `accounts.rs` fills a member, writes its snapshot and lets an empty node
//! join. A new process then restarts the member (`restart.rs`), so that its memory is its own.
//! `log.rs` opens a log with ten entries for each account. `growth.rs` prints the results.
//! `typed.rs` measures snapshots of a large typed state instead.

mod accounts;
mod growth;
mod log;
mod restart;
mod typed;

use std::error::Error;
use std::io::{self, Write as _};

use clap::Parser;

use crate::growth::Growth;

/// Sizes, in hundredths of the largest.
const SIZES: [u64; 5] = [1, 3, 10, 30, 100];

/// Number of log entries for each account.
const ENTRIES: u64 = 10;

/// Measures how the costs of a member grow with the number of accounts and of log entries.
#[derive(Debug, Parser)]
struct Options {
    /// Number of accounts of the largest size.
    #[arg(long, default_value = "1000000", value_parser = clap::value_parser!(u64).range(1000..))]
    accounts: u64,
    /// Number of times that the sizes take turns, for medians. The logs always have five turns.
    #[arg(conflicts_with = "only_log")]
    #[arg(long, default_value = "1", value_parser = clap::value_parser!(u64).range(1..))]
    rounds: u64,
    /// Measure only the log.
    #[arg(long)]
    only_log: bool,
    /// Measure only snapshots, a new member and restarts, at the largest size and a tenth of it.
    #[arg(long, conflicts_with_all = ["only_log", "typed"])]
    only_recovery: bool,
    /// Measure only writes during snapshots of typed states of these sizes, one for each round.
    #[arg(long, value_name = "MIB", value_delimiter = ',')]
    #[arg(value_parser = clap::value_parser!(u64).range(1..1 << 20))]
    #[arg(conflicts_with_all = ["accounts", "only_log"])]
    typed: Vec<u64>,
    /// Let one member of `--typed` write its snapshots at a time, with the machine to itself.
    #[arg(long, requires = "typed")]
    in_turn: bool,
    /// Run the member of `--typed` that this JSON describes.
    #[arg(long, hide = true)]
    typed_member: Option<String>,
    /// Measure the restart of the member that this JSON describes.
    #[arg(long, hide = true)]
    restart: Option<String>,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let options = Options::parse();
    if let Some(stopped) = options.restart {
        let figures = Box::pin(restart::measure(&serde_json::from_str(&stopped)?)).await?;
        return Ok(serde_json::to_writer(io::stdout(), &figures)?);
    }
    if let Some(task) = options.typed_member {
        return Ok(typed::member(&serde_json::from_str(&task)?).await?);
    }
    let parent = telegraph_benches::data_folder(None)?;
    if !options.typed.is_empty() {
        return Ok(typed::measure(&parent, &options.typed, options.rounds, options.in_turn).await?);
    }
    let mut growth = Growth::default();
    let sizes = SIZES.map(|hundredths| options.accounts * hundredths / 100);
    let (sizes, logs) = match options.only_recovery {
        true => (vec![options.accounts / 10, options.accounts], vec![Vec::new(); 2]),
        false => (sizes.into(), log::measure(&parent, &sizes.map(|accounts| accounts * ENTRIES))?),
    };
    for round in 1..=options.rounds {
        for (accounts, mut figures) in sizes.iter().copied().zip(logs.clone()) {
            if !options.only_log {
                let measuring = accounts::measure(&parent, accounts, !options.only_recovery);
                figures.extend(Box::pin(measuring).await?);
            }
            writeln!(io::stderr(), "round {round}, {accounts} accounts: {figures:.2?}")?;
            growth.add(accounts, figures);
        }
    }
    Ok(growth.print(&mut io::stdout().lock())?)
}
