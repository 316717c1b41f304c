//! Writes to raft-core, hiqlite and d-engine, each with three members in one process.
//!
//! `comparison.rs` lets the systems take turns. For each turn, `child.rs` starts this program
//! again. There, `turn.rs` starts a cluster (`cluster.rs`) and measures it (`load.rs`). Further
//! turns run under strace (`trace.rs`), and `report.rs` prints the tables.
//!
//! `system.rs` lists the systems, which keep a map in memory. With the feature `sqlite` in place of
//! the default one, `sqlite.rs` lists those that keep it in an SQLite table.
//!
//! The program does not measure reads, snapshots, TLS or a real network.

mod child;
mod cluster;
mod comparison;
mod load;
mod options;
mod report;
#[cfg_attr(feature = "sqlite", path = "sqlite.rs")]
mod system;
mod trace;
mod turn;

use clap::Parser as _;

use crate::options::Options;

#[cfg(all(feature = "maps", feature = "sqlite"))]
compile_error!("the feature `sqlite` needs --no-default-features");

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    match &options.turn {
        Some(directory) => turn::run(directory),
        None => comparison::run(&options),
    }
}
