//! Simulates clusters of raft-core with faults.
//!
//! ```text
//! cargo run --profile simulation -p raft-core-sim -- --seeds 1000 --start 1 --json runs.json
//! cargo run --profile simulation -p raft-core-sim -- --replay 17 --log raft_core=debug
//! cargo run --profile simulation -p raft-core-sim -- --shrink 17
//! cargo run --profile simulation -p raft-core-sim -- --find-bugs
//! ```
//!
//! Each run is a cluster of three to seven complete nodes, with their own log, snapshots, wire
//! format and gRPC, on one thread and in virtual time. Network, disks, clocks and randomness are
//! simulated. The members are either listed, and then an operator changes them, or they find each
//! other, and then lost ones are replaced by themselves. The seed draws a round trip of up to
//! 600 ms, a bandwidth from 1 Mbit/s on, and the faults:
//!
//! - partitions, one-way cuts, lost and late packets, broken connections, lost replies, and calls
//!   that arrive twice;
//! - crashes, and power losses that drop or tear what was not synced, also amid a vote or a start,
//!   or of all members at once;
//! - disks that fail, are full, slow or hang; directories that are lost, or restored from a copy;
//! - slow state machines, clocks that are wrong by hours, transfers of leadership, snapshots,
//!   shutdowns.
//!
//! Callers write and read meanwhile. Throughout, a term has one leader, a member votes once in a
//! term, and what is committed stays and is on the disks of a majority. Then the faults end, and
//! the cluster must soon serve again, agree on one log, have lost and doubled nothing, and have
//! everything after one more blackout. A disaster ends the run, after which members may refuse to
//! serve, but not answer wrongly.
//!
//! `run.rs` plays a run that `plan.rs` has chosen: `faults.rs`, `operator.rs` and `disaster.rs` act
//! on `world.rs`, `load.rs` calls `machines.rs`, and `observer.rs` and `model.rs` judge. In a third
//! of the runs, the state machine is the account directory of the managers (`accounts.rs`). In
//! another third, it is applied inline.
//!
//! Half of the runs add `services.rs`: tasks on the leader and priorities (`leaders.rs`), timers
//! (`alarms.rs`, `serving.rs`) and a remote client (`remote.rs`). An outside checker judges the
//! history of every run, too (`record.rs`).
//!
//! Every second seed then takes a new cluster through months of idle days, outages, restarts and
//! steps of its clocks (`months.rs`, `leases.rs`). The others check retries, the feed and positions
//! across outages and restores (`retries.rs`).
//!
//! **The same seed gives the same run**, down to the last event, because everything that a node
//! asks its surroundings for is simulated, and each run has a process of its own.
//!
//! Not simulated: TLS, name services, and processes that are paused.

#![allow(clippy::unwrap_used, reason = "a run that cannot go on says so by panicking")]

mod accounts;
mod alarms;
mod batch;
mod bugs;
mod disaster;
mod disk_copy;
mod faults;
mod journal;
mod leaders;
mod leases;
#[allow(dead_code, reason = "tests on real time use the rest")]
#[path = "../../tests/chaos/ledger.rs"]
mod ledger;
mod load;
mod machines;
mod model;
mod months;
mod observer;
mod operator;
mod plan;
mod process;
mod quorum;
mod record;
mod remote;
mod retries;
mod run;
mod services;
mod serving;
mod shrink;
mod system;
mod taps;
#[allow(dead_code, reason = "tests on real time use the rest")]
#[path = "../../tests/chaos/witness.rs"]
mod witness;
mod world;

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

use crate::bugs::Bug;
use crate::process::Run;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Simulate clusters of raft-core with faults.
#[derive(Debug, Parser)]
struct Arguments {
    /// Number of runs.
    #[arg(long, default_value_t = 100, value_name = "N")]
    seeds: u64,
    /// Seed of the first run; the others follow.
    #[arg(long, default_value_t = 1, value_name = "SEED")]
    start: u64,
    /// Run every seed twice, and fail unless both runs are the same.
    #[arg(long)]
    twice: bool,
    /// File to which the result of each run is appended, as one line of JSON.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Simulate only the run of this seed, in this process.
    #[arg(long, value_name = "SEED", conflicts_with_all = ["seeds", "start", "twice", "json"])]
    replay: Option<u64>,
    /// Numbers of the faults to leave out of a replay.
    #[arg(long, value_name = "NUMBER", value_delimiter = ',', requires = "replay")]
    without: Vec<u64>,
    /// Print what the nodes log in a replay, for example `raft_core=debug`.
    #[arg(long, value_name = "FILTER", requires = "replay")]
    log: Option<String>,
    /// Find the faults that matter for the failure of this seed.
    #[arg(long, value_name = "SEED", conflicts_with = "replay")]
    shrink: Option<u64>,
    /// Plant a known bug in a replay, or in a search for the faults that matter.
    #[arg(long, value_name = "BUG")]
    bug: Option<Bug>,
    /// Plant each known bug, and fail unless all of them are found.
    #[arg(long, conflicts_with_all = ["replay", "shrink", "bug"])]
    find_bugs: bool,
}

#[allow(clippy::print_stdout, clippy::print_stderr, reason = "this is its output")]
fn main() -> anyhow::Result<ExitCode> {
    let arguments = Arguments::parse();
    if !cfg!(debug_assertions) {
        eprintln!("warning: this build checks no assertions; use `{}`", process::COMMAND);
    }

    let (without, bug) = (arguments.without.into_iter().collect(), arguments.bug);
    if let Some(seed) = arguments.replay {
        if let Some(filter) = arguments.log {
            let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(io::stderr);
            log.with_ansi(false).init();
        }
        println!("{}", serde_json::to_string(&run::run(Run { seed, without, bug })?)?);
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(seed) = arguments.shrink {
        return Ok(shrink::shrink(Run { seed, without, bug }));
    }
    if arguments.find_bugs {
        return batch::find_bugs();
    }
    batch::run(arguments.start, arguments.seeds, arguments.twice, arguments.json.as_deref())
}
