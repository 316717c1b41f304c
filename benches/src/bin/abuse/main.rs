//! Attacks by strangers on managers and users, replayed within bounds on loopback, and their effect
//! on honest members, users and clients. `docs/internals/benchmarks.md` lists the attacks.
//!
//! # The life of an attack
//!
//! 1. `options.rs` selects the attacks, their duration and the programs to attack.
//! 2. Each attack (`attacks/`) runs on its own managers (`system.rs`) and, if necessary,
//!    with users (`person.rs`), all of them real processes. An honest client repeats the same
//!    operation before, during and after the attack, and `seen.rs` records the durations.
//! 3. Strangers have their own addresses (`https.rs`). The numbers of their connections
//!    (`silence.rs`), requests (`requests.rs`, `unread.rs`) and messages (`strangers.rs`) are
//!    limited here, independent of the limits of the attacked side.
//!    `crowd.rs` has a million honest users, and `bare.rs` the least that their requests can cost.
//! 4. `table.rs` prints the results and the missed targets.
//!
//! When this program ends, even after a failure or a signal, it kills all processes that it started
//! and removes their data. Only SIGKILL leaves them behind.

mod account;
mod attacks;
mod bare;
mod crowd;
mod hashing;
mod https;
mod options;
mod person;
mod requests;
mod seen;
mod silence;
mod strangers;
mod system;
mod table;
mod unread;

use std::io::{self, Write as _};
use std::process::ExitCode;

use anyhow::Context as _;
use clap::Parser as _;
use tokio::signal::unix::{SignalKind, signal};

use crate::options::Options;
use crate::system::Setup;
use crate::table::Table;

fn main() -> anyhow::Result<ExitCode> {
    let options = Options::parse();
    let directory = telegraph_benches::data_folder(options.data.clone())?.canonicalize()?;
    // Strangers need thousands of connections.
    raft_core_net::descriptors::raise();
    let runtime = tokio::runtime::Runtime::new()?;
    if let Some(port) = options.bare {
        return runtime.block_on(bare::serve(port, &directory)).map(|()| ExitCode::SUCCESS);
    }
    let setup = Setup {
        programs: options.programs()?,
        directory,
        window: options.window(),
        users: options.users,
    };
    let mut table = Table::default();
    let replayed = runtime.block_on(async {
        // An early end drops the current attack and thereby kills its processes.
        let mut terminated = signal(SignalKind::terminate())?;
        let mut hung_up = signal(SignalKind::hangup())?;
        tokio::select! {
            replayed = replay(&options, &setup, &mut table) => replayed,
            _ = tokio::signal::ctrl_c() => anyhow::bail!("interrupted"),
            _ = terminated.recv() => anyhow::bail!("terminated"),
            _ = hung_up.recv() => anyhow::bail!("the terminal is gone"),
        }
    });
    runtime.shutdown_background();
    // Results are expensive to produce, so they are printed even after a failure.
    table.print(&mut io::stdout().lock())?;
    replayed?;
    let missed = table.missed();
    for aim in &missed {
        writeln!(io::stderr().lock(), "missed: {aim}")?;
    }
    Ok(if missed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn replay(options: &Options, setup: &Setup, table: &mut Table) -> anyhow::Result<()> {
    for attack in options.attacks() {
        // The future is boxed because some attacks are large.
        let run = Box::pin(attacks::run(*attack, setup, table));
        run.await.with_context(|| format!("{attack:?}"))?;
    }
    Ok(())
}
