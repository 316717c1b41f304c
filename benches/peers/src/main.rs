//! Writes to raft-core, hiqlite and d-engine, each with three members in one process.
//!
//! `comparison.rs` lets the systems take turns. For each turn, `child.rs` starts this program
//! again. There, `turn.rs` starts a cluster (`cluster.rs`) and measures it (`load.rs`). Further
//! turns run under strace (`trace.rs`), and `report.rs` prints the tables.
//!
//! The program does not measure reads, snapshots, TLS or a real network.

mod child;
mod cluster;
mod comparison;
mod load;
mod options;
mod report;
mod system;
mod trace;
mod turn;

use clap::Parser as _;

use crate::options::Options;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    match &options.turn {
        Some(directory) => turn::run(directory),
        None => comparison::run(&options),
    }
}
