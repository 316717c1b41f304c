//! Times the operations of a service beside their baselines, on inputs of several sizes.
//! `docs/internals/benchmarks.md` explains the figures.
//!
//! Each case (`cases.rs`) gets a size and a directory (`bench.rs`), and returns its figures
//! (`figure.rs`). Those of the library start members in this process (`members.rs`), and put their
//! table (`pairs.rs`) under a load (`load.rs`). Those of the operator run this program as a server
//! (`server.rs`, `service.rs`) on an imported database (`orders.rs`), or as a hosted service
//! (`hosted.rs`).

mod bench;
mod cases;
mod figure;
mod hosted;
mod load;
mod members;
mod orders;
mod pairs;
mod server;
mod service;

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::Result;
use clap::{Parser, ValueEnum as _};
use tokio::runtime::Runtime;

use crate::bench::{Bench, Extent};
use crate::cases::Case;

/// Times the operations of a service on raft-core beside their baselines.
#[derive(Debug, Parser)]
struct Options {
    /// Cases to measure [default: all].
    #[arg(value_enum)]
    cases: Vec<Case>,
    #[command(flatten)]
    extent: Extent,
    /// Directory for the data [default: in the target directory].
    #[arg(long, value_name = "DIRECTORY")]
    data: Option<PathBuf>,
}

fn main() -> Result<ExitCode> {
    let role = std::env::args().nth(1).unwrap_or_default();
    match role.as_str() {
        hosted::STRICT | hosted::LENIENT => Ok(hosted::run(&role)),
        "serve" | "cluster" => Runtime::new()?.block_on(Box::pin(service::run())),
        _ => Runtime::new()?.block_on(Box::pin(measure(Options::parse()))),
    }
}

/// Prints the figures as they come. A case that fails does not stop the others.
async fn measure(Options { cases, extent, data }: Options) -> Result<ExitCode> {
    let cases = if cases.is_empty() { Case::value_variants() } else { cases.as_slice() };
    let data = std::path::absolute(raft_core_benches::data_folder(data)?)?;
    let mut code = ExitCode::SUCCESS;

    writeln!(io::stdout(), "{}", figure::HEADING)?;
    for scale in extent.scales() {
        let shared = tempfile::tempdir_in(&data)?;
        for case in cases {
            let began = Instant::now();
            let bench = Bench::new(&extent, scale, shared.path())?;
            match Box::pin(case.measure(&bench)).await {
                Ok(all) => all.iter().try_for_each(|it| it.print(scale))?,
                Err(error) => {
                    writeln!(io::stdout(), "FAILED: {case:?} at scale {scale}: {error:#}")?;
                    code = ExitCode::FAILURE;
                }
            }
            writeln!(io::stderr(), "{case:?} at scale {scale} took {:.0?}", began.elapsed())?;
        }
    }
    Ok(code)
}
